/* core/health/condition_keys.h - the rules that say whether the keys of a store (henge/transfers.h)
 * have enough usable copies: keys_unavailable, engine_stalled and too_few_owners.
 *
 * They are derived from the markers in the newest view, so a member that stores nothing reports
 * them too. Gossip thread only. */
#ifndef CORE_HEALTH_CONDITION_KEYS_H
#define CORE_HEALTH_CONDITION_KEYS_H

#include "henge/conditions.h"

/* O(members), or O(ranges) if so many owners are impaired that keys may be unavailable. Returns how
 * long to postpone the next sample for that. */
uint64_t key_inputs_sample(struct henge_node *node);

bool keys_unavailable_holds(const struct henge_node *node, uint64_t now_ns);
void keys_unavailable_describe(const struct henge_node *node, struct henge_condition_state *out);
bool engine_stalled_holds(const struct henge_node *node, uint64_t now_ns);
void engine_stalled_describe(const struct henge_node *node, struct henge_condition_state *out);
bool too_few_owners_holds(const struct henge_node *node, uint64_t now_ns);
void too_few_owners_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
