/* membership/wire/message.h - the message types, and the header common to all messages.
 *
 *     u8   type
 *     u8   0, or 1 + the number of stores; in a PING or ACK the checksums of probe_wire.h
 *     u64  name hash of the sender
 *     u64  generation of the sender
 *     ...  body
 *     ...  the sender's stores, if the receiver's generation is unknown (store_check.h)
 *
 * Receivers skip and count unknown types and trailing bytes, so a cluster can run different
 * versions. */
#ifndef MEMBERSHIP_WIRE_MESSAGE_H
#define MEMBERSHIP_WIRE_MESSAGE_H

#include "base/bytes.h"
#include <stdint.h>

enum message_type {
    /* Gossip channel; bodies in wire.h. */
    MESSAGE_JOIN = 1,
    MESSAGE_JOIN_REPLY,
    MESSAGE_GOSSIP,
    MESSAGE_GOSSIP_REPLY,
    MESSAGE_SYNC,
    MESSAGE_PULL,
    MESSAGE_RECORDS,
    MESSAGE_LEAVE,
    MESSAGE_LEAVE_ACK,
    MESSAGE_IDENTITY_QUERY,
    MESSAGE_IDENTITY_REPLY,
    MESSAGE_BROADCAST,
    MESSAGE_RING = 13, /* body in ring_wire.h */
    MESSAGE_KEYS,      /* handled by the runtime: core/roles/key_spread.h */
    MESSAGE_OFFER,
    MESSAGE_SLOW = 16,   /* without a body: slow_reports.h */
    MESSAGE_COMPARE,     /* comparison.h */
    MESSAGE_LOCATE,      /* on streams only: seed_locator.h */
    MESSAGE_TOPOLOGY,    /* body in ring_wire.h */
    MESSAGE_STORE = 24,  /* between two struct henge_transfers: core/roles/store_link.h */
    MESSAGE_OWNERS = 25, /* body in owners_wire.h */
    MESSAGE_STORE_IDS,
    MESSAGE_TREE, /* body in tree_wire.h */
    /* Detector channel; bodies in probe_wire.h, which relies on this order. */
    MESSAGE_PING = 32,
    MESSAGE_ACK,
    MESSAGE_PING_REQ,
    MESSAGE_NACK,
    MESSAGE_NOT_ME,
    MESSAGE_SHORT_ACK, /* only on the wire: it is decoded as an ACK */
};

enum { MESSAGE_HEADER_BYTES = 18, MESSAGE_STORES_AT = 1 };

struct message_header {
    uint8_t type;
    uint64_t source_name_hash;
    uint64_t source_generation;
};

static inline void message_header_put(struct bytes_writer *writer,
                                      const struct message_header *header) {
    bytes_put_u8(writer, header->type);
    bytes_put_u8(writer, 0);
    bytes_put_u64(writer, header->source_name_hash);
    bytes_put_u64(writer, header->source_generation);
}

static inline bool message_header_get(struct bytes_reader *reader,
                                      struct message_header *header_out) {
    header_out->type = bytes_get_u8(reader);
    (void)bytes_get_u8(reader); /* its meaning depends on the channel */
    header_out->source_name_hash = bytes_get_u64(reader);
    header_out->source_generation = bytes_get_u64(reader);
    return !reader->failed;
}

#endif
