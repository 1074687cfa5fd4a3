/* corrections.c - see corrections.h. */
#include "membership/owners/corrections.h"
#include "membership/state/merge.h"
#include "membership/wire/owners_wire.h"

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

static bool has_departed(const struct update *held, const struct dead_member_id *member) {
    return held->liveness.status == HENGE_LEFT && held->liveness.generation >= member->generation;
}

static void send_batch(struct node_state *state, const struct incoming_message *incoming,
                       const struct dead_member_id *members, uint32_t count) {
    struct update departed[CORRECTED_MEMBERS_MAX];
    struct dead_member_id replaced[CORRECTED_MEMBERS_MAX];
    uint32_t departed_count = 0, replaced_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct update held = merge_held_update(state, members[i].name_hash, false);
        const struct missing_member *entry =
            missing_find(&state->owners->missing, members[i].name_hash);
        if (has_departed(&held, &members[i])) {
            departed[departed_count++] = held;
        } else if (entry != NULL && entry->is_replaced) {
            replaced[replaced_count++] = entry->id;
        }
    }
    if (departed_count > 0) {
        send_departures(state, incoming, departed, departed_count);
    }
    if (replaced_count > 0) {
        send_replacements(state, incoming, replaced, replaced_count);
    }
}

void corrections_send(struct node_state *state, const struct incoming_message *incoming,
                      struct bytes_reader items) {
    struct dead_member_id members[CORRECTED_MEMBERS_MAX];
    uint32_t count = 0;
    struct wire_owner item;
    while (wire_owner_get(&items, &item)) {
        /* A peer that knows of the replacement only needs to hear of a departure. */
        const bool is_known =
            item.is_replaced && missing_find(&state->owners->missing, item.name_hash) != NULL;
        if (item.kind == OWNER_DEAD && !is_known) {
            members[count++] = (struct dead_member_id){item.name_hash, item.generation};
        }
        if (count == CORRECTED_MEMBERS_MAX) {
            send_batch(state, incoming, members, count);
            count = 0;
        }
    }
    send_batch(state, incoming, members, count);
}
