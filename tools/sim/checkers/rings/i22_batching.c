/* tools/sim/checkers/rings/i22_batching.c - I22: one event gives one ring, and no ring waits
 * forever.
 *
 * If up to half of the members crash together on a quiet network, and nothing else happens in that
 * incident (incident.h), no node publishes a ring while it still suspects one of them. A crash that
 * it has not heard of by then takes another ring. With the storage policy, a dead router
 * leaves the ring ahead of the owners, which moves no key.
 *
 * Under any faults, a node outside the fault set holds a ring back for at most the longest
 * suspicion and one period per member, beyond the delays that I5 allows. */
#include "tools/sim/checkers/checker.h"
#include <stdlib.h>

struct batching {
    struct suspects {
        uint32_t count; /* of the crashed members */
        uint64_t since_ns;
    } * hosts;
};

static bool init(struct watch *watch, void *state) {
    struct batching *own = state;
    own->hosts = calloc(watch->hosts_count, sizeof(*own->hosts));
    return own->hosts != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct batching *own = state;
    (void)watch;
    free(own->hosts);
}

static bool is_one_crash(const struct watch *watch) {
    const struct incident *incident = &watch->incidents.current;
    return watch->incidents.judging == JUDGING_ON && incident->crashes > 0 &&
           incident->changed_ns == incident->begin_ns && incident->link_changes == 0 &&
           !incident->has_churn && !incident->inherits_rings;
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    struct batching *own = state;
    struct suspects *suspects = &own->hosts[sight->host];
    if (!is_one_crash(watch) || !sight_enters(sight, sight->status) ||
        watch->hosts[sight->subject].is_up) {
        return;
    }
    if (suspects->since_ns < watch->incidents.current.begin_ns) {
        suspects->count = 0;
    }
    if (sight->status == HENGE_SUSPECT && suspects->count++ == 0) {
        suspects->since_ns = watch->now_ns;
    }
    suspects->count -= sight->change->before_status == HENGE_SUSPECT && suspects->count > 0;
}

static void on_event(struct watch *watch, void *state, uint32_t host, uint32_t subject,
                     const struct henge_event *event) {
    const struct batching *own = state;
    const struct suspects *suspects = &own->hosts[host];
    const struct incident *incident = &watch->incidents.current;
    if (watch->is_storage && sim_gossip(watch->sim, host)->rings.has_same_owners) {
        return;
    }
    if (event->type == HENGE_RING_CHANGED && is_one_crash(watch) && watch_is_quiet(watch) &&
        incident->crashes <= watch->up_count && suspects->count > 0 &&
        suspects->since_ns >= incident->begin_ns && suspects->since_ns < watch->now_ns) {
        watch_report(watch, 22, host, subject,
                     "a new ring while %u of %u crashed members are suspected", suspects->count,
                     incident->crashes);
    }
}

static void on_sample(struct watch *watch, void *state) {
    const uint64_t limit_ns =
        watch->publish_ns + watch->suspicion_max_ns + watch->hosts_count * watch->period_ns;
    (void)state;
    for (uint32_t host = 0; host < watch->hosts_count; host++) {
        const uint64_t held_ns = watch->hosts[host].ring_held_ns;
        if (held_ns > limit_ns && !watch_in_fault_set(watch, host)) {
            watch_report(watch, 22, host, SIM_NOBODY, "has held a ring back for %llu ms",
                         (unsigned long long)(held_ns / NS_PER_MS));
        }
    }
}

const struct checker checker_batching = {.number = 22,
                                         .state_bytes = sizeof(struct batching),
                                         .init = init,
                                         .deinit = deinit,
                                         .on_change = on_change,
                                         .on_event = on_event,
                                         .on_sample = on_sample};
