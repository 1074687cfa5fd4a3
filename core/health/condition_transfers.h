/* core/health/condition_transfers.h - the health condition rule for henge/transfers.h.
 * condition_rules.h describes the two functions of a rule. Gossip thread only. */
#ifndef CORE_HEALTH_CONDITION_TRANSFERS_H
#define CORE_HEALTH_CONDITION_TRANSFERS_H

#include "henge/conditions.h"

bool handoff_stalled_holds(const struct henge_node *node, uint64_t now_ns);
void handoff_stalled_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
