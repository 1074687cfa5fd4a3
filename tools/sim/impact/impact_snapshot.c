/* tools/sim/impact/impact_snapshot.c - the flags and rings of one moment. See impact.h. */
#include "base/map.h"
#include "base/min_max.h"
#include "tools/sim/impact/impact.h"
#include "tools/sim/impact/impact_internal.h"
#include <string.h>

/* Counts the members that are flagged within `scope`. With SCOPES, every flag counts. */
static uint32_t count_flagged(struct impact *impact, uint32_t scope) {
    uint64_t *counted = impact->scratch_set;
    uint32_t count = 0;
    memset(counted, 0, impact->words * sizeof(*counted));
    for (uint32_t i = 0; i < impact->count; i++) {
        const uint64_t *flagged = impact_set(impact, i, SET_FLAGGED);
        if (impact->reach.members[i].state != REACH_WORKING ||
            (scope < SCOPES && impact->members[i].flags[scope] == 0)) {
            continue;
        }
        for (size_t word = 0; word < impact->words; word++) {
            for (uint64_t bits = flagged[word] & ~counted[word]; bits != 0;) {
                const uint32_t subject = member_set_pop(&bits, word);
                if (reach_scope_of(&impact->reach, i, subject) <= scope) {
                    member_set_put(counted, subject, true);
                    count++;
                }
            }
        }
    }
    return count;
}

bool impact_snapshot(struct impact *impact, struct impact_snapshot *snapshot_out) {
    struct impact_snapshot snapshot = {.observers = impact->totals[SCOPE_REACHABLE].observers,
                                       .flagged = count_flagged(impact, SCOPES),
                                       .flagged_reachable = count_flagged(impact, SCOPE_REACHABLE)};
    struct memory memory;
    memory_init(&memory, NULL);
    struct map holders = map_of(&memory, HENGE_MEMORY_CORE); /* their number, by ring */
    bool ok = true;
    for (uint32_t i = 0; i < impact->count && ok; i++) {
        if (impact->reach.members[i].state == REACH_WORKING) {
            const uint32_t *known = map_find(&holders, impact->members[i].ring_hash);
            const uint32_t count = known != NULL ? *known + 1 : 1;
            ok = map_set(&holders, impact->members[i].ring_hash, count);
            snapshot.agreeing = max_of(snapshot.agreeing, count);
        }
    }
    snapshot.rings = holders.count;
    map_deinit(&holders);
    *snapshot_out = snapshot;
    return ok;
}
