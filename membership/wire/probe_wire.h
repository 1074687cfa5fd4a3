/* membership/wire/probe_wire.h - encodes and decodes the messages of the detector channel.
 *
 *     PING      checks that a member is alive and still has this incarnation
 *     ACK       the pinged member's reply, sent directly or forwarded by an indirect prober
 *     PING_REQ  asks an indirect prober to ping another member
 *     NACK      that prober is alive, but the target has not replied to it yet
 *     NOT_ME    the pinged member is not at this address; the header identifies who is
 *
 * A body has the fields in its column, in this order:
 *
 *                                     PING  ACK  PING_REQ  NOT_ME  NACK
 *     u32  sequence                    x     x      x        x      x
 *     u64  name hash of the target     x     x      x        x
 *     u64  generation of the target    x     x      x        x
 *     5    held                        x     x      x
 *     16   vitals of the sender        x     x
 *     u32  remaining us                             x
 *
 * A reply echoes the sequence number of its request. The vitals in an ACK are those of the pinged
 * member, even if an indirect prober forwards it, in which case `held` is empty.
 *
 * The pinged member sends its ACK as a SHORT_ACK. That omits the target, which its header already
 * names, and the held version unless there is a held status.
 *
 * Decoding accepts arbitrary input, and yields either a message or an error. A version above
 * VERSION_MAX is malformed. Trailing bytes and unknown flag bits are skipped, so a cluster can run
 * mixed versions. The header that precedes each body is in message.h. */
#ifndef MEMBERSHIP_WIRE_PROBE_WIRE_H
#define MEMBERSHIP_WIRE_PROBE_WIRE_H

#include "base/bytes.h"
#include "membership/wire/message.h"
#include <stdint.h>

/* The held status: the sender's view of the receiver (PING, ACK) or of the target (PING_REQ).
 *
 *     u8   bit 0 SUSPECT, bit 1 DEAD; none: ALIVE or unknown. The byte also carries bit 2
 *          WAS_PAUSED in an ACK (struct probe_message). Every PING has bit 3 MAY_BE_SHORT,
 *          without which 0.8.0 replies with a long ACK
 *     u32  the version with this status; 0 without a flag */
enum { HELD_SUSPECT = 1, HELD_DEAD = 2, HELD_BITS = HELD_SUSPECT | HELD_DEAD };
enum { WAS_PAUSED = 4, MAY_BE_SHORT = 8 };

struct held {
    uint8_t flags;
    uint32_t version;
};

/* Vitals: a member's own version and fingerprint.
 *
 *     u32  version, in the generation that the message names
 *     u64  fingerprint of its member table
 *     u32  age of the fingerprint in ms, saturating */
struct vitals {
    uint32_t version;
    uint32_t fingerprint_age_ms;
    uint64_t fingerprint;
};

/* The second byte of the header of a PING or a direct ACK lets the receiver compare rings and
 * cluster-wide settings at no cost in size.
 *
 *     bits 0..3  1..15, from the sender's ring fingerprint
 *     bits 4..7  from the hash of its cluster-wide settings
 *
 * Both are salted with the sequence number, so a difference that one message hides by chance shows
 * in the next. */
enum { CHECKSUM_RING = 0x0f, CHECKSUM_SETTINGS = 0xf0 };

/* 0 if `ring` is 0, which means unknown. */
uint8_t probe_wire_checksums(uint64_t ring, uint64_t settings, uint32_t sequence);

/* Only the fields of its type are set. */
struct probe_message {
    struct message_header header;
    uint32_t sequence;
    uint64_t name_hash; /* of the target, as is the generation */
    uint64_t generation;
    struct held held;
    struct vitals vitals;
    uint8_t checksums;     /* 0 if there are none */
    bool was_paused;       /* an ACK's sender has just resumed, so the ping may have waited there */
    uint32_t remaining_us; /* until the sender's probe ends */
};

/* Returns false for an ACK that an indirect prober has forwarded. */
static inline bool probe_is_own(const struct probe_message *ack) {
    return ack->name_hash == ack->header.source_name_hash &&
           ack->generation == ack->header.source_generation;
}

enum probe_wire_result { PROBE_WIRE_OK = 0, PROBE_WIRE_MALFORMED, PROBE_WIRE_UNKNOWN };

/* The longest message: a PING. */
enum { PROBE_WIRE_BYTES_MAX = MESSAGE_HEADER_BYTES + 41 };

enum probe_wire_result probe_wire_get(struct bytes_reader *reader,
                                      struct probe_message *message_out);
void probe_wire_put(struct bytes_writer *writer, const struct probe_message *message);

#endif
