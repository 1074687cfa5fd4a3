/* tools/sim/checkers/routes/i28_diversions.c - I28: routes are normal while the network works.
 *
 * From ten periods after the last cut or change of the members, no request is diverted on a quiet
 * network. With up to 10% loss, under 0.1% are over the whole run. */
#include "tools/sim/checkers/checker.h"
#include "tools/sim/checkers/routes/routes.h"

/* A false suspicion diverts as much as one node sends, so a short run needs an allowance. */
enum { SUSPICIONS_ALLOWED = 3 };

struct diversions {
    uint32_t samples;
    double sent, diverted; /* in units of what one node sends in a period */
};

static void on_sample(struct watch *watch, void *state) {
    struct diversions *own = state;
    if (watch->incidents.sides.cuts.count > 0 || !routes_are_due(watch, ROUTES_ADAPT_PERIODS)) {
        return;
    }
    /* A settled cluster on a quiet network is cheap to simulate, so its hosts take turns. */
    const bool is_idle = watch->incidents.current.begin_ns == 0 && watch_is_quiet(watch);
    const uint32_t stride = is_idle ? watch->hosts_count : routes_stride(watch);
    for (uint32_t host = own->samples++ % stride; host < watch->hosts_count; host += stride) {
        if (!incident_is_member(watch, host)) {
            continue;
        }
        const double share = routes_shares(watch, host).diverted;
        own->sent++;
        own->diverted += share;
        if (share > 0 && watch_is_quiet(watch)) {
            watch_report(watch, 28, host, SIM_NOBODY,
                         "diverts %.1f%% of its requests, although the network works", 100 * share);
        }
    }
}

static void on_finish(struct watch *watch, void *state) {
    struct diversions *own = state;
    if (own->diverted >= 0.001 * own->sent && own->diverted > SUSPICIONS_ALLOWED) {
        watch_report(watch, 28, SIM_NOBODY, SIM_NOBODY,
                     "%.2f%% of all requests were diverted needlessly",
                     100 * own->diverted / own->sent);
    }
    *own = (struct diversions){0};
}

const struct checker checker_diversions = {.number = 28,
                                           .state_bytes = sizeof(struct diversions),
                                           .on_sample = on_sample,
                                           .on_finish = on_finish};
