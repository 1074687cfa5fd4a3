/* bench/ring/follower_delay.h - how soon forked followers see a change in their publisher's view,
 * and whether they ever misroute while that publisher is killed repeatedly. */
#ifndef BENCH_RING_FOLLOWER_DELAY_H
#define BENCH_RING_FOLLOWER_DELAY_H

#include "bench/common/report.h"

enum {
    FOLLOWER_INTERVAL_MS = 5,
    FOLLOWERS_MAX = 256,
    FOLLOWER_CHANGES_MAX = 10000,
    FOLLOWER_DELAY_ROWS = 4
};

/* Forks, so call it before starting any thread. Returns false if a route was wrong. */
bool follower_delay_measure(const char *path, size_t followers, size_t changes,
                            struct report_row rows_out[FOLLOWER_DELAY_ROWS]);

#endif
