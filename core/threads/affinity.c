/* core/threads/affinity.c - see affinity.h. */
#include "core/threads/affinity.h"
#include "base/hash.h"
#include "base/random.h"
#include "core/threads/process_cpus.h"
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { CPUS_FOR_ONE_EACH = 4 };

static int nth_cpu(const cpu_set_t *allowed, uint32_t index) {
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        if (CPU_ISSET((size_t)cpu, allowed) && index-- == 0) {
            return cpu;
        }
    }
    return -1;
}

struct usable_cpus {
    cpu_set_t set;
    bool may_pin; /* false if workers are pinned to all of them */
};

static struct usable_cpus find_usable_cpus(void) {
    const cpu_set_t own = cpus_of_caller();
    if (CPU_COUNT(&own) != 1) {
        return (struct usable_cpus){own, true};
    }
    const struct process_cpus process = process_cpus_read();
    return CPU_COUNT(&process.free) > 0
               ? (struct usable_cpus){process.free, true}
               : (struct usable_cpus){process.main, CPU_COUNT(&process.main) == 1};
}

bool affinity_usable_cpus(const char *setting, cpu_set_t *cpus_out) {
    const cpu_set_t own = cpus_of_caller();
    *cpus_out = strcmp(setting, "none") == 0 ? own : find_usable_cpus().set;
    return !CPU_EQUAL(cpus_out, &own);
}

/* Returns the first CPU index for this process. Processes do not coordinate, so each starts at a
 * random CPU. The process ID alone is not enough, because in containers every daemon has ID 1. It
 * is only the fallback if no random bytes are available. */
static uint32_t process_start(void) {
    /* 0 until it has been chosen. A forked child inherits it, but has a different process ID. */
    static _Atomic uint64_t drawn;
    uint64_t number = 0;
    uint64_t fresh;
    if (atomic_load_explicit(&drawn, memory_order_relaxed) == 0 &&
        random_from_system(&fresh, sizeof(fresh))) {
        /* If two threads draw concurrently, the first one wins. */
        (void)atomic_compare_exchange_strong_explicit(&drawn, &number, fresh, memory_order_relaxed,
                                                      memory_order_relaxed);
    }
    number = atomic_load_explicit(&drawn, memory_order_relaxed);
    return (uint32_t)hash64_pair((uint64_t)getpid(), number);
}

static void choose_auto(const cpu_set_t *allowed, uint32_t count, int *cpus) {
    static _Atomic uint32_t taken; /* CPUs taken by this process's runtimes, consecutively */
    const uint32_t usable = (uint32_t)CPU_COUNT(allowed);
    const bool has_one_each = usable >= CPUS_FOR_ONE_EACH;
    const uint32_t before =
        atomic_fetch_add_explicit(&taken, has_one_each ? count : 1, memory_order_relaxed);
    const uint64_t first = process_start() + (uint64_t)before;
    for (uint32_t index = 0; index < count; index++) {
        const uint64_t at = first + (has_one_each ? index : 0);
        cpus[index] = usable > 0 ? nth_cpu(allowed, (uint32_t)(at % usable)) : -1;
    }
}

static bool choose_listed(const char *setting, const cpu_set_t *allowed, uint32_t count,
                          int *cpus) {
    const char *at = setting;
    for (uint32_t index = 0; index < count; index++) {
        char *end;
        long cpu = strtol(at, &end, 10);
        if (end == at || cpu < 0 || cpu >= CPU_SETSIZE || !CPU_ISSET((size_t)cpu, allowed)) {
            return false;
        }
        cpus[index] = (int)cpu;
        at = *end == ',' ? end + 1 : at;
    }
    return true;
}

static bool is_auto(const char *setting) {
    return setting[0] == '\0' || strcmp(setting, "auto") == 0;
}

bool affinity_choose(const char *setting, uint32_t count, int *cpus) {
    for (uint32_t index = 0; index < count; index++) {
        cpus[index] = -1;
    }
    if (strcmp(setting, "none") == 0) {
        return true;
    }
    if (is_auto(setting)) {
        const struct usable_cpus usable = find_usable_cpus();
        if (usable.may_pin) {
            choose_auto(&usable.set, count, cpus);
        }
        return true;
    }
    const struct process_cpus process = process_cpus_read();
    cpu_set_t allowed = cpus_of_caller();
    /* An application that pins all of its threads may have left a CPU free for henge. */
    if (CPU_COUNT(&allowed) == 1) {
        CPU_OR(&allowed, &allowed, &process.initial);
    }
    CPU_OR(&allowed, &allowed, &process.in_use);
    return choose_listed(setting, &allowed, count, cpus);
}

struct thread_affinity affinity_of(const char *setting, int cpu) {
    struct thread_affinity affinity = {.cpu = cpu};
    if (is_auto(setting)) {
        affinity.allowed = find_usable_cpus().set;
        const int usable = CPU_COUNT(&affinity.allowed);
        affinity.is_shared = cpu >= 0 && usable > 1 && usable < CPUS_FOR_ONE_EACH;
    }
    return affinity;
}

static bool apply(struct thread_affinity *affinity, const cpu_set_t *cpus) {
    const bool is_applied = pthread_setaffinity_np(pthread_self(), sizeof(*cpus), cpus) == 0;
    affinity->applied = cpus_of_caller();
    return is_applied;
}

static bool pin(struct thread_affinity *affinity) {
    cpu_set_t set;
    CPU_ZERO(&set);
    CPU_SET((size_t)affinity->cpu, &set);
    return apply(affinity, &set);
}

static bool unpin(struct thread_affinity *affinity) {
    return apply(affinity, &affinity->allowed);
}

static bool is_overridden(const struct thread_affinity *affinity) {
    const cpu_set_t cpus = cpus_of_caller();
    return !CPU_EQUAL(&cpus, &affinity->applied);
}

bool affinity_begin(struct thread_affinity *affinity) {
    if (affinity->cpu < 0 && CPU_COUNT(&affinity->allowed) > 0) {
        (void)unpin(affinity); /* it has inherited the mask of a pinned caller */
    }
    if (affinity->cpu >= 0 && CPU_COUNT(&affinity->allowed) > 1) {
        starvation_open(&affinity->starvation);
    }
    return affinity->cpu < 0 || pin(affinity);
}

void affinity_end(struct thread_affinity *affinity) {
    starvation_close(&affinity->starvation);
}

bool cpu_load_update(struct cpu_load *load, uint64_t now_ns, uint64_t used_ns) {
    const bool was_busy = load->is_busy;
    const bool is_first = load->since_ns == 0;
    const uint64_t percent = (used_ns - load->used_ns) * 100 / (now_ns - load->since_ns);
    load->since_ns = now_ns;
    load->used_ns = used_ns;
    if (is_first) {
        return false;
    }
    load->idle_intervals = percent < CPU_LOAD_IDLE_PERCENT ? load->idle_intervals + 1 : 0;
    load->is_busy = was_busy ? load->idle_intervals < CPU_LOAD_IDLE_INTERVALS
                             : percent >= CPU_LOAD_BUSY_PERCENT;
    return load->is_busy != was_busy;
}

static void follow_load(struct thread_affinity *affinity, uint64_t now_ns) {
    struct cpu_load *load = &affinity->load;
    if (!affinity->is_shared || !cpu_load_is_due(load, now_ns) ||
        !cpu_load_update(load, now_ns, clock_thread_cpu_ns()) || is_overridden(affinity)) {
        return;
    }
    if (load->is_busy) {
        (void)unpin(affinity);
        return;
    }
    const int cpu = affinity->is_displaced ? sched_getcpu() : affinity->cpu;
    if (cpu >= 0) {
        affinity->cpu = cpu;
        affinity->is_displaced = false;
        (void)pin(affinity);
    }
}

bool affinity_adapt(struct thread_affinity *affinity, uint64_t now_ns) {
    follow_load(affinity, now_ns);
    if (!starvation_check(&affinity->starvation, now_ns) || is_overridden(affinity)) {
        return false;
    }
    const bool was_pinned = CPU_COUNT(&affinity->applied) == 1;
    affinity->is_displaced = true;
    affinity->is_shared = true; /* its next CPU may be that of another thread of the runtime */
    affinity->load = (struct cpu_load){.is_busy = true};
    return was_pinned && unpin(affinity);
}
