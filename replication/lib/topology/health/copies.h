/* copies.h - how far each owner's copy is behind, according to the reports of all primaries
 * (core/managed/record/copy_report.h). These functions need an entered view that has a record. */
#ifndef REPLICATION_LIB_TOPOLOGY_HEALTH_COPIES_H
#define REPLICATION_LIB_TOPOLOGY_HEALTH_COPIES_H

#include "core/managed/record/copy_report.h"
#include "replication/lib/topology/member/topology_internal.h"

/* Both are by fault_peer_id. */
struct copy_lags {
    struct map seconds, keys;
};

/* O(members). Returns false if out of memory. Call copy_lags_release in either case. */
bool copy_lags_collect(struct henge_topology *topology, struct copy_lags *lags_out);
void copy_lags_release(struct copy_lags *lags);
/* The result is zero unless the member is up, and behind. */
struct copy_lag copy_lag_of(const struct copy_lags *lags, const struct topology_member *member);

/* These update topology->health. The first returns false if out of memory. */
bool copies_sample_lags(struct henge_topology *topology);
void copies_sample_catching_up(struct henge_topology *topology);

#endif
