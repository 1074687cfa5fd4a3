/* core/health/conditions.h - evaluates the health conditions of a node (henge/conditions.h), logs
 * their changes and emits the events for them. core/diagnostics/condition_list.h lists them.
 *
 * The rules are evaluated after every step of the node, before a call that affects them returns,
 * and once a second while any of them holds; a healthy idle node is never woken for them.
 * Evaluation waits for pending member events, so that a condition never precedes the event that
 * explains it. Gossip thread only. */
#ifndef CORE_HEALTH_CONDITIONS_H
#define CORE_HEALTH_CONDITIONS_H

#include "core/diagnostics/conditions_call.h"
#include "core/health/condition_rules.h"
#include "membership/wire/outbox.h"

void conditions_step(struct henge_node *node, uint64_t now_ns);
/* Brings the conditions and the down members up to date immediately. */
void conditions_refresh(struct henge_node *node, uint64_t now_ns);
/* Returns when the node needs another step for its conditions, or TIME_NEVER. */
uint64_t conditions_deadline(const struct henge_node *node);

/* Returns the static name of the first condition that affects routes, or NULL. */
const char *conditions_routing_fault(const struct henge_node *node);

/* Serves CONTROL_CONDITIONS on the gossip thread. */
enum henge_status conditions_serve(struct henge_node *node, const struct conditions_call *call,
                                   uint64_t now_ns);

#endif
