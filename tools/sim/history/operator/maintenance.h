/* tools/sim/history/operator/maintenance.h - planned work on the members of side 0. Each function
 * draws its details at random, and does nothing if the cluster's state forbids the work. */
#ifndef TOOLS_SIM_HISTORY_OPERATOR_MAINTENANCE_H
#define TOOLS_SIM_HISTORY_OPERATOR_MAINTENANCE_H

#include "tools/sim/history/cluster/cluster.h"

/* Restarts the members under their names. */
void maintain_roll_out(struct cluster *cluster);
/* The same for all of them, in one or two batches. */
void maintain_restart_all(struct cluster *cluster);
/* Replaces members by servers with new names. The old ones leave. */
void maintain_redeploy(struct cluster *cluster);
/* The same, but the old ones are shut down without leaving. */
void maintain_replace(struct cluster *cluster);
void maintain_scale_out(struct cluster *cluster);
void maintain_scale_in(struct cluster *cluster);
/* Restores a member from its backup, and backs up another. */
void maintain_restore(struct cluster *cluster);
/* Adds a machine that has been in another cluster. */
void maintain_import(struct cluster *cluster);

/* Whether the cluster is large enough to do without this member. */
bool can_spare(const struct cluster *cluster, const struct server *server);
/* How many servers can be added, if all that are away return. */
uint32_t room_for_members(const struct cluster *cluster);

#endif
