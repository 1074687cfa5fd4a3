/* core/threads/affinity.h - which CPU each thread of a runtime runs on.
 *
 * On a machine with few CPUs, the threads of a runtime share one, because waking a thread on
 * another CPU costs ten times as much and an idle cluster does little else. But a thousand nodes
 * that join concurrently need every CPU. A thread that has used a quarter of a CPU for 50 ms may
 * therefore run anywhere, until it has used less than a tenth for a second.
 *
 * Another process may take over a thread's CPU, for example with a real-time poller. A starved
 * thread is unpinned like a busy one, and is later pinned to the CPU that the kernel has found for
 * it. All of this applies only to `affinity = auto`, and ends once a thread hook or an operator
 * changes the thread's mask.
 *
 * The threads normally use the caller's CPUs. A caller with a single CPU, however, suggests that
 * the application pins its workers, which may poll and never yield. The threads then use the CPUs
 * to which it has pinned nothing. If there are none, they run wherever the main thread may: on a
 * housekeeping CPU, on the only CPU of a confined process, or unpinned. */
#ifndef CORE_THREADS_AFFINITY_H
#define CORE_THREADS_AFFINITY_H

#include "base/clock.h"
#include "core/threads/starvation.h"
#include <sched.h>
#include <stdint.h>

#define CPU_LOAD_INTERVAL_NS (50 * NS_PER_MS)
enum { CPU_LOAD_BUSY_PERCENT = 25, CPU_LOAD_IDLE_PERCENT = 10, CPU_LOAD_IDLE_INTERVALS = 20 };

/* How busy a thread is. */
struct cpu_load {
    uint64_t since_ns;       /* the last measurement; 0: none */
    uint64_t used_ns;        /* CPU time until then */
    uint32_t idle_intervals; /* consecutive intervals with a low load */
    bool is_busy;
};

/* Owned by its thread once that has started. */
struct thread_affinity {
    int cpu;           /* -1: not pinned */
    bool is_shared;    /* with the runtime's other threads, while their load is low */
    cpu_set_t allowed; /* the CPUs that the thread may use; empty: those that it inherits */
    cpu_set_t applied; /* its mask after henge last changed that */
    bool is_displaced; /* it has starved on `cpu`, and must not return there */
    struct cpu_load load;
    struct starvation_watch starvation;
};

/* Finds the CPUs for threads that the caller starts, unless the setting names theirs. Returns false
 * if those are the caller's own, which a new thread inherits. The set is empty if it is unknown. */
bool affinity_usable_cpus(const char *setting, cpu_set_t *cpus_out);

/* Fills cpus_out[count] from the setting, with -1 for a thread that is not pinned. Returns false if
 * the setting names a CPU that this process may not use.
 *
 *     "none"   No pinning: the threads inherit the caller's mask.
 *     "auto"   One CPU per thread if at least four are available, and otherwise one for all.
 *              The runtimes of one process take consecutive CPUs.
 *     "0,2,4"  These CPUs, starting with io. The last is repeated if the list is too short. */
bool affinity_choose(const char *setting, uint32_t count, int *cpus_out);
/* Returns the initial state of a thread for which affinity_choose has chosen `cpu`. */
struct thread_affinity affinity_of(const char *setting, int cpu);

/* Pins the calling thread. Returns false if the kernel refuses. */
bool affinity_begin(struct thread_affinity *affinity);
/* Called in each loop iteration. Lets the thread leave a shared CPU while it is busy, and any CPU
 * on which it starves. Returns true in the latter case. */
bool affinity_adapt(struct thread_affinity *affinity, uint64_t now_ns);
/* Called before the thread exits. */
void affinity_end(struct thread_affinity *affinity);

/* The state machine behind affinity_adapt. Reading the CPU time in every iteration would cost too
 * much. */
static inline bool cpu_load_is_due(const struct cpu_load *load, uint64_t now_ns) {
    return now_ns - load->since_ns >= CPU_LOAD_INTERVAL_NS;
}
/* used_ns is the thread's total CPU time. Returns true if is_busy has changed. */
bool cpu_load_update(struct cpu_load *load, uint64_t now_ns, uint64_t used_ns);

#endif
