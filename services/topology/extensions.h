/* services/topology/extensions.h - what the replica layer needs beyond henge/topology.h. Call these
 * on the thread that polls the topology. */
#ifndef SERVICES_TOPOLOGY_EXTENSIONS_H
#define SERVICES_TOPOLOGY_EXTENSIONS_H

#include "henge/topology.h"

/* The value is "SHARDS SERVICE": their number, and the messenger service of the first one. */
#define REPLICA_METADATA_KEY "henge.replica"

struct topology_disk {
    uint64_t disk_id, refill_epoch; /* as in the status */
};

/* Unlike henge_topology_status, this is O(1). */
struct topology_disk topology_disk_of(const struct henge_topology *topology);

/* Sets how many bytes a running fetch has received. It affects only the reported progress. */
void topology_count_bytes(struct henge_topology *topology, uint64_t id, uint64_t bytes);

/* Withdraws the member's report for good, so that a coordinator marks it down immediately. It goes
 * on following the epochs and voting. */
void topology_withdraw(struct henge_topology *topology);

#endif
