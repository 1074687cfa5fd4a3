/* record.c - the format of a record, which kv.h describes. Any thread. */
#include "replication/servers/kv/kv.h"

#include <stdlib.h>
#include <string.h>

size_t record_size(const struct record *record) {
    const size_t value = record->value_size == NO_VALUE ? 0 : record->value_size;
    return (sizeof(*record) + record->key_size + value + 7) & ~(size_t)7;
}

bool record_is_newer(const struct record *record, const struct record *other) {
    return record->time != other->time ? record->time > other->time
                                       : record->writer > other->writer;
}

bool record_has_key(const struct record *record, struct slice key) {
    return record->key_size == key.size && memcmp(record->bytes, key.bytes, key.size) == 0;
}

const struct record *record_read(const void *bytes, size_t size) {
    const struct record *record = bytes;
    return size < sizeof(*record) || size < record_size(record) ? NULL : record;
}

static size_t size_of(struct slice key, struct slice value) {
    return (sizeof(struct record) + key.size + (value.bytes == NULL ? 0 : value.size) + 7) &
           ~(size_t)7;
}

static void encode(char *bytes, uint64_t time, uint64_t writer, struct slice key,
                   struct slice value) {
    const struct record record = {time, writer, (uint32_t)key.size,
                                  value.bytes == NULL ? NO_VALUE : (uint32_t)value.size};
    memset(bytes + record_size(&record) - 8, 0, 8); /* the padding */
    memcpy(bytes, &record, sizeof(record));
    memcpy(bytes + sizeof(record), key.bytes, key.size);
    if (value.bytes != NULL) {
        memcpy(bytes + sizeof(record) + key.size, value.bytes, value.size);
    }
}

void record_append(struct buffer *out, uint64_t time, uint64_t writer, struct slice key,
                   struct slice value) {
    encode(buffer_reserve(out, size_of(key, value)), time, writer, key, value);
    out->end += size_of(key, value);
}

struct entry *entry_create(uint64_t hash, uint64_t time, uint64_t writer, struct slice key,
                           struct slice value) {
    struct entry *entry = malloc(sizeof(*entry) + size_of(key, value));
    if (entry != NULL) {
        *entry = (struct entry){.hash = hash};
        encode((char *)(entry + 1), time, writer, key, value);
    }
    return entry;
}
