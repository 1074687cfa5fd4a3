/* throttle.c - see throttle.h.
 *
 * The latency covers every resource that a request can wait for, on this member or another. So a
 * source also slows down when the pages that it sends delay a receiver's votes, and the receiver
 * needs no requests of its own.
 *
 * Each window's 99th percentile is compared with a baseline, which is learned while there is no
 * background work. The share falls quickly if it is more than twice as high, and otherwise rises
 * slowly. What remains of the latency at the floor is not caused by background work, so the
 * baseline also follows it there, and a lasting overload does not keep the share down.
 *
 * Clients that saturate the cluster lose throughput long before their latency doubles. So the share
 * also falls if the operations become both fewer and slower, which a change of the load alone does
 * not cause.
 *
 * Reads and writes have separate windows, because a delay that doubles the latency of reads can be
 * lost in that of syncs.
 *
 * The share never takes a member's budget below 1 MiB/s, and a shard that has completed no
 * operation for a second has all of it. It cannot prevent the stalls that an engine causes long
 * after a write, such as a checkpoint that flushes many megabytes in one sync, so an engine should
 * keep such steps small. */
#include "replication/lib/replica/rules/throttle.h"
#include "base/inlining.h"
#include "base/min_max.h"

#define WINDOW_NS (100 * NS_PER_MS)
enum { WINDOW_SAMPLES_MIN = 16 };
/* Requests, background work and urgency are each considered over after this long. */
#define IDLE_NS NS_PER_S

/* Latencies are kept as levels on a logarithmic scale. Level 0 has all up to 2^19 ns, or 0.5 ms. */
enum { LEVEL_0_BITS = 19, LEVELS_PER_DOUBLING = 4 };

#define SHARE_MIN (1.0 / 16)
#define URGENT_SHARE_MIN (1.0 / 4)
/* These balance when one window in seven is slow. */
#define DECREASE 0.625
#define INCREASE_PER_WINDOW 0.08
/* What remains of the throughput, in a window in which background work has displaced requests. */
#define DISPLACED 0.875
/* The weight of a window in the baseline, without background work and at the floor. */
#define QUIET_WEIGHT (1.0 / 10)
#define FLOOR_WEIGHT (1.0 / 40)
/* Slow windows count this many times, so that ordinary jitter does not look like interference. */
enum { SLOW_WINDOW_WEIGHT = 3 };

void throttle_init(struct throttle *throttle) {
    *throttle = (struct throttle){.reads.baseline.tail = -1, .writes.baseline.tail = -1};
}

static bool is_recent(uint64_t now_ns, uint64_t ns) {
    return ns != 0 && now_ns - ns < IDLE_NS;
}

static double share_min(const struct throttle *throttle, uint64_t now_ns) {
    return is_recent(now_ns, throttle->urgent_ns) ? URGENT_SHARE_MIN : SHARE_MIN;
}

static double clamp(double value, double low, double high) {
    return value < low ? low : value > high ? high : value;
}

double throttle_share(const struct throttle *throttle, uint64_t now_ns) {
    return is_recent(now_ns, throttle->sampled_ns)
               ? clamp(throttle->share, share_min(throttle, now_ns), 1)
               : 1;
}

static uint32_t level_of(uint64_t latency_ns) {
    const uint64_t ns = max_of(latency_ns, UINT64_C(1) << LEVEL_0_BITS);
    const uint32_t bits = 63 - (uint32_t)__builtin_clzll(ns);
    const uint64_t fraction = (ns >> (bits - 2)) % LEVELS_PER_DOUBLING;
    return (uint32_t)min_of((uint64_t)(bits - LEVEL_0_BITS) * LEVELS_PER_DOUBLING + fraction,
                            LATENCY_LEVELS - 1);
}

static uint32_t tail_level(const struct latencies *latencies) {
    uint32_t level = LATENCY_LEVELS - 1;
    for (uint32_t slower = latencies->counts[level]; slower <= latencies->samples / 100;) {
        slower += latencies->counts[--level];
    }
    return level;
}

static void learn(struct baseline *baseline, struct baseline window, double weight) {
    const double excess = window.tail - baseline->tail;
    baseline->tail +=
        weight * (excess > 0 ? SLOW_WINDOW_WEIGHT * clamp(excess, 0, LEVELS_PER_DOUBLING) : excess);
    baseline->mean_ns += weight * (window.mean_ns - baseline->mean_ns);
    baseline->per_s += weight * (window.per_s - baseline->per_s);
}

SLOW_PATH static void adjust(struct throttle *throttle, uint64_t now_ns,
                             struct latencies *latencies) {
    struct baseline *baseline = &latencies->baseline;
    const double samples = latencies->samples, share = throttle_share(throttle, now_ns);
    const struct baseline window = {tail_level(latencies), (double)latencies->total_ns / samples,
                                    samples * NS_PER_S / (double)(now_ns - latencies->began_ns)};
    *baseline = baseline->tail < 0 ? window : *baseline;
    const double excess = window.tail - baseline->tail;
    const bool is_displaced = window.per_s < DISPLACED * baseline->per_s &&
                              DISPLACED * window.mean_ns > baseline->mean_ns;
    /* A tail far below the baseline shows that the load has fallen since it was learned. */
    if (throttle->worked_ns < latencies->began_ns || excess < -2 * LEVELS_PER_DOUBLING) {
        learn(baseline, window, QUIET_WEIGHT);
    } else if (share <= share_min(throttle, now_ns)) {
        learn(baseline, window, FLOOR_WEIGHT);
    }
    if (!is_recent(now_ns, throttle->worked_ns)) {
        throttle->share = SHARE_MIN; /* new work starts slowly */
    } else if (excess > LEVELS_PER_DOUBLING || is_displaced) {
        throttle->share = share * DECREASE;
    } else {
        const double windows = (double)(now_ns - throttle->adjusted_ns) / WINDOW_NS;
        throttle->share = share * clamp(1 + INCREASE_PER_WINDOW * windows, 1, 2);
    }
    throttle->adjusted_ns = now_ns;
}

void throttle_note_latency(struct throttle *throttle, uint64_t now_ns, bool is_read,
                           uint64_t latency_ns) {
    struct latencies *latencies = is_read ? &throttle->reads : &throttle->writes;
    throttle->sampled_ns = now_ns;
    latencies->total_ns += latency_ns;
    latencies->counts[level_of(latency_ns)]++;
    if (++latencies->samples >= WINDOW_SAMPLES_MIN && now_ns - latencies->began_ns >= WINDOW_NS) {
        adjust(throttle, now_ns, latencies);
        *latencies = (struct latencies){latencies->baseline, .began_ns = now_ns};
    }
}
