/* cpus.c - see cpus.h. */
#include "replication/admin/replica_server/cpus.h"

struct cpus cpus_allowed(void) {
    struct cpus cpus = {0};
    if (sched_getaffinity(0, sizeof(cpus.set), &cpus.set) == 0) {
        cpus.count = (uint32_t)CPU_COUNT(&cpus.set);
    }
    return cpus;
}

bool cpus_suit_pinning(const struct cpus *cpus, uint32_t workers, uint32_t spare) {
    return workers + spare <= cpus->count && cpus->count < 2 * workers;
}

int cpus_at(const struct cpus *cpus, uint32_t index) {
    uint32_t found = 0;
    for (size_t cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        if (CPU_ISSET(cpu, &cpus->set) && found++ == index) {
            return (int)cpu;
        }
    }
    return -1;
}

int cpus_pin(pthread_t thread, int cpu) {
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET((size_t)cpu, &one);
    return pthread_setaffinity_np(thread, sizeof(one), &one);
}
