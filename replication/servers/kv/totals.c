/* totals.c - what kv needs to keep its counts of keys and bytes exact.
 *
 * A write subtracts the record that it replaces. Finding that one in LMDB takes a dozen cache
 * misses, so a write that henge knows to be the newest asks the cache of sizes instead. */
#include "replication/servers/kv/disk.h"

enum { SCAN_NS = 250000, RECORDS_PER_CLOCK = 16 }; /* the scan delays the event loop that long */

/* --- Counting again --- */
struct tally {
    struct tree *tree;
    struct store_state *state;
};

static enum visit count_change(void *context, uint64_t hash, const struct record *record) {
    const struct tally *tally = context;
    struct damage damage = {0}; /* its discard will count again */
    store_count(tally->state, tree_find(tally->tree, hash, record_key(record), true, &damage), -1);
    store_count(tally->state, record_is_control(record, REMOVAL) ? NULL : record, 1);
    return KEEP;
}

void totals_count(struct tree *tree, struct store_state *state, struct table *table,
                  struct table *older) {
    state->keys = tree_space(tree)->state.keys;
    state->bytes = tree_space(tree)->state.bytes;
    if (table != NULL) {
        table_scan(table, older, 0, UINT64_MAX, count_change, &(struct tally){tree, state});
    }
}

/* --- Writes --- */
static int64_t size_of(const struct record *record) {
    return record_is_control(record, REMOVAL) ? SIZE_UNKNOWN
           : record->value_size == NO_VALUE   ? SIZE_OF_TOMBSTONE
                                              : (int64_t)record->value_size;
}

void totals_replace(struct store *store, uint64_t hash, const struct record *old,
                    const struct record *record) {
    store_count(&store->state, old, -1);
    store_count(&store->state, record_is_control(record, REMOVAL) ? NULL : record, 1);
    sizes_note(&store->sizes, hash, record_key(record), size_of(record));
}

bool totals_put_newest(struct store *store, uint64_t hash, const struct record *record) {
    const int64_t size = sizes_find(&store->sizes, hash, record_key(record));
    if (size != SIZE_UNKNOWN) {
        const struct record old = {.key_size = record->key_size,
                                   .value_size =
                                       size == SIZE_OF_TOMBSTONE ? NO_VALUE : (uint32_t)size};
        return disk_replace(store, hash, record, &old);
    }
    const uint64_t keys = store->state.keys;
    const bool is_ok = store_put(store, hash, record);
    if (store->state.keys == keys) { /* the key existed, most likely with a similar size */
        sizes_note_miss(&store->sizes, size_of(record));
    }
    return is_ok;
}

struct scan {
    struct sizes *sizes;
    uint64_t end_ns;
};

static enum visit visit_size(void *context, uint64_t hash, const struct record *record) {
    const struct scan *scan = context;
    return sizes_visit(scan->sizes, hash, record_key(record), size_of(record), 0) &&
                   (scan->sizes->credit % RECORDS_PER_CLOCK != 0 || now_ns() < scan->end_ns)
               ? KEEP
               : STOP;
}

void totals_begin_write(struct store *store, size_t records) {
    struct sizes *sizes = &store->sizes;
    if (store->disk != NULL && sizes_begin_write(sizes, store->state.keys, records)) {
        struct scan scan = {sizes, now_ns() + SCAN_NS};
        if (disk_scan(store, sizes->cursor, UINT64_MAX, false, visit_size, &scan)) {
            sizes->is_scanned = true;
        }
    }
}
