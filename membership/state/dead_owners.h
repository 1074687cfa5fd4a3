/* membership/state/dead_owners.h - the dead members that the storage policy keeps in the table.
 *
 *     live --dies--> kept --a majority removes it--> removed --is replaced--> forgotten
 *
 * A *kept* owner is still in the ring. A *removed* one is not, but it remains part of the cluster
 * whose size bounds further removals (removal_limits.h). Both are *listed*: they stay in the table,
 * with their records, however long they have been dead. A return, a leave or an eviction ends
 * either state. Without the policy, no dead member is listed.
 *
 * An owner that a node restores after a restart (saved_owners.h) may be running, and must not be
 * declared dead. So it is listed under the generation before its own, which is certainly dead and
 * which any update supersedes, and marked with VERSION_OF_RESTORED. Gossip thread only. */
#ifndef MEMBERSHIP_STATE_DEAD_OWNERS_H
#define MEMBERSHIP_STATE_DEAD_OWNERS_H

#include "membership/state/node_state.h"

#define VERSION_OF_RESTORED (VERSION_OF_LEAVE - 1)

/* The latest generation that the member is known to have had. */
static inline uint64_t dead_owner_generation(const struct member *member) {
    return member_generation(member) +
           (member->status == HENGE_DEAD && member->version == VERSION_OF_RESTORED);
}

/* True if the member is DEAD, and another has taken its place (replacements.h). */
bool dead_owner_is_replaced(const struct node_state *state, uint32_t slot);
bool dead_owner_is_listed(const struct node_state *state, uint32_t slot);
/* Iterates over the slots of the listed owners, in O(missing members). Start with *index = 0.
 * Returns NO_SLOT at the end. */
uint32_t dead_owners_next(const struct node_state *state, uint32_t *index);
uint64_t dead_owner_hash(const struct node_state *state, uint32_t slot);
/* The sum of those hashes. Equal on two nodes that list the same records, and agree on which are
 * removed. */
uint64_t dead_owners_digest(const struct node_state *state);
/* A listed owner as an update that always has its record. */
struct update dead_owner_update(const struct node_state *state, uint32_t slot, struct update held);

#endif
