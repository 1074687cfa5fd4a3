/* How long a stress loop runs. A busy machine, or a sanitizer that writes a report, can use up any
 * fixed time before the threads have met, so a loop also needs a minimum of work. */
#ifndef TESTS_STRESS_DURATION_H
#define TESTS_STRESS_DURATION_H

#include "base/clock.h"

/* True once `duration_ns` has passed and the work is done, and in any case after a minute. */
static inline bool has_run_enough(uint64_t start_ns, uint64_t duration_ns, bool is_work_done) {
    uint64_t limit_ns = is_work_done ? duration_ns : 60 * NS_PER_S;
    return clock_monotonic_ns() - start_ns >= limit_ns;
}

#endif
