/* tools/sim/checkers/majority/i21_majority.c - I21: what a partitioned node concluded does not
 * count against the majority.
 *
 * Unless a cut was leaky, no member that an incident has spared (incident.h) considers another one
 * dead, or leaves the ring. If all cuts were complete and long enough to be noticed, none of them
 * counts an absence either. If they also outlasted the longest suspicion, none suspects another on
 * a quiet network. During other cuts, a report from the minority can look like that of any other
 * failed probe. */
#include "tools/sim/checkers/checker.h"

static bool is_spared(const struct watch *watch, uint32_t host) {
    return incident_spares(watch, host) && !watch->incidents.current.was_leaky;
}

static bool forbids_suspicions(const struct watch *watch) {
    return watch_is_quiet(watch) && watch->incidents.current.link_changes > 0 &&
           incident_is_clear(watch, watch->settle_ns);
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    (void)state;
    if (sight->is_outdated || !is_spared(watch, sight->host) || !is_spared(watch, sight->subject)) {
        return;
    }
    if (sight_leaves_ring(sight)) {
        watch_report(watch, 21, sight->host, SIM_NOBODY,
                     "JOINING, although it was in the majority");
    } else if (sight_enters(sight, HENGE_DEAD) ||
               (sight_enters(sight, HENGE_SUSPECT) && forbids_suspicions(watch))) {
        watch_report(watch, 21, sight->host, sight->subject,
                     "%s, although both were in the majority", watch_status_text(sight->status));
    }
}

static void on_absence(struct watch *watch, void *state, uint32_t host) {
    const uint64_t length_ns = time_earlier(watch->incidents.sides.notice_ns, watch->settle_ns);
    (void)state;
    watch->counts.needless_absences += incident_spares(watch, host);
    if (is_spared(watch, host) && incident_is_clear(watch, length_ns)) {
        watch_report(watch, 21, host, SIM_NOBODY,
                     "counts an absence, although it was in the majority");
    }
}

const struct checker checker_majority = {
    .number = 21, .on_change = on_change, .on_absence = on_absence};
