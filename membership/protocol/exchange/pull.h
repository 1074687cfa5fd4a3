/* pull.h - fetches the records in a set of buckets, with a PULL request and
 * RECORDS replies.
 *
 *     PULL ------------------> by datagram
 *     <---- RECORDS 0, 1, ..   up to RECORDS_DATAGRAMS_MAX datagrams, or
 *     <---- RECORDS            "use a stream": then the PULL is sent again over a stream
 *
 * A join pulls the whole table over a stream straight away. Pulled records are not gossiped.
 *
 * Pulls are tracked separately from the requests of join.h and identity_query.h, which are retried
 * until a single reply arrives. A pull has many ordered replies and is never retried. */
#ifndef MEMBERSHIP_PROTOCOL_EXCHANGE_PULL_H
#define MEMBERSHIP_PROTOCOL_EXCHANGE_PULL_H

#include "membership/protocol/exchange/message_io.h"
#include "membership/protocol/exchange/stream_payload.h"
#include "membership/wire/wire.h"

enum pull_purpose {
    PULL_FOR_JOIN = 0,
    PULL_FOR_SYNC,
    PULL_FOR_OFFER,
    PULL_FOR_DEATHS,
    PULL_PURPOSES
};

/* A pull over a stream. */
struct pull {
    bool is_active;
    bool is_complete; /* it has finished, and all its parts have arrived */
    uint32_t request_id;
    /* The member being pulled from. Replies are matched by this source address. */
    struct henge_address address;
    uint32_t stream;     /* of the replies, known from the first one; 0 until then */
    uint16_t next_part;  /* the number of the next RECORDS; they arrive in order */
    uint64_t timeout_ns; /* when the pull times out */
};

enum { BUSY_ANSWER_BYTES = 2 + MESSAGE_HEADER_BYTES + WIRE_RECORDS_BYTES };

struct pulls {
    struct pull streams[PULL_PURPOSES];
    struct asked {
        uint32_t request_id;
        uint64_t buckets;
    } asked[RECORDS_DATAGRAMS_MAX]; /* circular buffer of the latest datagram pulls */
    uint32_t asked_next;
    uint32_t last_request_id;
    struct stream_payloads payloads;
    uint32_t shared_slots;           /* table.count when the shared snapshot was taken */
    uint8_t whole_requests;          /* since there was last no shared snapshot; saturates */
    uint8_t busy[BUSY_ANSWER_BYTES]; /* a preallocated "busy" reply */
};

void pulls_init(struct pulls *pulls, uint64_t name_hash, uint64_t generation);
/* Releases the shared snapshot once it is obsolete. */
void pulls_step(struct pulls *pulls, const struct node_state *state);
/* True if the message is part of the reply to the active pull for this purpose. */
bool pull_is_answer(const struct pulls *pulls, const struct node_state *state,
                    enum pull_purpose purpose, const struct incoming_message *incoming);
void pull_by_datagram(struct pulls *pulls, struct node_state *state,
                      const struct henge_address *address, uint64_t generation, uint64_t buckets);
/* Starts a pull over a stream. Returns false if a pull for this purpose or from this member is
 * active, or if no stream or memory is available. */
bool pull_by_stream(struct pulls *pulls, struct node_state *state, enum pull_purpose purpose,
                    const struct henge_address *address, uint64_t generation, uint64_t buckets);
/* True while a reply for this purpose may still arrive. */
bool pull_is_active(const struct pulls *pulls, const struct node_state *state,
                    enum pull_purpose purpose);
/* Answers a PULL. */
void pull_receive(struct pulls *pulls, struct node_state *state, struct incoming_message *incoming);

/* The state of the pull that fetches the whole table for a join. */
enum join_pull { JOIN_PULL_OPEN, JOIN_PULL_COMPLETE, JOIN_PULL_FAILED };
/* The updates of this RECORDS message have been applied. */
enum join_pull pull_applied(struct pulls *pulls, struct node_state *state,
                            const struct incoming_message *incoming,
                            const struct wire_records *records);
enum join_pull pull_stream_ended(struct pulls *pulls, const struct node_state *state,
                                 uint64_t request_token, bool failed);

#endif
