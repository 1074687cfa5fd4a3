/* packed_snapshot.c - see packed_snapshot.h. */
#include "membership/protocol/exchange/packed_snapshot.h"
#include "base/assert.h"
#include "membership/state/node_state.h"

void packed_header_put(struct bytes_writer *writer, const struct node_state *state) {
    bytes_put_u64(writer, state->name_hash);
    bytes_put_u64(writer, member_generation(member_own(state)));
}

void packed_message_put(struct bytes_writer *writer, struct snapshot *snapshot) {
    struct bytes_writer sizes = *writer;
    size_t bytes = MESSAGE_HEADER_BYTES + WIRE_RECORDS_BYTES;
    uint16_t count = 0;
    bytes_put_u32(writer, 0);
    for (; snapshot_next_fits(snapshot, count, MESSAGE_BYTES_MAX - bytes); count++) {
        bytes_put_u32(writer, snapshot->next_id);
        if (snapshot->next_id != MEMBER_ID_NONE) {
            member_id_retain(snapshot->state->record_pool, snapshot->next_id);
        } else {
            wire_update_put(writer, &snapshot->next);
        }
        bytes += snapshot->next_bytes;
        snapshot_advance(snapshot);
    }
    bytes_put_u16(&sizes, (uint16_t)bytes);
    bytes_put_u16(&sizes, count);
    ASSERT(!writer->failed);
}

struct packed_reader packed_reader_of(const uint8_t *packed, size_t bytes) {
    struct packed_reader reader = {.bytes = bytes_reader_of(packed, bytes),
                                   .header = {.type = MESSAGE_RECORDS}};
    reader.header.source_name_hash = bytes_get_u64(&reader.bytes);
    reader.header.source_generation = bytes_get_u64(&reader.bytes);
    return reader;
}

size_t packed_next_bytes(const struct packed_reader *reader) {
    struct bytes_reader ahead = reader->bytes;
    return bytes_left(&ahead) > 0 ? bytes_get_u16(&ahead) : 0;
}

/* Reads a message's size fields and returns its number of updates. */
static uint16_t get_count(struct bytes_reader *reader) {
    (void)bytes_get_u16(reader);
    return bytes_get_u16(reader);
}

/* Returns the ID of the next update. An update without one is copied to `writer`, unless that is
 * NULL. */
static uint32_t get_update(struct bytes_reader *reader, struct bytes_writer *writer) {
    const uint32_t id = bytes_get_u32(reader);
    if (id == MEMBER_ID_NONE) {
        const uint16_t bytes = bytes_get_u16(reader);
        const uint8_t *update = bytes_get(reader, bytes);
        if (writer != NULL) {
            bytes_put_u16(writer, bytes);
            bytes_put(writer, update, bytes);
        }
    }
    return id;
}

void packed_unpack(struct packed_reader *reader, const struct record_pool *pool,
                   struct bytes_writer *writer) {
    struct wire_records records = {.part = reader->part++, .count = get_count(&reader->bytes)};
    struct bytes_reader ahead = reader->bytes;
    for (uint16_t i = 0; i < records.count; i++) {
        const uint32_t id = get_update(&ahead, NULL);
        if (id != MEMBER_ID_NONE) {
            record_prefetch(member_of_id(pool, id)->record);
        }
    }
    records.flags = bytes_left(&ahead) > 0 ? 0 : RECORDS_LAST;
    message_header_put(writer, &reader->header);
    wire_records_put(writer, &records);
    for (uint16_t i = 0; i < records.count; i++) {
        const uint32_t id = get_update(&reader->bytes, writer);
        if (id != MEMBER_ID_NONE) {
            const struct member *member = member_of_id(pool, id);
            const struct update update = snapshot_alive_update(member);
            /* In a simulation, the receiver is about to look the record up in this pool. */
            __builtin_prefetch(&pool->names.all[member->record->name_number]);
            wire_update_put(writer, &update);
        }
    }
    ASSERT(!writer->failed && !reader->bytes.failed);
}

size_t packed_stream_bytes(const uint8_t *packed, size_t bytes) {
    struct packed_reader reader = packed_reader_of(packed, bytes);
    size_t total = 0;
    while (packed_next_bytes(&reader) > 0) {
        total += 2 + packed_next_bytes(&reader);
        for (uint16_t left = get_count(&reader.bytes); left > 0; left--) {
            (void)get_update(&reader.bytes, NULL);
        }
    }
    return total;
}

void packed_release(const uint8_t *packed, size_t bytes, struct record_pool *pool) {
    struct packed_reader reader = packed_reader_of(packed, bytes);
    while (packed_next_bytes(&reader) > 0) {
        for (uint16_t left = get_count(&reader.bytes); left > 0; left--) {
            member_id_release(pool, get_update(&reader.bytes, NULL));
        }
    }
}
