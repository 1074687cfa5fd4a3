/* tools/sim/checkers/majority/i26_evictions.c - I26: an eviction survives restarts.
 *
 * Once more than half of the owners have learned of an eviction, no node that an incident has
 * spared (incident.h) admits that process again, as long as there has always been a majority to
 * pass the eviction on. I2 demands the same only of a process that holds the tombstone itself.
 *
 * A process that has only just started may meet the evicted one before any peer that knows. It must
 * then have inherited the eviction by the time that it has to know its side. */
#include "membership/rules/majority.h"
#include "tools/sim/checkers/checker.h"
#include <stdlib.h>

struct evictions {
    struct evicted_process {
        uint64_t generation;
        uint32_t owners;   /* that have learned of it */
        uint64_t known_ns; /* when they became a majority; 0: not yet */
    } * hosts;
    struct admission {
        uint64_t due_ns; /* 0: this host's process holds no evicted one */
        uint32_t subject;
    } * admissions;
};

static bool init(struct watch *watch, void *state) {
    struct evictions *own = state;
    own->hosts = calloc(watch->hosts_count, sizeof(*own->hosts));
    own->admissions = calloc(watch->hosts_count, sizeof(*own->admissions));
    return own->hosts != NULL && own->admissions != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct evictions *own = state;
    (void)watch;
    free(own->hosts);
    free(own->admissions);
}

static bool is_remembered(const struct watch *watch, const struct evicted_process *evicted) {
    const uint64_t age_ns = watch->now_ns - evicted->known_ns;
    return evicted->known_ns > watch->incidents.sides.lost_ns &&
           age_ns >= INCIDENT_SPREAD_PERIODS * watch->period_ns && age_ns < watch->tombstone_ns;
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    struct evictions *own = state;
    const struct true_sides *sides = &watch->incidents.sides;
    struct admission *admission = &own->admissions[sight->host];
    if (sight->subject == admission->subject && sight->status >= HENGE_DEAD) {
        admission->due_ns = 0;
    }
    if (sight->subject == SIM_NOBODY || !incident_spares(watch, sight->host)) {
        return;
    }
    struct evicted_process *evicted = &own->hosts[sight->subject];
    if (sight_enters(sight, HENGE_LEFT) && sight->change->is_evicted) {
        if (sight->generation != evicted->generation) {
            *evicted = (struct evicted_process){.generation = sight->generation};
        }
        evicted->owners += sides->hosts[sight->host].is_owner;
        if (evicted->known_ns == 0 && is_majority(evicted->owners, sides->owners)) {
            evicted->known_ns = watch->now_ns;
        }
    } else if (sight->status == HENGE_ALIVE && sight->generation == evicted->generation &&
               is_remembered(watch, evicted)) {
        const uint64_t informed_ns =
            sides->hosts[sight->host].list_ns + INCIDENT_RESTART_PERIODS * watch->period_ns;
        if (watch->now_ns < informed_ns) {
            *admission = (struct admission){informed_ns, sight->subject};
        } else {
            watch_report(watch, 26, sight->host, sight->subject, "ALIVE, although it was evicted");
        }
    }
}

static void on_sample(struct watch *watch, void *state) {
    struct evictions *own = state;
    for (uint32_t host = 0; host < watch->hosts_count; host++) {
        struct admission *admission = &own->admissions[host];
        if (admission->due_ns == 0 || admission->due_ns > watch->now_ns) {
            continue;
        }
        /* The process may have been replaced since. */
        if (incident_spares(watch, host) && watch->incidents.sides.hosts[host].list_ns +
                                                    INCIDENT_RESTART_PERIODS * watch->period_ns ==
                                                admission->due_ns) {
            watch_report(watch, 26, host, admission->subject,
                         "still ALIVE, although it was evicted");
        }
        admission->due_ns = 0;
    }
}

const struct checker checker_evictions = {.number = 26,
                                          .state_bytes = sizeof(struct evictions),
                                          .init = init,
                                          .deinit = deinit,
                                          .on_change = on_change,
                                          .on_sample = on_sample};
