/* reclaim.h - reclaims one key on its primary: deletes it if it has expired, or collects its
 * tombstone. Times are those of shard_steady_ns. Only the shard's thread may call these functions.
 *
 * Invariant: a key that remains garbage under the same version is returned to the index. */
#ifndef REPLICATION_LIB_REPLICA_BACKGROUND_RECLAIM_H
#define REPLICATION_LIB_REPLICA_BACKGROUND_RECLAIM_H

#include "replication/lib/replica/storage/garbage.h"

void reclaims_init(struct henge_shard *shard);
/* Call this in each poll. */
void reclaims_step(struct henge_shard *shard);
/* Takes a record that garbage_due_ns or the index has found due. Returns the present time if it can
 * be reclaimed, a later one at which to ask again, or TIME_NEVER if it is not this shard's. */
uint64_t reclaim_ready_ns(struct henge_shard *shard, const struct henge_record *record);
/* Takes a key from the index, and begins to reclaim it if it is ready. */
void reclaim_begin(struct henge_shard *shard, struct garbage_key *key);
void reclaims_free(struct henge_shard *shard);

#endif
