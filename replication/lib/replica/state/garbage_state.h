/* garbage_state.h - what a shard knows about its garbage. Only the shard's thread may use it. */
#ifndef REPLICATION_LIB_REPLICA_STATE_GARBAGE_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_GARBAGE_STATE_H

#include "base/list.h"
#include "replication/lib/replica/rules/aged_floor.h"
#include "replication/lib/replica/rules/garbage_debt.h"
#include "replication/lib/replica/rules/garbage_index.h"
#include "replication/lib/replica/rules/pressure.h"

/* Returns the memory that a key takes while it is being reclaimed. */
static inline uint64_t reclaim_bytes(size_t key_bytes) {
    return 1024 + 4 * (uint64_t)key_bytes;
}

/* background/reclaim.c */
struct reclaims {
    struct list_link running;
    uint32_t count;
    uint64_t bytes; /* that they are estimated to occupy */
    struct aged_floor floor;
    uint64_t held_ns; /* since when this process has seen a hold, or 0 */
    /* The oldest tombstone that has been postponed, and when it will have been examined again. */
    uint64_t waiting_since_ns, waiting_until_ns;
};

/* Writes add to the index (storage/garbage.c) and to the debt (requests/primary.c), and
 * background/sweep.c takes from both. Times are those of shard_steady_ns. */
struct garbage {
    struct garbage_debt debt;
    struct pressure pressure;
    struct reclaims reclaims;
    struct sweep *sweep;
    struct garbage_index index;
};

#endif
