/* store.c - the local copy of the data: records and their versions, in memory or on disk. */
#include "examples/kv/kv.h"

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

void record_append(struct buffer *out, uint64_t time, uint64_t writer, struct slice key,
                   struct slice value) {
    const struct record record = {time, writer, (uint32_t)key.size,
                                  value.bytes == NULL ? NO_VALUE : (uint32_t)value.size};
    const size_t size = record_size(&record);
    char *bytes = buffer_reserve(out, size);
    memset(bytes + size - 8, 0, 8); /* the padding */
    memcpy(bytes, &record, sizeof(record));
    memcpy(bytes + sizeof(record), key.bytes, key.size);
    if (value.bytes != NULL) {
        memcpy(bytes + sizeof(record) + key.size, value.bytes, value.size);
    }
    out->end += size;
}

const struct record *store_find(struct store *store, uint64_t hash, struct slice key) {
    return store->disk != NULL ? disk_find(store, hash, key) : memory_find(store, hash, key);
}

bool store_put(struct store *store, uint64_t hash, const struct record *record) {
    return store->disk != NULL ? disk_put(store, hash, record) : memory_put(store, hash, record);
}

bool store_remove(struct store *store, uint64_t hash, struct slice key) {
    if (store->disk != NULL) {
        return disk_remove(store, hash, key);
    }
    memory_remove(store, hash, key);
    return true;
}

void store_scan(struct store *store, uint64_t after, uint64_t until, store_visitor visit,
                void *context) {
    bool (*scan)(struct store *, uint64_t, uint64_t, store_visitor, void *) =
        store->disk != NULL ? disk_scan : memory_scan;
    const uint64_t first = after + 1;
    if (first <= until) {
        scan(store, first, until, visit, context);
    } else if (scan(store, first, UINT64_MAX, visit, context)) { /* the range wraps around */
        scan(store, 0, until, visit, context);
    }
}

static enum visit remove_record(void *context, uint64_t hash, const struct record *record) {
    (void)context;
    (void)hash;
    (void)record;
    return REMOVE;
}

void store_delete(struct store *store, uint64_t after, uint64_t until) {
    store_scan(store, after, until, remove_record, NULL);
}

void store_save_state(struct store *store) {
    store->is_dirty = store->needs_checkpoint = store->disk != NULL;
}

void store_commit_until(struct store *store, uint64_t batch) {
    if (batch > store->durable_batch && disk_finish_sync(store, false) &&
        batch > store->durable_batch) {
        disk_start_sync(store);
    }
}

void store_commit(struct store *store, bool waits) {
    const uint64_t batch = store_last_batch(store);
    store_commit_until(store, batch);
    while (waits && batch > store->durable_batch) {
        disk_finish_sync(store, true);
        store_commit_until(store, batch);
    }
}
