/* core/health/condition_releases.h - the rules about members whose release is not supported
 * (release_check.h). condition_rules.h describes the two functions of a rule. Gossip thread
 * only. */
#ifndef CORE_HEALTH_CONDITION_RELEASES_H
#define CORE_HEALTH_CONDITION_RELEASES_H

#include "henge/conditions.h"

bool upgrade_refused_holds(const struct henge_node *node, uint64_t now_ns);
void upgrade_refused_describe(const struct henge_node *node, struct henge_condition_state *out);

bool members_unsupported_holds(const struct henge_node *node, uint64_t now_ns);
void members_unsupported_describe(const struct henge_node *node, struct henge_condition_state *out);

bool ring_unsupported_holds(const struct henge_node *node, uint64_t now_ns);
void ring_unsupported_describe(const struct henge_node *node, struct henge_condition_state *out);

#endif
