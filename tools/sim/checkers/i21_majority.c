/* tools/sim/checkers/i21_majority.c - I21: what a partitioned node concluded does not count against
 * the majority.
 *
 * After the cuts of any incident (incident.h), no member of the majority considers another one
 * dead, or leaves the ring. If the cuts were two-way and outlasted the longest suspicion, none of
 * them counts an absence either, or suspects another on a quiet network. During shorter or one-way
 * cuts, a report from the minority can look like that of any other failed probe. */
#include "tools/sim/checkers/checker.h"

static bool is_spared(const struct watch *watch, uint32_t host) {
    return watch->incident.kind == INCIDENT_CUT && incident_spares(&watch->incident, host);
}

static bool are_sides_clear(const struct watch *watch) {
    const struct incident *incident = &watch->incident;
    return incident->is_two_way && incident->end_ns - incident->begin_ns >= watch->settle_ns;
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    (void)state;
    if (!is_spared(watch, sight->host) || !is_spared(watch, sight->subject)) {
        return;
    }
    if (sight_leaves_ring(sight)) {
        watch_report(watch, 21, sight->host, SIM_NOBODY,
                     "JOINING, although it was in the majority");
    } else if (sight_enters(sight, HENGE_DEAD) ||
               (sight_enters(sight, HENGE_SUSPECT) && are_sides_clear(watch) && watch->is_quiet)) {
        watch_report(watch, 21, sight->host, sight->subject,
                     "%s, although both were in the majority", watch_status_text(sight->status));
    }
}

static void on_absence(struct watch *watch, void *state, uint32_t host) {
    (void)state;
    if (is_spared(watch, host) && are_sides_clear(watch)) {
        watch_report(watch, 21, host, SIM_NOBODY,
                     "counts an absence, although it was in the majority");
    }
}

const struct checker checker_majority = {
    .number = 21, .on_change = on_change, .on_absence = on_absence};
