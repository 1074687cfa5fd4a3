/* replication/bench/store/observer.h - what the latest epoch says, as its coordinator sees it.
 * Results are valid until the time advances. */
#ifndef REPLICATION_BENCH_STORE_OBSERVER_H
#define REPLICATION_BENCH_STORE_OBSERVER_H

#include "replication/bench/store/cluster.h"

/* Enters that member, or another if it is down. */
struct member *observer_member(struct cluster *cluster);
struct henge_topology *observer_topology(struct cluster *cluster);
struct henge_topology_status observer_status(struct cluster *cluster);
const struct henge_ring *observer_ring(struct cluster *cluster, enum henge_ring_which which);

/* The owners of a hash whose process or storage is down, whatever the epoch says. A change needs a
 * quorum in both rings, so it returns the higher count. */
uint32_t observer_owners_down(struct cluster *cluster, uint64_t hash);
uint32_t observer_owners_retired(struct cluster *cluster, const struct henge_ring *ring,
                                 uint64_t hash);
bool observer_is_owner(const struct henge_ring *ring, uint32_t slot, uint64_t hash);
/* The members that the topology is still waiting for: those that should have ranges and have none
 * or the reverse, and those that are running but have not caught up. */
uint32_t observer_count_unsettled(struct cluster *cluster);
/* No change is pending, and the right members have ranges, whether or not they are up. */
bool observer_has_moved(struct cluster *cluster);
/* No member is unsettled, and no change is pending. Members may be down. */
bool observer_is_settled(struct cluster *cluster);
/* Logs the epochs after *epoch, and advances it. */
void observer_log_epochs(struct cluster *cluster, uint64_t *epoch);

#endif
