/* core/health/condition_replica.h - the rules of the conditions that concern henge/replica.h.
 * condition_rules.h describes the two functions of a rule. Gossip thread only. */
#ifndef CORE_HEALTH_CONDITION_REPLICA_H
#define CORE_HEALTH_CONDITION_REPLICA_H

#include "henge/conditions.h"

bool not_initialized_holds(const struct henge_node *node, uint64_t now_ns);
void not_initialized_describe(const struct henge_node *node, struct henge_condition_state *out);
bool operations_failing_holds(const struct henge_node *node, uint64_t now_ns);
void operations_failing_describe(const struct henge_node *node, struct henge_condition_state *out);
bool fetch_stalled_holds(const struct henge_node *node, uint64_t now_ns);
void fetch_stalled_describe(const struct henge_node *node, struct henge_condition_state *out);
bool repair_incomplete_holds(const struct henge_node *node, uint64_t now_ns);
void repair_incomplete_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
