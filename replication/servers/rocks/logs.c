/* logs.c - see logs.h.
 *
 * A WAL or manifest consists of 32 KiB blocks. No record crosses a block boundary, and each has a
 * masked CRC-32C (4 bytes), a length (2) and a type (1). The CRC covers type and payload. */
#include "replication/servers/rocks/logs.h"

#include <dirent.h>
#include <endian.h>
#include <fnmatch.h>
#include <limits.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

enum { BLOCK_BYTES = 32768, SECTOR_BYTES = 512, LENGTH_AT = 4, TYPE_AT = 6, HEADER_BYTES = 7 };

static uint32_t crc_table[256];

#define CRC_MASK UINT64_C(0xa282ead8)

static uint32_t crc_shift(uint32_t crc) {
    return crc >> 1 ^ (crc & 1 ? 0x82f63b78 : 0);
}

static void fill_crc_table(void) {
    for (uint32_t i = 0; i < 256; i++) {
        crc_table[i] = i;
        for (int bit = 0; bit < 8; bit++) {
            crc_table[i] = crc_shift(crc_table[i]);
        }
    }
}

uint32_t masked_crc(const void *bytes, size_t size) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, fill_crc_table);
    uint32_t crc = UINT32_MAX;
    for (size_t i = 0; i < size; i++) {
        crc = crc >> 8 ^ crc_table[(crc ^ ((const uint8_t *)bytes)[i]) & 0xff];
    }
    return (uint32_t)((~crc >> 15 | ~crc << 17) + CRC_MASK);
}

static size_t length_of(const uint8_t *record) {
    return record[LENGTH_AT] | (size_t)record[LENGTH_AT + 1] << 8;
}

static bool is_valid(const uint8_t *record, size_t available, size_t length) {
    uint32_t stored;
    memcpy(&stored, record, sizeof(stored));
    return HEADER_BYTES + length <= available &&
           le32toh(stored) == masked_crc(record + TYPE_AT, 1 + length);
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
        const size_t length = length_of(block + at);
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

/* --- Reading --- */
enum { WHOLE = 1, FIRST, MIDDLE, LAST }; /* a record's type: which part of a batch it has */

/* A batch has a u64 sequence, a u32 count, and for each entry a type, a key and possibly a
 * value. */
static void visit_batch(void *context, struct slice batch) {
    const struct raw_visitor *visitor = context;
    struct raw_entry entry = {.sequence = raw_take_fixed(&batch, sizeof(uint64_t))};
    for (raw_take(&batch, sizeof(uint32_t)); batch.size > 0; entry.sequence++) {
        const uint64_t type = raw_take_fixed(&batch, 1);
        entry.key = raw_take(&batch, raw_take_varint(&batch));
        entry.value = raw_take(&batch, type != RAW_DELETE ? raw_take_varint(&batch) : 0);
        if (batch.bytes == NULL || !raw_is_type(type)) {
            return;
        }
        entry.type = (enum raw_type)type;
        visitor->visit(visitor->context, &entry);
    }
}

struct partial_batch {
    void (*visit)(void *context, struct slice record);
    void *context;
    struct buffer bytes;
    bool has_start; /* and everything since */
};

static void add_part(struct partial_batch *batch, size_t type, const uint8_t *part, size_t size) {
    if (type == WHOLE || type == FIRST) {
        batch->bytes.end = 0;
        batch->has_start = true;
    }
    buffer_append(&batch->bytes, part, size);
    if (batch->has_start && (type == WHOLE || type == LAST)) {
        batch->visit(batch->context, (struct slice){buffer_bytes(&batch->bytes), batch->bytes.end});
        batch->has_start = false;
    }
}

static uint32_t unmasked(uint32_t crc) {
    const uint32_t rotated = (uint32_t)(crc - CRC_MASK);
    return rotated >> 17 | rotated << 15;
}

/* Corrects an invalid record in which one bit has flipped, since skipping it would uncover earlier
 * values. A CRC is linear, so the change in it identifies the bit. */
static void undo_flip(uint8_t *record, size_t available) {
    for (size_t bit = 0; bit < (size_t)8 * TYPE_AT; bit++) {
        record[bit / 8] ^= (uint8_t)(1 << bit % 8);
        if (is_valid(record, available, length_of(record))) {
            return;
        }
        record[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    const size_t size = 1 + length_of(record);
    if (TYPE_AT + size > available) {
        return;
    }
    uint32_t stored, effect = 1;
    memcpy(&stored, record, sizeof(stored));
    const uint32_t change =
        unmasked(le32toh(stored)) ^ unmasked(masked_crc(record + TYPE_AT, size));
    for (size_t bit = 8 * size; bit-- > 0;) {
        effect = crc_shift(effect);
        if (effect == change) {
            record[TYPE_AT + bit / 8] ^= (uint8_t)(1 << bit % 8);
            return;
        }
    }
}

/* Returns false if damage precedes an intact record. */
static bool read_block(uint8_t *block, size_t size, struct partial_batch *batch) {
    bool has_skipped = false, is_whole = true;
    for (size_t at = 0; at + HEADER_BYTES <= size;) {
        if (!has_skipped && !is_valid(block + at, size - at, length_of(block + at))) {
            undo_flip(block + at, size - at);
        }
        const size_t length = length_of(block + at), type = block[at + TYPE_AT];
        if (type < WHOLE || type > LAST || !is_valid(block + at, size - at, length)) {
            batch->has_start = false;
            has_skipped = true;
            at++;
            continue;
        }
        is_whole &= !has_skipped;
        add_part(batch, type, block + at + HEADER_BYTES, length);
        at += HEADER_BYTES + length;
    }
    return is_whole;
}

bool log_read_records(struct file_image file, void (*visit)(void *context, struct slice record),
                      void *context) {
    struct partial_batch batch = {.visit = visit, .context = context};
    bool is_whole = true;
    for (size_t at = 0; at < file.size; at += BLOCK_BYTES) {
        uint8_t *block = (uint8_t *)file.bytes + at;
        const size_t size = file.size - at < BLOCK_BYTES ? file.size - at : BLOCK_BYTES;
        is_whole &= inspect_block(block, size) == LOG_INTACT;
        is_whole &= read_block(block, size, &batch);
    }
    buffer_free(&batch.bytes);
    return is_whole;
}

bool log_read(struct file_image file, struct raw_visitor visitor) {
    return log_read_records(file, visit_batch, &visitor);
}
