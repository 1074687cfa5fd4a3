/* release_check.h - keeps members that run an unsupported release (record_marks.h) apart from this
 * one. Each of the two may be the one that arrives:
 *
 *   - A seed refuses the JOIN of such a member. That process goes on contacting its seeds, as after
 *     a partition, so the seed also ignores its other messages.
 *   - A node that finds one ALIVE withdraws, but only during its *first start* with this release,
 *     which lasts until it has its cluster's member list. Otherwise one stray process could keep
 *     every member from restarting.
 *
 * Such a member can still arrive through a peer that accepts it. It is then in the table like any
 * other, or the rings of this node and that peer would differ. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_RELEASE_CHECK_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_RELEASE_CHECK_H

#include "membership/state/node_state.h"
#include "membership/wire/message.h"

struct release_check {
    bool is_first_start;
    uint32_t unsupported_slot; /* the member because of which this node withdraws, or 0 */
    struct refusals *refusals; /* NULL before the first */
};

void release_check_deinit(struct release_check *check, const struct node_state *state);
/* Call this when this node has refused a JOIN with this header and record. */
void release_check_refused(struct release_check *check, const struct node_state *state,
                           const struct message_header *header, const struct record_fields *joiner);
/* True if the sender has been refused, and has not become a member some other way. */
bool release_check_ignores(const struct release_check *check, const struct node_state *state,
                           const struct message_header *header);
/* Call this when another member has changed. */
void release_check_follow(struct release_check *check, const struct node_state *state,
                          uint32_t slot);

#endif
