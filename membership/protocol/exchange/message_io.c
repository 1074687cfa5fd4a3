/* message_io.c - see message_io.h. */
#include "membership/protocol/exchange/message_io.h"
#include "membership/state/node_state.h"
#include "membership/wire/wire.h"
#include <string.h>

bool incoming_begin(struct incoming_message *incoming, const uint8_t *message, size_t bytes,
                    const struct packet_source *source) {
    incoming->reader = bytes_reader_of(message, bytes);
    incoming->source = source;
    incoming->noted = incoming->next = 0;
    incoming->is_duplicate = incoming->is_on_tree = false;
    incoming->stores = bytes > MESSAGE_STORES_AT ? message[MESSAGE_STORES_AT] : 0;
    return message_header_get(&incoming->reader, &incoming->header);
}

/* Only later versions send more updates than fit in `checked`; incoming_next decodes those a second
 * time. */
bool incoming_check(struct node_state *state, struct incoming_message *incoming, uint32_t count) {
    table_prefetch_end(&state->table);
    while (incoming->noted < count && incoming->noted < MESSAGE_UPDATES_MAX &&
           wire_update_check(&incoming->reader, state->record_pool,
                             &incoming->checked[incoming->noted])) {
        table_prefetch(&state->table, record_retain(incoming->checked[incoming->noted++].known));
    }
    struct bytes_reader walk = incoming->reader;
    struct update update;
    for (uint32_t i = incoming->noted; i < count && !walk.failed; i++) {
        (void)wire_update_check(&walk, state->record_pool, &update);
    }
    state->counters.malformed += walk.failed;
    return !walk.failed;
}

void incoming_next(const struct node_state *state, struct incoming_message *incoming,
                   struct update *update_out, struct record_fields *fields_out) {
    if (incoming->next == incoming->noted) {
        (void)wire_update_get(&incoming->reader, state->record_pool, update_out, fields_out);
        return;
    }
    *update_out = incoming->checked[incoming->next++];
    if (update_out->encoded != NULL && update_out->known == NULL) {
        struct bytes_reader record =
            bytes_reader_of(update_out->encoded, update_out->encoded_bytes);
        (void)record_decode(&record, fields_out);
    }
}

void incoming_trailing(struct node_state *state, const struct incoming_message *incoming) {
    state->counters.unknown_type += bytes_left(&incoming->reader) > 0;
}

bool incoming_validate(struct node_state *state, const struct incoming_message *incoming,
                       bool is_valid) {
    if (is_valid) {
        incoming_trailing(state, incoming);
    } else {
        state->counters.malformed++;
    }
    return is_valid;
}

void incoming_end(struct node_state *state, struct incoming_message *incoming) {
    for (uint32_t i = 0; i < incoming->noted; i++) {
        record_release(state->record_pool, incoming->checked[i].known);
    }
}

struct message_header message_own_header(const struct node_state *state, enum message_type type) {
    return (struct message_header){(uint8_t)type, state->name_hash,
                                   member_generation(member_own(state))};
}

struct bytes_writer message_begin(const struct node_state *state, enum message_type type) {
    size_t capacity = 0;
    uint8_t *buffer = state->outbox->begin(state->outbox->context, &capacity);
    if (buffer == NULL) {
        return bytes_writer_of(NULL, 0);
    }
    size_t max = state->settings.payload_bytes_max;
    struct bytes_writer writer = bytes_writer_of(buffer, capacity < max ? capacity : max);
    struct message_header header = message_own_header(state, type);
    message_header_put(&writer, &header);
    return writer;
}

struct bytes_writer message_begin_answer(struct node_state *state, enum message_type type) {
    return token_bucket_take(&state->replies, state->now_ns) ? message_begin(state, type)
                                                             : bytes_writer_of(NULL, 0);
}

static void commit(const struct node_state *state, const struct henge_address *address,
                   uint64_t generation, size_t bytes) {
    struct packet_target target = {
        .address = *address, .generation = generation, .channel = CHANNEL_GOSSIP};
    state->outbox->commit(state->outbox->context, &target, bytes);
}

bool message_commit(const struct node_state *state, struct bytes_writer *writer,
                    const struct henge_address *address, uint64_t generation) {
    if (generation == 0 && !writer->failed) {
        writer->start[MESSAGE_STORES_AT] = 1 + store_ids_put(writer, &state->stores);
    }
    commit(state, address, generation, writer->failed ? 0 : bytes_written(writer));
    return !writer->failed;
}

void message_answer(const struct node_state *state, const struct incoming_message *incoming,
                    struct bytes_writer *writer) {
    (void)message_commit(state, writer, &incoming->source->address,
                         incoming->header.source_generation);
}

bool message_copy(const struct node_state *state, const uint8_t *message, size_t bytes,
                  const struct henge_address *address, uint64_t generation) {
    size_t capacity = 0;
    uint8_t *buffer = state->outbox->begin(state->outbox->context, &capacity);
    if (buffer == NULL) {
        return false;
    }
    bool fits = bytes <= capacity;
    if (fits) {
        memcpy(buffer, message, bytes);
    }
    commit(state, address, generation, fits ? bytes : 0);
    return fits;
}

static bool send_update(const struct node_state *state, const struct update *update,
                        const struct henge_address *address, uint64_t generation) {
    struct bytes_writer writer = message_begin(state, MESSAGE_GOSSIP_REPLY);
    if (writer.start == NULL) {
        return false;
    }
    bytes_put_u16(&writer, 1);
    wire_update_put(&writer, update);
    (void)message_commit(state, &writer, address, generation);
    return true;
}

bool message_send_update(const struct node_state *state, const struct update *update,
                         const struct henge_address *address) {
    return send_update(state, update, address, 0);
}

bool message_send_update_to(const struct node_state *state, const struct update *update,
                            const struct member *member) {
    return send_update(state, update, &member->record->address, member_generation(member));
}
