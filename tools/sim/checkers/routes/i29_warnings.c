/* tools/sim/checkers/routes/i29_warnings.c - I29: operators are warned of broken links, and only of
 * those.
 *
 * A node that cannot reach a live owner, although a third member reaches both, has raised
 * members_unreachable within 30 periods, or soon after it must have noticed (routes.h) if that is
 * later. If the third member has only just joined the sides of a partition, they may take longer
 * to find each other, and then have ten periods. From ten periods after the last cut, no node has
 * that warning. */
#include "tools/sim/checkers/checker.h"
#include "tools/sim/checkers/routes/routes.h"
#include <stdlib.h>

enum { WARNING_PERIODS = 30 };

struct warnings {
    struct path_warning {
        uint64_t broken_ns;  /* since when the node has had broken paths; 0: it has none */
        uint64_t raised_ns;  /* when it last had the warning */
        uint64_t revived_ns; /* when it first saw a DEAD member return, since the last action */
    } * hosts;
};

static bool init(struct watch *watch, void *state) {
    struct warnings *own = state;
    own->hosts = calloc(watch->hosts_count, sizeof(*own->hosts));
    return own->hosts != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct warnings *own = state;
    (void)watch;
    free(own->hosts);
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    struct warnings *own = state;
    struct path_warning *warning = &own->hosts[sight->host];
    if (sight_enters(sight, HENGE_ALIVE) && sight->change->before_status == HENGE_DEAD &&
        warning->revived_ns <= watch->last_act_ns) {
        warning->revived_ns = watch->now_ns;
    }
}

static void on_step(struct watch *watch, void *state, uint32_t host) {
    struct warnings *own = state;
    struct path_warning *warning = &own->hosts[host];
    if (!gossip_node_has_broken_paths(sim_gossip(watch->sim, host))) {
        warning->broken_ns = 0;
    } else if (warning->broken_ns == 0) {
        warning->broken_ns = watch->now_ns;
    } else if (watch->now_ns - warning->broken_ns >= BROKEN_PATHS_HOLD_MS * NS_PER_MS) {
        warning->raised_ns = watch->now_ns;
        if (watch->incidents.sides.cuts.count == 0 && incident_is_member(watch, host) &&
            routes_are_due(watch, ROUTES_ADAPT_PERIODS)) {
            watch_report(watch, 29, host, SIM_NOBODY, "warns, although no link is broken");
            warning->broken_ns = 0;
        }
    }
}

/* Returns an owner that is ALIVE at the host, but linked to it only through a third member. */
static uint32_t indirect_owner(const struct watch *watch, uint32_t host) {
    const struct true_sides *sides = &watch->incidents.sides;
    const struct cuts *cuts = &sides->cuts;
    uint64_t within_two_hops = 0;
    for (uint32_t third = 0; third < sides->count; third++) {
        if (incident_is_member(watch, third) && cuts_are_linked(cuts, host, third)) {
            within_two_hops |= cuts->linked[cuts->group_of[third]];
        }
    }
    for (uint32_t owner = 0; owner < sides->count; owner++) {
        if (sides->hosts[owner].is_owner && incident_is_member(watch, owner) &&
            !cuts_are_linked(cuts, host, owner) &&
            groups_have(within_two_hops, cuts->group_of[owner])) {
            const struct member *member = sim_look(watch->sim, host, owner);
            if (member != NULL && member->status == HENGE_ALIVE) {
                return owner;
            }
        }
    }
    return SIM_NOBODY;
}

static void on_sample(struct watch *watch, void *state) {
    struct warnings *own = state;
    if (watch->incidents.sides.cuts.are_complete || !routes_are_due(watch, WARNING_PERIODS)) {
        return;
    }
    for (uint32_t host = 0; host < watch->hosts_count; host++) {
        if (!incident_is_member(watch, host) ||
            own->hosts[host].raised_ns > watch->incidents.current.links_ns ||
            own->hosts[host].revived_ns +
                    ROUTES_ADAPT_PERIODS * time_later(watch->period_ns, NS_PER_S) >
                watch->now_ns) {
            continue;
        }
        const uint32_t owner = indirect_owner(watch, host);
        if (owner != SIM_NOBODY &&
            routes_are_due(watch, routes_notice_periods(watch, host) + ROUTES_ADAPT_PERIODS)) {
            watch_report(watch, 29, host, owner, "has not warned that it cannot reach this owner");
            own->hosts[host].raised_ns = watch->now_ns;
        }
    }
}

const struct checker checker_warnings = {.number = 29,
                                         .state_bytes = sizeof(struct warnings),
                                         .init = init,
                                         .deinit = deinit,
                                         .on_change = on_change,
                                         .on_step = on_step,
                                         .on_sample = on_sample};
