/* space.h - the disk space that a shard's database needs, and getting back that of deleted keys.
 *
 * RocksDB compacts a level when it grows. Deletions are small, so they never reach the values that
 * they replace unless a compaction is requested. */
#ifndef REPLICATION_SERVERS_ROCKS_SPACE_H
#define REPLICATION_SERVERS_ROCKS_SPACE_H

#include "replication/servers/rocks/database.h"
#include "replication/servers/rocks/helper.h"

#include <henge/replica.h>
#include <stdatomic.h>

/* Of one shard, or the sum of all. */
struct usage {
    uint64_t stored_bytes;
    uint64_t reserve_bytes;  /* what flushes and compactions need */
    uint64_t borrowed_bytes; /* the part of the reserve that a compaction may be using now */
};

struct space {
    struct database *database;
    struct helper compactor;
    atomic_bool is_reclaiming;
    _Atomic uint64_t garbage_bytes; /* of the records replaced or erased since it last was */
    struct usage usage;             /* as last measured */
    bool was_compacting;
};

/* `record_bytes` is the size of all keys and values. */
bool space_start(struct space *space, struct database *database, uint64_t record_bytes);
void space_stop(struct space *space);

/* Call it for each record that is replaced or erased. */
static inline void space_note_garbage(struct space *space, uint64_t bytes) {
    atomic_fetch_add_explicit(&space->garbage_bytes, bytes, memory_order_relaxed);
}

/* Adds the shard to `total`, and starts to reclaim its garbage if that is worthwhile with so much
 * free space. One thread at a time; it does not block. */
void space_measure(struct space *space, uint64_t record_bytes, uint64_t free_bytes,
                   struct usage *total);
/* Corrects henge's measurement. *usable_bytes is carried from one call to the next. */
void space_correct(struct usage total, uint64_t *usable_bytes, struct henge_space *disk);

/* Whether the disk has the space to reopen the database. On the sync thread. */
bool space_allows_reopen(const struct database *database);
#endif
