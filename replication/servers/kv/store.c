/* store.c - the local copy of the data, on disk, or for tests in memory. */
#include "replication/servers/kv/kv.h"

#include <stdlib.h>
#include <string.h>

#define MEMORY_BYTES_MAX ((size_t)1 << 30) /* of all records, without a data directory */

enum { DELETION_PAGE_BYTES = 1024 * 1024 };

static const struct record *find(struct store *store, uint64_t hash, struct slice key,
                                 bool needs_value) {
    return store->disk != NULL ? disk_find(store, hash, key, needs_value)
                               : table_find(store->tables, hash, key);
}

const struct record *store_find(struct store *store, uint64_t hash, struct slice key) {
    return find(store, hash, key, true);
}

const struct record *store_find_key(struct store *store, uint64_t hash, struct slice key) {
    return find(store, hash, key, false);
}

void store_prefetch(struct store *store, uint64_t hash) {
    struct table *table = store->disk != NULL ? disk_memtable(store->disk) : store->tables;
    uint64_t *earlier = &store->prefetched[store->prefetches++ % STORE_PREFETCHES];
    table_prefetch(table, *earlier);
    prefetch(&table->buckets[hash >> STORE_SHIFT]);
    *earlier = hash;
}

bool store_put(struct store *store, uint64_t hash, const struct record *record) {
    if (store->disk != NULL) {
        return record->time != 0 && disk_write(store, hash, record); /* 0 marks a control record */
    }
    const struct record *old = table_find(store->tables, hash, record_key(record));
    struct store_state state = store->state;
    if (old != NULL && !record_is_newer(record, old)) {
        return true;
    }
    store_count(&state, old, -1);
    store_count(&state, record, 1);
    if (state.bytes > MEMORY_BYTES_MAX || !table_put(store->tables, hash, record)) {
        return false;
    }
    store->state = state;
    return true;
}

bool store_remove(struct store *store, uint64_t hash, struct slice key) {
    if (store->disk != NULL) {
        return disk_remove(store, hash, key);
    }
    store_count(&store->state, table_find(store->tables, hash, key), -1);
    table_remove(store->tables, hash, key);
    return true;
}

bool store_save(struct store *store, const struct store_identity *identity) {
    if (store->disk != NULL) {
        return disk_save(store, identity);
    }
    store->state.identity = *identity;
    return true;
}

static bool scan(struct store *store, uint64_t first, uint64_t last, bool needs_values,
                 store_visitor visit, void *context) {
    return store->disk != NULL ? disk_scan(store, first, last, needs_values, visit, context)
                               : table_scan(store->tables, NULL, first, last, visit, context);
}

static void scan_ring(struct store *store, uint64_t first, uint64_t last, bool needs_values,
                      store_visitor visit, void *context) {
    if (first <= last) {
        scan(store, first, last, needs_values, visit, context);
    } else if (scan(store, first, UINT64_MAX, needs_values, visit, context)) {
        scan(store, 0, last, needs_values, visit, context); /* the range wraps around */
    }
}

void store_scan(struct store *store, uint64_t after, uint64_t until, store_visitor visit,
                void *context) {
    scan_ring(store, after + 1, until, true, visit, context);
}

void store_scan_keys(struct store *store, uint64_t after, uint64_t until, store_visitor visit,
                     void *context) {
    scan_ring(store, after + 1, until, false, visit, context);
}

/* A scan must not modify the store, so it collects a page of keys, with their hashes as `time`. */
struct deletion {
    store_filter selects;
    void *context;
    struct buffer keys;
    uint64_t last_hash;
};

static enum visit collect_key(void *context, uint64_t hash, const struct record *record) {
    struct deletion *deletion = context;
    if (deletion->selects == NULL || deletion->selects(deletion->context, hash, record)) {
        record_append(&deletion->keys, hash, 0, record_key(record), (struct slice){0});
    }
    deletion->last_hash = hash;
    return buffer_size(&deletion->keys) < DELETION_PAGE_BYTES ? KEEP : STOP;
}

void store_delete(struct store *store, uint64_t after, uint64_t until, store_filter selects,
                  void *context) {
    struct deletion deletion = {.selects = selects, .context = context};
    for (bool has_more = true; has_more; after = deletion.last_hash - 1) {
        const struct record *key;
        store_scan_keys(store, after, until, collect_key, &deletion);
        has_more = buffer_size(&deletion.keys) >= DELETION_PAGE_BYTES;
        while ((key = record_in_buffer(&deletion.keys)) != NULL) {
            has_more &= store_remove(store, key->time, record_key(key));
            buffer_take(&deletion.keys, record_size(key));
        }
    }
    buffer_free(&deletion.keys);
}

bool store_must_wait(struct store *store, size_t bytes) {
    return store->disk != NULL && disk_must_wait(store, bytes);
}

bool store_is_intact(struct store *store) {
    return store->disk == NULL || disk_is_intact(store);
}

void store_poll(struct store *store) {
    if (store->disk != NULL) {
        disk_poll(store);
    }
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
