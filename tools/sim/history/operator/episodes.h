/* tools/sim/history/operator/episodes.h - pieces of maintenance and faults, drawn at random.
 *
 * The operator is competent. For example, a rollout that outruns the cluster and erases the disks
 * spares one member, and no member is retired during a partition unless a majority remains. */
#ifndef TOOLS_SIM_HISTORY_OPERATOR_EPISODES_H
#define TOOLS_SIM_HISTORY_OPERATOR_EPISODES_H

#include "tools/sim/history/cluster/cluster.h"

/* Runs one episode. Its faults have ended on return, except that servers may be dead. */
void episode_run(struct cluster *cluster);
/* Restarts the servers that are away or gives them up, and has the judge repair the cluster. */
void episode_repair(struct cluster *cluster);

#endif
