/* membership/wire/tree_wire.h - encodes and decodes the body of a TREE message (tree.h).
 *
 *     u8   kind
 *     u8   flags
 *          flag 1 or 2:  u64 name hash of the peer
 *     u64  in a request its ID, and in an answer the request's key (wire_tree_key)
 *     u32  the requester's clock in microseconds, which an answer echoes
 *
 * A request continues with:
 *
 *     u64  first name hash of the range; 0 in a SUBMIT
 *     u64  span: the range ends at first + span, inclusive, modulo 2^64; 0 in a SUBMIT
 *     u16  live members that the sender knows in the range, or for a SUBMIT in the cluster
 *     u16  the longest round trip that has been measured on the way, in milliseconds, or 0
 *     u16  count, from 1 to MESSAGE_UPDATES_MAX
 *     ...  updates (wire.h), each ALIVE and with a record
 *
 * An answer or a CHECK continues with:
 *
 *     u32  microseconds since the request was received; 0 in a CHECK
 *
 * The functions are stateless, and any thread may call them. */
#ifndef MEMBERSHIP_WIRE_TREE_WIRE_H
#define MEMBERSHIP_WIRE_TREE_WIRE_H

#include "base/bytes.h"

enum tree_kind {
    /* Requests. */
    TREE_SUBMIT = 1, /* deliver this record to all zones; the ID is its share */
    TREE_DELIVER,    /* deliver these records to the members of the receiver's zone in the range */
    /* Answers. */
    TREE_BUSY, /* received; another answer will follow */
    TREE_DONE,
    TREE_DECLINED, /* the sender of the request has to find another way */
    TREE_STUCK,    /* only for a SUBMIT: the head keeps trying, but some zone does not answer it */
    /* From a root to its head: have the records of the batch with this ID reached all zones? It is
     * answered like a request. */
    TREE_CHECK
};

enum tree_flags {
    TREE_TO_RELAY = 1, /* the receiver is only to pass this message on to the peer */
    TREE_RELAYED = 2,  /* the sender has passed it on for the peer */
    TREE_LAGGING = 4,  /* more records for this zone are waiting for a thin link */
    TREE_WATCH = 8     /* the receiver is a root, and is to check that the head finishes */
};

/* The name hashes from `first` to `first + span`, which wrap around. */
struct hash_range {
    uint64_t first, span;
};

struct wire_tree {
    uint8_t kind, flags;
    uint64_t peer;
    uint64_t id;
    uint32_t stamp_us;
    uint32_t held_us; /* only in answers; the rest is only in requests */
    struct hash_range range;
    uint16_t members, round_trip_ms, count;
    const uint8_t *updates;
    size_t updates_bytes;
};

/* The largest body without its updates. */
enum { WIRE_TREE_BYTES_MAX = 1 + 1 + 8 + 8 + 4 + 8 + 8 + 2 + 2 + 2 };

/* Such a message has updates. */
static inline bool wire_tree_is_request(const struct wire_tree *message) {
    return message->kind <= TREE_DELIVER;
}

/* Identifies a request, whichever node sends it. */
uint64_t wire_tree_key(uint64_t id, struct hash_range range);
void wire_tree_put(struct bytes_writer *writer, const struct wire_tree *message);
/* Leaves the reader at the updates, which it does not validate. `updates_bytes` is all the rest. */
bool wire_tree_get(struct bytes_reader *reader, struct wire_tree *message_out);

#endif
