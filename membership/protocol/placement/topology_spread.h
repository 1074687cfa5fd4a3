/* topology_spread.h - gives every member the latest topology record.
 *
 *     A adopts epoch 17                    B holds an earlier epoch
 *     |--- I hold 17; delta from 16 ------>|   B is done if it holds 16
 *     |<-- I hold 14 ----------------------|
 *     |--- deltas from 14, or "too large"->|
 *     |<== I hold 14 ======================|   over a stream, only if too large
 *     |=== deltas, or the whole record ===>|
 *
 * A node pushes a new epoch immediately, advertises it a few more times with exponential backoff,
 * and then to one random member periodically. Members that join or return are notified directly.
 * A node whose datagrams are blocked polls over streams instead.
 *
 * A node's cluster ID never changes and its epoch never decreases; cluster_vote.h chooses the first
 * record. In gossip mode, nothing is allocated or sent. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_PLACEMENT_TOPOLOGY_SPREAD_H
#define MEMBERSHIP_PROTOCOL_PLACEMENT_TOPOLOGY_SPREAD_H

#include "membership/protocol/placement/census.h"
#include "membership/protocol/placement/cluster_vote.h"
#include "membership/protocol/placement/topology_log.h"

struct topology_spread {
    struct stream_payloads *payloads;
    struct topology_log log;
    struct topology_diagnosis diagnosis;
    struct topology_id refused; /* the last record that the observer could not parse */
    bool is_confirmed;          /* another member has reported the same cluster ID */
    bool is_restored;           /* the record has come from data_dir */
    bool needs_whole;           /* fetched deltas did not apply */

    uint64_t advertise_ns;
    uint32_t waves;         /* sent since the last adoption */
    uint32_t first_fanout;  /* of the push; 0 once it has been sent */
    uint32_t returned_slot; /* a member to notify, or NO_SLOT */

    struct cluster_vote vote;
    uint64_t chosen_cluster_id; /* by the vote, while no record is held */

    struct bulk_fetch *fetch; /* one at a time */
    uint32_t fetches, failures;
    /* The last reply to a fetch, cached briefly because several members usually need the same
     * one. */
    struct stream_payload *payload;
    uint32_t payload_first; /* the index of its first delta; log.count for the whole record */
    uint64_t payload_until_ns;
    struct bulk_empty empty;

    struct census *census;
};

/* Returns NULL if out of memory. */
struct topology_spread *topology_spread_create(const struct node_state *state,
                                               struct stream_payloads *payloads);
/* NULL is ignored. */
void topology_spread_destroy(struct topology_spread *spread, const struct node_state *state);

/* See membership_install_topology. */
enum henge_status topology_spread_install(struct topology_spread *spread, struct node_state *state,
                                          uint64_t cluster_id, uint64_t epoch, const void *bytes,
                                          size_t size);
/* Notifies the sender of a JOIN. */
void topology_spread_notify_joiner(struct topology_spread *spread, const struct node_state *state,
                                   const struct incoming_message *incoming);
/* A member that was considered dead has returned. */
void topology_spread_returned(struct topology_spread *spread, struct node_state *state,
                              uint32_t slot);
/* This node may have missed an epoch: it compares with other members at the next step. */
void topology_spread_refresh(struct topology_spread *spread, const struct node_state *state);

void topology_spread_receive(struct topology_spread *spread, struct node_state *state,
                             const struct incoming_message *incoming, const struct wire_ring *body);
void topology_spread_stream_ended(struct topology_spread *spread, const struct node_state *state,
                                  uint64_t request_token, bool failed);
void topology_spread_step(struct topology_spread *spread, struct node_state *state,
                          bool is_joining);
uint64_t topology_spread_deadline(const struct topology_spread *spread);

#endif
