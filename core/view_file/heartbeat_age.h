/* core/view_file/heartbeat_age.h - how old a follower's last heartbeat is.
 *
 * A heartbeat is a wall-clock time, because the file can survive a reboot. But the wall clock can
 * be stepped, so it is consulted only when a heartbeat is loaded, and from then on the age follows
 * a monotonic clock. No I/O. One thread at a time. */
#ifndef CORE_VIEW_FILE_HEARTBEAT_AGE_H
#define CORE_VIEW_FILE_HEARTBEAT_AGE_H

#include "base/min_max.h"
#include <stdint.h>

/* Start with all zero. */
struct heartbeat_age {
    uint64_t heartbeat_ms;
    uint64_t age_ms, wall_ms, monotonic_ms; /* when it was loaded */
};

/* A heartbeat from the future counts as old, so that setting the clock back hides no crash. The
 * limit keeps later sums from overflowing. */
static inline uint64_t heartbeat_distance(uint64_t heartbeat_ms, uint64_t wall_ms) {
    const uint64_t distance = max_of(heartbeat_ms, wall_ms) - min_of(heartbeat_ms, wall_ms);
    return min_of(distance, (uint64_t)INT64_MAX);
}

static inline void heartbeat_age_load(struct heartbeat_age *age, uint64_t heartbeat_ms,
                                      uint64_t wall_ms, uint64_t monotonic_ms) {
    uint64_t age_ms = heartbeat_distance(heartbeat_ms, wall_ms);
    if (age->wall_ms != 0) {
        if (heartbeat_ms == age->heartbeat_ms) {
            return;
        }
        /* The clock may have been stepped after the heartbeat was written. */
        const uint64_t unstepped_ms = age->wall_ms + (monotonic_ms - age->monotonic_ms);
        age_ms = min_of(age_ms, heartbeat_distance(heartbeat_ms, unstepped_ms));
    }
    *age = (struct heartbeat_age){heartbeat_ms, age_ms, wall_ms, monotonic_ms};
}

static inline uint64_t heartbeat_age_at(const struct heartbeat_age *age, uint64_t monotonic_ms) {
    return age->age_ms + (monotonic_ms - age->monotonic_ms);
}

#endif
