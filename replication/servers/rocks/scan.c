/* scan.c - see scan.h.
 *
 * A scan walks the index. If it needs the values of split records, a second iterator follows in
 * their key space, under the same snapshot. */
#include "replication/servers/rocks/scan.h"

#include <stdlib.h>

/* RocksDB keeps pointers to the bounds, so they are freed after the iterator. */
struct cursor {
    rocksdb_iterator_t *iterator; /* NULL until it is opened */
    rocksdb_readoptions_t *options;
    char *bounds[2];
    struct prefix buffer;
};

struct scan {
    rocksdb_t *db;
    struct job *job;
    const rocksdb_snapshot_t *snapshot; /* NULL unless it needs values */
    struct cursor index, records;
};

rocksdb_iterator_t *index_open(rocksdb_t *db, uint64_t first, uint64_t last, struct prefix *buffer,
                               rocksdb_readoptions_t **options_out) {
    const struct slice end = prefix_after(INDEX, last, buffer);
    rocksdb_readoptions_t *options = *options_out = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(options, false); /* keep the hot blocks in the cache */
    rocksdb_readoptions_set_iterate_upper_bound(options, end.bytes, end.size);
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(db, options);
    rocksdb_iter_seek(iterator, prefix_of(INDEX, first).bytes, PREFIX_BYTES);
    return iterator;
}

static void group_open(const struct scan *scan, char space, struct cursor *cursor) {
    const struct henge_group_range *range = scan->job->range;
    const struct henge_record from = {range->hash, .key = range->from,
                                      .key_bytes = range->from_bytes};
    const struct henge_record until = {range->hash, .key = range->until,
                                       .key_bytes = range->until_bytes};
    cursor->bounds[0] = key_create(space, &from);
    cursor->bounds[1] = key_create(space, &until);
    const struct slice end = until.key_bytes > 0
                                 ? (struct slice){cursor->bounds[1], PREFIX_BYTES + until.key_bytes}
                                 : prefix_after(space, range->hash, &cursor->buffer);
    cursor->options = rocksdb_readoptions_create();
    if (scan->snapshot != NULL) {
        rocksdb_readoptions_set_snapshot(cursor->options, scan->snapshot);
    }
    rocksdb_readoptions_set_iterate_lower_bound(cursor->options, cursor->bounds[0],
                                                PREFIX_BYTES + from.key_bytes);
    rocksdb_readoptions_set_iterate_upper_bound(cursor->options, end.bytes, end.size);
    cursor->iterator = rocksdb_create_iterator(scan->db, cursor->options);
    (range->is_reverse ? rocksdb_iter_seek_to_last : rocksdb_iter_seek_to_first)(cursor->iterator);
}

static void cursor_advance(const struct scan *scan, const struct cursor *cursor) {
    const bool is_reverse = scan->job->range != NULL && scan->job->range->is_reverse;
    (is_reverse ? rocksdb_iter_prev : rocksdb_iter_next)(cursor->iterator);
}

/* An error looks like the end of the range. The first one is kept. */
static void cursor_close(const struct scan *scan, struct cursor *cursor, char space, char **error) {
    if (cursor->iterator == NULL) {
        return;
    }
    if (*error == NULL) {
        rocksdb_iter_get_error(cursor->iterator, error);
        scan->job->space = space;
    }
    rocksdb_iter_destroy(cursor->iterator);
    rocksdb_readoptions_destroy(cursor->options);
    free(cursor->bounds[0]);
    free(cursor->bounds[1]);
}

/* Moves to the next split record, and returns whether it has this key of the index. */
static bool follow(struct scan *scan, struct slice key) {
    if (scan->records.iterator == NULL) {
        group_open(scan, RECORD, &scan->records);
    } else {
        cursor_advance(scan, &scan->records);
    }
    const struct slice found = key_at(scan->records.iterator);
    return found.size == key.size && memcmp(found.bytes + 1, key.bytes + 1, key.size - 1) == 0;
}

/* Returns false if an entry is malformed or missing. */
static bool yield_all(struct scan *scan) {
    const rocksdb_iterator_t *index = scan->index.iterator;
    for (; rocksdb_iter_valid(index); cursor_advance(scan, &scan->index)) {
        const struct slice key = key_at(index);
        struct slice entry = entry_at(index);
        struct header header;
        if (key.size < PREFIX_BYTES || !header_decode(entry, &header)) {
            return false;
        }
        if (scan->snapshot == NULL) {
            entry.size = sizeof(header);
        } else if (is_split(&header) &&
                   !(follow(scan, key) &&
                     header_decode(entry = entry_at(scan->records.iterator), &header))) {
            return false;
        }
        const struct henge_record record = record_decode(key, entry, &header);
        scan->job->first = record.hash;
        if (!henge_storage_yield(scan->job->call, &record)) {
            break;
        }
    }
    return true;
}

enum henge_status scan_yield_all(rocksdb_t *db, struct job *job, char **error_out) {
    struct scan scan = {.db = db, .job = job};
    if (job->range != NULL) {
        scan.snapshot = job->range->needs_values ? rocksdb_create_snapshot(db) : NULL;
        group_open(&scan, INDEX, &scan.index);
    } else {
        scan.index.iterator =
            index_open(db, job->first, job->last, &scan.index.buffer, &scan.index.options);
    }
    const bool is_valid = yield_all(&scan);
    cursor_close(&scan, &scan.index, INDEX, error_out);
    cursor_close(&scan, &scan.records, RECORD, error_out);
    if (scan.snapshot != NULL) {
        rocksdb_release_snapshot(db, scan.snapshot);
    }
    return is_valid || *error_out != NULL ? HENGE_OK : malformed();
}
