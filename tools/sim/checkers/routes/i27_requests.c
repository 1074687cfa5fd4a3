/* tools/sim/checkers/routes/i27_requests.c - I27: routes avoid the owners that a node cannot reach.
 *
 * Once the nodes that a cut separates from an owner have had time to notice it (routes.h), under 1%
 * of their requests fail. That is a mean until the next change of the links or the members, and
 * over at least SAMPLES_MIN periods, so that one late probe in a small cluster does not decide.
 * The minority of a complete partition is exempt, as is a node without hints that reaches no
 * member. */
#include "tools/sim/checkers/checker.h"
#include "tools/sim/checkers/routes/routes.h"

enum { SAMPLES_MIN = 30 };

struct failures {
    uint32_t samples;
    double shares; /* summed over the samples */
    uint32_t last_host;
};

static void conclude(struct watch *watch, void *state) {
    struct failures *own = state;
    if (own->shares >= 0.01 * own->samples && own->shares >= 0.01 * SAMPLES_MIN) {
        watch_report(watch, 27, own->last_host, SIM_NOBODY,
                     "%.1f%% of the partitioned nodes' requests failed over %u periods",
                     100 * own->shares / own->samples, own->samples);
    }
    *own = (struct failures){0};
}

static void on_sample(struct watch *watch, void *state) {
    struct failures *own = state;
    if (watch->incidents.sides.cuts.count == 0 || !routes_are_due(watch, ROUTES_ADAPT_PERIODS)) {
        conclude(watch, state);
        return;
    }
    uint32_t affected = 0;
    double failed = 0;
    for (uint32_t host = routes_first_host(watch); host < watch->hosts_count;
         host += routes_stride(watch)) {
        if (!incident_is_member(watch, host) || routes_owners_lost(watch, host) == 0) {
            continue;
        }
        affected++;
        if (routes_are_due(watch, routes_notice_periods(watch, host))) {
            const double share = routes_shares(watch, host).failed;
            own->last_host = share > 0 ? host : own->last_host;
            failed += share;
        }
    }
    if (affected > 0) {
        own->samples++;
        own->shares += failed / affected;
    }
}

const struct checker checker_requests = {.number = 27,
                                         .state_bytes = sizeof(struct failures),
                                         .on_sample = on_sample,
                                         .on_finish = conclude};
