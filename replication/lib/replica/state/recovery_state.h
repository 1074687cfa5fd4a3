/* recovery_state.h - the state of checkpoints and catch-ups, which make up for a lost list.
 * Only the shard's thread may use it. */
#ifndef REPLICATION_LIB_REPLICA_STATE_RECOVERY_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_RECOVERY_STATE_H

#include "base/clock.h"
#include "replication/lib/replica/rules/gap.h"
#include "replication/lib/replica/state/task_state.h"

struct checkpoint {
    struct task task;
    uint64_t advertised;      /* a serial */
    uint64_t epoch;           /* in which it was advertised */
    uint32_t next_link;       /* to advertise it on */
    bool is_unsynced;         /* no sync has been requested since the last save */
    uint64_t first_floor;     /* the storage had every tombstone below it at the start */
    bool predates_tombstones; /* that floor was older than tombstone_age_s */

    uint64_t closing_ns; /* since when a graceful stop has admitted no requests, or 0 */
    bool is_closed;      /* it has made its last save, or failed to */
    bool is_sealed; /* that save has a new serial, and follows all writes of a verified storage */

    uint64_t run, previous_run; /* the latter is 0 unless the stamp is inherited */
};

/* A walk over the ring that requests the primaries' lists. */
struct catch_up {
    struct task task; /* must be first */
    uint64_t epoch, began_ns;
    uint64_t cursor;
    struct gap_mark mark;  /* when it began */
    bool has_all, has_any; /* of those lists, for the ranges so far */
    uint64_t lists_seen;   /* collection.authoritative_lists, when it was last scheduled */
};

/* In a peer_link. */
struct link_floor {
    uint64_t serial;      /* the latest that the peer has advertised */
    struct gap_mark mark; /* when this shard last requested the list of the peer's keys */
};

#endif
