/* walk.c - see walk.h. */
#include "replication/servers/rocks/walk.h"

#include "replication/servers/rocks/scan.h"

#include <stdlib.h>

/* Reads from `begin` up to `end`, or only seeks if that is empty. Returns the error, or NULL. */
static char *walk_keys(rocksdb_t *db, struct walk *walk, struct slice begin, struct slice end) {
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(options, false);
    rocksdb_readoptions_set_ignore_range_deletions(options, walk->visit == NULL);
    if (end.size > 0) {
        rocksdb_readoptions_set_iterate_upper_bound(options, end.bytes, end.size);
    }
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(db, options);
    rocksdb_iter_seek(iterator, begin.bytes, begin.size);
    for (; end.size > 0 && rocksdb_iter_valid(iterator); rocksdb_iter_next(iterator)) {
        const struct slice key = key_at(iterator);
        struct header header;
        if (key.size >= PREFIX_BYTES && header_decode(entry_at(iterator), &header)) {
            walk->space = key.bytes[0];
            walk->hash = hash_of(key);
            if (walk->visit != NULL) {
                walk->visit(walk->context, key, &header);
            }
        } else if (key.size == strlen(TOTALS_KEY) && memcmp(key.bytes, TOTALS_KEY, key.size) == 0) {
            walk->space = RECORD; /* which may have nothing but deletions up to the damage */
            walk->hash = 0;
        }
    }
    char *error = NULL;
    rocksdb_iter_get_error(iterator, &error);
    rocksdb_iter_destroy(iterator);
    rocksdb_readoptions_destroy(options);
    return error;
}

char *walk_range(rocksdb_t *db, struct walk *walk, char space, struct range range) {
    const struct prefix begin = prefix_of(space, range.first);
    struct prefix buffer;
    struct slice end = prefix_after(space, range.last, &buffer);
    if (range.last == UINT64_MAX && walk->visit == NULL) { /* and the entries that follow */
        end = space == INDEX ? (struct slice){TOTALS_KEY, sizeof(TOTALS_KEY)}
                             : (struct slice){OLDER_TOTALS_KEY, sizeof(OLDER_TOTALS_KEY)};
    }
    walk->space = space;
    walk->hash = range.first;
    return is_empty(range) ? NULL
                           : walk_keys(db, walk, (struct slice){begin.bytes, PREFIX_BYTES}, end);
}

static char *seek(rocksdb_t *db, struct slice key) {
    return walk_keys(db, &(struct walk){0}, key, (struct slice){0});
}

char *walk_seek(rocksdb_t *db, char space, uint64_t hash) {
    const struct prefix prefix = prefix_of(space, hash);
    return seek(db, (struct slice){prefix.bytes, PREFIX_BYTES});
}

bool walk_can_seek(rocksdb_t *db, char space, uint64_t hash) {
    char *error = walk_seek(db, space, hash);
    const bool is_ok = error == NULL;
    rocksdb_free(error);
    return is_ok;
}

/* The first and last key of a table. Both are empty if it has been compacted away. */
struct bounds {
    const rocksdb_livefiles_t *tables; /* owns the keys */
    struct slice first, last;
};

static struct bounds bounds_of(rocksdb_t *db, uint64_t table) {
    struct bounds bounds = {.tables = rocksdb_livefiles(db)};
    for (int i = 0; i < rocksdb_livefiles_count(bounds.tables); i++) {
        const char *name = strchr(rocksdb_livefiles_name(bounds.tables, i), '/');
        if (name != NULL && strtoull(name + 1, NULL, 10) == table) {
            bounds.first.bytes =
                rocksdb_livefiles_smallestkey(bounds.tables, i, &bounds.first.size);
            bounds.last.bytes = rocksdb_livefiles_largestkey(bounds.tables, i, &bounds.last.size);
        }
    }
    return bounds;
}

char *walk_table(rocksdb_t *db, uint64_t table, struct walk *walk) {
    const struct bounds bounds = bounds_of(db, table);
    const struct slice first = bounds.first;
    char *error = NULL;
    if (first.size > 0) {
        struct buffer end = {0};
        buffer_append(&end, bounds.last.bytes, bounds.last.size);
        buffer_append(&end, "", 1);
        walk->space = first.bytes[0] < RECORD ? INDEX : RECORD;
        walk->hash = first.size >= PREFIX_BYTES ? hash_of(first) : UINT64_MAX;
        error = walk_keys(db, walk, first, (struct slice){buffer_bytes(&end), buffer_size(&end)});
        buffer_free(&end);
    }
    rocksdb_livefiles_destroy(bounds.tables);
    return error;
}

static bool seek_fails_with(rocksdb_t *db, struct slice key, const char *expected) {
    char *error = key.size > 0 ? seek(db, key) : NULL;
    const bool is_same = error != NULL && strcmp(error, expected) == 0;
    rocksdb_free(error);
    return is_same;
}

/* A table starts with its data blocks. The others are read when it is opened, so they fail a seek
 * to any of its keys. A data block fails the seek to the first key whatever its offset, if it is
 * unreadable or the keys before it have been deleted. */
static bool is_data_block(rocksdb_t *db, const char *error, const struct block *block) {
    const struct bounds bounds = bounds_of(db, block->table);
    const bool is_data = block->offset == 0 || !seek_fails_with(db, bounds.first, error) ||
                         !seek_fails_with(db, bounds.last, error) || block_is_in_data(error);
    rocksdb_livefiles_destroy(bounds.tables);
    return is_data;
}

enum henge_status walk_expect_data_block(rocksdb_t *db, char *error, struct block *block_out) {
    const bool is_data = block_parse(error, block_out) && !block_is_disk_failing(error) &&
                         is_data_block(db, error, block_out);
    const enum henge_status status = is_data ? HENGE_OK : log_error(error);
    rocksdb_free(error);
    return status;
}
