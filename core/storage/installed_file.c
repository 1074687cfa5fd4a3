/* core/storage/installed_file.c - see installed_file.h. */
#include "core/storage/installed_file.h"
#include "membership/rules/limits.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { HEADER_BYTES_MAX = 128 };

static const char version_word[] = "# henge installed ring\nversion = ";
static const char members_word[] = "\nmembers = ";

/* Writes everything that precedes the members, and returns its length. */
static size_t header_write(const struct ring_id *id, char header_out[HEADER_BYTES_MAX]) {
    return (size_t)snprintf(header_out, HEADER_BYTES_MAX, "%s%" PRIu64 "\nhash = %016" PRIx64 "%s",
                            version_word, id->version, id->hash, members_word);
}

static struct data_file file_of(const char *directory, const char *name) {
    return (struct data_file){.directory = directory, .name = name, .suffix = "installed"};
}

/* Expects one line of whole bytes. Returns NULL if it is malformed, or if out of memory. */
static struct installed_ring *members_parse(struct memory *memory, uint64_t version,
                                            const char *line) {
    const size_t digits = strcspn(line, "\n");
    const size_t size = digits / 2;
    uint8_t *bytes = memory_alloc(memory, size, HENGE_MEMORY_RING);
    const bool is_good = bytes != NULL && digits % 2 == 0 && strcmp(line + digits, "\n") == 0 &&
                         data_hex_read(line, size, bytes);
    struct installed_ring *ring =
        is_good ? installed_ring_create(memory, version, bytes, size) : NULL;
    memory_release(memory, bytes, size, HENGE_MEMORY_RING);
    return ring;
}

/* The format is canonical, so the header must match what would be written for this ring. */
static struct installed_ring *parse(struct memory *memory, const char *text) {
    const char *members = strstr(text, members_word);
    char header[HEADER_BYTES_MAX];
    if (strncmp(text, version_word, strlen(version_word)) != 0 || members == NULL) {
        return NULL;
    }
    const uint64_t version = strtoull(text + strlen(version_word), NULL, 10);
    members += strlen(members_word);
    struct installed_ring *ring = members_parse(memory, version, members);
    if (ring == NULL) {
        return NULL;
    }
    const size_t header_bytes = header_write(&ring->id, header);
    if (version == 0 || header_bytes != (size_t)(members - text) ||
        memcmp(text, header, header_bytes) != 0) {
        installed_ring_release(memory, ring);
        return NULL;
    }
    return ring;
}

enum henge_status installed_file_read(struct memory *memory, const char *directory,
                                      const char *name, struct installed_ring **ring_out) {
    const struct data_file file = file_of(directory, name);
    const size_t capacity = data_file_size(&file) + 1;
    *ring_out = NULL;
    if (capacity > HEADER_BYTES_MAX + 2 * (size_t)RING_BYTES_MAX) {
        return HENGE_CORRUPT;
    }
    char *text = memory_alloc(memory, capacity, HENGE_MEMORY_RING);
    if (text == NULL) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = data_file_read(&file, text, capacity);
    if (status == HENGE_OK) {
        *ring_out = parse(memory, text);
        status = *ring_out != NULL ? HENGE_OK : HENGE_CORRUPT;
    }
    const int reason = errno;
    memory_release(memory, text, capacity, HENGE_MEMORY_RING);
    errno = reason;
    return status == HENGE_NOT_FOUND ? HENGE_OK : status;
}

enum henge_status installed_file_write(struct memory *memory, const char *directory,
                                       const char *name, const struct installed_ring *ring) {
    const struct data_file file = file_of(directory, name);
    const size_t capacity = HEADER_BYTES_MAX + 2 * ring->size + 1;
    char *text = memory_alloc(memory, capacity, HENGE_MEMORY_RING);
    if (text == NULL) {
        errno = ENOMEM;
        return HENGE_SYSTEM;
    }
    char *end = data_hex_write(ring->bytes, ring->size, text + header_write(&ring->id, text));
    *end++ = '\n';
    const enum henge_status status = data_file_write(&file, text, (size_t)(end - text));
    const int reason = errno;
    memory_release(memory, text, capacity, HENGE_MEMORY_RING);
    errno = reason;
    return status;
}
