/* record.c - see record.h. */
#include "record.h"

#include <err.h>
#include <stdlib.h>
#include <string.h>

enum { IDLE_BUFFER_BYTES_MAX = 64 * 1024 };

void *reallocate(void *old, size_t size) {
    void *bytes = realloc(old, size);
    if (bytes == NULL) {
        errx(EXIT_FAILURE, "out of memory");
    }
    return bytes;
}

void *allocate(size_t size) {
    return reallocate(NULL, size);
}

uint64_t read_clock_ns(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

size_t record_size(const struct record *record) {
    return (sizeof(*record) + record->key_size + record->value_size + 7) / 8 * 8;
}

struct record *record_create(const struct record *header, const char *key, const char *value) {
    const size_t size = record_size(header);
    struct record *record = allocate(size);
    memset((char *)record + size - 8, 0, 8); /* the padding */
    *record = *header;
    memcpy(record->bytes, key, header->key_size);
    memcpy(record->bytes + header->key_size, value, header->value_size);
    return record;
}

struct record *record_copy(const struct record *record) {
    return memcpy(allocate(record_size(record)), record, record_size(record));
}

const struct record *record_at(const void *bytes, size_t size) {
    const struct record *record = bytes;
    return size >= sizeof(*record) && record_size(record) <= size ? record : NULL;
}

bool record_has_value(const struct record *record) {
    return !record->is_tombstone && (record->expires_s == 0 || record->expires_s > time(NULL));
}

/* Two members can give concurrent writes the same version. All must then prefer the same one. */
bool record_is_newer(const struct record *record, const struct record *other) {
    if (record->version != other->version) {
        return record->version > other->version;
    }
    const int order = memcmp(record, other, offsetof(struct record, kind));
    return (order != 0 ? order
                       : memcmp(record->bytes, other->bytes,
                                (size_t)record->key_size + record->value_size)) > 0;
}

void buffer_reserve(struct buffer *buffer, size_t size) {
    if (buffer->size + size > buffer->capacity) {
        buffer->capacity = 2 * (buffer->size + size);
        buffer->bytes = reallocate(buffer->bytes, buffer->capacity);
    }
}

void buffer_append(struct buffer *buffer, const void *bytes, size_t size) {
    buffer_reserve(buffer, size);
    memcpy(buffer->bytes + buffer->size, bytes, size);
    buffer->size += size;
}

void buffer_consume(struct buffer *buffer, size_t size) {
    buffer->size -= size;
    if (size > 0 && buffer->size > 0) {
        memmove(buffer->bytes, buffer->bytes + size, buffer->size);
    } else if (buffer->size == 0 && buffer->capacity > IDLE_BUFFER_BYTES_MAX) {
        free(buffer->bytes);
        *buffer = (struct buffer){0};
    }
}
