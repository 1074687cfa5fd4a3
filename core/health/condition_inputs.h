/* core/health/condition_inputs.h - summaries of the membership that let every condition rule run
 * in constant time. Gossip thread only. */
#ifndef CORE_HEALTH_CONDITION_INPUTS_H
#define CORE_HEALTH_CONDITION_INPUTS_H

#include "core/diagnostics/condition_state.h"
#include "henge/node.h"

bool member_has_trouble(const struct record *record, enum member_trouble trouble);

void condition_inputs_configure(struct henge_node *node, const struct henge_config *config);
/* Call this for every change of the membership table. */
void condition_inputs_note(struct henge_node *node, const struct member_change *change);
/* Call this before each evaluation. Amortized O(1). */
void condition_inputs_sample(struct henge_node *node, uint64_t now_ns);
/* Looks for zones that are down. O(members) if several members are down and any has changed. */
void condition_inputs_scan(struct henge_node *node);

#endif
