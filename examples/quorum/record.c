/* record.c - see record.h. */
#include "record.h"

#include <err.h>
#include <henge/ring.h>
#include <stdlib.h>
#include <string.h>

/* An encoded record is this header, the key and the value. */
struct record_header {
    struct version version;
    uint32_t value_size;
    uint16_t key_size;
    uint16_t is_tombstone;
};

static void *reallocate(void *old, size_t size) {
    void *bytes = realloc(old, size);
    if (bytes == NULL) {
        errx(EXIT_FAILURE, "out of memory");
    }
    return bytes;
}

void *allocate(size_t size) {
    return reallocate(NULL, size);
}

void buffer_append(struct buffer *buffer, struct slice slice) {
    if (slice.size == 0) {
        return;
    }
    if (buffer->size + slice.size > buffer->capacity) {
        buffer->capacity = 2 * (buffer->size + slice.size);
        buffer->bytes = reallocate(buffer->bytes, buffer->capacity);
    }
    memcpy(buffer->bytes + buffer->size, slice.bytes, slice.size);
    buffer->size += slice.size;
}

struct slice buffer_slice(const struct buffer *buffer) {
    return (struct slice){buffer->bytes, buffer->size};
}

bool version_is_newer(struct version version, struct version other) {
    return version.time_ns != other.time_ns ? version.time_ns > other.time_ns
                                            : version.nonce > other.nonce;
}

uint64_t record_hash(const struct record *record) {
    return henge_ring_hash(record->key.bytes, record->key.size);
}

void record_append(struct buffer *buffer, const struct record *record) {
    const struct record_header header = {.version = record->version,
                                         .value_size = (uint32_t)record->value.size,
                                         .key_size = (uint16_t)record->key.size,
                                         .is_tombstone = record->is_tombstone};
    buffer_append(buffer, (struct slice){(const char *)&header, sizeof(header)});
    buffer_append(buffer, record->key);
    buffer_append(buffer, record->value);
}

bool record_take(struct slice *input, struct record *record_out) {
    struct record_header header;
    if (input->size < sizeof(header)) {
        return false;
    }
    memcpy(&header, input->bytes, sizeof(header)); /* the input may be unaligned */
    const size_t size = sizeof(header) + header.key_size + header.value_size;
    if (header.key_size > KEY_BYTES_MAX || header.value_size > VALUE_BYTES_MAX ||
        size > input->size) {
        return false;
    }
    const char *key = input->bytes + sizeof(header);
    *record_out = (struct record){.version = header.version,
                                  .is_tombstone = header.is_tombstone != 0,
                                  .key = {key, header.key_size},
                                  .value = {key + header.key_size, header.value_size}};
    *input = (struct slice){input->bytes + size, input->size - size};
    return true;
}
