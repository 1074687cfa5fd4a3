/* tools/sim/impact/impact_snapshot.c - the flags and rings of one moment. See impact.h. */
#include "base/map.h"
#include "tools/sim/impact/impact.h"
#include "tools/sim/impact/impact_internal.h"
#include <string.h>

static bool is_counted(const struct impact *impact, uint32_t observer) {
    return impact->census.is_valid && impact->reach.members[observer].state == REACH_WORKING;
}

/* Adds `step` to one of several counters, and tracks how many of them are nonzero. */
static void count(uint32_t *counter, int step, uint32_t *nonzero) {
    *nonzero -= *counter > 0;
    *counter += (uint32_t)step;
    *nonzero += *counter > 0;
}

void impact_census_flag(struct impact *impact, uint32_t observer, uint32_t subject, int step) {
    struct impact_census *census = &impact->census;
    if (!is_counted(impact, observer)) {
        return;
    }
    count(&census->entries[subject].flags, step, &census->snapshot.flagged);
    if (reach_scope_of(&impact->reach, observer, subject) <= SCOPE_REACHABLE) {
        count(&census->entries[subject].reachable_flags, step, &census->snapshot.flagged_reachable);
    }
}

void impact_census_flags(struct impact *impact, uint32_t observer, int step) {
    const uint64_t *flagged = impact_set(impact, observer, SET_FLAGGED);
    for (size_t word = 0; word < impact->words; word++) {
        for (uint64_t bits = flagged[word]; bits != 0;) {
            impact_census_flag(impact, observer, member_set_pop(&bits, word), step);
        }
    }
}

void impact_census_ring(struct impact *impact, uint32_t observer, int step) {
    struct impact_census *census = &impact->census;
    if (!is_counted(impact, observer)) {
        return;
    }
    const uint64_t hash = impact->members[observer].ring_hash;
    const uint32_t *known = map_find(&census->holders, hash);
    const uint32_t before = known != NULL ? *known : 0, after = before + (uint32_t)step;
    /* If the most common ring has n holders, exactly the first n of these counters are nonzero. */
    count(&census->entries[step > 0 ? before : after].rings, step, &census->snapshot.agreeing);
    census->snapshot.rings = census->entries[0].rings;
    census->is_valid =
        after > 0 ? map_set(&census->holders, hash, after) : map_remove(&census->holders, hash);
}

static void recount(struct impact *impact) {
    struct impact_census *census = &impact->census;
    map_deinit(&census->holders);
    census->holders = map_of(&census->memory, HENGE_MEMORY_CORE);
    memset(census->entries, 0, impact->count * sizeof(*census->entries));
    census->snapshot =
        (struct impact_snapshot){.observers = impact->totals[SCOPE_REACHABLE].observers};
    census->is_valid = true;
    for (uint32_t i = 0; i < impact->observers; i++) {
        impact_census_flags(impact, i, 1);
        impact_census_ring(impact, i, 1);
    }
}

bool impact_snapshot(struct impact *impact, struct impact_snapshot *snapshot_out) {
    if (!impact->census.is_valid) {
        recount(impact);
    }
    *snapshot_out = impact->census.snapshot;
    return impact->census.is_valid;
}
