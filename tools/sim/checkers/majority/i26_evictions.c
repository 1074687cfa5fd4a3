/* tools/sim/checkers/majority/i26_evictions.c - I26: an eviction survives restarts.
 *
 * Once more than half of the owners have learned of an eviction, no node that an incident has
 * spared (incident.h) admits that process again, as long as there has always been a majority to
 * pass the eviction on. I2 demands the same only of a process that holds the tombstone itself. */
#include "membership/rules/majority.h"
#include "tools/sim/checkers/checker.h"
#include <stdlib.h>

struct evictions {
    struct evicted_process {
        uint64_t generation;
        uint32_t owners;   /* that have learned of it */
        uint64_t known_ns; /* when they became a majority; 0: not yet */
    } * hosts;
};

static bool init(struct watch *watch, void *state) {
    struct evictions *own = state;
    own->hosts = calloc(watch->hosts_count, sizeof(*own->hosts));
    return own->hosts != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct evictions *own = state;
    (void)watch;
    free(own->hosts);
}

static bool is_remembered(const struct watch *watch, const struct evicted_process *evicted) {
    const uint64_t age_ns = watch->now_ns - evicted->known_ns;
    return evicted->known_ns > watch->incidents.sides.lost_ns &&
           age_ns >= INCIDENT_SPREAD_PERIODS * watch->period_ns && age_ns < watch->tombstone_ns;
}

/* A new process starts with its seed's table, and a seed outside the majority may not know yet. */
static bool has_uninformed_seed(const struct watch *watch, uint32_t host,
                                const struct evicted_process *evicted) {
    const struct host_facts *facts = &watch->hosts[host];
    return facts->booted_ns > evicted->known_ns && facts->through != SIM_NOBODY &&
           watch->incidents.sides.hosts[facts->through].place != PLACE_MAJORITY;
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    struct evictions *own = state;
    const struct true_sides *sides = &watch->incidents.sides;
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
               is_remembered(watch, evicted) && !has_uninformed_seed(watch, sight->host, evicted)) {
        watch_report(watch, 26, sight->host, sight->subject, "ALIVE, although it was evicted");
    }
}

const struct checker checker_evictions = {.number = 26,
                                          .state_bytes = sizeof(struct evictions),
                                          .init = init,
                                          .deinit = deinit,
                                          .on_change = on_change};
