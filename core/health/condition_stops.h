/* core/health/condition_stops.h - the rules about members that an operator has stopped or drained.
 * condition_rules.h describes the two functions of a rule. Gossip thread only. */
#ifndef CORE_HEALTH_CONDITION_STOPS_H
#define CORE_HEALTH_CONDITION_STOPS_H

#include "henge/conditions.h"

/* Words members_down, and returns true, if every down member had stopped serving first and keeps
 * its keys, as after henge_node_prepare_restart. */
bool planned_stops_describe(const struct henge_node *node, struct henge_condition_state *out);

bool drained_holds(const struct henge_node *node, uint64_t now_ns);
void drained_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
