/* replication/tests/unit/managed/bare_coordinator.h - the coordinator's checks of ranges, without a
 * store. Its private headers cannot be included together with those of the topology service. */
#ifndef REPLICATION_TESTS_UNIT_MANAGED_BARE_COORDINATOR_H
#define REPLICATION_TESTS_UNIT_MANAGED_BARE_COORDINATOR_H

#include "replication/lib/topology/coordinator/interface.h"

/* Returns HENGE_BUSY if a coordinator would suspend the change in progress. Its cache lasts until
 * bare_coordinator_reset, so a stale entry would show. */
enum henge_status bare_coordinator_check_change(struct memory *memory,
                                                const struct coordinator_cluster *cluster);
void bare_coordinator_reset(struct memory *memory);

#endif
