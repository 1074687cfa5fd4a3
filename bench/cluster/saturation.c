/* bench/cluster/saturation.c - see saturation.h. */
#include "bench/cluster/saturation.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/slowed_clock.h"
#include <glob.h>
#include <string.h>
#include <unistd.h>

enum {
    RUNNABLE_PERCENT = 90,
    WAITING_PERCENT = 25,
    DAEMONS_SAMPLED = 8, /* all daemons share the CPUs, so a few are representative */
    THREADS_MAX = 4 * RUNTIMES_MAX,
    TEXT_BYTES = 96
};

struct thread_times {
    long id;
    uint64_t running_ns, waiting_ns;
};

struct snapshot {
    uint64_t at_ns;
    size_t count;
    struct thread_times threads[THREADS_MAX];
};

static bool line_read(const char *directory, const char *name, char line[TEXT_BYTES]) {
    char path[TEXT_BYTES];
    snprintf(path, sizeof(path), "%s/%s", directory, name);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    const bool is_read = fgets(line, TEXT_BYTES, file) != NULL;
    fclose(file);
    return is_read;
}

bool saturation_is_measurable(void) {
    char line[TEXT_BYTES];
    return line_read("/proc/self", "schedstat", line) && strcmp(line, "0 0 0\n") != 0;
}

static bool is_runtime_thread(const char *task) {
    char name[TEXT_BYTES];
    return line_read(task, "comm", name) &&
           (strcmp(name, "henge-io\n") == 0 || strcmp(name, "henge-gossip\n") == 0 ||
            strcmp(name, "henge-detect\n") == 0);
}

static void process_read(pid_t pid, struct snapshot *snapshot) {
    char text[TEXT_BYTES], *rest;
    glob_t tasks;
    snprintf(text, sizeof(text), "/proc/%d/task/*", (int)pid);
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): only tilde expansion is unsafe */
    if (glob(text, GLOB_NOSORT, NULL, &tasks) != 0) {
        return;
    }
    for (size_t i = 0; i < tasks.gl_pathc && snapshot->count < THREADS_MAX; i++) {
        const char *task = tasks.gl_pathv[i];
        if (is_runtime_thread(task) && line_read(task, "schedstat", text)) {
            struct thread_times *thread = &snapshot->threads[snapshot->count++];
            thread->id = strtol(strrchr(task, '/') + 1, NULL, 10);
            thread->running_ns = strtoull(text, &rest, 10);
            thread->waiting_ns = strtoull(rest, NULL, 10);
        }
    }
    globfree(&tasks);
}

static bool is_limited(const struct thread_times *thread, const struct snapshot *before,
                       uint64_t elapsed_ns) {
    for (size_t i = 0; i < before->count; i++) {
        if (before->threads[i].id == thread->id) {
            const uint64_t running_ns = thread->running_ns - before->threads[i].running_ns;
            const uint64_t waiting_ns = thread->waiting_ns - before->threads[i].waiting_ns;
            return 100 * (running_ns + waiting_ns) >= RUNNABLE_PERCENT * elapsed_ns ||
                   100 * waiting_ns >= WAITING_PERCENT * elapsed_ns;
        }
    }
    return false;
}

bool saturation_sample(void) {
    static struct snapshot before;
    struct snapshot now = {.at_ns = real_clock_ns()};
    bool is_saturated = false;
    if (cluster.options.has_processes) {
        for (uint32_t slot = 0; slot < DAEMONS_SAMPLED && slot < cluster.slots; slot++) {
            process_read(cluster.nodes[slot].pid, &now);
        }
    } else {
        process_read(getpid(), &now);
    }
    for (size_t i = 0; i < now.count; i++) {
        is_saturated |= is_limited(&now.threads[i], &before, now.at_ns - before.at_ns);
    }
    before = now;
    return is_saturated;
}
