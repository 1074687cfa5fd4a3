/* membership/protocol/packed_snapshot.h - the RECORDS of a stream, before they are written.
 *
 *     snapshot   u64 name hash and u64 generation of the sender, then its messages
 *     message    u16 bytes on the wire, u16 count, then its updates
 *     update     u32 id of an ALIVE member (member_interning.h), which it holds;
 *                or MEMBER_ID_NONE and the update as on the wire
 *
 * So a member takes 4 bytes where its update takes 100 or more, and later changes of the table do
 * not change the snapshot. The runtime unpacks all messages at once. The simulator, which has
 * thousands of snapshots under way, unpacks each message when it arrives. The format never leaves
 * the thread of the record store. */
#ifndef MEMBERSHIP_PROTOCOL_PACKED_SNAPSHOT_H
#define MEMBERSHIP_PROTOCOL_PACKED_SNAPSHOT_H

#include "membership/protocol/snapshot.h"

enum {
    PACKED_HEAD_BYTES = 16,
    PACKED_MESSAGE_BYTES_MAX = MESSAGE_BYTES_MAX + MESSAGE_UPDATES_MAX * 4
};

void packed_head_put(struct bytes_writer *writer, const struct node_state *state);
/* Packs the next message of up to MESSAGE_BYTES_MAX bytes. The writer must have room for
 * PACKED_MESSAGE_BYTES_MAX. */
void packed_message_put(struct bytes_writer *writer, struct snapshot *snapshot);

struct packed_reader {
    struct bytes_reader bytes;
    struct message_head head;
    uint16_t part;
};

struct packed_reader packed_reader_of(const uint8_t *packed, size_t bytes);
/* The size of the next message on the wire; 0: there is none. */
size_t packed_next_bytes(const struct packed_reader *reader);
/* Writes the next message. The writer must have room for it. */
void packed_unpack(struct packed_reader *reader, const struct record_store *store,
                   struct bytes_writer *writer);
/* The size of all messages as the records of a stream. */
size_t packed_stream_bytes(const uint8_t *packed, size_t bytes);
/* Releases the members that the snapshot holds. */
void packed_release(const uint8_t *packed, size_t bytes, struct record_store *store);

#endif
