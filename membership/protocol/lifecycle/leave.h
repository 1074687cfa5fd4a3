/* leave.h - graceful leave, and the notification of evicted members.
 *
 * The LEFT is gossiped ahead of all other updates. On every gossip tick it is also sent directly,
 * as a LEAVE, to max(3 * fanout, sqrt N) random members. The leave completes when three of them (or
 * all, if there are fewer) have acknowledged it. After LEAVE_QUORUM_WAIT_NS a single acknowledgment
 * is enough, and at the deadline it completes regardless. */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_LEAVE_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_LEAVE_H

#include "membership/protocol/exchange/message_io.h"
#include "membership/state/settings.h"

struct leave {
    enum membership_leave_state state;
    uint64_t deadline_ns;
    uint64_t quorum_until_ns; /* several acknowledgments are needed until then */
    uint64_t retry_ns;
    uint64_t acked_by[LEAVE_ACKS_MAX]; /* name hashes */
    uint32_t acks;
};

/* An evicted member no longer receives gossip, so the node that performed the eviction notifies it
 * directly: EVICTION_NOTICES times, one gossip tick apart, one member at a time. */
enum { EVICTION_NOTICES = 3 };
struct eviction_notice {
    struct update eviction;
    struct henge_address address;
    uint64_t send_ns; /* TIME_NEVER if no notice is pending */
    uint32_t sends_left;
};

/* Starts the leave. This node has just become LEFT. */
void leave_begin(struct leave *leave, const struct node_state *state, uint64_t deadline_ns);
void leave_step(struct leave *leave, struct node_state *state);
uint64_t leave_deadline(const struct leave *leave);
/* Decodes a LEAVE. Returns false if it is malformed. */
bool leave_get(struct node_state *state, struct incoming_message *incoming,
               struct update *update_out, struct record_fields *fields_out);
void leave_ack_send(struct node_state *state, const struct incoming_message *incoming);
void leave_ack_receive(struct leave *leave, struct node_state *state,
                       struct incoming_message *incoming);
/* Replies with the LEFT to gossip or a SYNC that arrives after this node has left, since the sender
 * has evidently missed it. */
void leave_resend(struct leave *leave, struct node_state *state,
                  const struct incoming_message *incoming);

void eviction_notice_start(struct eviction_notice *notice, const struct node_state *state,
                           const struct update *eviction, const struct henge_address *address);
void eviction_notice_step(struct eviction_notice *notice, const struct node_state *state);

#endif
