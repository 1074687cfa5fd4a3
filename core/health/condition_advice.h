/* core/health/condition_advice.h - carries the next step for a managed topology from the thread
 * that polls it (services/topology/advice.h) to the conditions, which show it as their remedy. */
#ifndef CORE_HEALTH_CONDITION_ADVICE_H
#define CORE_HEALTH_CONDITION_ADVICE_H

#include "core/runtime/condition_state.h"
#include "henge/conditions.h"

/* The polling thread. An empty text means that nothing needs to be done. */
void advice_post(struct advice_mailbox *mailbox, const char *text);
/* The gossip thread. Returns whether `taken` has changed. */
bool advice_take(struct advice_mailbox *mailbox);

/* The gossip thread. Makes the next step the remedy, or returns false if there is none. */
bool advice_as_remedy(const struct henge_node *node, struct henge_condition_state *out);
/* The same for a condition about dead or suspected members, whose remedy may also be to evict
 * them. Returns false if the topology has nothing to say about those members. */
bool advice_for_dead_members(const struct henge_node *node, struct henge_condition_state *out);

#endif
