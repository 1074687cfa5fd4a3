/* bench/cluster/machine.c - the resource usage of the nodes' processes and of the machine, from
 * /proc and the kernel's clocks; see cluster.h. */
#include "bench/cluster/cluster.h"
#include "base/clock.h"
#include "bench/cluster/slowed_clock.h"
#include "bench/cluster/saturation.h"
#include "bench/cluster/suspension.h"
#include <dirent.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum { PATH_BYTES = 320, LINE_BYTES = 256 };

/* One for each slot, or this process alone. The pid is 0 where no daemon runs. */
static uint32_t processes_count(void) {
    return cluster.options.has_processes ? cluster.slots : 1;
}

static pid_t process_at(uint32_t index) {
    return cluster.options.has_processes ? cluster.nodes[index].pid : getpid();
}

/* The rest of the first line that starts with `word`, including its newline; "" if none does. */
static char *text_after(const char *word, const char *path, char line[LINE_BYTES]) {
    FILE *file = fopen(path, "re");
    const size_t length = strlen(word);
    bool is_found = false;
    while (file != NULL && !is_found && fgets(line, LINE_BYTES, file) != NULL) {
        is_found = strncmp(line, word, length) == 0;
    }
    if (file != NULL) {
        fclose(file);
    }
    line[is_found ? LINE_BYTES - 1 : 0] = '\0';
    return is_found ? line + length : line;
}

double process_memory_kib(pid_t pid, enum memory_metric what) {
    static const struct {
        const char *file, *word;
    } sources[] = {[RESIDENT] = {"status", "VmRSS:"},
                   [RESIDENT_MOST] = {"status", "VmHWM:"},
                   [RESIDENT_EXACT] = {"smaps_rollup", "Rss:"},
                   [PRIVATE_DIRTY] = {"smaps_rollup", "Private_Dirty:"},
                   [PRIVATE_CLEAN] = {"smaps_rollup", "Private_Clean:"},
                   [SHARE] = {"smaps_rollup", "Pss:"}};
    char path[PATH_BYTES], line[LINE_BYTES];
    snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, sources[what].file);
    return strtod(text_after(sources[what].word, path, line), NULL);
}

static double local_memory_kib(enum memory_metric what) {
    double sum = 0;
    for (uint32_t i = 0; i < processes_count(); i++) {
        sum += process_memory_kib(process_at(i), what);
    }
    return sum;
}

/* In a container, /proc/meminfo describes the host, so the root cgroup's limit applies too. */
double machine_free_kib(void) {
    static const char *const limits[] = {"/sys/fs/cgroup/memory.max",
                                         "/sys/fs/cgroup/memory/memory.limit_in_bytes"};
    char line[LINE_BYTES];
    double free_kib = strtod(text_after("MemAvailable:", "/proc/meminfo", line), NULL);
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
        const double limit_kib = strtod(text_after("", limits[i], line), NULL) / 1024;
        if (limit_kib > 0 && limit_kib < free_kib) {
            free_kib = limit_kib;
        }
    }
    return free_kib > 0 ? free_kib : HUGE_VAL;
}

static double kib_below_limit(const struct rlimit *limit, const char *usage) {
    char line[LINE_BYTES];
    const double used_kib = strtod(text_after(usage, "/proc/self/status", line), NULL);
    return limit->rlim_cur == RLIM_INFINITY ? HUGE_VAL
                                            : fmax(0, (double)limit->rlim_cur / 1024 - used_kib);
}

double process_free_kib(void) {
    struct rlimit space, data;
    if (getrlimit(RLIMIT_AS, &space) != 0 || getrlimit(RLIMIT_DATA, &data) != 0) {
        return HUGE_VAL;
    }
    return fmin(kib_below_limit(&space, "VmSize:"), kib_below_limit(&data, "VmData:"));
}

static uint64_t clock_ns(clockid_t clock) {
    struct timespec now = {0, 0};
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

/* The CPU time of the children that have exited and been reaped. */
static uint64_t ended_cpu_ns(void) {
    struct rusage ended;
    if (getrusage(RUSAGE_CHILDREN, &ended) != 0) {
        return 0;
    }
    return (uint64_t)(ended.ru_utime.tv_sec + ended.ru_stime.tv_sec) * NS_PER_S +
           (uint64_t)(ended.ru_utime.tv_usec + ended.ru_stime.tv_usec) * NS_PER_US;
}

static uint64_t local_cpu_ns(void) {
    if (!cluster.options.has_processes) {
        const uint64_t own_ns =
            clock_ns(CLOCK_THREAD_CPUTIME_ID) + slowed_clock_cpu_ns() + suspension_cpu_ns();
        const uint64_t all_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
        return all_ns > own_ns ? all_ns - own_ns : 0; /* the clocks tick in different steps */
    }
    clockid_t clock;
    uint64_t sum_ns = ended_cpu_ns();
    for (uint32_t slot = 0; slot < cluster.slots; slot++) {
        const pid_t pid = cluster.nodes[slot].pid;
        sum_ns += pid > 0 && clock_getcpuclockid(pid, &clock) == 0 ? clock_ns(clock) : 0;
    }
    return sum_ns;
}

/* Of the threads of one process that have this name. */
static uint64_t process_threads_cpu_ns(pid_t pid, const char *name) {
    char path[PATH_BYTES], line[LINE_BYTES];
    uint64_t sum_ns = 0;
    snprintf(path, sizeof(path), "/proc/%d/task", (int)pid);
    DIR *tasks = opendir(path);
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread reads this stream */
    for (struct dirent *task; tasks != NULL && (task = readdir(tasks)) != NULL;) {
        snprintf(path, sizeof(path), "/proc/%d/task/%s/comm", (int)pid, task->d_name);
        if (strcmp(text_after(name, path, line), "\n") == 0) {
            snprintf(path, sizeof(path), "/proc/%d/task/%s/schedstat", (int)pid, task->d_name);
            sum_ns += strtoull(text_after("", path, line), NULL, 10);
        }
    }
    if (tasks != NULL) {
        closedir(tasks);
    }
    return sum_ns;
}

static uint64_t local_threads_cpu_ns(const char *name) {
    uint64_t sum_ns = 0;
    for (uint32_t i = 0; i < processes_count(); i++) {
        sum_ns += process_threads_cpu_ns(process_at(i), name);
    }
    return sum_ns;
}

static double local_busy_s(void) {
    enum { USER, NICE, SYSTEM, IDLE, WAIT, IRQ, SOFT_IRQ, COUNT };
    uint64_t ticks[COUNT];
    char line[LINE_BYTES], *at = text_after("cpu ", "/proc/stat", line);
    for (int i = 0; i < COUNT; i++) {
        ticks[i] = strtoull(at, &at, 10);
    }
    const uint64_t busy = ticks[USER] + ticks[NICE] + ticks[SYSTEM] + ticks[IRQ] + ticks[SOFT_IRQ];
    return (double)busy / (double)sysconf(_SC_CLK_TCK);
}

double resource_read(const struct resource *resource) {
    switch (resource->kind) {
    case RESOURCE_MEMORY_KIB:
        return local_memory_kib(resource->memory);
    case RESOURCE_CPU_NS:
        return (double)local_cpu_ns();
    case RESOURCE_THREADS_CPU_NS:
        return (double)local_threads_cpu_ns(resource->thread);
    case RESOURCE_SATURATION:
        return saturation_sample();
    case RESOURCE_SUSPENDED_S:
        return suspension_take_s();
    case RESOURCE_MACHINE_BUSY_S:
        return local_busy_s();
    case RESOURCE_MACHINE_CPUS:
        return (double)sysconf(_SC_NPROCESSORS_ONLN);
    }
    return 0;
}

static double total_of(struct resource resource) {
    return cluster.sum_over_ranks != NULL ? cluster.sum_over_ranks(&resource)
                                          : resource_read(&resource);
}

double memory_kib(enum memory_metric what) {
    return total_of((struct resource){.kind = RESOURCE_MEMORY_KIB, .memory = what});
}

uint64_t cpu_ns(void) {
    return (uint64_t)total_of((struct resource){.kind = RESOURCE_CPU_NS});
}

uint64_t threads_cpu_ns(const char *name) {
    struct resource resource = {.kind = RESOURCE_THREADS_CPU_NS};
    snprintf(resource.thread, sizeof(resource.thread), "%s", name);
    return (uint64_t)total_of(resource);
}

double machine_busy_s(void) {
    return total_of((struct resource){.kind = RESOURCE_MACHINE_BUSY_S});
}

bool any_rank_is_saturated(void) {
    return total_of((struct resource){.kind = RESOURCE_SATURATION}) > 0;
}

double longest_suspension_s(void) {
    return total_of((struct resource){.kind = RESOURCE_SUSPENDED_S});
}

double machine_cpus(void) {
    return total_of((struct resource){.kind = RESOURCE_MACHINE_CPUS});
}
