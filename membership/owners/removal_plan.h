/* removal_plan.h - which of the kept owners (dead_owners.h) can be removed together.
 *
 * The plan depends only on the members, not on this node's timers. Nodes that decide at the same
 * moment therefore remove parts of the same plan, and cannot exceed a limit between them. The
 * limits (removal_limits.h) apply to the current and the next ring, both of all members and of the
 * candidate's role, since other nodes may have a ring for that role. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_REMOVAL_PLAN_H
#define MEMBERSHIP_OWNERS_REMOVAL_PLAN_H

#include "membership/rules/removal_limits.h"
#include "membership/state/node_state.h"

struct removal_candidate {
    const struct record *record;
    uint32_t slot;
    enum removal_limit limit; /* REMOVAL_ALLOWED: it is part of the plan */
};

struct removal_plan {
    struct removal_candidate *candidates; /* all kept owners */
    uint32_t count;
};

/* Valid until the table changes, except by the plan's own removals. Returns false if out of memory.
 * O(members * roles + candidates * zones). */
bool removal_plan_create(struct removal_plan *plan, const struct node_state *state);
void removal_plan_destroy(struct removal_plan *plan, const struct node_state *state);

#endif
