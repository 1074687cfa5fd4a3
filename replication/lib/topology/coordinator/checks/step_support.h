/* replication/lib/topology/coordinator/checks/step_support.h - decides whether a change can run in
 * steps. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHECKS_STEP_SUPPORT_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHECKS_STEP_SUPPORT_H

#include "replication/lib/topology/coordinator/draft/draft.h"

/* Returns false while a member has turned steps off. */
bool steps_are_understood(const struct draft *draft);
/* Returns true if the draft's change runs in steps, or will once it is published. */
bool steps_are_used(const struct draft *draft);

#endif
