/* join.h - both sides of a join.
 *
 *     joiner                                  seed
 *       |-- JOIN: own record ----------------->|   to all seeds in parallel; retried after 1/4 s,
 *       |<- JOIN_REPLY: the table, if it fits -|   1/2 s, and then every second
 *       |-- PULL over a stream, if not ------->|
 *
 * The seed gossips the joiner's record. The join is complete when the whole table has been applied.
 * The reply also states what the seed previously knew under the joiner's name, including a
 * tombstone. A busy seed redirects the joiner to other members instead. */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_JOIN_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_JOIN_H

#include "membership/protocol/lifecycle/join_progress.h"
#include "membership/protocol/exchange/message_io.h"
#include "membership/protocol/lifecycle/seeds.h"
#include "membership/rules/token_bucket.h"
#include "membership/state/settings.h"
#include "membership/wire/wire.h"

struct join {
    struct seeds seeds;
    struct join_progress progress;
    enum membership_join_state state;
    bool had_members;                 /* the node was in a cluster when this join started */
    struct henge_address pulled_from; /* the member that is sending the table */
    /* A pull has failed since the last round, so the next round tries other seeds first. */
    bool has_pull_failed;
    uint64_t seeds_only_ns;      /* until then, only a seed's reply completes the join */
    uint32_t request_id;         /* of the attempts in this generation */
    uint64_t retry_ns;           /* when the next round of an active join is due */
    uint64_t wait_ns;            /* between rounds; doubles up to JOIN_RETRY_NS */
    struct token_bucket joiners; /* rate limit for joins through this node */
};

void join_init(struct join *join, struct memory *memory);
/* Starts a join through the current seeds. */
void join_begin(struct join *join, const struct node_state *state);
/* True if the node has reached a cluster but has waited too long for its member list. */
bool join_is_stalled(const struct join *join, const struct node_state *state);

/* The three parts of a join's step. They are separate because no requests are sent while the table
 * is being fetched, and the generation may have to change before a round. */
void join_ask_hints(struct join *join, struct node_state *state);
bool join_is_round_due(struct join *join, struct node_state *state);
void join_ask_round(struct join *join, struct node_state *state);
uint64_t join_deadline(const struct join *join);

/* Lets the member at this address complete an active join, unless a caller is waiting for the
 * seeds. */
void join_hint(struct join *join, const struct node_state *state,
               const struct henge_address *address);

/* Decodes a JOIN_REPLY. Returns true if a seed has admitted this node, in which case the members
 * follow in the message. */
bool join_reply_get(struct join *join, struct node_state *state, struct incoming_message *incoming,
                    struct wire_join_reply *reply_out);
/* True if the cluster knows a different or later incarnation of this name. This node must then
 * retry with a higher generation. */
bool join_needs_new_generation(const struct node_state *state, const struct wire_join_reply *reply);
/* True if another process with this name is, or recently was, alive at another address. */
bool join_is_held_elsewhere(const struct node_state *state, const struct wire_join_reply *reply);
/* True if the previous process with the joiner's name has left, or was evicted. */
bool join_predecessor_has_left(const struct wire_join_reply *reply);
/* The join's stream pull has finished. `is_complete` is set if the whole table was applied. */
void join_pull_over(struct join *join, struct node_state *state, bool is_complete);
void join_done(struct join *join);
/* Retries an active join immediately, with the new generation. */
void join_retry(struct join *join, struct node_state *state);

/* The seed's side: a JOIN and its reply. */
struct join_request {
    struct update joiner;
    struct record_fields fields; /* the joiner's record */
    struct wire_join_reply reply;
    bool is_admitted; /* the joiner must be merged before the reply is sent */
};

/* Decodes a JOIN and prepares the reply. `can_stream` is set if the table could be sent over a
 * stream. A joiner must have the `features`. Returns false if the JOIN is malformed or must not
 * be answered. */
bool join_request_get(struct join *join, struct node_state *state,
                      struct incoming_message *incoming, bool can_stream, uint32_t features,
                      struct join_request *request_out);
/* Changes the reply because merge_update has rejected the joiner. */
void join_request_refuse(const struct node_state *state, struct join_request *request);
void join_request_answer(struct node_state *state, const struct incoming_message *incoming,
                         struct wire_join_reply *reply);

#endif
