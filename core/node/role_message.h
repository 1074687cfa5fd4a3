/* core/node/role_message.h - the messages between the three roles. Each is one cache line, copied
 * into and out of a queue.
 *
 *     io -> both           PACKET, WATERMARK, STREAM_PAYLOAD_DONE, STREAM_ENDED
 *     io -> detector       REFUSED
 *     io -> gossip         ATTACHED, DETACHED
 *     both -> io           SEND, FLUSH, STREAM_REQUEST, STREAM_ANSWER
 *     detector -> io       ATTACH, DETACH
 *     gossip -> detector   PEER_SET, PEER_REMOVE, SUSPECTED, GENERATION, FINGERPRINT, VERIFY,
 *                          ATTACH, DETACH, CONTACTED
 *     detector -> gossip   REPORT
 *
 * ATTACH and DETACH make a round trip, gossip -> detector -> io -> gossip, so no role gets a
 * message about a node that it does not know yet. When a node is detached, messages about it may
 * remain in the other queues. The io role waits for them (struct io_detach), and the other two
 * recognize that they predate the next node with that ID (role_loop_take). */
#ifndef CORE_NODE_ROLE_MESSAGE_H
#define CORE_NODE_ROLE_MESSAGE_H

#include "henge/address.h"
#include "membership/detector/detector.h"
#include <stdint.h>

struct buffer;

enum role_message_kind {
    ROLE_PACKET = 1,
    ROLE_WATERMARK,
    ROLE_STREAM_PAYLOAD_DONE,
    ROLE_STREAM_ENDED,
    ROLE_ATTACH,
    ROLE_ATTACHED,
    ROLE_DETACH,
    ROLE_DETACHED,
    ROLE_SEND,
    ROLE_FLUSH,
    ROLE_STREAM_REQUEST,
    ROLE_STREAM_ANSWER,
    ROLE_PEER_SET,
    ROLE_PEER_REMOVE,
    ROLE_SUSPECTED,
    ROLE_GENERATION,
    ROLE_FINGERPRINT,
    ROLE_VERIFY,
    ROLE_VERIFY_URGENTLY,
    ROLE_REPORT,
    ROLE_REFUSED,
    ROLE_CONTACTED,
};

struct role_message {
    uint8_t kind; /* enum role_message_kind */
    /* STREAM_ENDED: failed. GENERATION: silent. PEER_SET: a new process. VERIFY: report a
     * failure. */
    uint8_t flag;
    uint16_t zero;
    uint32_t node; /* id of the node in its runtime */
    union {
        struct henge_address address; /* REFUSED: the port is closed */
        struct buffer *buffer;        /* PACKET, SEND: transfers ownership */
        uint64_t time_ns;             /* WATERMARK: all earlier packets have been delivered */
        uint64_t token; /* STREAM_PAYLOAD_DONE: the payload; STREAM_ENDED: the request */
        struct {
            struct henge_address address;
            uint32_t stream_payload_bytes;
            uint64_t generation;
            const uint8_t *stream_payload;
            uint64_t stream_payload_token;
            uint64_t request_token;
        } request; /* STREAM_REQUEST */
        struct {
            uint32_t stream;
            uint32_t stream_payload_bytes;
            const uint8_t *stream_payload;
            uint64_t stream_payload_token;
        } answer; /* STREAM_ANSWER */
        struct {
            uint32_t slot;
            uint32_t slots_expected; /* membership_slots_expected */
            struct detector_peer peer;
        } peer; /* PEER_SET, PEER_REMOVE */
        struct {
            uint32_t slot;
            uint32_t version;
            uint64_t generation;
        } incarnation; /* SUSPECTED, GENERATION, VERIFY */
        struct {
            uint64_t fingerprint;
            uint64_t since_ns;
            uint64_t ring, shared_settings;
        } fingerprint;                 /* FINGERPRINT */
        struct detector_report report; /* REPORT */
    } as;
};

static_assert(sizeof(struct role_message) == 64, "a role message is one cache line");

/* The capacity of the queues between gossip and detector. The messages carry state, so they are
 * simply offered again if the queue is full. */
enum { GOSSIP_DETECTOR_CAPACITY = 1024 };

/* How many of the `received` datagrams may be queued for a role: half for gossip, and three eighths
 * for the detector. A stalled gossip thread therefore cannot starve the detector. */
static inline uint32_t gossip_quota(uint32_t received) {
    return received / 2;
}
static inline uint32_t detector_quota(uint32_t received) {
    return received / 2 - received / 8;
}

#endif
