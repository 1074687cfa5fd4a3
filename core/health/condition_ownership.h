/* core/health/condition_ownership.h - the rules of removals_withheld and placement_kept.
 * condition_rules.h describes the two functions of a rule. Gossip thread only. */
#ifndef CORE_HEALTH_CONDITION_OWNERSHIP_H
#define CORE_HEALTH_CONDITION_OWNERSHIP_H

#include "henge/conditions.h"

bool removals_withheld_holds(const struct henge_node *node, uint64_t now_ns);
void removals_withheld_describe(const struct henge_node *node, struct henge_condition_state *out);
bool placement_kept_holds(const struct henge_node *node, uint64_t now_ns);
void placement_kept_describe(const struct henge_node *node, struct henge_condition_state *out);

/* Extends the cause of members_down if dead servers have lost their votes without a substitute. */
void shrinkage_describe(const struct henge_node *node, struct henge_condition_state *out);
/* Extends the cause of members_down if the node has a store, and its majority has no server to
 * spare. */
void last_vote_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
