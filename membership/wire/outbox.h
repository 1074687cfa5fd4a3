/* membership/wire/outbox.h - the interface through which the protocol sends messages.
 *
 * The protocol owns no sockets. It writes each message into a buffer from the caller's outbox, and
 * names the target. Running out of buffers is a normal condition, and the message then counts as
 * not sent. The runtime and the simulator each implement an outbox. */
#ifndef MEMBERSHIP_WIRE_OUTBOX_H
#define MEMBERSHIP_WIRE_OUTBOX_H

#include "henge/address.h"
#include <stddef.h>
#include <stdint.h>

/* The component of the receiver that gets a packet. This is the channel byte of
 * io/crypto/seal.h. */
enum channel {
    CHANNEL_GOSSIP = 1,
    CHANNEL_DETECTOR = 2,
    CHANNEL_MESSENGER = 3, /* handshakes only: services/messenger/message.h */
    CHANNEL_CHALLENGE = 4  /* core/replay/replay_guard.h */
};

enum { DETECTOR_STREAM_PAYLOADS_MAX = 16 };

/* Where a message came from. */
struct packet_source {
    struct henge_address address;
    /* The incarnation addressed, or 0 if the sender did not know it. */
    uint64_t destination_generation;
    uint64_t received_ns;
    uint32_t stream; /* the stream to reply on, or 0 for a datagram */
};

struct packet_target {
    struct henge_address address;
    uint64_t generation; /* of the receiver; 0 addresses any incarnation */
    uint8_t channel;
};

/* Set in the stream tokens of CHANNEL_DETECTOR, clear in those of CHANNEL_GOSSIP. Token 0 means
 * "none". */
#define TOKEN_DETECTOR (UINT64_C(1) << 63)

typedef bool stream_answer_function(void *context, uint32_t stream, const uint8_t *stream_payload,
                                    size_t stream_payload_bytes, uint64_t stream_payload_token);

struct outbox {
    void *context;
    /* Returns a buffer for one message of at most *capacity_out bytes, or NULL. Only one is in use
     * at a time. */
    uint8_t *(*begin)(void *context, size_t *capacity_out);
    /* Sends the message in the buffer. If `bytes` is 0, releases the buffer without sending. */
    void (*commit)(void *context, const struct packet_target *target, size_t bytes);

    /* Streams carry messages that do not fit in datagrams, and reach members whose datagrams are
     * lost. These pointers are NULL in an outbox without streams. Both functions return false if no
     * stream is available, in which case nothing is lent and no callback follows.
     *
     * A payload is a sequence of records [u16 bytes][message]. It is lent, not copied, until
     * membership_stream_payload_done(stream_payload_token), or detector_stream_payload_done if the
     * token has TOKEN_DETECTOR. A detector lends at most DETECTOR_STREAM_PAYLOADS_MAX at a time.
     *
     * A stream belongs to the channel of its target, and both the request and the reply go to that
     * component. On the detector's channel, a request is one PING or PING_REQ, and it has one
     * reply. */

    /* Opens a stream to `target` and sends the payload. Replies arrive as messages whose source has
     * the stream and the dialed address. membership_stream_ended(request_token) reports the end of
     * the stream, unless request_token is 0. */
    bool (*stream_request)(void *context, const struct packet_target *target,
                           const uint8_t *stream_payload, size_t stream_payload_bytes,
                           uint64_t stream_payload_token, uint64_t request_token);
    /* Sends the payload on the stream of a request, and then closes the stream. */
    stream_answer_function *stream_answer;
    /* Like stream_answer, for a packed snapshot (packed_snapshot.h). Only an outbox that
     * sends on the protocol's thread can provide this; in others it is NULL. */
    stream_answer_function *stream_answer_packed;
};

#endif
