/* tree_targets.c - see tree_targets.h. */
#include "membership/protocol/dissemination/tree_targets.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/targets.h"
#include <stdlib.h>

enum { FAR_RELAY_DRAWS = 8 };

static uint64_t hash_at(const struct node_state *state, uint32_t slot) {
    return member_at(state, slot)->record->name_hash;
}

static uint32_t zone_at(const struct node_state *state, uint32_t slot) {
    return member_at(state, slot)->record->zone_number;
}

static bool is_alive(const struct node_state *state, uint32_t slot) {
    return member_at(state, slot)->status == HENGE_ALIVE;
}

uint32_t tree_live_slot(const struct node_state *state, uint64_t name_hash) {
    const uint32_t slot = table_find(&state->table, name_hash);
    return slot != NO_SLOT && slot != 0 && member_at(state, slot)->status < HENGE_DEAD ? slot
                                                                                       : NO_SLOT;
}

/* Splitting a range. Its members are listed as offsets from its start, in ascending order. */

/* As few pieces as fit in the levels below. Few delegates can then fail, and each has enough leaves
 * to tell their faults from its own. */
static uint32_t fanout_for(uint32_t members) {
    uint32_t piece = 1;
    for (uint32_t levels = tree_levels(members); levels > 1; levels--) {
        piece = 1 + piece * TREE_FANOUT_MAX;
    }
    return (members + piece - 1) / piece;
}

static void divide(const struct node_state *state, struct hash_range range, const uint64_t *offsets,
                   uint32_t members, struct tree_split *split) {
    const uint32_t leaders = members > 0 && offsets[0] == 0, rest = members - leaders;
    const uint32_t fanout = fanout_for(rest);
    split->members = members;
    split->count = 0;
    for (uint32_t from = 0, piece = 1 - leaders; from < members; piece++) {
        const uint32_t to = piece == 0 ? 1 : leaders + rest * piece / fanout;
        const uint64_t first = range.first + offsets[from];
        const uint64_t last_offset = to < members ? offsets[to] - 1 : range.span;
        if (first != state->name_hash || to - from > 1) {
            split->pieces[split->count++] =
                (struct tree_piece){{first, last_offset - offsets[from]}, to - from};
        }
        from = to;
    }
}

/* Nearly every range starts at this node, and ends among its successors. */
static bool split_successors(struct node_state *state, struct hash_range range,
                             struct tree_split *split) {
    const struct successors *list = targets_near_successors(state);
    if (range.first != state->name_hash ||
        (list->count < state->table.near_count && range.span > list->farthest)) {
        return false;
    }
    uint64_t offsets[SUCCESSORS_MAX + 1] = {0};
    uint32_t members = 1;
    for (; members <= list->count; members++) {
        offsets[members] = hash_at(state, list->slots[members - 1]) - range.first;
        if (offsets[members] > range.span) {
            break;
        }
    }
    divide(state, range, offsets, members, split);
    return true;
}

static int compare_offsets(const void *left, const void *right) {
    const uint64_t one = *(const uint64_t *)left, other = *(const uint64_t *)right;
    return (one > other) - (one < other);
}

bool tree_split(struct node_state *state, struct hash_range range, struct tree_split *split_out) {
    if (split_successors(state, range, split_out)) {
        return true;
    }
    const struct table *table = &state->table;
    const size_t bytes = (table->near_count + 1) * sizeof(uint64_t);
    uint64_t *offsets = memory_alloc(state->memory, bytes, HENGE_MEMORY_MEMBER);
    if (offsets == NULL) {
        return false;
    }
    uint32_t members = 0;
    for (uint32_t i = 0; i <= table->near_count; i++) {
        offsets[members] = hash_at(state, i < table->near_count ? table->live[i] : 0) - range.first;
        members += offsets[members] <= range.span;
    }
    qsort(offsets, members, sizeof(*offsets), compare_offsets);
    divide(state, range, offsets, members, split_out);
    memory_release(state->memory, offsets, bytes, HENGE_MEMORY_MEMBER);
    return true;
}

/* Single members. */

uint64_t tree_pick_head(const struct node_state *state, uint64_t after) {
    uint64_t head = state->name_hash;
    for (uint32_t i = 0; i < state->table.near_count; i++) {
        const uint32_t slot = state->table.live[i];
        if (hash_at(state, slot) > after && hash_at(state, slot) < head && is_alive(state, slot)) {
            head = hash_at(state, slot);
        }
    }
    return head;
}

uint64_t tree_pick_root(struct node_state *state, uint32_t zone, uint64_t previous) {
    const struct table *table = &state->table;
    const bool is_near = zone == zone_at(state, 0);
    const uint32_t first = is_near ? 0 : table->near_count;
    const uint32_t count = is_near ? table->near_count : table->live_count - table->near_count;
    const uint32_t start = count > 0 ? (uint32_t)random_below(&state->random, count) : 0;
    uint64_t root = NO_TARGET;
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t slot = table->live[first + (start + i) % count];
        if (zone_at(state, slot) != zone) {
            continue;
        }
        if (is_alive(state, slot) && hash_at(state, slot) != previous) {
            return hash_at(state, slot);
        }
        if (root == NO_TARGET || is_alive(state, slot)) {
            root = hash_at(state, slot);
        }
    }
    return root;
}

static bool can_relay(const struct node_state *state, uint32_t slot, uint32_t target) {
    if (slot == NO_SLOT || slot == target || !is_alive(state, slot)) {
        return false;
    }
    return table_is_near(&state->table, target) || zone_at(state, slot) != zone_at(state, target);
}

static uint32_t relay_in_other_zone(struct node_state *state, uint32_t target) {
    for (uint32_t draws = 0; draws < FAR_RELAY_DRAWS; draws++) {
        uint32_t slot;
        if (table_pick_far(&state->table, &state->random, &slot, 1) == 1 &&
            can_relay(state, slot, target)) {
            return slot;
        }
    }
    return NO_SLOT;
}

/* The start depends on the target, so that the targets of one job try many relays between them. */
static uint32_t relay_in_own_zone(struct node_state *state, uint32_t target, uint32_t turn) {
    const struct successors *list = targets_near_successors(state);
    for (uint32_t i = 0; i < list->count; i++) {
        const uint32_t slot = list->slots[(hash_at(state, target) + turn + i) % list->count];
        if (can_relay(state, slot, target)) {
            return slot;
        }
    }
    return NO_SLOT;
}

bool tree_is_detour(const struct node_state *state, uint64_t target, uint64_t relay) {
    const uint32_t to = tree_live_slot(state, target), via = tree_live_slot(state, relay);
    return to != NO_SLOT && via != NO_SLOT && table_is_near(&state->table, to) &&
           !table_is_near(&state->table, via);
}

uint64_t tree_pick_relay(struct node_state *state, uint64_t target, struct relay_choice choice) {
    const uint32_t to = tree_live_slot(state, target);
    if (to == NO_SLOT) {
        return NO_TARGET;
    }
    if (can_relay(state, tree_live_slot(state, choice.proven), to) &&
        (choice.may_detour || !tree_is_detour(state, target, choice.proven))) {
        return choice.proven;
    }
    /* The fault may affect this node's whole zone, or only this node. */
    const uint32_t near = relay_in_own_zone(state, to, choice.turn);
    const bool tries_far = (choice.may_detour || !table_is_near(&state->table, to)) &&
                           (choice.turn % 2 == 0 || near == NO_SLOT);
    const uint32_t far = tries_far ? relay_in_other_zone(state, to) : NO_SLOT;
    const uint32_t slot = far != NO_SLOT ? far : near;
    return slot != NO_SLOT ? hash_at(state, slot) : NO_TARGET;
}
