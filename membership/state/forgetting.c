/* membership/state/forgetting.c - see forgetting.h. */
#include "membership/state/forgetting.h"
#include "membership/state/dead_owners.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/node_state.h"

/* A sixteenth of the table is kept free for new members. */
enum { RESERVE_DIVISOR = 16, FORGOTTEN_PER_STEP = 64 };

static uint32_t absent_count(const struct table *table) {
    const uint32_t all = table->statuses[HENGE_DEAD] + table->statuses[HENGE_LEFT];
    return all -
           (table_member(table, 0)->status >= HENGE_DEAD); /* this node itself may have left */
}

/* The slots available to new members. A forgotten slot counts, because it is freed as soon as the
 * last view that refers to it is released. */
static uint32_t free_slots(const struct table *table) {
    return table->max - table_size(table) - table->statuses[HENGE_DEAD] -
           table->statuses[HENGE_LEFT];
}

static bool is_nearly_full(const struct table *table) {
    return absent_count(table) > 0 && free_slots(table) <= table->max / RESERVE_DIVISOR;
}

static void plan_for(struct node_state *state, uint64_t due_ns) {
    state->forget_ns = due_ns < state->forget_ns ? due_ns : state->forget_ns;
}

void forgetting_plan(struct node_state *state, bool is_absent) {
    if (is_nearly_full(&state->table)) {
        plan_for(state, state->now_ns);
    } else if (is_absent) {
        plan_for(state, state->now_ns + state->settings.dead_shown_ns);
    }
}

bool forgetting_has_spare_slots(const struct node_state *state) {
    return free_slots(&state->table) > state->table.max / RESERVE_DIVISOR + 1;
}

bool forgetting_can_free_slot(const struct node_state *state) {
    uint32_t listed = 0;
    for (uint32_t index = 0; dead_owners_next(state, &index) != NO_SLOT;) {
        listed++;
    }
    return absent_count(&state->table) > listed || free_slots(&state->table) > 0;
}

static bool may_forget(const struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    return slot != 0 && member->record != NULL && member->status >= HENGE_DEAD &&
           !dead_owner_is_listed(state, slot);
}

/* The next member whose display time has expired. If there is none, schedules the next pass and
 * returns NO_SLOT. */
static uint32_t next_expired(struct node_state *state, struct forgetting_walk *walk) {
    for (; walk->slot < state->table.count; walk->slot++) {
        if (!may_forget(state, walk->slot)) {
            continue;
        }
        const uint64_t age_ns = table_status_age_ns(&state->table, walk->slot, state->now_ns);
        if (age_ns >= state->settings.dead_shown_ns) {
            return walk->slot++;
        }
        plan_for(state, state->now_ns + state->settings.dead_shown_ns - age_ns);
    }
    return NO_SLOT;
}

/* The member that died or left first, or NO_SLOT. */
static uint32_t oldest_absent(const struct node_state *state) {
    uint32_t oldest = NO_SLOT;
    uint64_t oldest_ns = 0;
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        if (may_forget(state, slot)) {
            const uint64_t age_ns = table_status_age_ns(&state->table, slot, state->now_ns);
            if (oldest == NO_SLOT || age_ns > oldest_ns) {
                oldest = slot;
                oldest_ns = age_ns;
            }
        }
    }
    return oldest;
}

/* The next member to remove early if the table is nearly full. It is kept until all nodes should
 * know of its death and the ring should have dropped it, unless the table is completely full. */
static uint32_t next_early_removal(struct node_state *state, struct forgetting_walk *walk) {
    const struct table *table = &state->table;
    if (!is_nearly_full(table)) {
        return NO_SLOT;
    }
    if (walk->removed_early == FORGOTTEN_PER_STEP) {
        plan_for(state, state->now_ns);
        return NO_SLOT;
    }
    const uint64_t spread_ns = 2 * dissemination_bound_ns(state);
    const uint64_t owner_ns = state->settings.dead_owner_ns;
    const uint64_t kept_ns = spread_ns > owner_ns ? spread_ns : owner_ns;
    const uint32_t slot = oldest_absent(state);
    if (slot == NO_SLOT) {
        return NO_SLOT;
    }
    const uint64_t age_ns = table_status_age_ns(table, slot, state->now_ns);
    if (age_ns < kept_ns && free_slots(table) > 0) {
        plan_for(state, state->now_ns + kept_ns - age_ns);
        return NO_SLOT;
    }
    walk->removed_early++;
    return slot;
}

bool forgetting_is_due(const struct node_state *state, const struct forgetting_walk *walk) {
    return walk->slot > 0 || state->forget_ns <= state->now_ns;
}

uint32_t forgetting_next(struct node_state *state, struct forgetting_walk *walk) {
    if (walk->slot == 0) {
        state->forget_ns = TIME_NEVER;
    }
    const uint32_t slot = next_expired(state, walk);
    return slot != NO_SLOT ? slot : next_early_removal(state, walk);
}
