/* tools/sim/checkers/majority/i23_routers.c - I23: only owners count.
 *
 * If an incident (incident.h) hits only routers, however many and for however long, then no owner
 * counts an absence, leaves the ring, or considers another owner dead. Leaky cuts are exempt, as in
 * I21. */
#include "tools/sim/checkers/checker.h"

static bool is_bystander(const struct watch *watch, uint32_t host) {
    const struct incident *incident = &watch->incidents.current;
    return incident->begin_ns != 0 && !incident->has_hit_owners && !incident->was_leaky &&
           incident_spares(watch, host) && watch->incidents.sides.hosts[host].is_owner;
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    (void)state;
    if (!sight->is_outdated && is_bystander(watch, sight->host) &&
        is_bystander(watch, sight->subject) &&
        (sight_leaves_ring(sight) || sight_enters(sight, HENGE_DEAD))) {
        watch_report(watch, 23, sight->host, sight->subject,
                     "loses its keys, although the fault hit only routers");
    }
}

static void on_absence(struct watch *watch, void *state, uint32_t host) {
    (void)state;
    if (is_bystander(watch, host)) {
        watch_report(watch, 23, host, SIM_NOBODY,
                     "counts an absence, although the fault hit only routers");
    }
}

const struct checker checker_routers = {
    .number = 23, .on_change = on_change, .on_absence = on_absence};
