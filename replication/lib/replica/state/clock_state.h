/* clock_state.h - the state of requests/clocks.c. Only the shard's thread may use it. */
#ifndef REPLICATION_LIB_REPLICA_STATE_CLOCK_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_CLOCK_STATE_H

#include "replication/lib/replica/rules/clock_judge.h"
#include "replication/lib/replica/state/task_state.h"

struct clocks {
    struct task task; /* begins a round */
    struct clock_judge judge;
    uint32_t awaited; /* answers in the current round */

    /* The witnesses, as of `epoch`. They own ranges between the two hashes. */
    uint32_t slots[CLOCK_WITNESSES], slots_count;
    uint64_t epoch; /* 0: they have yet to be chosen */
    uint64_t first_hash, next_hash;
};

#endif
