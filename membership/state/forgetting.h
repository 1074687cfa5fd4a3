/* membership/state/forgetting.h - decides when dead and departed members are removed from the
 * table.
 *
 * Such a member stays visible to the operator for dead_shown_ns. The protocol needs only its
 * tombstone, which remains. When the table fills up, the oldest of these members are removed early,
 * so a new member finds a slot as long as fewer than members_max are alive, however many have come
 * and gone. The dead owners that the storage policy lists (dead_owners.h) are never removed. */
#ifndef MEMBERSHIP_STATE_FORGETTING_H
#define MEMBERSHIP_STATE_FORGETTING_H

#include <stdint.h>

struct node_state;

/* One pass over the whole table. */
struct forgetting_walk {
    uint32_t slot;          /* the next slot to check */
    uint32_t removed_early; /* members removed early to free slots */
};

/* Schedules the next pass after a member has joined, died or left. `is_absent` is set in the last
 * two cases. */
void forgetting_plan(struct node_state *state, bool is_absent);
/* True if a pass is due or unfinished. forgetting_next then returns the next member to pass to
 * merge_forget, or NO_SLOT at the end of the pass. */
bool forgetting_is_due(const struct node_state *state, const struct forgetting_walk *walk);
uint32_t forgetting_next(struct node_state *state, struct forgetting_walk *walk);
/* True if one more member would not cause any to be removed early. */
bool forgetting_has_spare_slots(const struct node_state *state);
/* True if a slot is free, or will be after the next pass. */
bool forgetting_can_free_slot(const struct node_state *state);

#endif
