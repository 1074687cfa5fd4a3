/* bench/cluster/suspension.h - measures for how long this process or a child was suspended.
 *
 * A pause, as from Ctrl-Z, a job scheduler or a paused container, would pass for the time that the
 * nodes took. Only some of those causes send a signal, so a monitor thread sleeps for short
 * intervals and checks how late it wakes. Waiting for a CPU does not count: see saturation.h.
 * The monitor also looks for children that a signal has stopped. One thread calls the functions. */
#ifndef BENCH_CLUSTER_SUSPENSION_H
#define BENCH_CLUSTER_SUSPENSION_H

#include <stdint.h>

/* Starts the monitor, which runs until the process exits. False, with the reason on stderr. */
bool suspension_open(void);
/* Returns the seconds of suspension since the previous call, including one that has just ended. */
double suspension_take_s(void);
/* The CPU time that the monitor has taken so far. */
uint64_t suspension_cpu_ns(void);

#endif
