/* membership/state/owner_list.h - the cluster's owners: who they are, which of them are missing,
 * and for how long. Every majority is counted against this list.
 *
 * An installed ring or a managed topology names its owners. In a gossip ring they are the members
 * with a weight. A live owner is a slot of the table, and any other is an entry of missing.h; no
 * member is both.
 *
 *     joins --> newcomer --confirmed--> voter <--dies, returns--> missing --> replaced or evicted
 *
 * A minority must not be able to turn itself into a majority. So a new owner gets its vote, and a
 * dead one is replaced, only once the voters have shown a majority since (owner_list_confirm).
 *
 * Dead routers and replaced members also have entries, but only to be shown to the operator. They
 * are not passed on, and are the first to go when there are members_max entries. */
#ifndef MEMBERSHIP_STATE_OWNER_LIST_H
#define MEMBERSHIP_STATE_OWNER_LIST_H

#include "membership/state/node_state.h"

/* Includes a member that has temporarily shed its keys because it is unhealthy. */
bool record_has_weight(const struct record *record);

/* Whether the member in a slot belongs to the group, or would if it were live. */
bool owner_list_includes(const struct node_state *state, enum group group, uint32_t slot);

/* The group whose majority decides: the voters, or all members of a cluster without owners. */
enum group owner_list_electorate(const struct owner_list *list);

static inline uint32_t owner_list_electorate_size(const struct owner_list *list) {
    return head_count_total(list->groups[owner_list_electorate(list)]);
}

static inline uint32_t owner_list_newcomers(const struct owner_list *list) {
    return list->groups[GROUP_OWNERS].alive - list->groups[GROUP_VOTERS].alive;
}

/* change.c brackets each change of a member with these two. */
void owner_list_uncount(struct node_state *state, uint32_t slot);
void owner_list_follow(struct node_state *state, const struct member_change *change);
/* Call this when a DEAD or LEFT has been merged for a member that is not in the table. */
void owner_list_follow_tombstone(struct node_state *state, const struct update *update);
/* Call this when the time of a member's death has been corrected. */
void owner_list_redate(struct node_state *state, uint64_t name_hash, uint64_t age_ns);
/* Reevaluates all members, after a change of the ring's source. O(members). */
void owner_list_recount(struct node_state *state);

/* Adds an entry from a peer or a saved list, unless this node knows better. Returns false if out of
 * memory. */
bool owner_list_inherit(struct node_state *state, const struct missing_member *member);
/* Overwrites an entry with a modified copy of itself. */
void owner_list_update(struct node_state *state, struct missing_member *entry,
                       const struct missing_member *changed);
/* Removes the entry of a dead member that the cluster no longer lists, if there is one. */
void owner_list_drop(struct node_state *state, uint64_t name_hash);
/* Takes the vote from a live owner, which a peer knows to be a newcomer. */
void owner_list_unconfirm(struct node_state *state, uint32_t slot);

/* Notes a change that takes effect only when it is confirmed. */
void owner_list_propose(struct node_state *state);
/* A slot dates its proposal by its status. Call this instead if that has not changed; all proposals
 * then count as new. */
void owner_list_propose_undated(struct node_state *state);
/* The voters have shown a majority after `before_ns`. The owners of that time become the voters.
 * O(members). */
void owner_list_confirm(struct node_state *state, uint64_t before_ns);

#endif
