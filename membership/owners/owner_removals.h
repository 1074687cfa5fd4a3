/* owner_removals.h - when the storage policy removes a dead owner from the ring.
 *
 * A removal is a fact about one incarnation, which ranks above its death (precedence.h) and is
 * gossiped like it. No ring depends on a timer, so it does not matter when a node learned of a
 * death. Any owner may start a removal, once all of these have held for the whole removal delay:
 *
 *   - the member has been dead, and on this node's list,
 *   - this node has had a majority, and
 *   - at most a quarter of the ring's owners have been dead, not counting replaced ones.
 *
 * So the delay starts again when an outage ends, which gives its last members time to return.
 * A removal also waits for an activation to spread, because joiners become ACTIVE together, and one
 * that saw a removal in between would fetch its ranges again.
 * removal_plan.h then decides how many can go. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_OWNER_REMOVALS_H
#define MEMBERSHIP_OWNERS_OWNER_REMOVALS_H

#include "membership/rules/removal_limits.h"
#include "membership/state/node_state.h"

struct owner_removals {
    uint64_t review_ns;       /* the earliest time for the next review */
    uint64_t outage_ns;       /* when too many owners were last dead, or 0 */
    uint64_t planned;         /* identifies the members for which the last plan was empty */
    enum removal_limit limit; /* what keeps an overdue owner in the ring */
    uint32_t joining;         /* the number of JOINING members at the last step */
};

/* Merges the removal of the kept owner in this slot. */
typedef void removal_function(void *context, uint32_t slot);

/* `majority_ns` is since when this node has had a majority, or TIME_NEVER. */
void owner_removals_step(struct owner_removals *removals, struct node_state *state,
                         uint64_t majority_ns, removal_function *remove, void *context);
uint64_t owner_removals_deadline(const struct owner_removals *removals,
                                 const struct node_state *state);

/* True if an owner died before this node had its majority, and may not have had the time to refute
 * that. The members return one by one after a partition, which can exceed a short delay. */
bool owner_removals_may_be_stale(const struct node_state *state, uint64_t majority_ns);

/* How long a node must have had a majority before it could have removed any owner. */
uint64_t owner_removals_authority_delay_ns(const struct node_state *state);

#endif
