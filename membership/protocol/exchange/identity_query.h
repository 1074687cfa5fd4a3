/* identity_query.h - asks an address whether the member with a given name is
 * alive there.
 *
 * A query is sent up to IDENTITY_QUERY_TRIES times. A reply counts only if it echoes the nonce and
 * comes from the queried address, so a replayed message proves nothing. name_conflict.h queries
 * this node's own name. stale_peer_check.h and member_check.h query other names, and share one
 * struct identity_queries. */
#ifndef MEMBERSHIP_PROTOCOL_EXCHANGE_IDENTITY_QUERY_H
#define MEMBERSHIP_PROTOCOL_EXCHANGE_IDENTITY_QUERY_H

#include "membership/protocol/exchange/message_io.h"
#include "membership/wire/wire.h"

enum { IDENTITY_QUERY_TRIES = 3, IDENTITY_QUERIES_MAX = 64 };

struct identity_query {
    uint64_t name_hash; /* 0 if unused */
    uint64_t nonce;
    uint64_t next_ns; /* when the query is retried or times out */
    uint32_t asked;
    struct henge_address address;
};

/* A decoded IDENTITY_REPLY. */
struct identity_answer {
    struct wire_identity_reply reply;
    struct update update; /* the responder's own record */
    struct record_fields fields;
    const struct henge_address *address;
};

struct identity_query identity_query_start(struct node_state *state, uint64_t name_hash,
                                           const struct henge_address *address);
/* Sends the query and schedules a retry after interval_ns. Returns false if the outbox is full. */
bool identity_query_send(struct identity_query *query, const struct node_state *state,
                         const struct wire_claim *own_claim, uint64_t interval_ns);
bool identity_query_is_answered(const struct identity_query *query,
                                const struct identity_answer *answer);
/* Decodes an IDENTITY_REPLY. If it is malformed, counts it and returns false. */
bool identity_answer_get(struct node_state *state, struct incoming_message *incoming,
                         struct identity_answer *answer_out);

/* The outstanding queries about other members. */
struct identity_queries {
    struct identity_query *all;
    uint32_t capacity; /* up to IDENTITY_QUERIES_MAX */
    uint32_t count;
    uint64_t next_ns; /* the earliest deadline, or TIME_NEVER */
};

void identity_queries_deinit(struct identity_queries *queries, const struct node_state *state);
/* Returns false if this name is already being queried, or if the table is full. */
bool identity_queries_ask(struct identity_queries *queries, struct node_state *state,
                          uint64_t name_hash, const struct henge_address *address);
/* If the reply matches an outstanding query, completes that query and returns true. */
bool identity_queries_take(struct identity_queries *queries, const struct identity_answer *answer);
/* Sends the queries that are due. Returns true if one has timed out; call again for the rest. */
bool identity_queries_step(struct identity_queries *queries, struct node_state *state,
                           const struct wire_claim *own_claim, struct identity_query *silent_out);

#endif
