/* membership/state/sides.c - see sides.h. */
#include "membership/state/sides.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/state/suspicion.h"

static struct tally tally_of(const struct node_state *state, uint32_t slot) {
    return (struct tally){1, state->table.slots[slot].owns_keys};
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

static void unmark(struct sides *sides, struct node_state *state, uint32_t slot) {
    if (state->table.slots[slot].has_returned) {
        state->table.slots[slot].has_returned = false;
        sides->returned = tally_subtract(sides->returned, tally_of(state, slot));
    }
}

void sides_lost(struct sides *sides, struct node_state *state, uint32_t slot) {
    const struct tally before = tally_add(sides_live(state), tally_of(state, slot));
    const uint64_t gap_ns = 2 * suspicion_max_ns(state, before.members);
    const bool has_healed =
        sides->returned_ns > sides->lost_ns && before.members >= sides->size.members;
    if (sides->lost_ns == 0 || state->now_ns - sides->lost_ns > gap_ns || has_healed) {
        sides->size = sides->least_live = sides->least_alive = before;
        sides->began_ns = state->now_ns;
    }
    sides->lost_ns = state->now_ns;
    sides->least_live = tally_min(sides->least_live, sides_live(state));
    sides->least_alive = tally_min(sides->least_alive, with_status(state, HENGE_ALIVE));
    unmark(sides, state, slot);
}

void sides_left(struct sides *sides, struct node_state *state, uint32_t slot) {
    sides->size = tally_subtract(sides->size, tally_of(state, slot));
    sides->least_live = tally_min(sides->least_live, sides_live(state));
    sides->least_alive = tally_min(sides->least_alive, sides_live(state));
    unmark(sides, state, slot);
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
    sides->expired_ns = sides->oldest_ns = state->now_ns;
    for (uint32_t slot = 1; slot < table->count; slot++) {
        if (!table->slots[slot].has_returned) {
            continue;
        }
        if (member_at(state, slot)->status >= HENGE_DEAD ||
            table_status_age_ns(table, slot, state->now_ns) >= age_ns) {
            table->slots[slot].has_returned = false;
        } else {
            sides->oldest_ns =
                time_earlier(sides->oldest_ns, table_status_since_ns(table, slot, state->now_ns));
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
    if (suspect_ns >= suspicion_answer_ns(state)) {
        sides->refuted_ns = state->now_ns;
    }
    if (suspect_ns >= periods_ns(state, SILENT_PERIODS)) {
        note_return(sides, state, slot);
    }
}

void sides_discovered(struct sides *sides, struct node_state *state, uint32_t slot,
                      bool was_running) {
    if (has_recent_returns(sides, state, 0)) {
        mark(sides, state, slot);
    } else if (was_running && sides->lost_ns != 0) {
        note_return(sides, state, slot);
    }
}

/* Queries. */

static bool is_silent(const struct node_state *state, uint32_t slot) {
    return member_at(state, slot)->status == HENGE_SUSPECT &&
           table_status_age_ns(&state->table, slot, state->now_ns) >=
               periods_ns(state, SILENT_PERIODS);
}

/* A death that a member declares within one timeout of its return rests on what it saw while
 * away. */
static bool is_part_of(const struct node_state *state, uint64_t returned_ago_ns,
                       struct outage outage) {
    return returned_ago_ns <= outage.started_ago_ns ||
           returned_ago_ns - outage.started_ago_ns <= suspicion_min_ns(state);
}

static bool has_returned(const struct sides *sides, const struct node_state *state, uint32_t slot,
                         struct outage outage) {
    return state->table.slots[slot].has_returned &&
           has_recent_returns(sides, state, outage.ended_ago_ns) &&
           is_part_of(state, table_status_age_ns(&state->table, slot, state->now_ns), outage);
}

static struct tally count_returned(const struct sides *sides, const struct node_state *state,
                                   struct outage outage) {
    struct tally returned = {0};
    if (!has_recent_returns(sides, state, outage.ended_ago_ns)) {
        return returned;
    }
    if (is_part_of(state, state->now_ns - sides->oldest_ns, outage)) {
        return sides->returned;
    }
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        if (has_returned(sides, state, slot, outage)) {
            returned = tally_add(returned, tally_of(state, slot));
        }
    }
    return returned;
}

bool sides_is_away(const struct sides *sides, const struct node_state *state, uint64_t name_hash,
                   struct outage outage) {
    const uint32_t slot = table_find(&state->table, name_hash);
    if (slot == NO_SLOT) {
        const struct tombstone *tombstone = tombstones_find(&state->tombstones, name_hash);
        return tombstone != NULL && tombstone->liveness.status == HENGE_DEAD;
    }
    return member_at(state, slot)->status == HENGE_DEAD || is_silent(state, slot) ||
           has_returned(sides, state, slot, outage);
}

struct outage sides_outage_of(const struct sides *sides, const struct node_state *state,
                              uint64_t sender) {
    const struct outage latest = {.started_ago_ns = state->now_ns - sides->began_ns};
    return sides_is_away(sides, state, sender, latest) ? latest : OUTAGE_CURRENT;
}

struct tally sides_here(const struct sides *sides, const struct node_state *state,
                        struct outage outage) {
    const struct suspicions *suspicions = &state->suspicions;
    struct tally away = count_returned(sides, state, outage);
    for (uint32_t id = 0; suspicions->count > 0 && id < suspicions->reached; id++) {
        const uint32_t slot = suspicions->entries[id].slot;
        if (slot != NO_SLOT && is_silent(state, slot) &&
            !has_returned(sides, state, slot, outage)) {
            away = tally_add(away, tally_of(state, slot));
        }
    }
    return tally_max(tally_subtract(sides_live(state), away), tally_of(state, 0));
}

static bool is_credible(const struct sides *sides, const struct node_state *state,
                        uint64_t name_hash) {
    const uint32_t slot = table_find(&state->table, name_hash);
    return !sides_is_away(sides, state, name_hash, OUTAGE_CURRENT) &&
           (slot == NO_SLOT || member_at(state, slot)->status != HENGE_SUSPECT);
}

static bool is_within_timeout(const struct node_state *state, uint64_t at_ns) {
    return at_ns != 0 && state->now_ns - at_ns < suspicion_min_ns(state);
}

bool sides_are_unsettled(const struct sides *sides, const struct node_state *state) {
    return state->suspicions.count > 0 || is_within_timeout(state, sides->refuted_ns);
}

/* A DEAD names no reporters. During a fault or just after it, it may have been started by a member
 * whose absence went unnoticed here. The lack of a suspicion before it suggests that. */
static bool may_be_from_unnoticed(const struct sides *sides, const struct node_state *state,
                                  uint32_t slot) {
    if (is_within_timeout(state, sides->returned_ns) &&
        !has_returned(sides, state, slot, OUTAGE_CURRENT)) {
        return true;
    }
    return member_at(state, slot)->status == HENGE_ALIVE && sides_are_unsettled(sides, state);
}

bool sides_doubt(const struct sides *sides, const struct node_state *state, uint32_t slot,
                 const struct update *update, uint64_t sender) {
    if (is_silent(state, slot)) {
        return sides_is_away(sides, state, sender, OUTAGE_CURRENT);
    }
    if (!is_credible(sides, state, sender)) {
        return true;
    }
    if (update->liveness.status == HENGE_DEAD) {
        return may_be_from_unnoticed(sides, state, slot);
    }
    /* Older releases forward the other side's suspicions. */
    return update->reporters_count > 0 && !is_credible(sides, state, update->reporters[0]);
}
