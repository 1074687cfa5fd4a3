/* replication/lib/topology/coordinator/failover/liveness.h - marks members down, catching up or up.
 * It moves no ranges. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_FAILOVER_LIVENESS_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_FAILOVER_LIVENESS_H

#include "replication/lib/topology/coordinator/draft/draft.h"

void liveness_update(struct draft *draft);
/* Call this before declaring members lost. Without enough witnesses (census.h), their empty disks
 * have not been recorded yet. */
void liveness_record_restarts(struct draft *draft);
/* Call this after declaring members lost. If no owner has data any more, the old records of empty
 * members count as their data. */
void liveness_adopt_last_copies(struct draft *draft);
/* Applies a HENGE_CHANGE_LOST. */
enum henge_status liveness_declare_lost(struct draft *draft, const char *name);

#endif
