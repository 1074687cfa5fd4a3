/* missed.h - measures how far each owner is behind on the keys whose primary is this shard.
 *
 * An owner's *lag* is the age of the oldest committed write that it lacks. Only owners that are up
 * are measured, because any other has to catch up before it counts again. The result affects only
 * what is reported, and never how a key is read, written or repaired.
 *
 * Only the shard's thread may call these functions, unless noted. In a set of owners, bit i stands
 * for slots[i]. */
#ifndef REPLICATION_LIB_REPLICA_RECOVERY_MISSED_H
#define REPLICATION_LIB_REPLICA_RECOVERY_MISSED_H

#include "replication/lib/replica/recovery/recovery.h"

void missed_init(struct henge_shard *shard);
/* All calls of a committed write have ended. `entry` is NULL if the key has left the list. */
void missed_note_write(struct henge_shard *shard, struct entry *entry, const struct tally *tally,
                       uint64_t hash);
/* A CHECK has found that the `differing` owners have another version than this shard's. */
void missed_note_check(struct henge_shard *shard, const struct entry *entry,
                       struct henge_record_version version, const struct henge_quorum *quorum,
                       uint32_t differing);
void missed_note_eviction(struct henge_shard *shard, const struct entry *entry);

struct missed_lag {
    uint32_t slot, seconds, keys;
};

/* Returns an account's latest measurement, which is all zero if it is not in use. Any thread. */
struct missed_lag missed_lag_at(const struct henge_shard *shard, uint32_t account);

#endif
