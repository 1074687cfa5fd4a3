/* packed_snapshot.h - a compact in-memory form of the RECORDS messages for a
 * stream.
 *
 *     snapshot   u64 name hash and u64 generation of the sender, then its messages
 *     message    u16 bytes on the wire, u16 count, then its updates
 *     update     u32 ID of an ALIVE member (member_interning.h), which it retains;
 *                or MEMBER_ID_NONE and the update as on the wire
 *
 * A member takes 4 bytes instead of the 100 or more of its update, and later changes to the table
 * do not affect the snapshot. The runtime unpacks all messages up front. The simulator, which has
 * thousands of snapshots in flight, unpacks each message on arrival. The format never leaves the
 * record pool's thread. */
#ifndef MEMBERSHIP_PROTOCOL_EXCHANGE_PACKED_SNAPSHOT_H
#define MEMBERSHIP_PROTOCOL_EXCHANGE_PACKED_SNAPSHOT_H

#include "membership/protocol/exchange/snapshot.h"

enum {
    PACKED_HEADER_BYTES = 16,
    PACKED_MESSAGE_BYTES_MAX = MESSAGE_BYTES_MAX + MESSAGE_UPDATES_MAX * 4
};

void packed_header_put(struct bytes_writer *writer, const struct node_state *state);
/* Packs the next message, of up to MESSAGE_BYTES_MAX bytes. The writer must have space for
 * PACKED_MESSAGE_BYTES_MAX. */
void packed_message_put(struct bytes_writer *writer, struct snapshot *snapshot);

struct packed_reader {
    struct bytes_reader bytes;
    struct message_header header;
    uint16_t part;
};

struct packed_reader packed_reader_of(const uint8_t *packed, size_t bytes);
/* The wire size of the next message, or 0 if there is none. */
size_t packed_next_bytes(const struct packed_reader *reader);
/* Writes the next message. The writer must have space for it. */
void packed_unpack(struct packed_reader *reader, const struct record_pool *pool,
                   struct bytes_writer *writer);
/* The total size of the messages as stream records. */
size_t packed_stream_bytes(const uint8_t *packed, size_t bytes);
/* Releases the members that the snapshot retains. */
void packed_release(const uint8_t *packed, size_t bytes, struct record_pool *pool);

#endif
