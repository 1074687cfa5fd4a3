/* tools/sim/checkers/i24_absences.c - I24: an owner that was absent finds out.
 *
 * It was absent if the cuts of an incident (incident.h) separated it from the majority, and an
 * owner there considered it dead. It must have counted an absence once the healed cluster has had
 * time to settle. This keeps I21 and I23 from being met by ignoring reports. */
#include "tools/sim/checkers/checker.h"
#include <stdlib.h>

struct absences {
    struct absentee {
        bool was_absent, has_counted;
    } * hosts;
};

static bool init(struct watch *watch, void *state) {
    struct absences *own = state;
    own->hosts = calloc(watch->hosts_count, sizeof(*own->hosts));
    return own->hosts != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct absences *own = state;
    (void)watch;
    free(own->hosts);
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    struct absences *own = state;
    const struct incident *incident = &watch->incident;
    if (sight_enters(sight, HENGE_DEAD) && incident_spares(incident, sight->host) &&
        !incident_spares(incident, sight->subject) && incident_is_owner(incident, sight->host) &&
        incident_is_owner(incident, sight->subject)) {
        own->hosts[sight->subject].was_absent = true;
    }
}

static void on_absence(struct watch *watch, void *state, uint32_t host) {
    struct absences *own = state;
    (void)watch;
    own->hosts[host].has_counted = true;
}

static void on_sample(struct watch *watch, void *state) {
    struct absences *own = state;
    const struct incident *incident = &watch->incident;
    if (incident->kind != INCIDENT_CUT || watch->now_ns < incident->end_ns ||
        watch->now_ns - incident->end_ns < watch->settle_ns) {
        return;
    }
    for (uint32_t host = 0; host < watch->hosts_count; host++) {
        if (own->hosts[host].was_absent && !own->hosts[host].has_counted &&
            watch->hosts[host].is_up) {
            watch_report(watch, 24, host, SIM_NOBODY,
                         "was dead to the majority, but has counted no absence");
        }
        own->hosts[host].was_absent = false;
    }
}

const struct checker checker_absences = {.number = 24,
                                         .state_bytes = sizeof(struct absences),
                                         .init = init,
                                         .deinit = deinit,
                                         .on_change = on_change,
                                         .on_absence = on_absence,
                                         .on_sample = on_sample};
