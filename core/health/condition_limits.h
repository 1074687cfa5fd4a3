/* core/health/condition_limits.h - the health condition rule for a managed topology that cannot
 * grow. condition_rules.h describes the two functions of a rule. Gossip thread only. */
#ifndef CORE_HEALTH_CONDITION_LIMITS_H
#define CORE_HEALTH_CONDITION_LIMITS_H

#include "henge/conditions.h"

bool topology_full_holds(const struct henge_node *node, uint64_t now_ns);
void topology_full_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
