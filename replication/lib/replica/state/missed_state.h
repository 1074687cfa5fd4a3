/* missed_state.h - the state of recovery/missed.c. Only the shard's thread uses it, except that
 * shard 0 reads `published`. */
#ifndef REPLICATION_LIB_REPLICA_STATE_MISSED_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_MISSED_STATE_H

#include "core/node/counters.h"
#include "replication/lib/replica/state/task_state.h"

enum { MISSED_ACCOUNTS = 8 }; /* each has a bit in entry.missed_by */

/* What one owner lacks. */
struct missed_account {
    enum {
        ACCOUNT_FREE = 0,
        ACCOUNT_OPEN,
        ACCOUNT_CLOSING /* the current walk removes its marks */
    } state;
    uint32_t slot;
    uint64_t status_epoch; /* since which the owner has been up */
    uint64_t opened_ns;

    /* The first and the latest evidence that it lacks writes without a mark; 0: there is none. */
    uint64_t unmarked_first_ns, unmarked_last_ns;
    bool has_evictions; /* of marked entries, since the gap was last closed */

    /* Of the current walk. */
    bool has_new_marks; /* which the walk may have passed */
    uint32_t keys;
    uint64_t oldest_sequence;
};

struct missed {
    struct task task; /* scheduled while any account is in use */
    uint64_t cursor;  /* of the walk over the list */
    struct missed_account accounts[MISSED_ACCOUNTS];
    counter published[MISSED_ACCOUNTS]; /* see missed_lag_at */
};

#endif
