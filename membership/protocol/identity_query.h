/* membership/protocol/identity_query.h - asks an address whether the member of a name is alive
 * there.
 *
 * The question is repeated up to IDENTITY_QUERY_TRIES times. An answer counts only if it has the
 * question's nonce and comes from the address that was asked. So a replayed old message proves
 * nothing. name_conflict.h asks about this node's own name. stale_peer_check.h and
 * member_check.h ask about others, and share the open questions of struct identity_queries. */
#ifndef MEMBERSHIP_PROTOCOL_IDENTITY_QUERY_H
#define MEMBERSHIP_PROTOCOL_IDENTITY_QUERY_H

#include "membership/protocol/message_io.h"
#include "membership/wire/wire.h"

enum { IDENTITY_QUERY_TRIES = 3, IDENTITY_QUERIES_MAX = 64 };

struct identity_query {
    uint64_t name_hash; /* 0: unused */
    uint64_t nonce;
    uint64_t next_ns; /* when the question is repeated or given up */
    uint32_t asked;
    struct henge_address address;
};

/* A decoded IDENTITY_REPLY. */
struct identity_answer {
    struct wire_identity_reply reply;
    struct update update; /* what the answering process says about itself */
    struct record_fields fields;
    const struct henge_address *address;
};

struct identity_query identity_query_start(struct node_state *state, uint64_t name_hash,
                                           const struct henge_address *address);
/* Sends the question; it is due again after interval_ns. False: no room in the outbox. */
bool identity_query_send(struct identity_query *query, const struct node_state *state,
                         const struct wire_claim *own_claim, uint64_t interval_ns);
bool identity_query_is_answered(const struct identity_query *query,
                                const struct identity_answer *answer);
/* Reads an IDENTITY_REPLY. False: it is malformed, which is counted. */
bool identity_answer_get(struct node_state *state, struct incoming_message *incoming,
                         struct identity_answer *answer_out);

/* The open questions about other members. */
struct identity_queries {
    struct identity_query *all;
    uint32_t capacity; /* up to IDENTITY_QUERIES_MAX */
    uint32_t count;
    uint64_t next_ns; /* when the first is due; TIME_NEVER: none */
};

void identity_queries_deinit(struct identity_queries *queries, const struct node_state *state);
/* False: this name is being asked already, or there is no room. */
bool identity_queries_ask(struct identity_queries *queries, struct node_state *state,
                          uint64_t name_hash, const struct henge_address *address);
/* True if this answers one of them, which ends. */
bool identity_queries_take(struct identity_queries *queries, const struct identity_answer *answer);
/* Sends what is due. True: a question has got no answer and has ended; call again for the rest. */
bool identity_queries_step(struct identity_queries *queries, struct node_state *state,
                           const struct wire_claim *own_claim, struct identity_query *silent_out);

#endif
