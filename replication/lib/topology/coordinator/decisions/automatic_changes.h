/* replication/lib/topology/coordinator/decisions/automatic_changes.h - decides the changes that
 * need no operator. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_DECISIONS_AUTOMATIC_CHANGES_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_DECISIONS_AUTOMATIC_CHANGES_H

#include "replication/lib/topology/coordinator/changes/suspension.h"

/* Takes the next step, if any, of the change in progress, the queue or the members' requests. */
enum henge_status policy_advance(struct policy *policy, struct draft *draft);

#endif
