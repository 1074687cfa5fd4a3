/* membership/state/change.h - changes a member's state and everything derived from it: the counts,
 * the fingerprint, its suspicion, the successor lists, and when it is forgotten. Then notifies the
 * observer.
 *
 * Only merge.c calls these functions, after it has decided on the change and reserved memory for
 * it, so they cannot fail. */
#ifndef MEMBERSHIP_STATE_CHANGE_H
#define MEMBERSHIP_STATE_CHANGE_H

#include "membership/state/update.h"

struct node_state;

/* Takes ownership of `record`; NULL keeps the old one. `received` is NULL when this node changes
 * itself. */
void change_member(struct node_state *state, uint32_t slot, const struct liveness *after,
                   struct record *record, const struct update *received, enum change_origin origin);
/* Sets how long ago a DEAD member died. */
void change_death_age(struct node_state *state, uint32_t slot, uint64_t age_ns);
/* Removes a DEAD or LEFT member from the table. */
void change_forget(struct node_state *state, uint32_t slot);

#endif
