/* core/health/condition_topology.h - the conditions about a managed topology, and their inputs.
 * condition_rules.c lists them. Gossip thread. */
#ifndef CORE_HEALTH_CONDITION_TOPOLOGY_H
#define CORE_HEALTH_CONDITION_TOPOLOGY_H

#include "henge/conditions.h"

/* Runs after every step of the node. O(members) after a new epoch, otherwise constant time. */
void topology_inputs_sample(struct henge_node *node, uint64_t now_ns);

bool foreign_topology_holds(const struct henge_node *node, uint64_t now_ns);
void foreign_topology_describe(const struct henge_node *node, struct henge_condition_state *out);

bool placement_mismatch_holds(const struct henge_node *node, uint64_t now_ns);
void placement_mismatch_describe(const struct henge_node *node, struct henge_condition_state *out);

bool topology_conflict_holds(const struct henge_node *node, uint64_t now_ns);
void topology_conflict_describe(const struct henge_node *node, struct henge_condition_state *out);

bool epoch_not_synced_holds(const struct henge_node *node, uint64_t now_ns);
void epoch_not_synced_describe(const struct henge_node *node, struct henge_condition_state *out);

bool store_unusable_holds(const struct henge_node *node, uint64_t now_ns);
void store_unusable_describe(const struct henge_node *node, struct henge_condition_state *out);

bool store_unreachable_holds(const struct henge_node *node, uint64_t now_ns);
void store_unreachable_describe(const struct henge_node *node, struct henge_condition_state *out);

bool coordinators_failing_holds(const struct henge_node *node, uint64_t now_ns);
void coordinators_failing_describe(const struct henge_node *node,
                                   struct henge_condition_state *out);

bool keys_unavailable_holds(const struct henge_node *node, uint64_t now_ns);
void keys_unavailable_describe(const struct henge_node *node, struct henge_condition_state *out);

bool members_outdated_holds(const struct henge_node *node, uint64_t now_ns);
void members_outdated_describe(const struct henge_node *node, struct henge_condition_state *out);

bool placement_ignored_holds(const struct henge_node *node, uint64_t now_ns);
void placement_ignored_describe(const struct henge_node *node, struct henge_condition_state *out);

bool zone_mismatch_holds(const struct henge_node *node, uint64_t now_ns);
void zone_mismatch_describe(const struct henge_node *node, struct henge_condition_state *out);

bool change_stalled_holds(const struct henge_node *node, uint64_t now_ns);
void change_stalled_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
