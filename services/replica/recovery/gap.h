/* gap.h - the versions that a shard may store without listing them, because it has restarted or
 * evicted an entry. These functions do not call the list. Only the shard's thread may use them. */
#ifndef SERVICES_REPLICA_RECOVERY_GAP_H
#define SERVICES_REPLICA_RECOVERY_GAP_H

#include "services/replica/plumbing/plumbing.h"

static inline bool gap_is_open(const struct henge_shard *shard) {
    return shard->floor.start_epoch != 0 ||
           (shard->floor.evicted.high | shard->floor.evicted.low) != 0;
}

/* The version is that of a stored record. */
static inline bool gap_has(const struct henge_shard *shard, struct henge_record_version version) {
    const struct floor *floor = &shard->floor;
    return (version_epoch(version) < floor->start_epoch ||
            !henge_record_version_is_newer(version, floor->evicted)) &&
           !floor_is_above(floor->value, version);
}

/* The list has evicted an entry with these versions. */
static inline void gap_extend(struct henge_shard *shard, struct henge_record_version oldest,
                              struct henge_record_version newest) {
    (void)oldest;
    shard->floor.evicted = version_newer(shard->floor.evicted, newest);
    shard->floor.evictions++;
    shard->floor.is_complete = false;
}

#endif
