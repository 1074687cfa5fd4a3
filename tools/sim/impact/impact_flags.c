/* tools/sim/impact/impact_flags.c - the members that each observer flags as down, and the lookups
 * that fail as a result. A flag costs O(zones). */
#include "tools/sim/impact/impact.h"
#include "tools/sim/impact/impact_internal.h"
#include "tools/sim/impact/key_shares.h"
#include <math.h>
#include <string.h>

/* `step` is 1 for a new flag, and -1 for one that is cleared. */
static void count_flag(struct impact *impact, uint32_t observer, uint32_t subject, int step) {
    const uint32_t narrowest = reach_scope_of(&impact->reach, observer, subject);
    for (uint32_t s = narrowest; s < SCOPES; s++) {
        impact->members[observer].flags[s] += (uint32_t)step;
        impact->totals[s].flags += (uint64_t)step;
    }
    if (member_set_has(impact_set(impact, observer, SET_RING), subject)) {
        const uint32_t zone = subject % impact->zones;
        impact_row(impact, observer, ROW_FLAGGED)[zone] += (uint32_t)step;
        for (uint32_t s = 0; s < narrowest; s++) {
            impact_row(impact, observer, s)[zone] += (uint32_t)step;
        }
    }
}

static double ownerless_share(const struct impact *impact, uint32_t observer, uint32_t scope) {
    const struct reach *reach = &impact->reach;
    const struct impact_member *member = &impact->members[observer];
    /* A router that has lost all owners fails every lookup until it has a ring again. */
    if (member->ring_size == 0) {
        return reach->members[observer].side_owners > 0 &&
               (scope == SCOPE_REACHABLE || reach_is_healthy(reach, observer));
    }
    if (member->flags[scope] == 0) {
        return 0;
    }
    const uint32_t *owners = impact_row(impact, observer, ROW_OWNERS);
    return key_share_down(impact_row(impact, observer, ROW_FLAGGED), owners, impact->zones) -
           key_share_down(impact_row(impact, observer, scope), owners, impact->zones);
}

static void update_lookups(struct impact *impact, uint32_t observer) {
    struct impact_member *member = &impact->members[observer];
    impact_requests_touch(impact, observer);
    for (uint32_t s = 0; s < SCOPES; s++) {
        impact->totals[s].ownerless_ppb -= member->ownerless_ppb[s];
        member->ownerless_ppb[s] = (uint64_t)ceil(1e9 * ownerless_share(impact, observer, s));
        impact->totals[s].ownerless_ppb += member->ownerless_ppb[s];
    }
}

void impact_flags_recount(struct impact *impact, uint32_t observer) {
    struct impact_member *member = &impact->members[observer];
    const uint64_t *flagged = impact_set(impact, observer, SET_FLAGGED);
    for (uint32_t s = 0; s < SCOPES; s++) {
        impact->totals[s].flags -= member->flags[s];
        member->flags[s] = 0;
    }
    memset(impact_row(impact, observer, 0), 0, sizeof(uint32_t) * ROW_OWNERS * impact->zones);
    for (size_t word = 0; word < impact->words; word++) {
        for (uint64_t bits = flagged[word]; bits != 0;) {
            count_flag(impact, observer, member_set_pop(&bits, word), 1);
        }
    }
    update_lookups(impact, observer);
}

void impact_flag(struct impact *impact, uint32_t observer, uint32_t subject, bool is_down) {
    uint64_t *flagged = impact_set(impact, observer, SET_FLAGGED);
    if (member_set_has(flagged, subject) == is_down) {
        return;
    }
    member_set_put(flagged, subject, is_down);
    count_flag(impact, observer, subject, is_down ? 1 : -1);
    impact_census_flag(impact, observer, subject, is_down ? 1 : -1);
    update_lookups(impact, observer);
    if (is_down) {
        impact_note(impact, observer, subject, impact->members[subject].tally.was_flagged);
    }
}

void impact_route(struct impact *impact, uint32_t observer, uint32_t subject,
                  enum slot_state state) {
    impact_flag(impact, observer, subject, state == SLOT_DOWN || state == SLOT_ONLY_SUSPECTED);
    member_set_put(impact_set(impact, observer, SET_FALLBACK), subject,
                   state != SLOT_DOWN && state != SLOT_SERVING);
    impact_requests_touch(impact, observer);
}
