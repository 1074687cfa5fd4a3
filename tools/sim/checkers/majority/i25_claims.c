/* tools/sim/checkers/majority/i25_claims.c - I25: a node knows whether it has a majority.
 *
 * Once a side has been a minority (sides.h) for 15 periods, none of its nodes claims a majority,
 * including those that join it later. Every side but the majority is a minority, so at most one
 * side claims it. Conversely, a node that has joined, and that an incident has spared (incident.h),
 * keeps its claim through light loss, crashes, and cuts that are either short and not leaky, or
 * complete and long. The head counts behind these claims always match the node's list. */
#include "membership/rules/majority.h"
#include "tools/sim/checkers/checker.h"
#include <stdlib.h>

struct claims {
    bool *is_reported; /* by host, for as long as its claim stays wrong */
    uint32_t samples;
};

static bool init(struct watch *watch, void *state) {
    struct claims *own = state;
    own->is_reported = calloc(watch->hosts_count, sizeof(*own->is_reported));
    return own->is_reported != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct claims *own = state;
    (void)watch;
    free(own->is_reported);
}

static bool must_not_claim(const struct watch *watch, uint32_t host) {
    const struct true_sides *sides = &watch->incidents.sides;
    const uint64_t since_ns =
        time_later(sides->hosts[host].place_ns, watch->incidents.current.links_ns);
    return sides->hosts[host].place == PLACE_MINORITY &&
           since_ns + sides->notice_ns < watch->now_ns;
}

static bool must_claim(const struct watch *watch, uint32_t host) {
    const struct incidents *incidents = &watch->incidents;
    /* On a lossy network a few owners are suspected by chance, which can tip a bare majority. */
    const uint32_t steady =
        watch_is_quiet(watch) ? incidents->steady_owners : incidents->steady_owners * 9 / 10;
    return watch->hosts[host].joined_ns != WATCH_NEVER && incident_spares(watch, host) &&
           !incidents->current.was_leaky && is_majority(steady, incidents->sides.owners) &&
           (incident_is_short(watch) || incident_is_clear(watch, incidents->sides.notice_ns));
}

static void on_step(struct watch *watch, void *state, uint32_t host) {
    struct claims *own = state;
    const struct side_host *side = &watch->incidents.sides.hosts[host];
    /* The sides are out of date during the instant of a change. */
    if (watch->incidents.judging != JUDGING_ON || watch->incidents.due_ns == watch->now_ns ||
        !side->has_list || side->is_evicted ||
        watch->now_ns < side->list_ns + INCIDENT_RESTART_PERIODS * watch->period_ns) {
        return;
    }
    const bool claims = watch->hosts[host].claims_majority;
    const bool is_wrong = claims ? must_not_claim(watch, host) : must_claim(watch, host);
    if (is_wrong && !own->is_reported[host]) {
        watch_report(watch, 25, host, SIM_NOBODY, "claims %s majority after %llu ms in %s",
                     claims ? "a" : "no",
                     (unsigned long long)((watch->now_ns - side->place_ns) / NS_PER_MS),
                     claims ? "a minority" : "the majority");
    }
    own->is_reported[host] = is_wrong;
}

/* Verifying a list is O(members), so the hosts take turns. */
static void on_sample(struct watch *watch, void *state) {
    struct claims *own = state;
    const uint32_t host = own->samples++ % watch->hosts_count;
    const struct gossip_node *node = watch->sim != NULL ? sim_gossip(watch->sim, host) : NULL;
    const char *fault = node != NULL ? membership_verify_owners(node->membership) : NULL;
    if (fault != NULL) {
        watch_report(watch, 25, host, SIM_NOBODY, "has a broken list of owners: %s", fault);
    }
}

const struct checker checker_claims = {.number = 25,
                                       .state_bytes = sizeof(struct claims),
                                       .init = init,
                                       .deinit = deinit,
                                       .on_step = on_step,
                                       .on_sample = on_sample};
