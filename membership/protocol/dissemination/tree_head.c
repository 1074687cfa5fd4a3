/* tree_head.c - see tree_head.h. */
#include "membership/protocol/dissemination/tree_head.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "membership/state/node_state.h"
#include "membership/wire/wire.h"

static_assert(TREE_ZONES_MAX <= 64, "a lane is a bit in a mask");

static void free_entries(struct tree_head *head, struct node_state *state) {
    memory_release(state->memory, head->entries, head->capacity * sizeof(*head->entries),
                   HENGE_MEMORY_MEMBER);
    head->entries = NULL;
    head->capacity = 0;
}

void tree_head_deinit(struct tree_head *head, struct node_state *state) {
    free_entries(head, state);
    memory_release(state->memory, head->lanes, head->lanes_capacity * sizeof(*head->lanes),
                   HENGE_MEMORY_MEMBER);
}

static bool is_own_zone(const struct tree_lane *lane, const struct node_state *state) {
    return lane->zone == member_own(state)->record->zone_number;
}

/* A zone's link is shared by the heads of all other zones. Within a zone, a batch is only a small
 * part of what the tree sends, so its window serves only to measure the round trip. */
struct window_limits tree_lane_limits(const struct tree_lane *lane,
                                      const struct node_state *state) {
    const struct table *table = &state->table;
    const uint32_t members = is_own_zone(lane, state) ? TABLE_SLOTS_MAX : table_size(table);
    return send_window_limits(state->settings.probe_period_ns, members,
                              table->zone_sizes.count - (table->near_count > 0));
}

/* Lanes. */

/* The live members of the zone, without this node. */
static uint32_t zone_size(const struct node_state *state, uint32_t zone) {
    const uint32_t *size = map_find(&state->table.zone_sizes, zone);
    return size != NULL ? *size : 0;
}

static uint64_t lanes_with_members(const struct tree_head *head, const struct node_state *state) {
    uint64_t lanes = 0;
    for (uint32_t i = 0; i < head->lanes_count; i++) {
        lanes |= (uint64_t)(zone_size(state, head->lanes[i].zone) > 0) << i;
    }
    return lanes;
}

/* Gives the zone a lane if it has none, preferably that of a zone that is gone. */
static bool open_lane(struct tree_head *head, struct node_state *state, uint32_t zone) {
    for (uint32_t i = 0; i < head->lanes_count; i++) {
        if (head->lanes[i].zone == zone) {
            return true;
        }
    }
    uint32_t index = 0;
    while (index < head->lanes_count && (zone_size(state, head->lanes[index].zone) > 0 ||
                                         head->lanes[index].window.unanswered_bytes > 0)) {
        index++;
    }
    if (!memory_grow_array(state->memory, &head->lanes, &head->lanes_capacity, index,
                           TREE_ZONES_MAX, sizeof(*head->lanes), HENGE_MEMORY_MEMBER)) {
        return false;
    }
    head->lanes[index] = (struct tree_lane){.zone = zone};
    head->lanes_count = max_of(head->lanes_count, index + 1);
    return true;
}

static bool open_lanes(struct tree_head *head, struct node_state *state) {
    const struct table *table = &state->table;
    if ((uint32_t)__builtin_popcountll(lanes_with_members(head, state)) ==
        table->zone_sizes.count) {
        return true;
    }
    for (uint32_t i = 0; i < table->live_count; i++) {
        if (!open_lane(head, state, member_at(state, table->live[i])->record->zone_number)) {
            return false;
        }
    }
    return true;
}

/* Entries. */

bool tree_head_add(struct tree_head *head, struct node_state *state, uint64_t name_hash,
                   const struct tree_requester *requester) {
    uint32_t index = 0;
    while (index < head->count && head->entries[index].name_hash != name_hash) {
        index++;
    }
    if (index < head->count && head->entries[index].requester.key == requester->key) {
        head->entries[index].requester = *requester;
        tree_answer(state, requester, head->entries[index].is_stuck ? TREE_STUCK : TREE_BUSY);
        return true;
    }
    if (!open_lanes(head, state) ||
        !memory_grow_array(state->memory, &head->entries, &head->capacity, index, TABLE_SLOTS_MAX,
                           sizeof(*head->entries), HENGE_MEMORY_MEMBER)) {
        return false;
    }
    uint64_t since = head->batches;
    if (index < head->count) {
        since = head->entries[index].unsent != 0 ? head->entries[index].since : since;
        /* The member now waits for its newer record instead. */
        tree_answer(state, &head->entries[index].requester, TREE_DONE);
    }
    head->count = max_of(head->count, index + 1);
    head->entries[index] = (struct tree_entry){.requester = *requester,
                                               .name_hash = name_hash,
                                               .since = since,
                                               .unsent = lanes_with_members(head, state)};
    head->waiting |= head->entries[index].unsent;
    tree_answer(state, requester, TREE_BUSY);
    return true;
}

void tree_head_stuck(struct tree_head *head, const struct node_state *state) {
    for (uint32_t i = 0; i < head->count; i++) {
        if (!head->entries[i].is_stuck) {
            head->entries[i].is_stuck = true;
            tree_answer(state, &head->entries[i].requester, TREE_STUCK);
        }
    }
}

bool tree_head_has_unsent(const struct tree_head *head, uint64_t batch) {
    for (uint32_t i = 0; i < head->count; i++) {
        if (head->entries[i].unsent != 0 && head->entries[i].since < batch) {
            return true;
        }
    }
    return false;
}

void tree_head_finish(struct tree_head *head, struct node_state *state,
                      struct tree_finished *finished, uint64_t oldest_batch) {
    for (uint32_t i = head->count; i > 0; i--) {
        struct tree_entry *entry = &head->entries[i - 1];
        if (entry->unsent != 0 || entry->batch >= oldest_batch) {
            continue;
        }
        if (!entry->is_stuck) {
            tree_finish(finished, state, &entry->requester, TREE_DONE);
        }
        *entry = head->entries[--head->count];
    }
    if (head->count == 0) {
        free_entries(head, state);
    }
}

/* Batches. */

/* Takes the lane's entries in turn. Returns true if some did not fit. */
static bool fill(struct tree_head *head, const struct node_state *state, struct tree_batch *batch) {
    struct tree_lane *lane = &head->lanes[batch->lane];
    const uint64_t bit = UINT64_C(1) << batch->lane;
    const size_t space = send_window_space(&lane->window, tree_lane_limits(lane, state));
    const bool has_members = zone_size(state, lane->zone) > 0;
    struct wire_tree *request = &batch->request;
    struct bytes_writer writer = bytes_writer_of(batch->bytes, tree_capacity(state));
    for (uint32_t left = head->count; left > 0; left--, lane->cursor++) {
        lane->cursor %= head->count;
        struct tree_entry *entry = &head->entries[lane->cursor];
        struct update update;
        if ((entry->unsent & bit) != 0 && has_members &&
            tree_update_of(state, table_find(&state->table, entry->name_hash), &update)) {
            const size_t bytes = request->updates_bytes + wire_update_bytes(&update);
            const bool is_alone = request->count == 0 && lane->window.unanswered_bytes == 0;
            if (!is_alone && (bytes + TREE_OVERHEAD_BYTES > space || bytes > tree_capacity(state) ||
                              request->count == MESSAGE_UPDATES_MAX)) {
                return true;
            }
            wire_update_put(&writer, &update);
            request->updates_bytes = bytes;
            request->count++;
            entry->batch = batch->number;
            batch->since = min_of(batch->since, entry->since);
        }
        entry->unsent &= ~bit;
    }
    head->waiting &= ~bit;
    return false;
}

static bool pack(struct tree_head *head, struct node_state *state, uint32_t index,
                 struct tree_batch *batch) {
    struct tree_lane *lane = &head->lanes[index];
    const bool is_own = is_own_zone(lane, state);
    batch->since = batch->number = head->batches + 1;
    batch->lane = index;
    batch->request =
        (struct wire_tree){.kind = TREE_DELIVER,
                           .members = (uint16_t)(zone_size(state, lane->zone) + is_own),
                           .updates = batch->bytes};
    lane->is_behind = fill(head, state, batch);
    if (batch->request.count == 0) {
        return false;
    }
    if (head->batches == 0) {
        head->id_base = hash64_pair(state->name_hash, random_u64(&state->random));
    }
    batch->request.id = head->id_base + batch->number;
    const bool is_lagging =
        lane->is_behind || send_window_has_queue(&lane->window, tree_lane_limits(lane, state));
    const bool is_watched =
        send_window_has_slack(&lane->window, tree_lane_limits(lane, state), state->now_ns);
    batch->request.flags =
        (!is_own && is_lagging ? TREE_LAGGING : 0) | (is_watched ? TREE_WATCH : 0);
    head->batches++;
    lane->next_ns = state->now_ns + TREE_BATCH_REPEATS * tree_interval_ns(state);
    return true;
}

bool tree_head_next_batch(struct tree_head *head, struct node_state *state,
                          struct tree_batch *batch_out, uint64_t *due_ns) {
    for (uint32_t i = 0; i < head->lanes_count; i++) {
        const uint32_t index = (head->turn + i) % head->lanes_count;
        const struct tree_lane *lane = &head->lanes[index];
        if ((head->waiting >> index & 1) == 0) {
            continue;
        }
        const uint64_t ready_ns =
            time_later(lane->window.open_ns, lane->is_behind ? 0 : lane->next_ns);
        if (ready_ns > state->now_ns) {
            *due_ns = time_earlier(*due_ns, ready_ns);
        } else if (pack(head, state, index, batch_out)) {
            head->turn = index + 1;
            return true;
        }
    }
    return false;
}
