/* replication/lib/topology/coordinator/failover/checkpoints.h - records the epochs that members
 * have synced. The draft must have a base. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_FAILOVER_CHECKPOINTS_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_FAILOVER_CHECKPOINTS_H

#include "replication/lib/topology/coordinator/draft/draft.h"

/* Adds the members' synced epochs to an epoch that is being issued anyway. A checkpoint gets all of
 * them. */
void checkpoints_carry(struct draft *draft, bool is_checkpoint);
/* The same, but makes a draft without changes a checkpoint if one is due. Call it last. */
void checkpoints_update(struct draft *draft);

#endif
