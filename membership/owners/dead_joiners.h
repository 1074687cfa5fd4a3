/* dead_joiners.h - removes members that have died while joining from the next ring.
 *
 * Such a member is a pending owner that never answers, so one more failure leaves some keys without
 * a quorum of next owners. Its removal only takes the cluster back to the current ring and moves no
 * key, so the limits of owner_removals.h do not apply. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_DEAD_JOINERS_H
#define MEMBERSHIP_OWNERS_DEAD_JOINERS_H

#include "membership/owners/owner_removals.h"

/* `majority_ns` is since when this node has had a majority, or TIME_NEVER. */
void dead_joiners_remove(const struct node_state *state, uint64_t majority_ns,
                         removal_function *remove, void *context);

#endif
