/* walk.h - reads a part of the database up to its first damaged block, and notes how far it got.
 *
 * A walk bypasses the block cache. Its caller keeps the database open, and frees the errors. */
#ifndef REPLICATION_SERVERS_ROCKS_WALK_H
#define REPLICATION_SERVERS_ROCKS_WALK_H

#include "replication/servers/rocks/block.h"
#include "replication/servers/rocks/format.h"

struct range {
    uint64_t first, last; /* hashes; it is empty if first > last */
};

#define NO_RANGE ((struct range){1, 0})

static inline bool is_empty(struct range range) {
    return range.first > range.last;
}

struct walk {
    /* Optional. Without it, the walk also reads what range deletions hide, as a compaction does. */
    void (*visit)(void *context, struct slice key, const struct header *header);
    void *context;
    char space; /* these two follow the last readable key */
    uint64_t hash;
};

/* These return RocksDB's error, or NULL. `space` is RECORD or INDEX. */
char *walk_range(rocksdb_t *db, struct walk *walk, char space, struct range range);
char *walk_table(rocksdb_t *db, uint64_t table, struct walk *walk); /* its first key to its last */
char *walk_seek(rocksdb_t *db, char space, uint64_t hash);

bool walk_can_seek(rocksdb_t *db, char space, uint64_t hash);

/* Consumes the error of a read, and fails unless it is about a data block. */
enum henge_status walk_expect_data_block(rocksdb_t *db, char *error, struct block *block_out);
#endif
