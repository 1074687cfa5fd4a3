/* membership/state/sides.c - see sides.h. */
#include "membership/state/sides.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/state/suspicion.h"

static struct tally tally_of(const struct node_state *state, uint32_t slot) {
    return (struct tally){1, member_at(state, slot)->record->weight > 0};
}

static struct tally tally_add(struct tally left, struct tally right) {
    return (struct tally){left.members + right.members, left.owners + right.owners};
}

static struct tally tally_min(struct tally left, struct tally right) {
    return (struct tally){min_of(left.members, right.members), min_of(left.owners, right.owners)};
}

static struct tally tally_max(struct tally left, struct tally right) {
    return (struct tally){max_of(left.members, right.members), max_of(left.owners, right.owners)};
}

/* Stops at 0. */
static struct tally tally_subtract(struct tally left, struct tally right) {
    right = tally_min(left, right);
    return (struct tally){left.members - right.members, left.owners - right.owners};
}

static struct tally with_status(const struct node_state *state, enum henge_member_status status) {
    return (struct tally){state->table.statuses[status], state->table.owners[status]};
}

struct tally sides_live(const struct node_state *state) {
    return tally_add(with_status(state, HENGE_ALIVE), with_status(state, HENGE_SUSPECT));
}

struct tally sides_cluster(const struct sides *sides, const struct node_state *state) {
    return tally_max(sides->size, sides_live(state));
}

uint32_t sides_voters(const struct sides *sides, const struct node_state *state,
                      struct tally tally) {
    const bool has_owners = sides_cluster(sides, state).owners > 0;
    return has_owners && !MUTANT(ROUTERS_VOTE) ? tally.owners : tally.members;
}

bool sides_is_voter(const struct sides *sides, const struct node_state *state, uint32_t slot) {
    return sides_voters(sides, state, tally_of(state, slot)) > 0;
}

static uint64_t periods_ns(const struct node_state *state, uint32_t periods) {
    return periods * state->settings.probe_period_ns;
}

/* The marks in the slots apply only while this holds. */
static bool has_recent_returns(const struct sides *sides, const struct node_state *state,
                               uint64_t ago_ns) {
    return sides->returned_ns != 0 &&
           state->now_ns - sides->returned_ns <= ago_ns + periods_ns(state, RETURNS_PERIODS);
}

/* Changes. */

void sides_lost(struct sides *sides, struct node_state *state, uint32_t slot) {
    const struct tally before = tally_add(sides_live(state), tally_of(state, slot));
    const uint64_t gap_ns = 2 * suspicion_max_ns(state, before.members);
    const bool has_healed =
        sides->returned_ns > sides->lost_ns && before.members >= sides->size.members;
    if (sides->lost_ns == 0 || state->now_ns - sides->lost_ns > gap_ns || has_healed) {
        sides->size = sides->least_live = sides->least_alive = before;
    }
    sides->lost_ns = state->now_ns;
    sides->least_live = tally_min(sides->least_live, sides_live(state));
    sides->least_alive = tally_min(sides->least_alive, with_status(state, HENGE_ALIVE));
    if (state->table.slots[slot].has_returned) {
        state->table.slots[slot].has_returned = false;
        sides->returned = tally_subtract(sides->returned, tally_of(state, slot));
    }
}

void sides_recovered(struct sides *sides, const struct node_state *state, uint32_t slot) {
    if (!has_recent_returns(sides, state, 0)) {
        const struct tally member = tally_of(state, slot);
        sides->least_live = tally_min(tally_add(sides->least_live, member), sides->size);
        sides->least_alive = tally_min(tally_add(sides->least_alive, member), sides->size);
    }
}

/* Clears the marks of members that returned at least `age_ns` ago, and recounts the others. */
static void expire_marks(struct sides *sides, struct node_state *state, uint64_t age_ns) {
    struct table *table = &state->table;
    sides->returned = (struct tally){0};
    sides->expired_ns = state->now_ns;
    for (uint32_t slot = 1; slot < table->count; slot++) {
        if (!table->slots[slot].has_returned) {
            continue;
        }
        if (member_at(state, slot)->status >= HENGE_DEAD ||
            table_status_age_ns(table, slot, state->now_ns) >= age_ns) {
            table->slots[slot].has_returned = false;
        } else {
            sides->returned = tally_add(sides->returned, tally_of(state, slot));
        }
    }
}

static void mark(struct sides *sides, struct node_state *state, uint32_t slot) {
    if (!state->table.slots[slot].has_returned) {
        state->table.slots[slot].has_returned = true;
        sides->returned = tally_add(sides->returned, tally_of(state, slot));
    }
}

static void note_return(struct sides *sides, struct node_state *state, uint32_t slot) {
    if (!has_recent_returns(sides, state, 0)) {
        expire_marks(sides, state, 0);
    } else if (state->now_ns - sides->expired_ns >= periods_ns(state, 1)) {
        expire_marks(sides, state, periods_ns(state, RETURNS_PERIODS));
    }
    sides->returned_ns = state->now_ns;
    mark(sides, state, slot);
}

void sides_returned(struct sides *sides, struct node_state *state, uint32_t slot,
                    uint64_t dead_ns) {
    if (dead_ns < periods_ns(state, SILENT_PERIODS)) {
        sides_recovered(sides, state, slot); /* perhaps a false positive on this node's side */
    }
    sides->revived_ns = state->now_ns;
    note_return(sides, state, slot);
}

void sides_refuted(struct sides *sides, struct node_state *state, uint32_t slot,
                   uint64_t suspect_ns) {
    if (suspect_ns >= periods_ns(state, SILENT_PERIODS)) {
        note_return(sides, state, slot);
    }
}

void sides_discovered(struct sides *sides, struct node_state *state, uint32_t slot) {
    if (has_recent_returns(sides, state, 0)) {
        mark(sides, state, slot);
    }
}

/* Queries. */

static bool is_silent(const struct node_state *state, uint32_t slot) {
    return member_at(state, slot)->status == HENGE_SUSPECT &&
           table_status_age_ns(&state->table, slot, state->now_ns) >=
               periods_ns(state, SILENT_PERIODS);
}

static bool has_returned(const struct sides *sides, const struct node_state *state, uint32_t slot,
                         uint64_t ago_ns) {
    return state->table.slots[slot].has_returned && has_recent_returns(sides, state, ago_ns);
}

bool sides_is_away(const struct sides *sides, const struct node_state *state, uint64_t name_hash,
                   uint64_t ago_ns) {
    const uint32_t slot = table_find(&state->table, name_hash);
    if (slot == NO_SLOT) {
        const struct tombstone *tombstone = tombstones_find(&state->tombstones, name_hash);
        return tombstone != NULL && tombstone->liveness.status == HENGE_DEAD;
    }
    return member_at(state, slot)->status == HENGE_DEAD || is_silent(state, slot) ||
           has_returned(sides, state, slot, ago_ns);
}

struct tally sides_here(const struct sides *sides, const struct node_state *state,
                        uint64_t ago_ns) {
    const struct suspicions *suspicions = &state->suspicions;
    struct tally away =
        has_recent_returns(sides, state, ago_ns) ? sides->returned : (struct tally){0};
    for (uint32_t id = 0; suspicions->count > 0 && id < suspicions->reached; id++) {
        const uint32_t slot = suspicions->entries[id].slot;
        if (slot != NO_SLOT && is_silent(state, slot) &&
            !has_returned(sides, state, slot, ago_ns)) {
            away = tally_add(away, tally_of(state, slot));
        }
    }
    return tally_max(tally_subtract(sides_live(state), away), tally_of(state, 0));
}

static bool is_credible(const struct sides *sides, const struct node_state *state,
                        uint64_t name_hash) {
    const uint32_t slot = table_find(&state->table, name_hash);
    return !sides_is_away(sides, state, name_hash, 0) &&
           (slot == NO_SLOT || member_at(state, slot)->status != HENGE_SUSPECT);
}

bool sides_doubt(const struct sides *sides, const struct node_state *state, uint32_t slot,
                 const struct update *update, uint64_t sender) {
    if (is_silent(state, slot)) {
        return sides_is_away(sides, state, sender, 0);
    }
    if (!is_credible(sides, state, sender)) {
        return true;
    }
    /* A DEAD names no reporters. While members are returning, one of them may have started it. */
    if (update->liveness.status == HENGE_DEAD) {
        return sides->returned_ns != 0 &&
               state->now_ns - sides->returned_ns < suspicion_min_ns(state) &&
               !has_returned(sides, state, slot, 0);
    }
    /* Older releases forward the other side's suspicions. */
    return update->reporters_count > 0 && !is_credible(sides, state, update->reporters[0]);
}
