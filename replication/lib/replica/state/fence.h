/* fence.h - the shard's pinned views, and the admission of fenced requests.
 *
 * A hold keeps this member from answering in any later epoch. It is identified by its epoch, and 0
 * is no hold. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_STATE_FENCE_H
#define REPLICATION_LIB_REPLICA_STATE_FENCE_H

#include "replication/lib/replica/state/state.h"

/* Returns the latest view, pinned, or NULL if the shard already has it. */
const struct henge_view *fence_next_view(struct henge_shard *shard);
/* Takes over the pin of that view. */
void fence_switch(struct henge_shard *shard, const struct henge_view *view);
static inline uint64_t fence_hold(struct henge_shard *shard, uint64_t epoch) {
    if (epoch != 0) {
        ++*(epoch == shard->epoch ? &shard->fence.holds : &shard->fence.previous_holds);
    }
    return epoch;
}
void fence_release(struct henge_shard *shard, uint64_t hold);
/* Holds the current epoch, and keeps admitting writes under it until fence_end_handover. */
uint64_t fence_begin_handover(struct henge_shard *shard);
void fence_end_handover(struct henge_shard *shard, uint64_t hold);
/* Returns whether the hold has kept an old view pinned for a good part of topology.stall_ms. */
bool fence_is_overdue(const struct henge_shard *shard, uint64_t hold);
/* Returns the epoch under which a fenced request is admitted, or 0. Hold that epoch until the
 * storage engine has executed the request. */
uint64_t fence_admit(const struct henge_shard *shard, uint64_t hash, uint32_t sender,
                     uint64_t token, bool is_write);
/* Returns the latest epoch in which this member admits requests, or 0. */
uint64_t fence_ready_epoch(const struct henge_shard *shard);
/* Returns the epoch that has recorded the start of this process, or 0. */
uint64_t fence_start_epoch(const struct henge_shard *shard);
void fence_close(struct henge_shard *shard);

#endif
