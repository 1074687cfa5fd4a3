/* retry_budget.h - limits the repairs of writes during an overload.
 *
 * Writes also fail or miss owners because of an overload, and repairing all of them would sustain
 * it. So while that goes on, or attempts are overdue, repairs get only a small share of the writes
 * that commit. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RULES_RETRY_BUDGET_H
#define REPLICATION_LIB_REPLICA_RULES_RETRY_BUDGET_H

#include "base/clock.h"
#include "base/min_max.h"

enum { COMMITS_PER_RETRY = 32, SAVED_RETRIES_MAX = 256 };
#define RETRY_QUIET_NS (3 * NS_PER_S) /* after which an overload is considered over */

struct retry_budget {
    uint64_t missed_ns; /* when a write last failed, or missed an owner */
    uint64_t commits;   /* that no repair has used */
};

static inline void retry_budget_note_commit(struct retry_budget *budget) {
    budget->commits++;
}

static inline void retry_budget_note_miss(struct retry_budget *budget, uint64_t at_ns) {
    budget->missed_ns = time_later(budget->missed_ns, at_ns);
}

/* Returns whether the write of an earlier primary may be repaired without the budget. A failover
 * leaves thousands of those, so while attempts are overdue, they take turns. `running` is the
 * number of repairs in progress. */
static inline bool retry_is_free(uint64_t now_ns, uint64_t overdue_ns, uint32_t running) {
    return running == 0 || now_ns >= overdue_ns + RETRY_QUIET_NS;
}

/* Returns whether a repair may begin. `overdue_ns` is when an attempt was last overdue. */
static inline bool retry_budget_take(struct retry_budget *budget, uint64_t now_ns,
                                     uint64_t overdue_ns) {
    if (budget->commits < COMMITS_PER_RETRY) {
        return now_ns >= time_later(budget->missed_ns, overdue_ns) + RETRY_QUIET_NS;
    }
    budget->commits = min_of(budget->commits, (uint64_t)SAVED_RETRIES_MAX * COMMITS_PER_RETRY) -
                      COMMITS_PER_RETRY;
    return true;
}

#endif
