/* tools/sim/checkers/i20_evidence.c - I20: a death needs fresh evidence.
 *
 * If the cuts of an incident (incident.h) last at most two periods, no node considers a running
 * member dead, and no ring changes unless a member has crashed. After longer cuts, no node declares
 * a running member dead once the network has worked again for two periods. */
#include "tools/sim/checkers/checker.h"

enum { SHORT_PERIODS = 2, STALE_PERIODS = 2 };

static bool is_short_cut(const struct watch *watch) {
    const struct incident *incident = &watch->incident;
    const uint64_t longest_ns =
        time_earlier(SHORT_PERIODS * watch->period_ns, watch->suspicion_min_ns - watch->period_ns);
    return incident->kind == INCIDENT_CUT && incident->end_ns - incident->begin_ns <= longest_ns;
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    const struct incident *incident = &watch->incident;
    (void)state;
    if (incident->kind != INCIDENT_CUT || !sight_enters(sight, HENGE_DEAD) ||
        !watch->hosts[sight->subject].is_up) {
        return;
    }
    const uint64_t healed_for_ns = watch->now_ns - time_earlier(watch->now_ns, incident->end_ns);
    if (is_short_cut(watch)) {
        watch_report(watch, 20, sight->host, sight->subject, "DEAD after a cut of only %llu ms",
                     (unsigned long long)((incident->end_ns - incident->begin_ns) / NS_PER_MS));
    } else if (sight->change->origin == CHANGE_DETECTED &&
               healed_for_ns > STALE_PERIODS * watch->period_ns) {
        watch_report(watch, 20, sight->host, sight->subject,
                     "declared DEAD %llu ms after the network healed",
                     (unsigned long long)(healed_for_ns / NS_PER_MS));
    }
}

static void on_event(struct watch *watch, void *state, uint32_t host, uint32_t subject,
                     const struct henge_event *event) {
    (void)state;
    if (event->type == HENGE_RING_CHANGED && is_short_cut(watch) && watch->incident.crashes == 0) {
        watch_report(watch, 20, host, subject, "a new ring after a short cut");
    }
}

const struct checker checker_evidence = {
    .number = 20, .on_change = on_change, .on_event = on_event};
