/* expiry.h - what time alone takes off the list of owners.
 *
 * By default that is no owner, because waiting cannot tell a crash from a partition. With
 * ring.forget_dead_ms, an owner that has been dead for that long stops counting, with or without a
 * majority.
 *
 * A dead member that does not count is listed only for the operator. It goes when its warning has
 * ended and its tombstone has expired. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_EXPIRY_H
#define MEMBERSHIP_OWNERS_EXPIRY_H

#include "membership/owners/list_changes.h"

struct expiry {
    uint64_t due_ns;
    uint64_t inputs; /* identifies the entries and settings for which it was computed */
};

void expiry_step(struct expiry *expiry, struct owner_list *list, struct node_state *state);
uint64_t expiry_deadline(const struct expiry *expiry, const struct node_state *state);
/* Returns true if this node forgets an owner that has been dead for so long, and then notes that in
 * the list's version. */
bool expiry_forgets(struct owner_list *list, const struct node_state *state,
                    const struct missing_member *member);

#endif
