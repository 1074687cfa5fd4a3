/* replication/bench/rocks/bare.c - what RocksDB itself needs for the reads and writes of
 * replication/servers/rocks.
 *
 * A write stores the same entries as rocks does, in the same order, but without looking up the old
 * version. A read is one blocking lookup, whose value is checked like that of a client. */
#include "replication/bench/rocks/dataset.h"

#include "base/clock.h"
#include "base/hash.h"

#include <stdio.h>

struct reader {
    pthread_t thread;
    struct dataset *dataset;
    const struct bare_load *load;
    uint64_t seed, end_ns, count;
};

struct update {
    struct stored_key key; /* must be first */
    uint64_t number;
};

static int compare(const void *one, const void *other) {
    return memcmp(one, other, sizeof(struct stored_key));
}

static void add_write(rocksdb_writebatch_t *batch, const struct dataset *dataset,
                      struct update update, uint64_t sequence) {
    const struct header header = header_of(dataset, sequence);
    const char *const parts[] = {(const char *)&header,
                                 value_of_number(&dataset->values, update.number)};
    const size_t sizes[] = {sizeof(header), dataset->value_bytes};
    const char *const key = update.key.bytes;
    const size_t key_bytes = sizeof(update.key);
    if (is_split(&header)) {
        rocksdb_writebatch_put(batch, key, key_bytes, parts[0], sizes[0]);
        update.key.bytes[0] = RECORD;
    }
    rocksdb_writebatch_putv(batch, 1, &key, &key_bytes, 2, parts, sizes);
}

uint64_t bare_write(struct dataset *dataset, const struct bare_load *load) {
    const uint64_t end_ns = clock_monotonic_ns() + load->duration_ms * NS_PER_MS;
    const struct stored_totals totals = totals_of(dataset);
    struct update *writes = allocate(load->batch * sizeof(*writes));
    rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    uint64_t count = 0;
    for (uint64_t now_ns; (now_ns = clock_monotonic_ns()) < end_ns;) {
        char *error = NULL;
        for (uint64_t i = 0; i < load->batch; i++) {
            const uint64_t number = hash64_pair(load->seed, count++) % dataset->keys;
            writes[i] = (struct update){stored_key_of(dataset, INDEX, number), number};
        }
        qsort(writes, load->batch, sizeof(*writes), compare);
        for (uint64_t i = 0; i < load->batch; i++) {
            add_write(batch, dataset, writes[i], now_ns + i);
        }
        rocksdb_writebatch_put(batch, TOTALS_KEY, strlen(TOTALS_KEY), (const char *)&totals,
                               sizeof(totals));
        rocksdb_write(dataset->database.db, options, batch, &error);
        exit_if_error(error);
        rocksdb_flush_wal(dataset->database.db, true, &error);
        exit_if_error(error);
        rocksdb_writebatch_clear(batch);
    }
    rocksdb_writebatch_destroy(batch);
    rocksdb_writeoptions_destroy(options);
    free(writes);
    return count;
}

static void check_value(const struct dataset *dataset, uint64_t number,
                        const rocksdb_pinnableslice_t *found) {
    size_t size = 0;
    const char *entry = found != NULL ? rocksdb_pinnableslice_value(found, &size) : NULL;
    if (entry == NULL || size != sizeof(struct header) + dataset->value_bytes ||
        memcmp(entry + sizeof(struct header), value_of_number(&dataset->values, number),
               dataset->value_bytes) != 0) {
        fprintf(stderr, "bench_rocks: a key is missing or has the wrong value\n");
        _Exit(1);
    }
}

/* A member reads only the keys of which it is the primary, so its cache holds no others. */
static void *read_keys(void *context) {
    struct reader *reader = context;
    const struct dataset *dataset = reader->dataset;
    const uint64_t width = UINT64_MAX / reader->load->parts;
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    for (uint64_t draw = 0; draw % 64 != 0 || clock_monotonic_ns() < reader->end_ns; draw++) {
        const uint64_t number = hash64_pair(reader->seed, draw) % dataset->keys;
        const struct stored_key key = stored_key_of(dataset, space_of_values(dataset), number);
        char *error = NULL;
        if (hash_of((struct slice){key.bytes, sizeof(key)}) / width == reader->load->part) {
            rocksdb_pinnableslice_t *found =
                rocksdb_get_pinned(dataset->database.db, options, key.bytes, sizeof(key), &error);
            exit_if_error(error);
            check_value(dataset, number, found);
            rocksdb_pinnableslice_destroy(found);
            reader->count++;
        }
    }
    rocksdb_readoptions_destroy(options);
    return NULL;
}

uint64_t bare_read(struct dataset *dataset, const struct bare_load *load) {
    const uint64_t end_ns = clock_monotonic_ns() + load->duration_ms * NS_PER_MS;
    struct reader *readers = allocate(load->threads * sizeof(*readers));
    uint64_t count = 0;
    for (uint64_t i = 0; i < load->threads; i++) {
        readers[i] = (struct reader){
            .dataset = dataset, .load = load, .seed = hash64_pair(load->seed, i), .end_ns = end_ns};
        if (pthread_create(&readers[i].thread, NULL, read_keys, &readers[i]) != 0) {
            fprintf(stderr, "bench_rocks: cannot start a thread; check the limit on threads\n");
            _Exit(1);
        }
    }
    for (uint64_t i = 0; i < load->threads; i++) {
        pthread_join(readers[i].thread, NULL);
        count += readers[i].count;
    }
    free(readers);
    return count;
}
