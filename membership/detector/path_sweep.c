/* membership/detector/path_sweep.c - after one broken path, looks for others. See paths.h.
 *
 * Periodic probes would take a thousand periods to visit a thousand members. A sweep visits each
 * peer at most once, and gives up after a series of working paths, so that a single broken one
 * costs the same in a cluster of any size.
 *
 * The first path may have failed by chance or from overload, which a burst of replies would worsen.
 * So a sweep starts slowly, and speeds up with each broken path that it finds. */
#include "membership/detector/detector_internal.h"

#include "base/clock.h"
#include "base/min_max.h"

enum {
    /* If a tenth of the paths are broken, one such series in 800 includes none of them. */
    SWEEP_CREDIT = 64,
    SWEEP_CHECKS_MAX = 32, /* leaves the other checks to hints and probes */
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

void path_sweep_begin(struct detector *detector) {
    struct path_sweep *sweep = &detector->paths.sweep;
    if (!is_running(sweep)) {
        sweep->slots = sweep->remaining = detector->peers.capacity;
        sweep->found = 0;
        sweep->stride = stride_for(sweep->slots);
        sweep->slot = (uint32_t)random_below(&detector->random, sweep->slots);
        sweep->due_ns += SWEEP_GAP_PERIODS * detector->settings.period_ns;
    }
    sweep->credit = SWEEP_CREDIT;
}

uint64_t path_sweep_deadline(const struct paths *paths) {
    return is_running(&paths->sweep) ? time_later(paths->sweep.due_ns, paths->overloaded_until_ns)
                                     : TIME_NEVER;
}

void path_sweep_step(struct detector *detector) {
    struct paths *paths = &detector->paths;
    struct path_sweep *sweep = &paths->sweep;
    if (path_sweep_deadline(paths) > detector->now_ns) {
        return;
    }
    const uint32_t batch = min_of(max_of(sweep->found, 1U), (uint32_t)PATH_BATCH);
    const uint32_t ticks = sweep->found > 0 ? 1 : SLOW_START_TICKS;
    sweep->due_ns = detector->now_ns + ticks * detector->settings.period_ns / PATH_TICKS_PER_PERIOD;
    uint32_t started = 0;
    while (is_running(sweep) && started < batch && paths->checks.count < SWEEP_CHECKS_MAX) {
        sweep->slot = (sweep->slot + sweep->stride) % sweep->slots;
        sweep->remaining--;
        if (path_checks_begin(detector, sweep->slot, CHECK_FOR_SWEEP)) {
            sweep->credit--;
            started++;
        }
    }
}
