/* membership/departure.h - this node's way out of the ring, by a drain or by a weight that has
 * dropped to 0. place.h says how its record shows that. Only the owner knows when the data has been
 * handed off, and how many members the ring needs. Gossip thread only. */
#ifndef MEMBERSHIP_DEPARTURE_H
#define MEMBERSHIP_DEPARTURE_H

#include "henge/status.h"
#include <stdint.h>

struct membership;

struct departure {
    bool is_draining;     /* the owner has asked for a drain, so the node is going to leave */
    bool is_handing_off;  /* it is DRAINING only until its weight can drop, and is going to stay */
    bool may_shrink_ring; /* the drain is forced, or the ring does not follow the records */
    bool is_revocable;    /* a withdrawal would put it back in the next ring */
    bool has_withdrawn;   /* at any time since it started */
};

struct departure membership_departure(const struct membership *membership);
/* Makes the node DRAINING. That is forced until its ring state is set again. */
enum henge_status membership_force_drain(struct membership *membership, uint64_t now_ns);
/* Lets the weight drop. The next step publishes that. */
void membership_end_handoff(struct membership *membership);
/* Cancels the drain, and restores the last weight. */
enum henge_status membership_withdraw_departure(struct membership *membership, uint64_t now_ns);
/* Sets whether the next ring would have too few owners without this node. */
void membership_set_lacks_successors(struct membership *membership, bool lacks_successors);

#endif
