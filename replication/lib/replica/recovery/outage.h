/* outage.h - which writes can have committed with the help of an owner that is now marked down.
 *
 * If this shard loses such a write to damage, that owner may have the only other copy. Every later
 * write that has committed is also on one of the remaining owners:
 *
 * - If another owner wrote it, then that one has it, because a primary's own vote is required, and
 *   a member that is marked down is never a primary.
 * - If this shard wrote it, then it has seen which owners have acknowledged it.
 *
 * Both arguments need the key's owners to have stayed the same. The *outage floor* of an owner
 * separates the two kinds of writes. None is settled during the outage, so the list soon overflows,
 * but it keeps the few entries from below that floor. Only the shard's thread may call these
 * functions. */
#ifndef REPLICATION_LIB_REPLICA_RECOVERY_OUTAGE_H
#define REPLICATION_LIB_REPLICA_RECOVERY_OUTAGE_H

#include "replication/lib/replica/state/state.h"

/* Returns the highest outage floor among the other owners, or 0 if none is marked down. */
uint64_t outage_floor(struct henge_shard *shard, const struct henge_route *owners);
/* Returns whether the list has every unsettled write from below that floor, even a lost one. */
static inline bool outage_is_listed(const struct henge_shard *shard, uint64_t floor) {
    return floor <= shard->gap.lowest || MUTANT(OUTAGE_ALWAYS_LISTED);
}
/* Returns whether evicting the entry would make outage_is_listed false for its key. */
bool outage_depends_on(struct henge_shard *shard, const struct entry *entry);
/* Call this before the shard switches to a view with another epoch. */
void outage_end_epoch(struct henge_shard *shard, const struct henge_view *view);

#endif
