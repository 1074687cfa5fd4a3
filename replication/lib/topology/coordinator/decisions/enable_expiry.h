/* replication/lib/topology/coordinator/decisions/enable_expiry.h - enables expiry when a replica
 * first needs it. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_DECISIONS_ENABLE_EXPIRY_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_DECISIONS_ENABLE_EXPIRY_H

#include "replication/lib/topology/coordinator/draft/draft.h"

void expiry_enable_if_wanted(struct draft *draft);

#endif
