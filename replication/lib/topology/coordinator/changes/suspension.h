/* replication/lib/topology/coordinator/changes/suspension.h - undoes a change that has become
 * harmful. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_SUSPENSION_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_SUSPENSION_H

#include "replication/lib/topology/coordinator/draft/draft.h"

struct policy {
    uint32_t out_after_ms; /* UINT32_MAX: never */
    uint64_t asked_ns;     /* since when members' requests have been waiting, or TIME_NEVER */
    uint64_t outage_ns;    /* since when the change in progress has been harmful, or TIME_NEVER */
};

/* Undoes as much of the change in progress as it takes to restore all quorums, and
 * to fit on the disks. The draft needs the capacity to queue a change for every member. */
enum henge_status suspension_advance(struct policy *policy, struct draft *draft);
/* Returns true once the change, or its current step, has been harmful for too long. */
bool suspension_is_due(struct policy *policy, const struct draft *draft, bool is_harmful);

#endif
