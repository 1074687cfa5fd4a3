/* membership/detector/path_pacing.c - slows the path tracking down on a busy node. See paths.h.
 *
 * Every ping brings a reply, so a node that cannot keep up with its input would add to its own
 * queue, and then mistake the delay for more broken paths. Its *lag* is the longest that a packet
 * or a timer has recently had to wait. A round trip that takes longer than usual counts too, since
 * it reveals the queues in the kernel and at the peers. All intervals between pings grow with the
 * lag. */
#include "membership/detector/detector_internal.h"

#include "base/clock.h"
#include "base/min_max.h"

enum {
    FADE_FACTOR = 8, /* a lag fades linearly, in this many times its length */
    /* A node is overloaded while its lag needs over this long to fade. The lag is capped, so that
     * this ends a period after the last delay. */
    OVERLOAD_PERIODS = 2,
    FADE_PERIODS_MAX = OVERLOAD_PERIODS + 1,
    LAGS_PER_INTERVAL = 4
};

void paths_delayed(struct detector *detector, uint64_t delay_ns) {
    const uint64_t max_ns = FADE_PERIODS_MAX * detector->settings.period_ns / FADE_FACTOR;
    const uint64_t faded_ns = detector->now_ns + FADE_FACTOR * min_of(delay_ns, max_ns);
    detector->paths.lag_faded_ns = time_later(detector->paths.lag_faded_ns, faded_ns);
}

uint64_t path_pacing_after(const struct detector *detector, uint64_t interval_ns) {
    const uint64_t now_ns = detector->now_ns;
    const uint64_t lag_ns =
        (time_later(detector->paths.lag_faded_ns, now_ns) - now_ns) / FADE_FACTOR;
    return now_ns + interval_ns + LAGS_PER_INTERVAL * lag_ns;
}

uint64_t path_pacing_overloaded_until(const struct detector *detector) {
    const uint64_t faded_ns = detector->paths.lag_faded_ns;
    return faded_ns - min_of(faded_ns, OVERLOAD_PERIODS * detector->settings.period_ns);
}
