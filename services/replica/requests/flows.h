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
#ifndef SERVICES_REPLICA_REQUESTS_FLOWS_H
#define SERVICES_REPLICA_REQUESTS_FLOWS_H

#include "services/replica/plumbing/plumbing.h"

/* Returns the charge for an operation that occupies this much memory. Its user is the flow. */
struct charge flow_charge(struct henge_shard *shard, uint64_t hash, bool may_write, size_t bytes);
/* Returns the latency up to which the flow takes an operation that has waited this long already.
 * It may be TIME_NEVER. */
uint64_t flow_limit_ns(const struct henge_shard *shard, struct charge charge, uint64_t timeout_ns,
                       uint64_t waited_ns, bool may_be_cancelled);
/* Returns HENGE_OK, HENGE_FULL if the budget is used up, or HENGE_BUSY if the expected latency
 * exceeds that limit or delay_ns. It returns HENGE_OK if no operation is outstanding. */
enum henge_status flow_check(struct henge_shard *shard, struct charge charge, uint64_t limit_ns,
                             uint64_t delay_ns);
/* Call this before the charge is released. An operation that was held or cancelled has not had its
 * whole timeout. */
void flow_note_end(struct henge_shard *shard, struct charge charge, uint64_t submitted_ns,
                   enum henge_status status, bool had_whole_timeout);
void flow_note_cancellation(struct henge_shard *shard, struct charge charge, uint64_t submitted_ns);

#endif
