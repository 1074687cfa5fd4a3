/* base/runtime_clock.h - the clock of a runtime: either the system's monotonic clock, or that of an
 * application that runs henge in its own event loop.
 *
 * The application's loop sets the time. Between iterations the clock advances with the system
 * clock, unless it is simulated, in which case it is frozen. One thread sets it, and any thread may
 * read it. */
#ifndef BASE_RUNTIME_CLOCK_H
#define BASE_RUNTIME_CLOCK_H

#include "base/clock.h"
#include <stdatomic.h>

/* A zeroed struct is the system clock. */
struct runtime_clock {
    bool is_simulated; /* immutable once other threads can see the clock */
    /* The time if it is simulated, and otherwise the offset from the system clock. Relaxed, because
     * it is a standalone value. */
    _Atomic uint64_t base_ns;
};

static inline uint64_t runtime_clock_now(const struct runtime_clock *clock) {
    const uint64_t base_ns =
        atomic_load_explicit((_Atomic uint64_t *)(uintptr_t)&clock->base_ns, memory_order_relaxed);
    return clock->is_simulated ? base_ns : clock_monotonic_ns() + base_ns;
}

static inline void runtime_clock_set(struct runtime_clock *clock, uint64_t now_ns) {
    const uint64_t base_ns = clock->is_simulated ? now_ns : now_ns - clock_monotonic_ns();
    atomic_store_explicit(&clock->base_ns, base_ns, memory_order_relaxed);
}

#endif
