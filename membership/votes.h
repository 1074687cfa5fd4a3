/* membership/votes.h - lets a node's stores say which removed owner holds no data, so that it stops
 * counting toward the majority (owners/vote_release.h). Gossip thread only. */
#ifndef MEMBERSHIP_VOTES_H
#define MEMBERSHIP_VOTES_H

struct membership;
struct record;

/* Returns the record of the removed owner whose vote is the next to go, or NULL. */
const struct record *membership_removed_voter(const struct membership *membership);
/* Sets whether that owner is known to hold no data. */
void membership_permit_release(struct membership *membership, bool holds_nothing);

#endif
