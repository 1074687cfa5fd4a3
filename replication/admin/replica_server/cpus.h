/* cpus.h - pins workers to CPUs, so that they keep their caches. kv and rocks compile it too. Any
 * thread. */
#ifndef REPLICATION_ADMIN_REPLICA_SERVER_CPUS_H
#define REPLICATION_ADMIN_REPLICA_SERVER_CPUS_H

#include <pthread.h>
#include <sched.h>
#include <stdint.h>

/* Those on which the calling thread may run. */
struct cpus {
    cpu_set_t set;
    uint32_t count; /* 0 if they are unknown */
};

struct cpus cpus_allowed(void);
/* Returns whether pinning is a good default, given that it must leave `spare` CPUs without a
 * worker. A member with workers for at most half of the CPUs may share the machine with others,
 * which would all choose the same ones. */
bool cpus_suit_pinning(const struct cpus *cpus, uint32_t workers, uint32_t spare);
int cpus_at(const struct cpus *cpus, uint32_t index); /* -1 if there are too few */
int cpus_pin(pthread_t thread, int cpu);              /* returns an errno */

#endif
