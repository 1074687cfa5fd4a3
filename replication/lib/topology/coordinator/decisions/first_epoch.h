/* replication/lib/topology/coordinator/decisions/first_epoch.h - composes the first epoch. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_DECISIONS_FIRST_EPOCH_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_DECISIONS_FIRST_EPOCH_H

#include "replication/lib/topology/coordinator/draft/draft.h"

/* Makes the first epoch from the current ring. The draft has no base. */
enum henge_status init_compose(struct draft *draft, uint64_t cluster_id, uint32_t replicas);

#endif
