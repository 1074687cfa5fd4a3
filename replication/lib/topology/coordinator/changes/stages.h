/* replication/lib/topology/coordinator/changes/stages.h - publishes a change, and then switches,
 * pauses or aborts it. These functions need watches_find_gainers. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_STAGES_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_STAGES_H

#include "replication/lib/topology/coordinator/draft/batch.h"
#include "replication/lib/topology/coordinator/draft/draft.h"

/* Starts a change, or restarts the one in progress, if the next ring has been edited. */
enum henge_status stages_publish(struct draft *draft);
/* Returns false while a member has yet to receive its new ranges. */
bool stages_switch(struct draft *draft);
enum henge_status stages_abort(struct draft *draft);
/* Sets the hold. If a change runs in steps, also drops the current one and starts no other. */
void stages_pause(struct draft *draft);
/* Returns true if the change in progress is waiting for a member that is down. */
bool stages_is_stalled(const struct draft *draft);
/* Returns true if the batch need not wait, because it amends the change in progress or, if there is
 * none, overtakes the queued batches that cannot start. */
bool stages_is_preempted(const struct draft *draft, struct batch batch);

#endif
