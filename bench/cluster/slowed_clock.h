/* bench/cluster/slowed_clock.h - a clock that waits for the nodes while the CPUs are saturated.
 *
 * In real time, nodes that share too few CPUs miss their deadlines, and the resulting retries and
 * suspicions add to the load. The slowed clock breaks that feedback. It runs at the speed of real
 * time, but stops SLOWED_CLOCK_LEAD_NS after the moment at which any watched thread was last idle.
 * A thread that is waiting for a CPU is not idle, so the clock also waits for other processes.
 *
 * The executable is linked with --wrap=clock_gettime, so the library needs no support for this, and
 * every clock but those of CPU time is slowed. The kernel's timers are not: a relative sleep may
 * return early, and an absolute deadline must never be passed to the kernel.
 *
 * The clock never goes backwards or jumps. One thread starts and stops it, and any thread may call
 * the other functions. */
#ifndef BENCH_CLUSTER_SLOWED_CLOCK_H
#define BENCH_CLUSTER_SLOWED_CLOCK_H

#include "base/clock.h"
#include "henge/runtime.h"

/* Bounds the queueing delay of a packet, so it must be well below any probe timeout. A shorter lead
 * would leave CPUs idle while the runtimes wait for each other. */
#define SLOWED_CLOCK_LEAD_NS (10 * NS_PER_MS)

/* Call it at most once, before any runtime starts. Returns 0 or an errno value. */
int slowed_clock_start(void);
/* Lets the clock continue in real time from its current value. Does nothing unless it is active. */
void slowed_clock_stop(void);
bool slowed_clock_is_active(void);

/* The clock watches a thread between these hooks. They do nothing unless it is active. */
extern const struct henge_thread_hooks slowed_clock_hooks;

/* While it is held, the clock waits as it does for a busy thread. */
void slowed_clock_hold(bool is_held);

/* The CPU time that pacing the clock has taken so far. */
uint64_t slowed_clock_cpu_ns(void);

/* The kernel's CLOCK_MONOTONIC. */
uint64_t real_clock_ns(void);
/* Its CLOCK_BOOTTIME, which also counts while the machine sleeps. */
uint64_t real_boot_clock_ns(void);

#endif
