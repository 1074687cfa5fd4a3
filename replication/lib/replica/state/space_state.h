/* replication/lib/replica/state/space_state.h - the state of space.h, which state.h embeds. */
#ifndef REPLICATION_LIB_REPLICA_STATE_SPACE_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_SPACE_STATE_H

#include "core/node/counters.h"

enum space_level { SPACE_AMPLE = 0, SPACE_NEARLY_FULL, SPACE_SHORT, SPACE_FULL, SPACE_EXHAUSTED };

/* The latest measurement. Shard 0 writes it, and a shard may see a mix of two. */
struct member_space {
    counter number;          /* of measurements */
    counter free_bytes;      /* as corrected by the application */
    counter reserve_bytes;   /* 0: the space is unknown, and nothing is limited */
    counter value_bytes_max; /* 0: no limit */
    counter level;
    counter is_wanted; /* any shard sets it: values are being written, so measure frequently */

    /* Shard 0 only. */
    struct space_meter *meter; /* NULL: there is no file system to measure */
    bool is_measuring, is_aside;
    uint64_t began_ns, report_ns;
    uint64_t stored_when_full; /* the least since it became full */
};

struct shard_space {
    uint64_t number, free_bytes, reserve_bytes, value_bytes_max;
    enum space_level level;
    /* The bytes of the values that this shard has accepted, and that the measurement may not show
     * yet. Each measurement halves it. */
    uint64_t pending_bytes;
    bool is_scarce;     /* this member is short of space, or one that this shard has a link to is */
    uint64_t scarce_ns; /* when that is checked again */
};

#endif
