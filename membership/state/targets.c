/* membership/state/targets.c - see targets.h. */
#include "membership/state/targets.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "membership/state/node_state.h"
#include <string.h>

/* Three of four copies stay in the zone. */
enum { NEAR_SHARE = 3, NEAR_OF = 4 };

enum {
    MANY_FAILED_MIN = 3, /* of the last eight probes */
    REPORTER_DRAWS_MAX = 32
};

static uint64_t distance_of(const struct node_state *state, uint32_t slot) {
    return member_at(state, slot)->record->name_hash - state->name_hash;
}

static void find_farthest(const struct node_state *state, struct successors *list) {
    list->farthest = list->count > 0 ? distance_of(state, list->slots[list->count - 1]) : 0;
}

static void insert(const struct node_state *state, struct successors *list, uint32_t slot,
                   uint64_t distance) {
    if (list->count == SUCCESSORS_MAX) {
        if (distance > list->farthest) {
            return;
        }
        list->count--;
    }
    uint32_t at = list->count++;
    for (; at > 0 && distance_of(state, list->slots[at - 1]) > distance; at--) {
        list->slots[at] = list->slots[at - 1];
    }
    list->slots[at] = (uint16_t)slot;
    find_farthest(state, list);
}

static uint32_t population(const struct node_state *state, bool is_near) {
    const struct table *table = &state->table;
    return is_near ? table->near_count : table->live_count - table->near_count;
}

void targets_add(struct node_state *state, uint32_t slot) {
    if (slot == 0) {
        return;
    }
    bool is_near = table_is_near(&state->table, slot);
    struct successors *list = is_near ? &state->targets.near : &state->targets.far;
    uint64_t distance = distance_of(state, slot);
    bool was_whole = list->count + 1U == population(state, is_near);
    /* There may be unknown successors after the last known one. */
    if (was_whole || (list->count > 0 && distance < list->farthest)) {
        insert(state, list, slot, distance);
    }
}

static void remove_from(const struct node_state *state, struct successors *list, uint32_t slot) {
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->slots[i] != slot) {
            continue;
        }
        list->count--;
        memmove(&list->slots[i], &list->slots[i + 1], (list->count - i) * sizeof(list->slots[0]));
        find_farthest(state, list);
        return;
    }
}

void targets_remove(struct node_state *state, uint32_t slot) {
    remove_from(state, &state->targets.near, slot);
    remove_from(state, &state->targets.far, slot);
}

void targets_rezone(struct node_state *state) {
    table_rezone(&state->table);
    state->targets.near.count = state->targets.far.count = 0;
}

/* Returns the list with at least `wanted` successors, or with all that exist. */
static const struct successors *list_of(struct node_state *state, bool is_near, uint32_t wanted) {
    struct successors *list = is_near ? &state->targets.near : &state->targets.far;
    const struct table *table = &state->table;
    uint32_t all = population(state, is_near);
    wanted = wanted > SUCCESSORS_MAX ? SUCCESSORS_MAX : wanted;
    if (list->count >= (wanted < all ? wanted : all)) {
        return list;
    }
    list->count = 0;
    uint32_t first = is_near ? 0 : table->near_count;
    for (uint32_t i = first; i < first + all; i++) {
        insert(state, list, table->live[i], distance_of(state, table->live[i]));
    }
    return list;
}

/* The successors that get copies of an update: see CORRELATED_SUSPECTS. */
static const struct successors *recipients_of(struct node_state *state, bool is_near,
                                              uint32_t wanted, struct successors *scratch) {
    if (state->suspicions.count < CORRELATED_SUSPECTS) {
        return list_of(state, is_near, wanted);
    }
    const struct successors *list = list_of(state, is_near, SUCCESSORS_MAX);
    scratch->count = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        if (member_at(state, list->slots[i])->status == HENGE_ALIVE) {
            scratch->slots[scratch->count++] = list->slots[i];
        }
    }
    return scratch->count > 0 ? scratch : list;
}

/* How many of `count` copies cross zones: a quarter, and at least one, but on average no more than
 * with uniformly random targets. If this zone is too small for its share, the excess crosses
 * too. */
static uint32_t far_share(struct node_state *state, uint32_t count) {
    const struct table *table = &state->table;
    uint32_t far = table->live_count - table->near_count;
    if (far == 0 || count == 0) {
        return 0;
    }
    uint32_t wanted = count - count * NEAR_SHARE / NEAR_OF;
    uint64_t fair = (uint64_t)count * far; /* in units of 1 / live_count */
    if (fair < (uint64_t)wanted * table->live_count) {
        wanted = (uint32_t)((fair + random_below(&state->random, table->live_count)) /
                            table->live_count);
    }
    if (count - wanted > table->near_count) {
        wanted = count - table->near_count;
    }
    return wanted > far ? far : wanted;
}

enum crossing targets_crossing_from(const struct node_state *state, uint64_t sender) {
    const uint32_t slot = table_find(&state->table, sender);
    return slot != NO_SLOT && slot != 0 && table_is_near(&state->table, slot) ? CROSSING_THINNED
                                                                              : CROSSING_FULL;
}

/* Removes most of these targets in other zones (see targets.h). Returns how many remain. */
static uint32_t thin_out(struct node_state *state, uint32_t *slots, uint32_t count) {
    const struct table *table = &state->table;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t smaller = min_of(table->near_count + 1, table_zone_size(table, slots[i]));
        if (smaller <= CROSSING_MEMBERS ||
            random_below(&state->random, smaller) < CROSSING_MEMBERS) {
            slots[kept++] = slots[i];
        }
    }
    return kept;
}

static bool is_among(const uint32_t *slots, uint32_t count, uint32_t slot) {
    while (count > 0 && slots[count - 1] != slot) {
        count--;
    }
    return count > 0;
}

uint32_t targets_first(struct node_state *state, uint32_t count, enum crossing crossing,
                       uint32_t *slots_out) {
    struct table *table = &state->table;
    uint32_t far_slots[FANOUT_MAX];
    uint32_t far = table_pick_far(table, &state->random, far_slots, far_share(state, count));
    far = crossing == CROSSING_THINNED ? thin_out(state, far_slots, far) : far;
    const uint32_t near = table_pick_near(table, &state->random, slots_out, count - far);
    memcpy(slots_out + near, far_slots, far * sizeof(*far_slots));
    count = near + far;
    if (count > 1) {
        struct successors scratch;
        uint32_t successor = recipients_of(state, near > 0, 1, &scratch)->slots[0];
        if (!is_among(slots_out, count, successor)) {
            slots_out[0] = successor; /* near members come first */
        }
        /* A suspect may not forward the update, so its own successor needs a copy too. */
        if (member_at(state, successor)->status == HENGE_SUSPECT && near != 1 && count > 2) {
            const uint32_t next = list_of(state, near > 0, 2)->slots[1];
            if (!is_among(slots_out, count, next)) {
                slots_out[slots_out[0] == successor ? 1 : 0] = next;
            }
        }
    }
    return count;
}

/* A random reporter of a random suspicion, or NO_SLOT if this draw finds none. */
static uint32_t draw_reporter(struct node_state *state) {
    const struct suspicions *suspicions = &state->suspicions;
    const struct suspicion *suspicion =
        &suspicions->entries[random_below(&state->random, suspicions->reached)];
    if (suspicion->slot == NO_SLOT || suspicion->reporters_count == 0) {
        return NO_SLOT;
    }
    const uint64_t index = random_below(&state->random, suspicion->reporters_count);
    return table_find(&state->table, suspicion->reporters[index]);
}

uint32_t targets_add_reporters(struct node_state *state, uint32_t *slots, uint32_t count) {
    if (state->isolation.failed < MANY_FAILED_MIN || state->suspicions.count == 0) {
        return count;
    }
    const uint32_t live = state->table.live_count, wanted = 2 * count < live ? 2 * count : live;
    for (uint32_t draws = 0; draws < REPORTER_DRAWS_MAX && count < wanted; draws++) {
        const uint32_t slot = draw_reporter(state);
        if (slot != NO_SLOT && slot != 0 && member_at(state, slot)->status == HENGE_ALIVE &&
            !is_among(slots, count, slot)) {
            slots[count++] = slot;
        }
    }
    return count;
}

static uint32_t take(const struct successors *list, uint32_t all, uint32_t offset, uint32_t count,
                     uint32_t *slots_out) {
    uint32_t known = all > 0 ? list->count : 0;
    count = count > known ? known : count;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t at = offset + i;
        /* Wraps around at the end of the list, whether or not it has all successors. */
        slots_out[i] = list->slots[at % (known < all ? known : all)];
    }
    return count;
}

uint32_t targets_successors(struct node_state *state, uint32_t sent, bool has_first, uint32_t count,
                            uint32_t *slots_out) {
    bool has_zones = state->table.near_count < state->table.live_count;
    uint32_t near_sent = has_zones ? sent * NEAR_SHARE / NEAR_OF : sent;
    uint32_t far_sent = sent - near_sent;
    if (population(state, true) > 0) {
        near_sent += has_first;
    } else {
        far_sent += has_first;
    }
    struct successors scratch;
    uint32_t far_slots[FANOUT_MAX], far = far_share(state, count);
    uint32_t near = count - far;
    if (far > 0) {
        const uint32_t chosen = take(recipients_of(state, false, far_sent + far, &scratch),
                                     population(state, false), far_sent, far, far_slots);
        far = thin_out(state, far_slots, chosen);
        near += chosen - far;
    }
    near = take(recipients_of(state, true, near_sent + near, &scratch), population(state, true),
                near_sent, near, slots_out);
    /* cppcheck-suppress uninitvar ; `far` is 0 unless they have been filled */
    memcpy(slots_out + near, far_slots, far * sizeof(*far_slots));
    return near + far;
}

uint32_t targets_nearest(struct node_state *state, uint32_t *slots_out) {
    struct successors all = *list_of(state, true, SUCCESSORS_MAX);
    const struct successors *far = list_of(state, false, SUCCESSORS_MAX);
    for (uint32_t i = 0; i < far->count; i++) {
        insert(state, &all, far->slots[i], distance_of(state, far->slots[i]));
    }
    return take(&all, all.count, 0, all.count, slots_out);
}

const struct successors *targets_near_successors(struct node_state *state) {
    return list_of(state, true, SUCCESSORS_MAX);
}

/* The number of members in the list that are closer than `distance`. The list is complete up to
 * that point. */
static uint32_t count_before(const struct node_state *state, const struct successors *list,
                             uint64_t distance) {
    uint32_t count = 0;
    while (count < list->count && distance_of(state, list->slots[count]) < distance) {
        count++;
    }
    return count;
}

bool targets_is_predecessor(struct node_state *state, uint32_t slot, uint32_t count) {
    ASSERT(count <= SUCCESSORS_MAX && slot != 0);
    uint64_t distance = distance_of(state, slot);
    return count_before(state, list_of(state, true, count), distance) +
               count_before(state, list_of(state, false, count), distance) <
           count;
}

uint32_t targets_dead(struct node_state *state) {
    const struct table *table = &state->table;
    struct targets *targets = &state->targets;
    uint32_t dead = table->statuses[HENGE_DEAD];
    if (dead == 0 || targets->dead_due_ns > state->now_ns || node_state_trusts_only_seeds(state) ||
        random_below(&state->random, table->live_count + dead) >= dead) {
        return NO_SLOT;
    }
    targets->dead_due_ns = state->now_ns + state->settings.probe_period_ns;
    uint64_t number = random_below(&state->random, dead);
    for (uint32_t slot = 1; slot < table->count; slot++) {
        const struct member *member = table_member(table, slot);
        if (member->record != NULL && member->status == HENGE_DEAD && number-- == 0) {
            return slot;
        }
    }
    return NO_SLOT;
}
