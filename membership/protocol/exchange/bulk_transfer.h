/* bulk_transfer.h - transfers a byte string over a stream, as the parts of RING
 * or TOPOLOGY messages (membership/wire/ring_wire.h). Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_EXCHANGE_BULK_TRANSFER_H
#define MEMBERSHIP_PROTOCOL_EXCHANGE_BULK_TRANSFER_H

#include "membership/protocol/exchange/message_io.h"
#include "membership/protocol/exchange/stream_payload.h"
#include "membership/wire/ring_wire.h"

/* A transfer that this node is receiving. */
struct bulk_fetch {
    struct memory *memory;
    struct henge_address address; /* of the source member */
    uint32_t stream;              /* of the reply, known from its first part; 0 until then */
    uint64_t request_token;
    uint64_t progress_ns; /* when it started, or the last part arrived */
    uint64_t timeout_ns;
    struct ring_id id; /* as stated in the parts */
    uint8_t *bytes;
    size_t size, capacity; /* bytes received and allocated */
};

enum bulk_progress { BULK_PENDING, BULK_COMPLETE, BULK_FAILED, BULK_TOO_LARGE };

/* The size of an empty reply, which is preallocated so that sending it cannot fail. */
enum { BULK_EMPTY_BYTES = 2 + MESSAGE_HEADER_BYTES + WIRE_TOPOLOGY_BYTES };

struct bulk_empty {
    uint8_t bytes[BULK_EMPTY_BYTES];
    uint8_t size;
};

void bulk_empty_init(struct bulk_empty *empty, const struct node_state *state,
                     enum message_type type);

/* Splits the content into one or more parts that otherwise equal `body`. Returns NULL if all
 * payloads are in use or allocation fails. */
struct stream_payload *bulk_payload_create(struct stream_payloads *payloads,
                                           const struct node_state *state, enum message_type type,
                                           const struct wire_ring *body, const uint8_t *content,
                                           size_t size);
/* Replies to a request, and takes over one reference to the payload. Without a payload it sends
 * `empty`, if that is not NULL, which makes the requester retry. */
void bulk_answer(struct stream_payloads *payloads, const struct node_state *state, uint32_t stream,
                 struct stream_payload *payload, const struct bulk_empty *empty);
/* Sends one message as a stream request. Returns false if no stream or memory is available. */
bool bulk_request(struct stream_payloads *payloads, const struct node_state *state,
                  const struct packet_target *target, enum message_type type,
                  const struct wire_ring *request, uint64_t request_token);

/* Sends the request and prepares for the reply. Returns NULL if no stream or memory is
 * available. */
struct bulk_fetch *bulk_fetch_create(struct stream_payloads *payloads,
                                     const struct node_state *state,
                                     const struct packet_target *target, enum message_type type,
                                     const struct wire_ring *request, uint64_t request_token);
/* Frees *fetch, which may be NULL, and sets it to NULL. */
void bulk_fetch_end(struct bulk_fetch **fetch);
/* Parts of other streams are ignored, as is everything if `fetch` is NULL. */
enum bulk_progress bulk_fetch_receive(struct bulk_fetch *fetch, const struct node_state *state,
                                      const struct packet_source *source,
                                      const struct wire_ring *part, size_t size_max);
/* True if the stream was that of `fetch`, which may be NULL, and has failed. */
bool bulk_fetch_stream_ended(struct bulk_fetch *fetch, const struct node_state *state,
                             uint64_t request_token, bool failed);

#endif
