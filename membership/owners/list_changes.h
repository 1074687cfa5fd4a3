/* list_changes.h - the operations that change the list of owners (state/owner_list.h), and keep its
 * head counts exact. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_LIST_CHANGES_H
#define MEMBERSHIP_OWNERS_LIST_CHANGES_H

#include "membership/state/node_state.h"

/* These two bracket each change of a member. */
void owner_list_uncount(struct owner_list *list, struct node_state *state, uint32_t slot);
void owner_list_follow(struct owner_list *list, struct node_state *state,
                       const struct member_change *change);
/* Call this when a DEAD or LEFT has been merged for a member that is not in the table. */
void owner_list_follow_tombstone(struct owner_list *list, struct node_state *state,
                                 const struct update *update);
/* Call this when the time of a member's death has been corrected. */
void owner_list_redate(struct owner_list *list, struct node_state *state, uint64_t name_hash,
                       uint64_t age_ns);
/* Reevaluates all members, after a change of the ring's source. O(members). */
void owner_list_recount(struct owner_list *list, struct node_state *state);

/* Each `reason` completes a line of the log. */

/* Sets the entry of a member from a peer or a saved list, unless the member is live or has left
 * since. Returns false if out of memory. */
bool owner_list_add(struct owner_list *list, struct node_state *state,
                    const struct missing_member *member, const char *reason);
/* Overwrites an entry with a modified copy of itself. */
void owner_list_update(struct owner_list *list, struct node_state *state,
                       struct missing_member *entry, const struct missing_member *changed,
                       const char *reason);
void owner_list_drop(struct owner_list *list, const struct node_state *state,
                     struct missing_member *entry, const char *reason);
/* Gives a live owner the vote that it has on another list. */
void owner_list_set_vote(struct owner_list *list, struct node_state *state, uint32_t slot,
                         bool has_vote);

/* Notes a change that takes effect only when it is confirmed. */
void owner_list_propose(struct owner_list *list, struct node_state *state);
/* A slot dates its proposal by its status. Call this instead if that has not changed; all proposals
 * then count as new. */
void owner_list_propose_undated(struct owner_list *list, struct node_state *state);
/* The voters have shown a majority after `before_ns`. The owners of that time become the voters.
 * O(members). */
void owner_list_confirm(struct owner_list *list, struct node_state *state, uint64_t before_ns);

#endif
