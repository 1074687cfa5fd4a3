/* pinning.c - gives each worker a CPU, so that it keeps its caches.
 *
 * Worker i gets the i-th CPU on which the process may run. The other threads are not pinned. */
#include "servers/rocks/rocks.h"

#include "servers/frontend/support/log.h"

#include <sched.h>
#include <stdio.h>
#include <string.h>

/* A member with workers for at most half of the CPUs may share the machine with others, which would
 * all choose the same ones. And syncs and compactions need a CPU too. */
static bool suits_machine(uint32_t workers, uint32_t cpus) {
    return workers < cpus && cpus < 2 * workers;
}

bool pinning_configure(struct member *member, char *reason) {
    const char *text = member->settings.pin;
    cpu_set_t *allowed = &member->cpus;
    const uint32_t cpus =
        sched_getaffinity(0, sizeof(*allowed), allowed) == 0 ? (uint32_t)CPU_COUNT(allowed) : 0;
    if (strcmp(text, "auto") == 0) {
        member->pins_workers = suits_machine(member->shards, cpus);
        return true;
    }
    member->pins_workers = strcmp(text, "yes") == 0;
    if (!member->pins_workers && strcmp(text, "no") != 0) {
        snprintf(reason, HENGE_REASON_BYTES, "pin or KV_PIN must be auto, yes or no");
        return false;
    }
    if (member->pins_workers && cpus < member->shards) {
        snprintf(reason, HENGE_REASON_BYTES,
                 "pin = yes needs a CPU for each of the %u workers, but this process may use only "
                 "%u; unset it",
                 member->shards, cpus);
        return false;
    }
    return true;
}

void pinning_apply(const struct member *member) {
    uint32_t pinned = 0;
    for (size_t cpu = 0; member->pins_workers && pinned < member->shards && cpu < CPU_SETSIZE;
         cpu++) {
        if (CPU_ISSET(cpu, &member->cpus)) {
            cpu_set_t one;
            CPU_ZERO(&one);
            CPU_SET(cpu, &one);
            const int error =
                pthread_setaffinity_np(member->workers[pinned++]->thread, sizeof(one), &one);
            if (error != 0) {
                server_log(HENGE_LOG_WARN,
                           "a worker runs unpinned, because it cannot use CPU %zu: %s", cpu,
                           strerror(error));
            }
        }
    }
}
