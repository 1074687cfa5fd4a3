/* tools/sim/impact/impact.c - see impact.h. */
#include "tools/sim/impact/impact.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "tools/sim/impact/impact_internal.h"
#include <stdlib.h>
#include <string.h>

struct impact *impact_create(uint32_t members, uint32_t zones) {
    struct impact *impact = calloc(1, sizeof(*impact));
    if (impact == NULL) {
        return NULL;
    }
    impact->count = impact->observers = members;
    impact->zones = min_of(zones, members);
    impact->words = member_set_words(members);
    impact->members = calloc(members, sizeof(*impact->members));
    impact->sets = calloc(impact->words * members, OBSERVER_SETS * sizeof(uint64_t));
    impact->scratch_set = calloc(impact->words, sizeof(uint64_t));
    impact->zone_rows = calloc((size_t)impact->zones * members, ZONE_ROWS * sizeof(uint32_t));
    impact->census.entries = calloc(members, sizeof(*impact->census.entries));
    impact->requests.sets = calloc(impact->words, SHARED_SETS * sizeof(uint64_t));
    memory_init(&impact->census.memory, NULL);
    impact->census.holders = map_of(&impact->census.memory, HENGE_MEMORY_CORE);
    bool ok = impact->census.entries != NULL && impact->members != NULL && impact->sets != NULL &&
              impact->scratch_set != NULL && impact->zone_rows != NULL &&
              impact->requests.sets != NULL && reach_init(&impact->reach, members) &&
              reach_init(&impact->spare_reach, members);
    for (uint32_t s = 0; s < SCOPES && ok; s++) {
        ok = distinct_init(&impact->totals[s].rings);
    }
    if (!ok) {
        impact_destroy(impact);
        return NULL;
    }
    return impact;
}

void impact_destroy(struct impact *impact) {
    if (impact == NULL) {
        return;
    }
    for (uint32_t s = 0; s < SCOPES; s++) {
        distinct_deinit(&impact->totals[s].rings);
    }
    reach_deinit(&impact->reach);
    reach_deinit(&impact->spare_reach);
    map_deinit(&impact->census.holders);
    free(impact->census.entries);
    free(impact->members);
    free(impact->requests.sets);
    free(impact->sets);
    free(impact->scratch_set);
    free(impact->zone_rows);
    free(impact);
}

void impact_limit_observers(struct impact *impact, uint32_t count) {
    impact->observers = count;
}

void impact_advance(struct impact *impact, uint64_t now_ns) {
    ASSERT(now_ns >= impact->now_ns);
    const uint64_t elapsed_ns = now_ns - impact->now_ns;
    if (elapsed_ns == 0) {
        return;
    }
    impact_requests_advance(impact, now_ns);
    impact->now_ns = now_ns;
    if (impact->is_agreement_stale) {
        impact_rings_compare(impact);
    }
    for (uint32_t s = 0; s < SCOPES; s++) {
        const struct impact_totals *totals = &impact->totals[s];
        struct impact_scope *scope = &impact->result.scopes[s];
        scope->flagged_ns += totals->flags > 0 ? elapsed_ns : 0;
        scope->disagreement_ns += totals->disagrees ? elapsed_ns : 0;
        if (totals->ownerless_ppb > 0) {
            const double share = (double)totals->ownerless_ppb / 1e9 / totals->observers;
            scope->ownerless_peak = share > scope->ownerless_peak ? share : scope->ownerless_peak;
            scope->ownerless_ns += elapsed_ns;
        }
    }
}

void impact_truth(struct impact *impact, const struct reach_truth *truth) {
    if (!reach_advance(&impact->reach, truth, &impact->spare_reach)) {
        return;
    }
    const struct reach next = impact->spare_reach;
    impact_rings_credit(impact);
    impact_absences_truth(impact, &next);
    impact->spare_reach = impact->reach;
    impact->reach = next;
    impact_requests_truth(impact);
    impact->census.is_valid = false;
    impact->truth_ns = impact->now_ns;
    impact->is_agreement_stale = true;
    for (uint32_t s = 0; s < SCOPES; s++) {
        impact->totals[s].observers = 0;
    }
    for (uint32_t i = 0; i < impact->observers; i++) {
        for (uint32_t s = reach_scope_of(&next, i, i); s < SCOPES; s++) {
            impact->totals[s].observers++;
        }
        impact_flags_recount(impact, i);
    }
}

void impact_mark(struct impact *impact) {
    impact_rings_credit(impact);
    impact->result = (struct impact_result){0};
    impact->requests.total = (struct request_sums){0};
    impact->requests.mark_ns = impact->now_ns;
    for (uint32_t i = 0; i < impact->count; i++) {
        struct impact_member *member = &impact->members[i];
        member->tally = (struct impact_tally){.was_absent = member->owes_absence};
    }
    for (uint32_t s = 0; s < SCOPES; s++) {
        distinct_clear(&impact->totals[s].rings);
    }
}

void impact_start(struct impact *impact, uint32_t observer, const uint64_t *owners) {
    const size_t bytes = impact->words * sizeof(*owners);
    impact_census_flags(impact, observer, -1);
    memset(impact_set(impact, observer, SET_FLAGGED), 0, bytes);
    memset(impact_set(impact, observer, SET_FALLBACK), 0, bytes);
    memcpy(impact_set(impact, observer, SET_NECESSARY_RING), owners, bytes);
    impact_rings_replace(impact, observer, owners);
}

static void finish_scope(const struct impact *impact, uint32_t s, struct impact_scope *scope) {
    const uint32_t observers = impact->totals[s].observers;
    scope->rings = distinct_count(&impact->totals[s].rings);
    for (uint32_t i = 0; i < impact->count; i++) {
        const struct impact_tally *tally = &impact->members[i].tally;
        scope->flagged += tally->was_flagged[s];
        scope->dead += tally->was_dead[s];
        scope->left_ring += tally->has_left_ring[s];
        const bool is_in_scope = reach_scope_of(&impact->reach, i, i) <= s;
        scope->members += is_in_scope;
        if (is_in_scope && i < impact->observers) {
            scope->rings_per_node = max_of(scope->rings_per_node, tally->rings);
            scope->keys_moved += tally->keys_moved / observers;
            scope->keys_necessary += tally->keys_necessary / observers;
        }
    }
}

void impact_finish(struct impact *impact, struct impact_result *result_out) {
    struct impact_result result = impact->result;
    impact_rings_credit(impact);
    for (uint32_t s = 0; s < SCOPES; s++) {
        finish_scope(impact, s, &result.scopes[s]);
    }
    for (uint32_t i = 0; i < impact->observers; i++) {
        result.wrong_rings += impact_rings_is_wrong(impact, i);
    }
    result.absences = impact_absences_count(impact);
    result.settled_ns = result.wrong_rings > 0
                            ? UINT64_MAX
                            : max_of(impact->ring_ns, impact->truth_ns) - impact->truth_ns;
    *result_out = result;
}
