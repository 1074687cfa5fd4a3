/* replication/lib/topology/coordinator/checks/recovery.h - refuses a recovery that would discard
 * backups. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHECKS_RECOVERY_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHECKS_RECOVERY_H

#include "replication/lib/topology/coordinator/draft/draft.h"

/* Refuses a recovery while most owners of some range run on disks that were rolled back. */
enum henge_status restore_check_recovery(const struct draft *draft);

#endif
