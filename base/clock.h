/* base/clock.h - time units and system clocks.
 *
 * Only the runtime, the services, io and the executables read clocks. Protocol code takes the time
 * as a parameter, now_ns, so that the simulator can run it in virtual time. Any thread. */
#ifndef BASE_CLOCK_H
#define BASE_CLOCK_H

#include "base/min_max.h"
#include <stdint.h>

#define NS_PER_US UINT64_C(1000)
#define NS_PER_MS UINT64_C(1000000)
#define NS_PER_S UINT64_C(1000000000)
#define TIME_NEVER UINT64_MAX /* no deadline */

/* These compare points in time. For durations and other numbers, use min_of and max_of. */
static inline uint64_t time_earlier(uint64_t one, uint64_t other) {
    return min_of(one, other);
}

static inline uint64_t time_later(uint64_t one, uint64_t other) {
    return max_of(one, other);
}

uint64_t clock_monotonic_ns(void);  /* for all deadlines */
uint64_t clock_boot_ns(void);       /* also counts while the machine is suspended */
uint64_t clock_thread_cpu_ns(void); /* costs a system call, unlike the others */
uint64_t clock_wall_ms(void);       /* only for generations and event timestamps */

#endif
