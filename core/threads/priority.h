/* core/threads/priority.h - reduces a thread's scheduling latency when all CPUs are busy.
 *
 * Linux prefers the thread whose time slice ends first (EEVDF). A thread that requests short slices
 * runs sooner after a wake-up, without getting more CPU time. This needs no privilege. It works
 * from Linux 6.12, and earlier kernels ignore it.
 *
 * A thread that has just used its share may not run immediately. It becomes eligible microseconds
 * later, but Linux notices that only at the next tick, which may be 4 ms away, and a probe involves
 * several such wake-ups. Busy threads therefore prompt the kernel to reschedule sooner. A real-time
 * thread never waits. */
#ifndef CORE_THREADS_PRIORITY_H
#define CORE_THREADS_PRIORITY_H

#include "base/clock.h"
#include <stdint.h>

/* The shortest slice that Linux accepts. A probe takes a tenth of it. */
#define TIME_SLICE_NS (100 * NS_PER_US)

/* Applies to the calling thread, if it has the normal scheduling policy. The kernel may refuse. */
void time_slice_shorten(void);
/* Returns the calling thread's slice, or 0 if the kernel does not report it. */
uint64_t time_slice_get(void);
/* Lets an eligible thread preempt the caller. A thread that may keep its CPU busy calls this in
 * each loop iteration. It makes at most one system call per TIME_SLICE_NS / 4, and returns true if
 * it did. *last_ns starts at 0. */
bool time_slice_check(uint64_t *last_ns, uint64_t now_ns);
/* Gives the calling thread a real-time priority (SCHED_RR). Returns false if that is not
 * permitted. */
bool priority_set_realtime(uint32_t priority);

#endif
