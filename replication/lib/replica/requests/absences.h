/* absences.h - versions for absent keys (henge_terms.tracks_absence). Only the shard's thread may
 * call these.
 *
 * A tombstone is eventually collected, so the storage cannot tell whether an absent key has existed
 * since some earlier read. Instead, the primary assigns a version to an absence on request, and
 * caches it in memory.
 *
 * Invariant: an absent key has such a version only if it has been absent ever since. Under one
 * fencing token, every deletion and expiry is applied by this shard, which forgets the version. One
 * from an earlier token is ignored. Forgetting is always safe, since it only fails a condition. */
#ifndef REPLICATION_LIB_REPLICA_REQUESTS_ABSENCES_H
#define REPLICATION_LIB_REPLICA_REQUESTS_ABSENCES_H

#include "replication/lib/replica/requests/requests.h"

/* Returns the version of the key's absence, or zero if it has none. */
struct henge_record_version absence_find(const struct henge_shard *shard,
                                         const struct key_queue *queue);
/* Caches the version, unless there is no memory. That may evict another key's. */
void absence_remember(struct henge_shard *shard, const struct key_queue *queue,
                      struct henge_record_version version);
void absence_forget(struct henge_shard *shard, const struct key_queue *queue);
void absences_free(struct henge_shard *shard);

#endif
