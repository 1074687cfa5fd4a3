/* tools/sim/history/store/procedures.h - the manual's procedures, as run by an operator who asks
 * ok-to-stop before every stop, and waits for nothing else. Each starts in a settled cluster,
 * and must be followed by store_review. They draw the details that their arguments leave open. */
#ifndef TOOLS_SIM_HISTORY_STORE_PROCEDURES_H
#define TOOLS_SIM_HISTORY_STORE_PROCEDURES_H

#include "tools/sim/history/cluster/actions.h"
#include "tools/sim/history/store/store.h"

void procedure_roll_out(struct cluster *cluster, enum disk disk);
/* Restarts two members with another zone or number of tokens, and then with the old values. */
void procedure_edit_placement(struct cluster *cluster, bool edits_zone);
/* A machine loses its network, is replaced under its name, and reconnects. */
void procedure_replace_partitioned(struct cluster *cluster);
/* Drains and removes a member, whose host then reboots. Needs four members. */
void procedure_remove_and_reboot(struct cluster *cluster);
/* Adds a member, and drains it while it is still JOINING. */
void procedure_cancel_join(struct cluster *cluster);
/* A member is partitioned for longer than the removal delay, and returns. */
void procedure_return_removed(struct cluster *cluster);
/* The two halves of a drain. The second waits for DRAINED and for ok-to-stop, and then leaves. */
void procedure_begin_drain(struct cluster *cluster, struct server *server);
void procedure_finish_drain(struct cluster *cluster, struct server *server);
/* Draws one of those, or a rollout during a join, a drain or an outage. */
void procedure_run_any(struct cluster *cluster);

#endif
