/* replication/lib/topology/coordinator/checks/disk_space.h - checks whether the members have the
 * disk space for the next ring. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHECKS_DISK_SPACE_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHECKS_DISK_SPACE_H

#include "replication/lib/topology/coordinator/draft/space_estimate.h"

/* If not, returns HENGE_BUSY, and sets the situation's reason and lacks_space. May also return
 * HENGE_NO_MEMORY. */
enum henge_status space_check_gainers(const struct draft *draft, enum space_check check);
/* The same for a rebalance, which changes no weights. */
enum henge_status space_check_target(const struct draft *draft,
                                     const struct topology_table *target);
/* Reports in the same way that this member lacks the space. */
enum henge_status space_refuse(const struct draft *draft, const struct topology_member *member);

#endif
