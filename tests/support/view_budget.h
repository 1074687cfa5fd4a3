/* tests/support/view_budget.h - makes a node's views appear to have used up their memory, so that
 * publication waits as soon as live_views_max of them are held. */
#ifndef TESTS_SUPPORT_VIEW_BUDGET_H
#define TESTS_SUPPORT_VIEW_BUDGET_H

#include "core/runtime/runtime_internal.h"

/* If the node has threads, call this before pinning views, while they do not read these fields. */
static inline void view_budget_exhaust(struct gossip_node *gossip) {
    gossip->views.limits.members_max = 0;
    gossip->views.limits.ring_points_max = 0;
}

#endif
