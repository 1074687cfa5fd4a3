/* core/managed/health/condition_epochs.h - the node's own rules about topology records. They need
 * no topology service, and keep working while it is stalled. Gossip thread. */
#ifndef CORE_MANAGED_HEALTH_CONDITION_EPOCHS_H
#define CORE_MANAGED_HEALTH_CONDITION_EPOCHS_H

#include "henge/conditions.h"

/* Runs after every step of the node. O(members) after a new epoch, otherwise constant time. */
void epoch_inputs_sample(struct henge_node *node, uint64_t now_ns);

bool foreign_topology_holds(const struct henge_node *node, uint64_t now_ns);
/* Any thread. */
void foreign_topology_describe(const struct henge_node *node, struct henge_condition_state *out);

bool topology_conflict_holds(const struct henge_node *node, uint64_t now_ns);
void topology_conflict_describe(const struct henge_node *node, struct henge_condition_state *out);

bool epoch_not_synced_holds(const struct henge_node *node, uint64_t now_ns);
void epoch_not_synced_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
