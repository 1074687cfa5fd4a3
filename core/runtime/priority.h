/* core/runtime/priority.h - how soon a thread gets a CPU when others keep all of them busy.
 *
 * Linux prefers the thread whose time slice ends first (EEVDF). One that asks for short slices runs
 * sooner after a wake-up, and gets no more CPU time than before. It needs no privilege. Since Linux
 * 6.12; earlier kernels ignore it. Now and then it still waits for the next tick of the kernel; a
 * real-time thread never does. */
#ifndef CORE_RUNTIME_PRIORITY_H
#define CORE_RUNTIME_PRIORITY_H

#include "core/base/clock.h"
#include <stdbool.h>
#include <stdint.h>

/* The shortest that Linux accepts. A probe takes a tenth of it. */
#define TIME_SLICE_NS (100 * NS_PER_US)

/* For the calling thread, if its policy is the normal one. The kernel may refuse. */
void time_slice_shorten(void);
/* Of the calling thread. 0: the kernel does not say. */
uint64_t time_slice_get(void);
/* Makes the calling thread a real-time one (SCHED_RR). False: the process may not. */
bool priority_set_realtime(uint32_t priority);

#endif
