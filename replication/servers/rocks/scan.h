/* scan.h - iterates over a shard's records. The caller holds the database's lock. */
#ifndef REPLICATION_SERVERS_ROCKS_SCAN_H
#define REPLICATION_SERVERS_ROCKS_SCAN_H

#include "replication/servers/rocks/database.h"
#include "replication/servers/rocks/format.h"
#include "replication/servers/rocks/helper.h"

/* Returns an empty key if the iterator is not valid. */
static inline struct slice key_at(const rocksdb_iterator_t *iterator) {
    struct slice key = {"", 0};
    if (rocksdb_iter_valid(iterator)) {
        key.bytes = rocksdb_iter_key(iterator, &key.size);
    }
    return key;
}

static inline struct slice entry_at(const rocksdb_iterator_t *iterator) {
    struct slice entry;
    entry.bytes = rocksdb_iter_value(iterator, &entry.size);
    return entry;
}

/* Returns an iterator at the start of a range of the index. It refers to `buffer` and to the
 * options, which the caller destroys after it. */
rocksdb_iterator_t *index_open(rocksdb_t *db, uint64_t first, uint64_t last, struct prefix *buffer,
                               rocksdb_readoptions_t **options_out);

/* Yields the records of the job's group or, without one, of its hashes. If RocksDB fails, this sets
 * *error_out, and job->first and job->space say where. */
enum henge_status scan_yield_all(rocksdb_t *db, struct job *job, char **error_out);
#endif
