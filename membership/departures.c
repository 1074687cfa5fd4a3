/* membership/departures.c - see departures.h. */
#include "membership/departures.h"
#include "membership/membership_internal.h"

static bool has_departed(const struct update *held, const struct dead_member_id *member) {
    return held->liveness.status == HENGE_LEFT && held->liveness.generation >= member->generation;
}

enum departure membership_departure(const struct membership *membership,
                                    const struct dead_member_id *member) {
    const struct update held = merge_held_update(&membership->state, member->name_hash, false);
    if (!has_departed(&held, member)) {
        return DEPARTURE_NONE;
    }
    return held.proof.kind == PROOF_EVICTED ? DEPARTURE_EVICTED : DEPARTURE_LEFT;
}

static const struct member *random_live_peer(struct node_state *state) {
    const uint32_t slots = state->table.count;
    const uint32_t first = (uint32_t)random_below(&state->random, slots);
    for (uint32_t i = 0; i < slots; i++) {
        const uint32_t slot = (first + i) % slots;
        const struct member *member = member_at(state, slot);
        if (slot != 0 && member->record != NULL && member->status == HENGE_ALIVE) {
            return member;
        }
    }
    return NULL;
}

void membership_departures_ask(struct membership *membership, const struct dead_member_id *members,
                               uint32_t count, uint64_t now_ns, struct outbox *outbox) {
    struct node_state *state = &membership->state;
    state->now_ns = now_ns;
    state->outbox = outbox;
    const struct member *peer = node_state_is_active(state) ? random_live_peer(state) : NULL;
    if (peer == NULL) {
        return;
    }
    struct bytes_writer writer = message_begin(state, MESSAGE_DEPARTURE_QUERY);
    if (writer.start == NULL) {
        return;
    }
    bytes_put_u8(&writer, (uint8_t)count);
    for (uint32_t i = 0; i < count; i++) {
        bytes_put_u64(&writer, members[i].name_hash);
        bytes_put_u64(&writer, members[i].generation);
    }
    (void)message_commit(state, &writer, &peer->record->address, member_generation(peer));
}

static void send_departures(struct node_state *state, const struct incoming_message *incoming,
                            const struct update *updates, uint32_t count) {
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_GOSSIP_REPLY);
    if (writer.start == NULL) {
        return;
    }
    struct bytes_writer count_at = writer;
    uint16_t sent = 0;
    bytes_put_u16(&writer, 0);
    for (; sent < count && wire_update_bytes(&updates[sent]) <= bytes_available(&writer); sent++) {
        wire_update_put(&writer, &updates[sent]);
    }
    bytes_put_u16(&count_at, sent);
    message_answer(state, incoming, &writer);
}

void departures_receive_query(struct node_state *state, struct incoming_message *incoming) {
    struct update departed[DEPARTURE_QUERY_MAX];
    uint32_t departed_count = 0;
    const uint32_t count = bytes_get_u8(&incoming->reader);
    for (uint32_t i = 0; i < count; i++) {
        struct dead_member_id member;
        member.name_hash = bytes_get_u64(&incoming->reader);
        member.generation = bytes_get_u64(&incoming->reader);
        const struct update held = merge_held_update(state, member.name_hash, false);
        if (has_departed(&held, &member) && departed_count < DEPARTURE_QUERY_MAX) {
            departed[departed_count++] = held;
        }
    }
    if (incoming_validate(state, incoming, !incoming->reader.failed) && departed_count > 0 &&
        incoming->source->stream == 0) {
        send_departures(state, incoming, departed, departed_count);
    }
}

enum henge_status membership_evict_forgotten(struct membership *membership,
                                             const struct dead_member_id *member, uint64_t now_ns) {
    struct node_state *state = &membership->state;
    state->now_ns = now_ns;
    const struct update held = merge_held_update(state, member->name_hash, false);
    const uint64_t generation = held.liveness.generation > member->generation
                                    ? held.liveness.generation
                                    : member->generation;
    if (generation == 0 || has_departed(&held, member) || !node_state_is_active(state) ||
        table_find(&state->table, member->name_hash) != NO_SLOT) {
        return HENGE_NOT_FOUND;
    }
    const struct update eviction = {.name_hash = member->name_hash,
                                    .liveness = {generation, VERSION_MAX, HENGE_LEFT},
                                    .proof = {.kind = PROOF_EVICTED, .evictor = state->name_hash}};
    if (membership_merge(membership, &eviction, MERGE_COMMAND).outcome != MERGE_CHANGED) {
        return HENGE_NOT_FOUND;
    }
    state->counters.evictions++;
    return HENGE_OK;
}
