/* tools/sim/checkers/rings/i33_one_ring.c - I33: under the storage policy, connected nodes converge
 * on one ring without waiting for the removal delay.
 *
 * A removal is gossiped, so no node has a timer to wait for. I13 demands agreement once after the
 * last fault, and allows for that delay. This checker limits every disagreement, including one that
 * a removal causes much later. */
#include "tools/sim/checkers/checker.h"

struct one_ring {
    uint64_t since_ns; /* when the nodes last agreed, could not be expected to, or were reported */
};

static void on_sample(struct watch *watch, void *state) {
    struct one_ring *own = state;
    const struct henge_config *config = &sim_settings(watch->sim)->config;
    if (!watch->is_storage || watch->calm_ns == WATCH_NEVER || watch->is_heavy_always ||
        watch->up_count == 0 || watch->counts.agreed_since_ns != WATCH_NEVER) {
        own->since_ns = watch->now_ns;
        return;
    }
    const uint64_t apart_ns = watch->now_ns - time_later(own->since_ns, watch->last_act_ns);
    if (apart_ns + config->ring_removal_delay_ms * NS_PER_MS <= agreement_bound_ns(watch)) {
        return;
    }
    if (watch_can_all_meet(watch)) {
        watch_report(watch, 33, SIM_NOBODY, SIM_NOBODY,
                     "connected nodes have disagreed for %llu ms",
                     (unsigned long long)(apart_ns / NS_PER_MS));
    }
    own->since_ns = watch->now_ns;
}

const struct checker checker_one_ring = {
    .number = 33, .state_bytes = sizeof(struct one_ring), .on_sample = on_sample};
