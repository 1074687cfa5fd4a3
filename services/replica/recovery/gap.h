/* gap.h - the versions that a shard may store without listing them, because it has restarted or
 * evicted an entry. These functions do not call the list. Only the shard's thread may use them. */
#ifndef SERVICES_REPLICA_RECOVERY_GAP_H
#define SERVICES_REPLICA_RECOVERY_GAP_H

#include "services/replica/plumbing/plumbing.h"

/* The version is that of a stored record. Without a floor, the gap has all of them. */
static inline bool gap_has(const struct henge_shard *shard, struct henge_record_version version) {
    (void)shard;
    (void)version;
    return true;
}

/* The list has evicted an entry with these versions. */
static inline void gap_extend(struct henge_shard *shard, struct henge_record_version oldest,
                              struct henge_record_version newest) {
    (void)oldest;
    (void)newest;
    shard->floor.is_complete = false;
}

#endif
