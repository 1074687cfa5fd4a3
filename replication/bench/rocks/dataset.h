/* replication/bench/rocks/dataset.h - the records of the store benchmarks, in a database of
 * replication/servers/rocks.
 *
 *   main.c   the command line
 *   bulk.c   creates a database from sorted tables
 *   bare.c   reads and writes one without henge
 *
 * Any error ends the process. */
#ifndef REPLICATION_BENCH_ROCKS_DATASET_H
#define REPLICATION_BENCH_ROCKS_DATASET_H

#include "replication/bench/servers/records.h"
#include "replication/servers/rocks/database.h"
#include "replication/servers/rocks/format.h"

struct dataset {
    struct database database;
    uint64_t (*hash)(const void *key, size_t key_bytes);
    uint64_t keys;
    uint32_t value_bytes;
    struct values values;
};

struct stored_key {
    char bytes[PREFIX_BYTES + KEY_BYTES];
};

/* `space` is RECORD or INDEX. */
static inline struct stored_key stored_key_of(const struct dataset *dataset, char space,
                                              uint64_t number) {
    struct stored_key key;
    key_of_number(number, key.bytes + PREFIX_BYTES);
    memcpy(key.bytes, prefix_of(space, dataset->hash(key.bytes + PREFIX_BYTES, KEY_BYTES)).bytes,
           PREFIX_BYTES);
    return key;
}

/* The version is one that a primary could have written in the first epoch. */
static inline struct header header_of(const struct dataset *dataset, uint64_t sequence) {
    return header_create(&(struct henge_record){.version = {UINT64_C(1) << 63 | 1, sequence},
                                                .value_bytes = dataset->value_bytes});
}

/* Returns the key space that has the values. */
static inline char space_of_values(const struct dataset *dataset) {
    return dataset->value_bytes > INLINE_BYTES_MAX ? RECORD : INDEX;
}

static inline struct stored_totals totals_of(const struct dataset *dataset) {
    return (struct stored_totals){
        .totals = {dataset->keys, dataset->keys * (KEY_BYTES + dataset->value_bytes)}};
}

/* Takes an error of RocksDB, which may be NULL. */
static inline void exit_if_error(char *error) {
    if (status_of(error) != HENGE_OK) {
        _Exit(1);
    }
}

void bulk_load(struct dataset *dataset); /* into an empty database */
void bulk_adopt_state(struct dataset *dataset, const struct database *from);

struct bare_load {
    uint64_t duration_ms, seed;
    uint64_t batch;       /* writes per sync */
    uint64_t threads;     /* that read */
    uint64_t part, parts; /* reads are limited to this part of the hashes */
};

/* These return the number of operations on uniformly random keys. */
uint64_t bare_write(struct dataset *dataset, const struct bare_load *load);
uint64_t bare_read(struct dataset *dataset, const struct bare_load *load);
#endif
