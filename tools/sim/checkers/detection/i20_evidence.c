/* tools/sim/checkers/detection/i20_evidence.c - I20: a death needs fresh evidence.
 *
 * If the cuts of an incident (incident.h) last at most two periods, no node considers a running
 * member dead, and no ring changes unless the members do. After longer cuts, no node declares a
 * running member dead once the network has worked again for two periods. */
#include "tools/sim/checkers/checker.h"

enum { STALE_PERIODS = 2 };

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    (void)state;
    if (watch->incidents.judging != JUDGING_ON || !sight_enters(sight, HENGE_DEAD) ||
        sight->is_outdated || !incident_is_member(watch, sight->host) ||
        !incident_is_member(watch, sight->subject)) {
        return;
    }
    const uint64_t healed_for_ns = incident_healed_for_ns(watch);
    if (incident_is_short(watch)) {
        watch_report(watch, 20, sight->host, sight->subject, "DEAD after a short cut");
    } else if (sight->change->origin == CHANGE_DETECTED &&
               (healed_for_ns > STALE_PERIODS * watch->period_ns ||
                watch->incidents.current.link_changes == 0)) {
        watch_report(watch, 20, sight->host, sight->subject,
                     "declared DEAD, although the network has worked for over two periods");
    }
}

static void on_event(struct watch *watch, void *state, uint32_t host, uint32_t subject,
                     const struct henge_event *event) {
    const struct incident *incident = &watch->incidents.current;
    (void)state;
    if (event->type == HENGE_RING_CHANGED && incident_is_short(watch) && incident->crashes == 0 &&
        !incident->has_churn && !incident->inherits_rings) {
        watch_report(watch, 20, host, subject, "a new ring after a short cut");
    }
}

const struct checker checker_evidence = {
    .number = 20, .on_change = on_change, .on_event = on_event};
