/* tools/sim/checkers/routes/routes.c - see routes.h. */
#include "tools/sim/checkers/routes/routes.h"
#include "base/hash.h"
#include "base/min_max.h"

enum { PAIRS_PER_SAMPLE = 8192, SMALL_CLUSTER = 200, HOSTS_PER_SWEEP = 1000 };

enum { EXPECTED_FAILURES = 16 }; /* the chance of none is then 1 in 9 million */

bool routes_are_due(const struct watch *watch, uint64_t periods) {
    const struct incidents *incidents = &watch->incidents;
    const uint64_t period_ns =
        time_later(watch->period_ns * (1 + watch->skipped_periods), NS_PER_S);
    return incidents->judging == JUDGING_ON &&
           sim_settings(watch->sim)->config.probe_reachability &&
           incidents->due_ns > watch->now_ns &&
           incidents->current.changed_ns + periods * period_ns <= watch->now_ns;
}

uint32_t routes_owners_lost(const struct watch *watch, uint32_t host) {
    const struct true_sides *sides = &watch->incidents.sides;
    uint32_t lost = 0;
    for (uint32_t other = 0; other < sides->count; other++) {
        lost += sides->hosts[other].is_owner && incident_is_member(watch, other) &&
                !cuts_are_linked(&sides->cuts, host, other);
    }
    return lost;
}

static uint32_t owners_count(const struct watch *watch) {
    uint32_t count = 0;
    for (uint32_t host = 0; host < watch->incidents.sides.count; host++) {
        count += watch->incidents.sides.hosts[host].is_owner;
    }
    return count;
}

uint64_t routes_notice_periods(const struct watch *watch, uint32_t host) {
    const uint64_t hosts = watch->hosts_count;
    const uint64_t sweeps = hosts <= SMALL_CLUSTER ? 1 : 2 + (hosts - 1) / HOSTS_PER_SWEEP;
    const uint64_t lost = max_of(routes_owners_lost(watch, host), 1U);
    const uint64_t interval_ns = sim_settings(watch->sim)->hint_interval_ns;
    uint64_t first = 2 * hosts + 1; /* by then, a regular probe has come across one */
    if (lost >= owners_count(watch) / 3) {
        first = 0;
    } else if (interval_ns > 0) {
        /* A hint needs a failed request, and in a large cluster few go to any one owner. */
        first = EXPECTED_FAILURES * hosts * interval_ns /
                (lost * SIM_REQUESTS_PER_INTERVAL * watch->period_ns);
    }
    return max_of(sweeps * ROUTES_ADAPT_PERIODS, first);
}

static enum answer answer_of(const struct watch *watch, uint32_t host, uint32_t owner) {
    if (!watch->hosts[owner].is_up || !cuts_are_linked(&watch->incidents.sides.cuts, host, owner)) {
        return ANSWER_NEVER;
    }
    return incident_is_member(watch, owner) ? ANSWER_SURELY : ANSWER_MAYBE;
}

/* The ring is taken to be the live, active owners, which is what it converges to. */
struct request_shares routes_shares(const struct watch *watch, uint32_t host) {
    enum { STATES = 6 };
    struct owner_class classes[REQUEST_ZONES_MAX * STATES * ANSWERS];
    const uint64_t zones = sim_settings(watch->sim)->zones;
    uint32_t count = 0;
    for (uint32_t owner = 0; owner < watch->hosts_count; owner++) {
        const struct member *member = sim_look(watch->sim, host, owner);
        if (member == NULL || member->status >= HENGE_DEAD || member->record->weight == 0 ||
            member->record->ring_state == HENGE_RING_JOINING) {
            continue;
        }
        const struct owner_class own = {.zone = zones > 0 ? owner % zones % REQUEST_ZONES_MAX : 0,
                                        .state = sim_route_state(watch->sim, host, owner),
                                        .answer = answer_of(watch, host, owner)};
        uint32_t at = 0;
        while (at < count && (classes[at].zone != own.zone || classes[at].state != own.state ||
                              classes[at].answer != own.answer)) {
            at++;
        }
        if (at == count) {
            classes[count++] = own;
        }
        classes[at].count++;
    }
    return request_shares_of(classes, count);
}

uint32_t routes_stride(const struct watch *watch) {
    return 1 + watch->hosts_count * watch->hosts_count / PAIRS_PER_SAMPLE;
}

uint32_t routes_first_host(const struct watch *watch) {
    return (uint32_t)(hash64_pair(watch->now_ns, 0) % routes_stride(watch));
}
