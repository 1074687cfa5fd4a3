/* core/health/condition_network.h - the rules of the conditions that concern this node's network
 * and its differences from other members. condition_rules.h describes the two functions of a rule.
 * Gossip thread only. */
#ifndef CORE_HEALTH_CONDITION_NETWORK_H
#define CORE_HEALTH_CONDITION_NETWORK_H

#include "henge/conditions.h"

bool address_lost_holds(const struct henge_node *node, uint64_t now_ns);
void address_lost_describe(const struct henge_node *node, struct henge_condition_state *out);
bool address_unreachable_holds(const struct henge_node *node, uint64_t now_ns);
void address_unreachable_describe(const struct henge_node *node, struct henge_condition_state *out);
bool udp_blocked_holds(const struct henge_node *node, uint64_t now_ns);
void udp_blocked_describe(const struct henge_node *node, struct henge_condition_state *out);
bool declared_dead_holds(const struct henge_node *node, uint64_t now_ns);
void declared_dead_describe(const struct henge_node *node, struct henge_condition_state *out);
bool packet_loss_holds(const struct henge_node *node, uint64_t now_ns);
void packet_loss_describe(const struct henge_node *node, struct henge_condition_state *out);
bool join_incomplete_holds(const struct henge_node *node, uint64_t now_ns);
void join_incomplete_describe(const struct henge_node *node, struct henge_condition_state *out);
bool rings_differ_holds(const struct henge_node *node, uint64_t now_ns);
void rings_differ_describe(const struct henge_node *node, struct henge_condition_state *out);
bool settings_differ_holds(const struct henge_node *node, uint64_t now_ns);
void settings_differ_describe(const struct henge_node *node, struct henge_condition_state *out);
/* The texts of no_majority while most members seem to be up. */
void unconfirmed_majority_describe(const struct henge_node *node,
                                   struct henge_condition_state *out);

#endif
