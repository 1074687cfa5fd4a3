/* membership/wire/tree_wire.c - see tree_wire.h. */
#include "membership/wire/tree_wire.h"
#include "base/hash.h"
#include "membership/rules/limits.h"

enum { HAS_PEER = TREE_TO_RELAY | TREE_RELAYED };

uint64_t wire_tree_key(uint64_t id, struct hash_range range) {
    return hash64_pair(id, hash64_pair(range.first, range.span));
}

void wire_tree_put(struct bytes_writer *writer, const struct wire_tree *message) {
    bytes_put_u8(writer, message->kind);
    bytes_put_u8(writer, message->flags);
    if ((message->flags & HAS_PEER) != 0) {
        bytes_put_u64(writer, message->peer);
    }
    bytes_put_u64(writer, message->id);
    bytes_put_u32(writer, message->stamp_us);
    if (!wire_tree_is_request(message)) {
        bytes_put_u32(writer, message->held_us);
        return;
    }
    bytes_put_u64(writer, message->range.first);
    bytes_put_u64(writer, message->range.span);
    bytes_put_u16(writer, message->members);
    bytes_put_u16(writer, message->round_trip_ms);
    bytes_put_u16(writer, message->count);
    bytes_put(writer, message->updates, message->updates_bytes);
}

static bool get_request(struct bytes_reader *reader, struct wire_tree *request) {
    request->range.first = bytes_get_u64(reader);
    request->range.span = bytes_get_u64(reader);
    request->members = bytes_get_u16(reader);
    request->round_trip_ms = bytes_get_u16(reader);
    request->count = bytes_get_u16(reader);
    request->updates = reader->at;
    request->updates_bytes = bytes_left(reader);
    return !reader->failed && request->count > 0 && request->count <= MESSAGE_UPDATES_MAX;
}

bool wire_tree_get(struct bytes_reader *reader, struct wire_tree *message_out) {
    *message_out = (struct wire_tree){.kind = bytes_get_u8(reader)};
    message_out->flags = bytes_get_u8(reader);
    if ((message_out->flags & HAS_PEER) != 0) {
        message_out->peer = bytes_get_u64(reader);
    }
    message_out->id = bytes_get_u64(reader);
    message_out->stamp_us = bytes_get_u32(reader);
    /* A message passes at most one relay. */
    if (message_out->kind < TREE_SUBMIT || message_out->kind > TREE_CHECK ||
        (message_out->flags & HAS_PEER) == HAS_PEER) {
        return false;
    }
    if (wire_tree_is_request(message_out)) {
        return get_request(reader, message_out);
    }
    message_out->held_us = bytes_get_u32(reader);
    return !reader->failed;
}
