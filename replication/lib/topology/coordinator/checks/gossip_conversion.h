/* replication/lib/topology/coordinator/checks/gossip_conversion.h - checks the first epoch against
 * the data stored in gossip mode. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHECKS_GOSSIP_CONVERSION_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHECKS_GOSSIP_CONVERSION_H

#include "replication/lib/topology/coordinator/draft/draft.h"

/* Refuses a first epoch with this current ring if it does not match the owners' data. */
enum henge_status conversion_check(const struct draft *draft, const struct henge_ring *ring);

#endif
