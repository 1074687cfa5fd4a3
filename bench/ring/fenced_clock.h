/* bench/ring/fenced_clock.h - a clock for timing a single short call. */
#ifndef BENCH_RING_FENCED_CLOCK_H
#define BENCH_RING_FENCED_CLOCK_H

#include "base/clock.h"

/* Reading the clock waits for earlier instructions, and the fence holds back later ones. */
static inline uint64_t fenced_now_ns(void) {
    const uint64_t now_ns = clock_monotonic_ns();
#ifdef __x86_64__
    __asm__ volatile("lfence" : : : "memory");
#endif
    return now_ns;
}

#endif
