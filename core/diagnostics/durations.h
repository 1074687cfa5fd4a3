/* core/diagnostics/durations.h - a histogram of durations that other threads may read while its
 * owner updates it, like the counters of counters.h. */
#ifndef CORE_DIAGNOSTICS_DURATIONS_H
#define CORE_DIAGNOSTICS_DURATIONS_H

#include "base/clock.h"
#include "core/node/counters.h"
#include "henge/stats.h"

struct durations {
    counter counts[HENGE_DURATION_BUCKETS];
    counter sum_ns;
};

static inline void durations_add(struct durations *durations, uint64_t duration_ns) {
    static const uint64_t bounds_us[] = {HENGE_DURATION_BOUNDS_US};
    static_assert(sizeof(bounds_us) / sizeof(bounds_us[0]) == HENGE_DURATION_BUCKETS - 1,
                  "the last bucket has no bound");
    uint64_t bucket = 0; /* comparing with all bounds avoids branch mispredictions */
    for (uint32_t i = 0; i < HENGE_DURATION_BUCKETS - 1; i++) {
        bucket += duration_ns > bounds_us[i] * NS_PER_US;
    }
    counter_add(&durations->counts[bucket], 1);
    counter_add(&durations->sum_ns, duration_ns);
}

/* Any thread. */
static inline void durations_get(const struct durations *durations, struct henge_durations *out) {
    counters_get(durations->counts, out->counts, sizeof(out->counts));
    out->sum_ns = counter_get(&durations->sum_ns);
}

#endif
