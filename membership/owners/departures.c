/* departures.c - see departures.h. */
#include "membership/owners/departures.h"
#include "base/min_max.h"
#include "membership/state/merge.h"
#include "membership/state/record_marks.h"
#include "membership/wire/owners_wire.h"

/* The interval between queries doubles with each pass in which nothing has changed. */
enum { QUERY_PERIODS = 2, DOUBLINGS_MAX = 4 };

static bool has_departed(const struct update *held, const struct dead_member_id *member) {
    return held->liveness.status == HENGE_LEFT && held->liveness.generation >= member->generation;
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

static void ask(struct node_state *state, const struct dead_member_id *members, uint32_t count) {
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

uint64_t departures_deadline(const struct departure_queries *queries,
                             const struct node_state *state) {
    return state->owners->groups[GROUP_MEMBERS].missing > 0
               ? queries->sent_ns +
                     (QUERY_PERIODS * state->settings.probe_period_ns << queries->idle)
               : TIME_NEVER;
}

void departures_step(struct departure_queries *queries, struct node_state *state) {
    /* A node that has refuted a suspicion may have missed gossip. */
    const uint64_t activity = (uint64_t)state->owners->changes + member_own(state)->version;
    queries->idle = activity == queries->activity ? queries->idle : 0;
    queries->activity = activity;
    if (departures_deadline(queries, state) > state->now_ns) {
        return;
    }
    struct dead_member_id members[DEPARTURE_QUERY_MAX];
    uint32_t count = 0;
    const struct missing_member *entry = NULL;
    while (count < DEPARTURE_QUERY_MAX &&
           (entry = missing_next(&state->owners->missing, &queries->next)) != NULL) {
        if (entry->kind != MISSING_LEFT) {
            members[count++] = entry->id;
        }
    }
    if (entry == NULL) {
        queries->next = 0;
        queries->idle += queries->idle < DOUBLINGS_MAX;
    }
    if (count > 0) {
        queries->sent_ns = state->now_ns;
        ask(state, members, count);
    }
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

static void send_replacements(struct node_state *state, const struct incoming_message *incoming,
                              const struct dead_member_id *members, uint32_t count) {
    const uint32_t slot = table_find(&state->table, incoming->header.source_name_hash);
    if (slot == NO_SLOT ||
        (record_features(member_at(state, slot)->record) & HENGE_FEATURE_OWNER_LIST) == 0) {
        return;
    }
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_OWNERS);
    if (writer.start == NULL) {
        return;
    }
    const struct wire_owners message = {.kind = OWNERS_REPLACEMENTS};
    const struct bytes_writer header = writer;
    wire_owners_put(&writer, &message);
    for (uint32_t i = 0; i < count; i++) {
        (void)wire_owner_put(&writer, &(struct wire_owner){.kind = OWNER_REPLACED,
                                                           .name_hash = members[i].name_hash,
                                                           .generation = members[i].generation});
    }
    wire_owners_finish(header, &writer, &message);
    message_answer(state, incoming, &writer);
}

void departures_receive_query(struct node_state *state, struct incoming_message *incoming) {
    struct update departed[DEPARTURE_QUERY_MAX];
    struct dead_member_id replaced[DEPARTURE_QUERY_MAX];
    uint32_t departed_count = 0, replaced_count = 0;
    const uint32_t count = bytes_get_u8(&incoming->reader);
    for (uint32_t i = 0; i < count; i++) {
        struct dead_member_id member;
        member.name_hash = bytes_get_u64(&incoming->reader);
        member.generation = bytes_get_u64(&incoming->reader);
        const struct update held = merge_held_update(state, member.name_hash, false);
        const struct missing_member *entry =
            missing_find(&state->owners->missing, member.name_hash);
        if (has_departed(&held, &member) && departed_count < DEPARTURE_QUERY_MAX) {
            departed[departed_count++] = held;
        } else if (entry != NULL && entry->is_replaced && replaced_count < DEPARTURE_QUERY_MAX) {
            replaced[replaced_count++] = entry->id;
        }
    }
    if (!incoming_validate(state, incoming, !incoming->reader.failed) ||
        incoming->source->stream != 0) {
        return;
    }
    if (departed_count > 0) {
        send_departures(state, incoming, departed, departed_count);
    }
    if (replaced_count > 0) {
        send_replacements(state, incoming, replaced, replaced_count);
    }
}

/* A generation is a start time, so the time of death bounds an unknown one from above. */
static uint64_t missing_generation(const struct node_state *state, uint64_t name_hash) {
    const struct missing_member *entry = missing_find(&state->owners->missing, name_hash);
    if (entry == NULL) {
        return 0;
    }
    return entry->id.generation != 0 ? entry->id.generation : entry->since_ms;
}

uint64_t departures_evictable_generation(const struct node_state *state, uint64_t name_hash) {
    const struct dead_member_id member = {name_hash, missing_generation(state, name_hash)};
    const struct update held = merge_held_update(state, name_hash, false);
    return has_departed(&held, &member) ? 0 : max_of(held.liveness.generation, member.generation);
}
