/* core/threads/process_cpus.h - how the application has divided its CPUs among its threads.
 *
 * Linux has an affinity mask for each thread, but none for the process, so this reads them all.
 * Without /proc, only the caller and the main thread are known. A set is empty if it cannot be
 * read. Any thread. */
#ifndef CORE_THREADS_PROCESS_CPUS_H
#define CORE_THREADS_PROCESS_CPUS_H

#include <sched.h>

struct process_cpus {
    cpu_set_t initial; /* from taskset, systemd or a cpuset, before any thread was pinned */
    cpu_set_t main;    /* the main thread's */
    cpu_set_t in_use;  /* the main thread's or, if that is pinned, those of all threads */
    cpu_set_t free;    /* those of in_use to which the application has pinned no thread */
};

cpu_set_t cpus_of_caller(void);
struct process_cpus process_cpus_read(void);

#endif
