/* tree_messages.c - see tree_messages.h. */
#include "membership/protocol/dissemination/tree_messages.h"
#include "base/min_max.h"
#include "membership/protocol/dissemination/tree_targets.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/merge.h"
#include "membership/state/node_state.h"
#include "membership/wire/wire.h"

uint64_t tree_interval_ns(const struct node_state *state) {
    return tree_repeat_ns(state->settings.probe_period_ns / HOPS_PER_PERIOD);
}

uint32_t tree_stamp_us(const struct node_state *state) {
    return (uint32_t)(state->now_ns / NS_PER_US);
}

size_t tree_capacity(const struct node_state *state) {
    return min_of((size_t)state->settings.payload_bytes_max, (size_t)MESSAGE_BYTES_MAX) -
           MESSAGE_HEADER_BYTES - WIRE_TREE_BYTES_MAX;
}

static bool send_message(const struct node_state *state, const struct wire_tree *message,
                         const struct henge_address *address, uint64_t generation) {
    struct bytes_writer writer = message_begin(state, MESSAGE_TREE);
    if (writer.start == NULL) {
        return false;
    }
    wire_tree_put(&writer, message);
    return message_commit(state, &writer, address, generation);
}

static bool send_to_member(const struct node_state *state, const struct wire_tree *message,
                           uint64_t name_hash) {
    const uint32_t slot = tree_live_slot(state, name_hash);
    return slot != NO_SLOT && send_message(state, message, &member_at(state, slot)->record->address,
                                           member_generation(member_at(state, slot)));
}

struct tree_requester tree_requester_of(const struct node_state *state,
                                        const struct incoming_message *incoming,
                                        const struct wire_tree *request) {
    return (struct tree_requester){.key = wire_tree_key(request->id, request->range),
                                   .generation = incoming->header.source_generation,
                                   .behind = request->peer,
                                   .received_ns = state->now_ns,
                                   .stamp_us = request->stamp_us,
                                   .address = incoming->source->address};
}

void tree_answer(const struct node_state *state, const struct tree_requester *requester,
                 enum tree_kind kind) {
    const struct wire_tree answer = {
        .kind = (uint8_t)kind,
        .flags = requester->behind != 0 ? TREE_TO_RELAY : 0,
        .peer = requester->behind,
        .id = requester->key,
        .stamp_us = requester->stamp_us,
        .held_us = (uint32_t)((state->now_ns - requester->received_ns) / NS_PER_US)};
    if (requester->generation != 0) {
        (void)send_message(state, &answer, &requester->address, requester->generation);
    }
}

void tree_finish(struct tree_finished *finished, const struct node_state *state,
                 const struct tree_requester *requester, enum tree_kind kind) {
    const uint32_t index = finished->next++ % TREE_FINISHED_KEYS;
    finished->keys[index] = requester->key;
    finished->are_done[index] = kind == TREE_DONE;
    tree_answer(state, requester, kind);
}

bool tree_answer_again(const struct tree_finished *finished, const struct node_state *state,
                       const struct tree_requester *requester, bool may_decline) {
    for (uint32_t i = 0; i < TREE_FINISHED_KEYS; i++) {
        if (finished->keys[i] == requester->key && (finished->are_done[i] || may_decline)) {
            tree_answer(state, requester, finished->are_done[i] ? TREE_DONE : TREE_DECLINED);
            return true;
        }
    }
    return false;
}

/* A suspicion is left to gossip, and ranks above the ALIVE that is sent in its place. */
bool tree_update_of(const struct node_state *state, uint32_t slot, struct update *update_out) {
    if (slot == NO_SLOT || member_at(state, slot)->status >= HENGE_DEAD) {
        return false;
    }
    *update_out = merge_update_of(state, slot, true);
    update_out->liveness.status = HENGE_ALIVE;
    update_out->reporters_count = 0;
    return wire_update_bytes(update_out) <= tree_capacity(state);
}

bool tree_request(struct node_state *state, struct wire_tree request, uint64_t target,
                  uint64_t relay) {
    request.flags =
        (request.flags & (TREE_LAGGING | TREE_WATCH)) | (relay != NO_TARGET ? TREE_TO_RELAY : 0);
    request.peer = target;
    request.stamp_us = tree_stamp_us(state);
    if (!send_to_member(state, &request, relay != NO_TARGET ? relay : target)) {
        return false;
    }
    state->counters.updates_sent += request.count;
    return true;
}

void tree_relay(struct node_state *state, const struct incoming_message *incoming,
                struct wire_tree message) {
    const uint64_t target = message.peer;
    message.flags ^= TREE_TO_RELAY | TREE_RELAYED;
    message.peer = incoming->header.source_name_hash;
    /* The other half is left for corrections. */
    if (token_bucket_is_half_full(&state->replies, state->now_ns) &&
        token_bucket_take(&state->replies, state->now_ns)) {
        (void)send_to_member(state, &message, target);
    }
}
