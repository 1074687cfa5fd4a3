/* record.h - versioned records, which have the same encoding on disk and in messages.
 *
 * Numbers are in the host's byte order, so all members must have the same one. */
#ifndef EXAMPLES_QUORUM_RECORD_H
#define EXAMPLES_QUORUM_RECORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { KEY_BYTES_MAX = 255, VALUE_BYTES_MAX = 64 * 1024 };

/* Bytes that belong to someone else. */
struct slice {
    const char *bytes;
    size_t size;
};

/* Bytes that grow as needed. A zeroed buffer is empty. */
struct buffer {
    char *bytes;
    size_t size, capacity;
};

/* Orders the writes of one key. Zero stands for a key that has no record. */
struct version {
    uint64_t time_ns;
    uint64_t nonce; /* random, so that concurrent writes never tie */
};

/* A deletion is stored as a record too, called a tombstone. Otherwise an owner that has missed it
 * would seem to have the newest version. */
struct record {
    struct version version;
    bool is_tombstone;
    struct slice key, value;
};

/* Like malloc, but exits the process if there is no memory, as do the buffers. */
void *allocate(size_t size);

void buffer_append(struct buffer *buffer, struct slice slice);
struct slice buffer_slice(const struct buffer *buffer);

bool version_is_newer(struct version version, struct version other);

/* Returns the key's position on the ring. */
uint64_t record_hash(const struct record *record);

void record_append(struct buffer *buffer, const struct record *record);

/* Decodes the first record of `input`, and advances past it. The record points into the input.
 * Returns false at the end of the input, or if it is malformed. */
bool record_take(struct slice *input, struct record *record_out);

#endif
