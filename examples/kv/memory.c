/* memory.c - the store of a process without a data directory: a hash table in hash order. */
#include "examples/kv/kv.h"

#include <stdlib.h>
#include <string.h>

#define MEMORY_BYTES_MAX ((size_t)1 << 30) /* total size of all records */

/* The header that precedes each record. A bucket is a chain of entries, sorted by hash. */
struct entry {
    struct entry *next;
    uint64_t hash;
};

static struct record *record_of(struct entry *entry) {
    return (struct record *)(entry + 1);
}

/* Returns the link that points to the key's entry, or the one at which it belongs. */
static struct entry **find(struct store *store, uint64_t hash, struct slice key) {
    struct entry **link = &store->buckets[hash >> STORE_SHIFT];
    while (*link != NULL && ((*link)->hash < hash ||
                             ((*link)->hash == hash && !record_has_key(record_of(*link), key)))) {
        link = &(*link)->next;
    }
    return link;
}

static const struct record *record_at(struct entry *entry, uint64_t hash) {
    return entry != NULL && entry->hash == hash ? record_of(entry) : NULL;
}

static void unlink_entry(struct store *store, struct entry **link) {
    struct entry *entry = *link;
    *link = entry->next;
    store_count(store, record_of(entry), -1);
    free(entry);
}

const struct record *memory_find(struct store *store, uint64_t hash, struct slice key) {
    return record_at(*find(store, hash, key), hash);
}

bool memory_put(struct store *store, uint64_t hash, const struct record *record) {
    const size_t size = record_size(record);
    struct entry **link = find(store, hash, record_key(record));
    const struct record *old = record_at(*link, hash);
    if (old != NULL && !record_is_newer(record, old)) {
        return true;
    }
    const size_t total = store->state.bytes + size - (old == NULL ? 0 : record_size(old));
    struct entry *entry = total > MEMORY_BYTES_MAX ? NULL : malloc(sizeof(*entry) + size);
    if (entry == NULL) {
        return false;
    }
    if (old != NULL) {
        unlink_entry(store, link);
    }
    *entry = (struct entry){.next = *link, .hash = hash};
    memcpy(record_of(entry), record, size);
    *link = entry;
    store_count(store, record, 1);
    return true;
}

void memory_remove(struct store *store, uint64_t hash, struct slice key) {
    struct entry **link = find(store, hash, key);
    if (record_at(*link, hash) != NULL) {
        unlink_entry(store, link);
    }
}

bool memory_scan(struct store *store, uint64_t first, uint64_t last, store_visitor visit,
                 void *context) {
    for (size_t i = first >> STORE_SHIFT; i <= last >> STORE_SHIFT; i++) {
        struct entry **link = &store->buckets[i];
        while (*link != NULL && (*link)->hash <= last) {
            const uint64_t hash = (*link)->hash;
            const enum visit action = hash < first ? KEEP : visit(context, hash, record_of(*link));
            if (action == STOP) {
                return false;
            }
            if (action == REMOVE) {
                unlink_entry(store, link);
            } else {
                link = &(*link)->next;
            }
        }
    }
    return true;
}
