/* membership/state/replacements.h - takes the dead owners of a gossip ring off the list of owners
 * (owner_list.h) once other members have taken their place.
 *
 * Time cannot tell a crash from a partition, so it takes a *substitute*: an owner that joins under
 * a new name while another is dead, or shortly before it dies. Each substitute replaces one owner,
 * when the list is next confirmed. Replacing therefore keeps a majority, but never creates one. The
 * dead member loses its vote then, and stops being an owner once it has left the ring. It is
 * not evicted, and is a newcomer if it returns. */
#ifndef MEMBERSHIP_STATE_REPLACEMENTS_H
#define MEMBERSHIP_STATE_REPLACEMENTS_H

#include "membership/state/owner_list.h"

/* Call this after owner_list_follow. `is_new_name` is set if nothing was known under that name. */
void replacements_follow(struct node_state *state, const struct member_change *change,
                         bool is_new_name);
/* Call this with owner_list_confirm. */
void replacements_confirm(struct node_state *state, uint64_t before_ns);
/* A peer knows that this member has been replaced. */
void replacements_adopt(struct node_state *state, const struct dead_member_id *id);
/* Ends the ownership of replaced members that have left the ring. O(missing members). */
void replacements_expire(struct node_state *state);

/* Returns true if this node has joined a cluster that had lost its majority, and newcomers have
 * since taken the place of all survivors. No voter is left then that could confirm them. */
bool replacements_are_complete(const struct node_state *state);
/* Replaces all missing voters. */
void replacements_start_over(struct node_state *state);

#endif
