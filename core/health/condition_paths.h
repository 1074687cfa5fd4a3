/* core/health/condition_paths.h - the rule of members_unreachable. condition_rules.h describes the
 * two functions of a rule. Gossip thread only. */
#ifndef CORE_HEALTH_CONDITION_PATHS_H
#define CORE_HEALTH_CONDITION_PATHS_H

#include "henge/conditions.h"

bool members_unreachable_holds(const struct henge_node *node, uint64_t now_ns);
void members_unreachable_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
