/* flows.h - rejects a new operation if it would wait too long behind earlier ones.
 *
 * This is the only place where load is shed. It measures operations from submission to completion,
 * so it works whether the bottleneck is a CPU, a disk or a link, on any member. A *flow* is a
 * shard's reads, small writes or large writes for one primary. Its expected latency is the work
 * that it has outstanding, divided by the rate at which it completes work (Little's law).
 *
 * That estimate counts only while even the fastest operations are slow. As in CoDel (Nichols and
 * Jacobson, 2012), this tells a standing queue from a burst, or from a few keys that are waiting
 * for a failover.
 *
 * Estimates can be wrong, so a flow has no limit until it loses operations, by timeouts or by
 * cancellations. Its limit then falls below the time that they waited, and rises again steadily, as
 * TCP's window does after a loss. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RULES_FLOWS_H
#define REPLICATION_LIB_REPLICA_RULES_FLOWS_H

#include "base/clock.h"
#include "henge/status.h"
#include "replication/lib/replica/rules/budgets.h"

/* The operations of a flow that have ended or were cancelled since began_ns. */
struct interval {
    uint64_t began_ns;
    uint64_t done_ns, failed_ns; /* the lowest latency of each kind; 0: there was none */
    uint32_t admitted, cancelled;
    uint64_t waited_ns; /* in total, by those that were cancelled */
};

struct flow {
    struct interval interval;
    uint64_t latency_ns; /* as of the previous interval; 0: the flow has drained since */
    uint64_t last_latency_ns, measured_ns; /* the same regardless, and when that interval ended */
    uint64_t work, busy_ns;                /* decaying sums, whose ratio is the flow's rate */
    uint64_t progress_ns;                  /* when it last completed work, or was idle */
    uint64_t burst_ns, before_burst;       /* what it had outstanding when that burst began */
    uint64_t shed_limit_ns; /* the highest limit that has caused a rejection lately */
    uint64_t shed_until_ns;
    uint64_t lowest_latency_ns; /* ever; 0: nothing has completed */
    uint64_t timed_out_ns;      /* when an operation last did so in flight; 0: never */
    uint64_t patience_ns,
        impatient_ns; /* how long callers waited, and when; 0: they never gave up */
    uint32_t futile_intervals;
};

struct flows {
    uint64_t unit_bytes; /* the least that an operation is charged, which limits their number */
    uint32_t spare_operations, spare_operations_max; /* of `all` */
    uint64_t next_probe_ns;                          /* 0: the last probe has been answered */
    uint8_t probed_user;
    struct flow of[BUDGET_USERS], all;
};

/* `shards` is the member's number of shards. */
void flows_init(struct flows *flows, uint64_t unit_bytes, uint32_t shards);

/* A charge of BUDGET_SUBMITTED identifies its flow, and `budgets` has the outstanding work.
 * Operations that are checked with the same now_ns form a burst. */

/* All keys without a quorum share one flow. Their operations wait without using any capacity, so
 * they do not count as work that is ahead of other flows. */
static inline struct charge flow_without_quorum(size_t bytes) {
    return charge_of_class(BUDGET_SUBMITTED, 0, WORK_NO_QUORUM, bytes);
}

/* Returns the latency up to which the flow takes an operation that has waited this long already.
 * It may be TIME_NEVER. */
uint64_t flow_limit_ns(const struct flows *flows, uint64_t now_ns, struct charge charge,
                       uint64_t timeout_ns, uint64_t waited_ns, bool may_be_cancelled);
/* Returns HENGE_OK, HENGE_FULL if the budget is used up, or HENGE_BUSY if the expected latency
 * exceeds that limit or delay_ns. It returns HENGE_OK if no operation is outstanding. */
enum henge_status flow_check(struct flows *flows, const struct budgets *budgets, uint64_t now_ns,
                             struct charge charge, uint64_t limit_ns, uint64_t delay_ns);
/* Call this before the charge is released. An operation that was held or cancelled has not had its
 * whole timeout. */
void flow_note_end(struct flows *flows, const struct budgets *budgets, uint64_t now_ns,
                   struct charge charge, uint64_t submitted_ns, enum henge_status status,
                   bool had_whole_timeout);
/* An operation of a similar flow has timed out. This one assumes the same, unless it has been
 * measured meanwhile. Otherwise each rarely used flow would have to find the overload itself. */
void flow_share_timeout(struct flows *flows, uint64_t now_ns, struct charge charge,
                        uint64_t submitted_ns);
void flow_note_cancellation(struct flows *flows, uint64_t now_ns, struct charge charge,
                            uint64_t submitted_ns);

#endif
