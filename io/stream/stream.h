/* io/stream/stream.h - request and reply over streams, framed as [u16 packet bytes][packet].
 *
 * A stream carries one request: the client connects and sends its messages, and the server replies
 * with its own and closes. Each message is sealed as one packet, just like a datagram
 * (io/crypto/seal.h), so both paths share the same buffers, quotas and decoders. The caller lends
 * its payload, as consecutive records of [u16 message bytes][message], until
 * on_stream_payload_done.
 *
 * Reply frames carry the request's run ID, and its counter in the receiver field, so a recorded
 * reply cannot be replayed for another request.
 *
 * I/O thread only. A stream is closed if:
 * - the client has not sent a complete, authentic first frame within STREAM_FIRST_FRAME_MS;
 * - the reply does not start, or makes no progress, for STREAM_IDLE_MS, whatever else the client
 *   sends;
 * - the server sends no complete, authentic frame for STREAM_IDLE_MS. */
#ifndef IO_STREAM_STREAM_H
#define IO_STREAM_STREAM_H

#include "io/crypto/seal.h"
#include "io/transport/transport.h"

enum { STREAM_FIRST_FRAME_MS = 2000, STREAM_IDLE_MS = 5000, STREAM_CONNECT_MS = 2000 };

struct stream_hub;

struct stream_hub_settings {
    struct transport *transport;
    const struct seal_keyring *keyring;
    uint32_t streams_max;
    uint32_t other_streams_max; /* the transport's streams that do not belong to the hub */
    uint32_t buffers;           /* frames held by the consumer; a stream waits if none is free */
    uint32_t endpoints_max;
};

/* The hub's callbacks. */
struct stream_sink {
    void *context;
    /* Called once for each authentic frame, except for reply frames that are bound to their
     * request. Returning false closes the stream. */
    bool (*admits)(void *context, const struct buffer *buffer, const struct seal_opened *opened);
    /* Delivers an admitted frame, with payload_bytes, channel, destination_generation, endpoint,
     * stream, peer and received_ns set. Return true to take the buffer, and release it later with
     * stream_buffer_give. Return false for backpressure, which stops the stream from reading until
     * stream_hub_resume. */
    bool (*on_frame)(void *context, struct buffer *buffer);
    /* A frame is not authentic, or replies to another request. The stream is closed afterwards. */
    void (*on_forged)(void *context, uint32_t endpoint, const struct henge_address *peer,
                      enum seal_refusal refusal);
    /* The transport has written this many bytes of a stream. May be NULL. */
    void (*on_bytes_sent)(void *context, uint32_t endpoint, uint32_t bytes);
    /* The payload lent to stream_request or stream_answer is no longer in use. */
    void (*on_stream_payload_done)(void *context, uint32_t endpoint, uint8_t channel,
                                   uint64_t payload_token);
    /* The stream has ended. For a client, `failed` is false only if the server closed it after one
     * or more complete frames; the messages themselves must show whether the reply is complete. For
     * a server, `failed` means that the reply was not fully written. A server's request_token is 0,
     * and `channel` is that of its own payload. */
    void (*on_stream_ended)(void *context, uint32_t endpoint, uint32_t stream, uint8_t channel,
                            uint64_t request_token, bool failed);
    /* Returns the nonce source, refreshed if necessary. */
    struct seal_sender *(*sender_of)(void *context);
};

struct stream_hub *stream_hub_create(const struct stream_hub_settings *settings,
                                     const struct stream_sink *sink, struct memory *memory);
void stream_hub_destroy(struct stream_hub *hub);

/* Connects to the peer and sends the payload. request_token is passed to on_stream_ended. Returns
 * false, without taking the payload, if no stream is available. */
bool stream_request(struct stream_hub *hub, uint32_t endpoint, const struct henge_address *peer,
                    const struct seal_envelope *envelope, const uint8_t *payload,
                    size_t payload_bytes, uint64_t payload_token, uint64_t request_token);
/* Sends the payload as the reply on a stream, and then closes it. The frames have no destination
 * generation. Returns false, without taking the payload, if the stream is gone or has already been
 * answered. */
bool stream_answer(struct stream_hub *hub, uint32_t stream, uint8_t channel, const uint8_t *payload,
                   size_t payload_bytes, uint64_t payload_token);
/* Closes a stream immediately, as failed. */
void stream_abort(struct stream_hub *hub, uint32_t stream);
/* Removes an accepted stream from the hub, so that the consumer can take over the connection. Call
 * it from on_frame for the first frame. Returns false, and keeps the stream, if more than that
 * frame has arrived. */
bool stream_release(struct stream_hub *hub, uint32_t stream);
void stream_buffer_give(struct stream_hub *hub, struct buffer *buffer);
/* Call this when the consumer can accept frames again. */
void stream_hub_resume(struct stream_hub *hub);

/* Forward the transport sink's stream callbacks to these. */
void stream_hub_accepted(struct stream_hub *hub, uint32_t endpoint, uint32_t stream,
                         const struct henge_address *peer);
void stream_hub_connected(struct stream_hub *hub, uint32_t stream, int error);
void stream_hub_read(struct stream_hub *hub, uint32_t stream, int32_t bytes);
void stream_hub_written(struct stream_hub *hub, uint32_t stream, int32_t bytes);
void stream_hub_closed(struct stream_hub *hub, uint32_t stream);

/* Deadlines. */
void stream_hub_step(struct stream_hub *hub, uint64_t now_ns);
uint64_t stream_hub_deadline(const struct stream_hub *hub);

uint32_t stream_hub_count(const struct stream_hub *hub);

/* True while a stream is waiting for a frame buffer. */
bool stream_hub_is_short(const struct stream_hub *hub);

/* True while the endpoint has streams that are not yet closed, and so must not be freed. */
bool stream_hub_is_using(const struct stream_hub *hub, uint32_t endpoint);

#endif
