/* core/threads/process_cpus.c - see process_cpus.h. */
#include "core/threads/process_cpus.h"
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static cpu_set_t initial_cpus;

static cpu_set_t cpus_of(pid_t thread) {
    cpu_set_t cpus;
    if (sched_getaffinity(thread, sizeof(cpus), &cpus) != 0) {
        CPU_ZERO(&cpus);
    }
    return cpus;
}

cpu_set_t cpus_of_caller(void) {
    return cpus_of(0);
}

__attribute__((constructor)) static void record_initial_cpus(void) {
    initial_cpus = cpus_of(getpid());
}

/* Runtimes may share a CPU. A thread that a hook has renamed counts as the application's. */
static bool belongs_to_runtime(pid_t thread) {
    static const char *const names[] = {"henge-io\n", "henge-gossip\n", "henge-detect\n",
                                        "henge-offload\n", "henge_maintain\n"};
    char path[64];
    char name[32] = "";
    snprintf(path, sizeof(path), "/proc/self/task/%d/comm", (int)thread);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const bool has_name = read(fd, name, sizeof(name) - 1) > 0;
    close(fd);
    for (size_t i = 0; has_name && i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

struct survey {
    cpu_set_t all, pinned;
};

static void survey_add(struct survey *survey, pid_t thread) {
    const cpu_set_t cpus = cpus_of(thread);
    CPU_OR(&survey->all, &survey->all, &cpus);
    if (CPU_COUNT(&cpus) == 1 && !belongs_to_runtime(thread)) {
        CPU_OR(&survey->pinned, &survey->pinned, &cpus);
    }
}

static struct survey survey_threads(void) {
    struct survey survey = {0};
    DIR *threads = opendir("/proc/self/task");
    survey_add(&survey, 0); /* the caller */
    survey_add(&survey, getpid());
    if (threads == NULL) {
        return survey;
    }
    for (const struct dirent *entry; (entry = readdir(threads)) != NULL;) {
        survey_add(&survey, (pid_t)strtol(entry->d_name, NULL, 10));
    }
    closedir(threads);
    return survey;
}

struct process_cpus process_cpus_read(void) {
    const struct survey survey = survey_threads();
    struct process_cpus process = {.initial = initial_cpus, .main = cpus_of(getpid())};
    cpu_set_t taken;
    /* The main thread's CPUs are preferred, because workers may be on isolated ones. */
    process.in_use = process.main;
    if (CPU_COUNT(&process.main) == 1 && CPU_COUNT(&initial_cpus) > 1) {
        CPU_AND(&process.in_use, &survey.all, &initial_cpus);
    }
    CPU_AND(&taken, &process.in_use, &survey.pinned);
    CPU_XOR(&process.free, &process.in_use, &taken);
    return process;
}
