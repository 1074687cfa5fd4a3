/* membership/wire/ring_wire.h - the body of RING, which advertises or carries an installed ring.
 *
 *     u64  version; 0: none
 *     u64  hash of the content; 0 if there is none
 *     u8   bit 0: send me yours; bit 1: the content ends with this part
 *     u32  offset of this part in the content
 *     u16  n, n bytes of the content
 *
 * TOPOLOGY has the same body, followed by a u64 cluster ID (0: none). Its version is the epoch, its
 * hash is that of the whole record even if the content is deltas, and it has more flags.
 *
 * Trailing bytes belong to a later version and are skipped. The header that precedes each body is
 * in message.h, and docs/internals/protocol.md describes the exchanges. */
#ifndef MEMBERSHIP_WIRE_RING_WIRE_H
#define MEMBERSHIP_WIRE_RING_WIRE_H

#include "base/bytes.h"
#include "membership/state/installed_ring.h"
#include "membership/state/topology_blob.h"
#include "membership/wire/message.h"

enum { RING_WANTED = 1, RING_LAST = 2 };
enum {
    TOPOLOGY_DELTAS = 4,    /* the content is deltas; in a request, deltas are acceptable */
    TOPOLOGY_FETCH = 8,     /* the content does not fit in a datagram */
    TOPOLOGY_ANSWER = 16,   /* to a datagram or a census query */
    TOPOLOGY_OUTSIDER = 32, /* the sender doubts that it is in the right cluster */
    TOPOLOGY_CENSUS = 64,   /* the offset is an index and the part a nonce, which replies echo */
    TOPOLOGY_VERSION = 128  /* in a census query: add the version of your own record to the nonce */
};

struct wire_ring {
    struct ring_id id;
    uint8_t flags;
    uint32_t offset;
    uint16_t part_bytes;
    const uint8_t *part; /* in the message */
    uint64_t cluster_id; /* TOPOLOGY only */
};
enum { WIRE_RING_BYTES = 8 + 8 + 1 + 4 + 2 }; /* without the part */
enum { WIRE_TOPOLOGY_BYTES = WIRE_RING_BYTES + 8 };

void wire_ring_put(struct bytes_writer *writer, const struct wire_ring *ring);
bool wire_ring_get(struct bytes_reader *reader, struct wire_ring *ring_out);
void wire_topology_put(struct bytes_writer *writer, const struct wire_ring *body);
bool wire_topology_get(struct bytes_reader *reader, struct wire_ring *body_out);

static inline struct wire_ring wire_topology_of(const struct topology_id *id, uint8_t flags) {
    return (struct wire_ring){
        .id = {id->epoch, id->hash}, .flags = flags, .cluster_id = id->cluster_id};
}

static inline struct topology_id wire_topology_id(const struct wire_ring *body) {
    return (struct topology_id){body->cluster_id, body->id.version, body->id.hash};
}

#endif
