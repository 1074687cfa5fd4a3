/* Where a runtime's threads run if the thread that starts it is pinned. Each test has a dedicated
 * process. */
#include "core/runtime/runtime_internal.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static size_t own_cpu, other_cpu;

static void find_two_cpus(void) {
    cpu_set_t cpus;
    cr_assert_eq(sched_getaffinity(0, sizeof(cpus), &cpus), 0);
    if (CPU_COUNT(&cpus) < 2) {
        cr_skip_test("needs two CPUs");
    }
    for (size_t cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        if (CPU_ISSET(cpu, &cpus)) {
            other_cpu = own_cpu;
            own_cpu = cpu;
        }
    }
}

static void pin(pid_t thread, size_t cpu) {
    cpu_set_t cpus;
    CPU_ZERO(&cpus);
    CPU_SET(cpu, &cpus);
    (void)sched_setaffinity(thread, sizeof(cpus), &cpus);
}

/* Like `taskset --all-tasks`. The test framework has threads too. */
static void confine_process(size_t cpu) {
    DIR *threads = opendir("/proc/self/task");
    if (threads == NULL) {
        cr_skip_test("needs /proc");
        return;
    }
    for (const struct dirent *entry; (entry = readdir(threads)) != NULL;) {
        pin((pid_t)strtol(entry->d_name, NULL, 10), cpu);
    }
    closedir(threads);
}

static bool may_run_on(pthread_t thread, size_t cpu) {
    cpu_set_t cpus;
    cr_assert_eq(pthread_getaffinity_np(thread, sizeof(cpus), &cpus), 0);
    return CPU_ISSET(cpu, &cpus);
}

static void *run_worker(void *config) {
    pin(0, own_cpu);
    return nodes_runtime(config);
}

/* Starts a runtime from a worker on own_cpu. Returns how many of its four threads may use `cpu`. */
static unsigned threads_on(size_t cpu, const char *affinity) {
    struct henge_config config = nodes_config("a", 3);
    pthread_t worker;
    void *result;
    cr_assert_eq(henge_config_set(&config, "affinity", affinity, NULL, 0), HENGE_OK);
    cr_assert_eq(pthread_create(&worker, NULL, run_worker, &config), 0);
    cr_assert_eq(pthread_join(worker, &result), 0);
    struct henge_runtime *runtime = result;
    unsigned count = may_run_on(runtime->maintainer.thread, cpu);
    for (uint32_t i = 0; i < runtime->threads.count; i++) {
        count += may_run_on(runtime->threads.threads[i].thread, cpu);
    }
    henge_runtime_destroy(runtime);
    return count;
}

TestSuite(pinned_caller, .timeout = 120);

Test(pinned_caller, keeps_its_cpu_to_itself) {
    find_two_cpus();
    cr_assert_eq(threads_on(own_cpu, "auto"), 0);
    cr_assert_eq(threads_on(other_cpu, "none"), 0, "they inherit the caller's mask");
}

static void *wait_at(void *barrier) {
    pthread_barrier_wait(barrier);
    return NULL;
}

Test(pinned_caller, uses_the_cpus_of_other_workers_if_the_main_thread_is_pinned) {
    pthread_barrier_t done;
    pthread_t other;
    find_two_cpus();
    confine_process(own_cpu);
    cr_assert_eq(pthread_barrier_init(&done, NULL, 2), 0);
    pin(0, other_cpu); /* for the new thread to inherit */
    cr_assert_eq(pthread_create(&other, NULL, wait_at, &done), 0);
    pin(0, own_cpu);
    cr_assert_eq(threads_on(other_cpu, "auto"), 4);
    pthread_barrier_wait(&done);
    cr_assert_eq(pthread_join(other, NULL), 0);
}

Test(pinned_caller, may_name_a_cpu_that_no_thread_uses) {
    char list[HENGE_AFFINITY_BYTES];
    find_two_cpus();
    confine_process(own_cpu);
    const int cpu = (int)other_cpu;
    snprintf(list, sizeof(list), "%d,%d,%d", cpu, cpu, cpu);
    cr_assert_eq(threads_on(other_cpu, list), 4);
}

Test(pinned_caller, does_not_leave_a_confined_process) {
    find_two_cpus();
    confine_process(own_cpu);
    cr_assert_eq(threads_on(other_cpu, "auto"), 0);
}
