/* replication/bench/rocks/bulk.c - creates a database by ingesting sorted tables, which needs no
 * compaction.
 *
 * With all keys in the last level, lookups and the first compactions would be cheaper than they are
 * in a database that has been in use. So each level above it gets a sample of the keys again, which
 * nearly fills it. RocksDB ingests a table into the lowest level above those that it overlaps. */
#include "replication/bench/rocks/dataset.h"

#include <limits.h>
#include <stdio.h>

enum { SAMPLING = 11 }; /* a level may be a tenth as large as the next one */

struct sorted_key {
    uint64_t hash, number;
};

/* The tables of one level and one key space. */
struct run {
    struct dataset *dataset;
    const struct sorted_key *keys;
    uint64_t stride;
    char space;
    uint64_t bytes;
};

static int compare(const void *one, const void *other) {
    const struct sorted_key *a = one, *b = other;
    return a->hash != b->hash ? (a->hash > b->hash ? 1 : -1)
                              : (a->number > b->number) - (a->number < b->number);
}

/* Writes a table that starts with this key, and returns the first key of the next one. */
static uint64_t write_table(struct run *run, rocksdb_sstfilewriter_t *writer, uint64_t next) {
    const struct dataset *dataset = run->dataset;
    const struct header header = header_of(dataset, 1);
    const size_t value_bytes = run->space == space_of_values(dataset) ? dataset->value_bytes : 0;
    char *entry = allocate(sizeof(header) + value_bytes), *error = NULL;
    uint64_t bytes = 0;
    memcpy(entry, &header, sizeof(header));
    for (; next < dataset->keys && bytes < dataset->database.table_bytes; next += run->stride) {
        const uint64_t number = run->keys[next].number;
        const struct stored_key key = stored_key_of(dataset, run->space, number);
        memcpy(entry + sizeof(header), value_of_number(&dataset->values, number), value_bytes);
        rocksdb_sstfilewriter_put(writer, key.bytes, sizeof(key), entry,
                                  sizeof(header) + value_bytes, &error);
        exit_if_error(error);
        rocksdb_sstfilewriter_file_size(writer, &bytes);
    }
    rocksdb_sstfilewriter_finish(writer, &error);
    exit_if_error(error);
    run->bytes += bytes;
    free(entry);
    return next;
}

static void *ingest_run(void *context) {
    struct run *run = context;
    const struct database *database = &run->dataset->database;
    char path[PATH_MAX], *error = NULL;
    rocksdb_options_t *options = database_options(database, &error);
    rocksdb_envoptions_t *environment = rocksdb_envoptions_create();
    rocksdb_ingestexternalfileoptions_t *moving = rocksdb_ingestexternalfileoptions_create();
    rocksdb_ingestexternalfileoptions_set_move_files(moving, true);
    snprintf(path, sizeof(path), "%s/bulk-%c", database->directory, run->space);
    for (uint64_t next = 0; next < run->dataset->keys;) {
        rocksdb_sstfilewriter_t *writer = rocksdb_sstfilewriter_create(environment, options);
        rocksdb_sstfilewriter_open(writer, path, &error);
        exit_if_error(error);
        next = write_table(run, writer, next);
        rocksdb_sstfilewriter_destroy(writer);
        rocksdb_ingest_external_file(database->db, &(const char *){path}, 1, moving, &error);
        exit_if_error(error);
    }
    rocksdb_ingestexternalfileoptions_destroy(moving);
    rocksdb_envoptions_destroy(environment);
    rocksdb_options_destroy(options);
    return NULL;
}

/* Returns the size of the level. */
static uint64_t ingest_level(struct dataset *dataset, const struct sorted_key *keys,
                             uint64_t stride) {
    struct run index = {dataset, keys, stride, .space = INDEX};
    struct run records = {dataset, keys, stride, .space = RECORD};
    pthread_t thread;
    const bool is_parallel = pthread_create(&thread, NULL, ingest_run, &index) == 0;
    if (space_of_values(dataset) == RECORD) {
        ingest_run(&records);
    }
    if (is_parallel) {
        pthread_join(thread, NULL);
    } else {
        ingest_run(&index);
    }
    return index.bytes + records.bytes;
}

static void put_synced(struct dataset *dataset, const char *key, const void *value, size_t size) {
    char *error = NULL;
    rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
    rocksdb_put(dataset->database.db, options, key, strlen(key), value, size, &error);
    exit_if_error(error);
    rocksdb_flush_wal(dataset->database.db, true, &error);
    exit_if_error(error);
    rocksdb_writeoptions_destroy(options);
}

void bulk_load(struct dataset *dataset) {
    struct sorted_key *keys = allocate(dataset->keys * sizeof(*keys));
    for (uint64_t i = 0; i < dataset->keys; i++) {
        char key[KEY_BYTES];
        key_of_number(i, key);
        keys[i] = (struct sorted_key){dataset->hash(key, KEY_BYTES), i};
    }
    qsort(keys, dataset->keys, sizeof(*keys), compare);
    const uint64_t base_bytes = BASE_LEVEL_TABLES * dataset->database.table_bytes;
    uint64_t stride = 1;
    while (ingest_level(dataset, keys, stride) > base_bytes && stride < dataset->keys) {
        stride *= SAMPLING;
    }
    free(keys);
    const struct stored_totals totals = totals_of(dataset);
    put_synced(dataset, TOTALS_KEY, &totals, sizeof(totals));
}

void bulk_adopt_state(struct dataset *dataset, const struct database *from) {
    char *error = NULL;
    size_t size = 0;
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    char *state = rocksdb_get(from->db, options, STATE_KEY, strlen(STATE_KEY), &size, &error);
    exit_if_error(error);
    if (state == NULL) {
        fprintf(stderr, "bench_rocks: %s has never belonged to a member\n", from->directory);
        _Exit(1);
    }
    put_synced(dataset, STATE_KEY, state, size);
    rocksdb_free(state);
    rocksdb_readoptions_destroy(options);
}
