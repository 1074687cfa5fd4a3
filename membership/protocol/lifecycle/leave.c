/* leave.c - see leave.h. */
#include "membership/protocol/lifecycle/leave.h"
#include "membership/state/merge.h"
#include "membership/state/node_state.h"
#include "membership/wire/wire.h"

enum { LEAVE_TARGETS_MAX = 256 }; /* sqrt 65534 */

#define LEAVE_QUORUM_WAIT_NS (1 * NS_PER_S)

/* The number of acknowledgments that complete the leave. Members that have crashed undetected never
 * acknowledge, so after a while one is enough. */
static uint32_t acks_wanted(const struct leave *leave, const struct node_state *state) {
    uint32_t others = state->table.live_count;
    if (others > 1 && state->now_ns >= leave->quorum_until_ns) {
        return 1;
    }
    return others < LEAVE_ACKS_WANTED ? others : LEAVE_ACKS_WANTED;
}

void leave_begin(struct leave *leave, const struct node_state *state, uint64_t deadline_ns) {
    *leave = (struct leave){.state = state->table.live_count == 0 ? LEAVE_DONE : LEAVE_IN_PROGRESS,
                            .deadline_ns = deadline_ns,
                            .quorum_until_ns = state->now_ns + LEAVE_QUORUM_WAIT_NS};
}

static bool send_leave(struct node_state *state, uint32_t slot) {
    struct bytes_writer writer = message_begin(state, MESSAGE_LEAVE);
    if (writer.start == NULL) {
        return false;
    }
    struct update own = merge_update_of(state, 0, false);
    bytes_put_u16(&writer, 1);
    wire_update_put(&writer, &own);
    const struct member *member = member_at(state, slot);
    return message_commit(state, &writer, &member->record->address, member_generation(member));
}

/* Chooses new members each time, because one that did not acknowledge may have left or died. */
static void send_leaves(struct node_state *state) {
    uint32_t slots[LEAVE_TARGETS_MAX];
    uint32_t wanted = 3 * state->settings.fanout;
    while (wanted < LEAVE_TARGETS_MAX && (wanted + 1) * (wanted + 1) <= table_size(&state->table)) {
        wanted++; /* up to the square root */
    }
    wanted = wanted > LEAVE_TARGETS_MAX ? LEAVE_TARGETS_MAX : wanted;
    uint32_t count = table_pick(&state->table, &state->random, slots, wanted);
    for (uint32_t i = 0; i < count; i++) {
        if (!send_leave(state, slots[i])) {
            return;
        }
    }
}

static void check_done(struct leave *leave, struct node_state *state) {
    if (leave->state == LEAVE_IN_PROGRESS &&
        (leave->acks >= acks_wanted(leave, state) || state->now_ns >= leave->deadline_ns)) {
        leave->state = LEAVE_DONE;
    }
}

void leave_step(struct leave *leave, struct node_state *state) {
    check_done(leave, state);
    if (leave->state != LEAVE_IN_PROGRESS || leave->retry_ns > state->now_ns) {
        return;
    }
    leave->retry_ns = state->now_ns + state->settings.gossip_tick_ns;
    send_leaves(state);
}

uint64_t leave_deadline(const struct leave *leave) {
    return leave->state == LEAVE_IN_PROGRESS ? time_earlier(leave->retry_ns, leave->deadline_ns)
                                             : TIME_NEVER;
}

bool leave_get(struct node_state *state, struct incoming_message *incoming,
               struct update *update_out, struct record_fields *fields_out) {
    const uint16_t count = bytes_get_u16(&incoming->reader);
    /* A LEAVE has one update: the LEFT of its sender. */
    const bool is_valid =
        count == 1 &&
        wire_update_get(&incoming->reader, state->record_pool, update_out, fields_out) &&
        update_out->liveness.status == HENGE_LEFT &&
        update_out->name_hash == incoming->header.source_name_hash &&
        update_out->liveness.generation == incoming->header.source_generation;
    return incoming_validate(state, incoming, is_valid);
}

void leave_ack_send(struct node_state *state, const struct incoming_message *incoming) {
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_LEAVE_ACK);
    if (writer.start != NULL) {
        bytes_put_u64(&writer, incoming->header.source_generation);
        message_answer(state, incoming, &writer);
    }
}

void leave_ack_receive(struct leave *leave, struct node_state *state,
                       struct incoming_message *incoming) {
    const uint64_t generation = bytes_get_u64(&incoming->reader);
    const uint64_t from = incoming->header.source_name_hash;
    /* Only a known member can acknowledge, and only the leave of this generation. */
    if (!incoming_validate(state, incoming, !incoming->reader.failed) ||
        leave->state == LEAVE_NONE || leave->acks == LEAVE_ACKS_MAX ||
        generation != member_generation(member_own(state)) ||
        table_find(&state->table, from) == NO_SLOT) {
        return;
    }
    for (uint32_t i = 0; i < leave->acks; i++) {
        if (leave->acked_by[i] == from) {
            return;
        }
    }
    leave->acked_by[leave->acks++] = from;
    check_done(leave, state);
}

/* Evictions. */

void eviction_notice_start(struct eviction_notice *notice, const struct node_state *state,
                           const struct update *eviction, const struct henge_address *address) {
    *notice = (struct eviction_notice){.eviction = *eviction,
                                       .address = *address,
                                       .sends_left = EVICTION_NOTICES,
                                       .send_ns = state->now_ns};
}

void eviction_notice_step(struct eviction_notice *notice, const struct node_state *state) {
    if (notice->send_ns > state->now_ns) {
        return;
    }
    (void)message_send_update(state, &notice->eviction, &notice->address);
    bool is_over = --notice->sends_left == 0;
    notice->send_ns = is_over ? TIME_NEVER : state->now_ns + state->settings.gossip_tick_ns;
}

void leave_resend(struct leave *leave, struct node_state *state,
                  const struct incoming_message *incoming) {
    uint8_t type = incoming->header.type;
    if (leave->state != LEAVE_DONE || state->own_proof.kind != PROOF_OWNER ||
        (type != MESSAGE_GOSSIP && type != MESSAGE_TREE && type != MESSAGE_SYNC) ||
        incoming->source->stream != 0 || !token_bucket_take(&state->notices, state->now_ns)) {
        return;
    }
    const struct update own = merge_update_of(state, 0, false);
    (void)message_send_update(state, &own, &incoming->source->address);
}
