/* membership/detector/path_sweep.c - after one broken path, looks for others. See paths.h.
 *
 * Periodic probes would take a thousand periods to visit a thousand members. A sweep visits each
 * peer at most once, and gives up after a series of working paths, so that a single broken one
 * costs the same in a cluster of any size.
 *
 * The first path may have failed by chance or from overload, which a burst of replies would worsen.
 * So a sweep starts slowly, and speeds up with each broken path that it finds. The zones' budgets
 * cannot do this: they refund answered pings, so they limit only the checks that fail.
 *
 * Poor local health slows the periodic probes down, for up to a minute after an outage. Between
 * sweeps, such a node therefore makes *spot checks*, at the rate at which a healthy one probes. So
 * does a node with a filtered path, since its probes cannot find those. */
#include "membership/detector/detector_internal.h"

#include "base/assert.h"
#include "base/clock.h"
#include "base/min_max.h"

enum {
    /* If a tenth of the paths are broken, one such series in 800 includes none of them. */
    SWEEP_CREDIT = 64,
    SWEEP_CHECKS_MAX = 32, /* leaves the other checks to hints and probes */
    SWEEP_BATCH = 10,
    SLOW_START_TICKS = 2,
    SWEEP_GAP_PERIODS = 5
};

static bool are_coprime(uint32_t a, uint32_t b) {
    while (b != 0) {
        const uint32_t rest = a % b;
        a = b;
        b = rest;
    }
    return a == 1;
}

/* The members of a rack often have adjacent slots. A stride near the golden ratio samples all
 * ranges evenly (Knuth, TAOCP volume 3, section 6.4). */
static uint32_t stride_for(uint32_t slots) {
    uint32_t stride = slots * 618 / 1000;
    while (!are_coprime(slots, stride)) {
        stride++;
    }
    return stride;
}

static bool is_running(const struct path_sweep *sweep) {
    return sweep->remaining > 0 && sweep->credit > 0;
}

void path_sweep_extend(struct path_sweep *sweep) {
    sweep->credit = SWEEP_CREDIT;
    sweep->found++;
}

bool path_sweep_has_recent_finds(const struct detector *detector) {
    const struct path_sweep *sweep = &detector->paths.sweep;
    return sweep->found > 0 &&
           detector->now_ns < sweep->due_ns + SWEEP_GAP_PERIODS * detector->settings.period_ns;
}

static void choose_order(struct detector *detector) {
    struct path_sweep *sweep = &detector->paths.sweep;
    sweep->slots = detector->peers.capacity;
    sweep->stride = stride_for(sweep->slots);
    sweep->slot = (uint32_t)random_below(&detector->random, sweep->slots);
}

static uint32_t advance(struct path_sweep *sweep) {
    sweep->slot = (sweep->slot + sweep->stride) % sweep->slots;
    return sweep->slot;
}

static bool is_tracked(const struct detector *detector, uint32_t slot) {
    const struct peer *peer = peers_at(&detector->peers, slot);
    return peer != NULL && path_is_tracked(peers_known(&detector->peers, peer));
}

uint32_t path_sweep_next_tracked(struct detector *detector) {
    struct path_sweep *sweep = &detector->paths.sweep;
    if (is_running(sweep) || detector->paths.tracked_count == 0) {
        return ROTATION_NONE;
    }
    if (sweep->slots != detector->peers.capacity) {
        choose_order(detector);
    }
    for (uint32_t tries = 1; !is_tracked(detector, advance(sweep)); tries++) {
        ASSERT(tries < sweep->slots);
    }
    return sweep->slot;
}

void path_sweep_begin(struct detector *detector) {
    struct path_sweep *sweep = &detector->paths.sweep;
    if (!is_running(sweep)) {
        choose_order(detector);
        sweep->remaining = sweep->slots;
        sweep->found = 0;
        sweep->due_ns += SWEEP_GAP_PERIODS * detector->settings.period_ns;
    }
    sweep->credit = SWEEP_CREDIT;
}

static bool needs_spot_checks(const struct detector *detector) {
    const struct paths *paths = &detector->paths;
    return paths->tracked_count > 0 &&
           (local_health_is_poor(&detector->health) || paths->connections.filtered_count > 0);
}

uint64_t path_sweep_deadline(const struct detector *detector) {
    const struct path_sweep *sweep = &detector->paths.sweep;
    if (!is_running(sweep) && !needs_spot_checks(detector)) {
        return TIME_NEVER;
    }
    return time_later(is_running(sweep) ? sweep->due_ns : sweep->spot_check_ns,
                      path_pacing_overloaded_until(detector));
}

static void spot_check(struct detector *detector) {
    struct path_sweep *sweep = &detector->paths.sweep;
    sweep->spot_check_ns = path_pacing_after(detector, detector->settings.period_ns);
    (void)path_checks_begin(detector, path_sweep_next_tracked(detector), CHECK_FOR_PROBE);
}

static void begin_batch(struct detector *detector) {
    struct paths *paths = &detector->paths;
    struct path_sweep *sweep = &paths->sweep;
    const uint32_t batch = min_of(max_of(sweep->found, 1U), (uint32_t)SWEEP_BATCH);
    const uint32_t ticks = sweep->found > 0 ? 1 : SLOW_START_TICKS;
    sweep->due_ns =
        path_pacing_after(detector, ticks * detector->settings.period_ns / PATH_TICKS_PER_PERIOD);
    uint32_t started = 0;
    while (is_running(sweep) && started < batch && paths->checks.count < SWEEP_CHECKS_MAX) {
        const uint32_t slot = advance(sweep);
        /* A sweep that waited for the end of a congestion would only renew it. */
        const bool is_skipped = path_needs_check(detector, slot) &&
                                path_budget_is_queued(detector, peers_at(&detector->peers, slot));
        if (is_skipped || path_checks_begin(detector, slot, CHECK_FOR_SWEEP)) {
            sweep->credit--;
            started++;
        } else if (path_needs_check(detector, slot)) {
            return; /* the budget is exhausted, so this visit does not count */
        }
        sweep->remaining--;
    }
}

void path_sweep_step(struct detector *detector) {
    if (path_sweep_deadline(detector) > detector->now_ns) {
        return;
    }
    if (is_running(&detector->paths.sweep)) {
        begin_batch(detector);
    } else {
        spot_check(detector);
    }
}
