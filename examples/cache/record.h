/* record.h - a key with its value, in one block of memory. The table stores it in this form, and
 * members send it to each other, so they must all have the same byte order. */
#ifndef EXAMPLES_CACHE_RECORD_H
#define EXAMPLES_CACHE_RECORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

enum { KEY_BYTES_MAX = 250, VALUE_BYTES_MAX = 1024 * 1024 };

enum request_kind {
    GET,   /* return the key's record */
    WRITE, /* give this record a version, and store it; return whether the key had a value */
    PEEK,  /* between owners: return the local record */
    COPY   /* between owners: store this record, unless it is outdated */
};

/* A deletion is a record too, called a tombstone. Otherwise an older copy of the key, which may be
 * on its way from another member, would seem to be the newest. */
struct record {
    uint64_t version; /* 0: the key has no record */
    uint32_t flags;
    uint32_t expires_s; /* Unix time; 0: never */
    uint32_t value_size;
    uint8_t key_size;
    uint8_t is_tombstone;
    uint16_t kind; /* if the record is a request */
    char bytes[];  /* the key, the value, and padding to a multiple of 8 bytes */
};

/* Like malloc and realloc, but exits the process if there is no memory. */
void *allocate(size_t size);
void *reallocate(void *old, size_t size);

uint64_t read_clock_ns(clockid_t clock);

/* The caller frees these. `key` and `value` have the sizes that the header gives. */
struct record *record_create(const struct record *header, const char *key, const char *value);
struct record *record_copy(const struct record *record);

size_t record_size(const struct record *record);

/* Returns the record at the start of the aligned bytes, or NULL if there is no whole one. */
const struct record *record_at(const void *bytes, size_t size);

bool record_has_value(const struct record *record);
bool record_is_newer(const struct record *record, const struct record *other);

/* Bytes that grow as needed. A zeroed buffer is empty. */
struct buffer {
    char *bytes;
    size_t size, capacity;
};

/* Makes room for that many more bytes. */
void buffer_reserve(struct buffer *buffer, size_t size);
void buffer_append(struct buffer *buffer, const void *bytes, size_t size);
/* Removes the first bytes. */
void buffer_consume(struct buffer *buffer, size_t size);

#endif
