/* logs.c - see logs.h.
 *
 * A WAL or manifest consists of 32 KiB blocks. No record crosses a block boundary, and each has a
 * masked CRC-32C (4 bytes), a length (2) and a type (1). The CRC covers type and payload. */
#include "servers/rocks/logs.h"

#include <dirent.h>
#include <endian.h>
#include <fnmatch.h>
#include <limits.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

enum { BLOCK_BYTES = 32768, SECTOR_BYTES = 512, LENGTH_AT = 4, TYPE_AT = 6, HEADER_BYTES = 7 };

static uint32_t crc_table[256];

static void fill_crc_table(void) {
    for (uint32_t i = 0; i < 256; i++) {
        crc_table[i] = i;
        for (int bit = 0; bit < 8; bit++) {
            crc_table[i] = crc_table[i] >> 1 ^ (crc_table[i] & 1 ? 0x82f63b78 : 0);
        }
    }
}

static bool is_valid(const uint8_t *record, size_t available, size_t length) {
    uint32_t crc = UINT32_MAX, stored;
    if (HEADER_BYTES + length > available) {
        return false;
    }
    for (size_t i = TYPE_AT; i < HEADER_BYTES + length; i++) {
        crc = crc >> 8 ^ crc_table[(crc ^ record[i]) & 0xff];
    }
    memcpy(&stored, record, sizeof(stored));
    return le32toh(stored) == (uint32_t)((~crc >> 15 | ~crc << 17) + UINT64_C(0xa282ead8));
}

/* A sector that a power failure kept from the disk reads as zeros, from where the file ended. */
static bool has_unwritten_sector(const uint8_t *block, size_t size, size_t at, size_t end) {
    static const uint8_t zeros[SECTOR_BYTES];
    while (at < end && at < size) {
        const size_t next = at - at % SECTOR_BYTES + SECTOR_BYTES;
        if (memcmp(block + at, zeros, (next < size ? next : size) - at) == 0) {
            return true;
        }
        at = next;
    }
    return false;
}

static enum log_state inspect_block(const uint8_t *block, size_t size) {
    for (size_t at = 0, end; at + HEADER_BYTES <= size; at = end) {
        const size_t length = block[at + LENGTH_AT] | (size_t)block[at + LENGTH_AT + 1] << 8;
        end = at + HEADER_BYTES + length;
        if (is_valid(block + at, size - at, length)) {
            continue;
        }
        for (int bit = 0; bit < 16; bit++) {
            if (is_valid(block + at, size - at, length ^ (size_t)1 << bit)) {
                return LOG_FLIPPED_LENGTH;
            }
        }
        if (has_unwritten_sector(block, size, at, end)) {
            return LOG_TORN;
        }
        return end > size && end <= BLOCK_BYTES ? LOG_INTACT : LOG_DAMAGED;
    }
    return LOG_INTACT;
}

static enum log_state inspect_file(const char *directory, const char *name) {
    uint8_t block[BLOCK_BYTES];
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s/%s", directory, name);
    FILE *file = fopen(path, "rbe");
    if (file == NULL) {
        return LOG_DAMAGED;
    }
    enum log_state state = LOG_INTACT;
    for (size_t size = BLOCK_BYTES; state == LOG_INTACT && size == BLOCK_BYTES;) {
        size = fread(block, 1, BLOCK_BYTES, file);
        state = ferror(file) ? LOG_DAMAGED : inspect_block(block, size);
    }
    fclose(file);
    return state;
}

enum log_state logs_inspect(const char *directory) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, fill_crc_table);
    enum log_state worst = LOG_INTACT;
    DIR *listing = opendir(directory);
    if (listing == NULL) {
        return worst;
    }
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        const bool is_wal = fnmatch("*.log", entry->d_name, 0) == 0;
        if (is_wal || fnmatch("MANIFEST-*", entry->d_name, 0) == 0) {
            const enum log_state state = inspect_file(directory, entry->d_name);
            worst = state > worst && (is_wal || state == LOG_FLIPPED_LENGTH) ? state : worst;
        }
    }
    closedir(listing);
    return worst;
}
