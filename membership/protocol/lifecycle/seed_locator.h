/* seed_locator.h - asks a seed over a stream for its advertised address.
 *
 * A load balancer pins all datagrams from this node's port to one backend, which may be this node
 * itself, and every retry keeps that flow alive. Each stream is a new flow and so reaches another
 * backend. The joining node then sends its JOIN to that member directly.
 *
 * A LOCATE changes nothing on the member that answers it, so it needs no replay protection.
 * Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_SEED_LOCATOR_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_SEED_LOCATOR_H

#include "membership/protocol/exchange/message_io.h"
#include "membership/protocol/lifecycle/seeds.h"
#include "membership/protocol/exchange/stream_payload.h"

enum {
    LOCATE_JOIN_S = 2,        /* between requests during a join, and before the first */
    LOCATE_HEALING_S = 10,    /* between requests during partition healing */
    LOCATE_TIMEOUT_S = 15,    /* longer than the stream layer's own timeouts */
    LOCATE_STREAM_ONLY_S = 12 /* UDP is blocked if only stream replies arrive for this long */
};

struct seed_locator {
    uint64_t next_ns; /* the earliest time for the next request */
    /* The first and last reply since a datagram arrived, or 0. */
    uint64_t first_answer_ns, last_answer_ns;
    uint32_t cursor;
    bool is_waiting; /* a request is in flight */
};

/* A join has started. */
void seed_locator_begin(struct seed_locator *locator, const struct node_state *state);
/* In each round of a join: asks the next seed, if a request is due. */
void seed_locator_join(struct seed_locator *locator, struct node_state *state,
                       struct stream_payloads *payloads, const struct seeds *seeds);
/* For a partition healing contact: nodes that started together behind one load balancer may have
 * formed separate clusters, each pinned to one of its own members. */
void seed_locator_heal(struct seed_locator *locator, struct node_state *state,
                       struct stream_payloads *payloads, const struct seeds *seeds,
                       const struct henge_address *contact);
/* Handles a LOCATE. Returns true if it is a reply from another node, which advertises
 * *address_out. */
bool seed_locator_receive(struct seed_locator *locator, struct node_state *state,
                          struct stream_payloads *payloads, struct incoming_message *incoming,
                          struct henge_address *address_out);
void seed_locator_stream_ended(struct seed_locator *locator, const struct node_state *state,
                               uint64_t request_token);
/* True if a seed keeps answering over streams while no datagram arrives from any node. */
bool seed_locator_is_stream_only(const struct seed_locator *locator,
                                 const struct node_state *state);

#endif
