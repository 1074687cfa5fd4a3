/* space.h - the disk space that a shard's database needs, and getting back that of deleted keys.
 *
 * RocksDB compacts a level when it grows. Deletions are small, so they never reach the values that
 * they replace unless a compaction is requested. */
#ifndef EXAMPLES_ROCKS_SPACE_H
#define EXAMPLES_ROCKS_SPACE_H

#include "examples/rocks/database.h"
#include "examples/rocks/helper.h"

#include <henge/replica.h>
#include <stdatomic.h>

struct space {
    struct database *database;
    struct helper compactor;
    atomic_bool is_compacting;
    _Atomic uint64_t garbage_bytes;       /* of the records replaced or erased since the last one */
    uint64_t stored_bytes, reserve_bytes; /* as last measured */
};

/* `record_bytes` is the size of all keys and values. */
bool space_start(struct space *space, struct database *database, uint64_t record_bytes);
void space_stop(struct space *space);
/* Call it for each record that is replaced or erased. */
static inline void space_note_garbage(struct space *space, uint64_t bytes) {
    atomic_fetch_add_explicit(&space->garbage_bytes, bytes, memory_order_relaxed);
}

/* Adds the shard to total->stored_bytes, and subtracts what it needs from total->free_bytes. Starts
 * a compaction if that is worthwhile. One thread at a time; it does not block. */
void space_measure(struct space *space, uint64_t record_bytes, struct henge_space *total);
/* Whether the disk has the space to reopen the database. On the sync thread. */
bool space_allows_reopen(const struct database *database);
#endif
