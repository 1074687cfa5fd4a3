/* Where a runtime's threads run if the thread that starts it is pinned. Each test has a dedicated
 * process. */
#include "core/runtime/runtime_internal.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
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

static pthread_barrier_t done;

/* Starts a thread of the application, which inherits the caller's mask. */
static pthread_t start_other_thread(void) {
    pthread_t thread;
    cr_assert_eq(pthread_barrier_init(&done, NULL, 2), 0);
    cr_assert_eq(pthread_create(&thread, NULL, wait_at, &done), 0);
    return thread;
}

static void stop_other_thread(pthread_t thread) {
    pthread_barrier_wait(&done);
    cr_assert_eq(pthread_join(thread, NULL), 0);
}

static void allow_both_cpus(pid_t thread) {
    cpu_set_t cpus;
    CPU_ZERO(&cpus);
    CPU_SET(own_cpu, &cpus);
    CPU_SET(other_cpu, &cpus);
    cr_assert_eq(sched_setaffinity(thread, sizeof(cpus), &cpus), 0);
}

Test(pinned_caller, never_moves_from_the_housekeeping_cpu_to_a_workers) {
    find_two_cpus();
    confine_process(own_cpu);
    pin(0, other_cpu);
    const pthread_t worker = start_other_thread();
    pin(0, own_cpu);
    cr_assert_eq(threads_on(other_cpu, "auto"), 0);
    stop_other_thread(worker);
}

Test(pinned_caller, moves_from_a_workers_cpu_to_the_housekeeping_one) {
    find_two_cpus();
    confine_process(other_cpu);
    cr_assert_eq(threads_on(own_cpu, "auto"), 0);
}

Test(pinned_caller, uses_the_cpus_of_unpinned_threads_if_the_main_thread_is_pinned) {
    find_two_cpus();
    confine_process(own_cpu);
    allow_both_cpus(0);
    const pthread_t unpinned = start_other_thread();
    pin(0, own_cpu);
    cr_assert_eq(threads_on(own_cpu, "auto"), 0);
    stop_other_thread(unpinned);
}

Test(pinned_caller, pins_nothing_if_every_cpu_has_a_worker) {
    find_two_cpus();
    confine_process(other_cpu);
    const pthread_t worker = start_other_thread();
    allow_both_cpus(getpid());
    cr_assert_eq(threads_on(own_cpu, "auto"), 4);
    cr_assert_eq(threads_on(other_cpu, "auto"), 4);
    stop_other_thread(worker);
}

Test(pinned_caller, does_not_take_another_runtime_for_a_worker) {
    struct henge_config config = nodes_config("b", 3);
    char name[16] = "";
    find_two_cpus();
    confine_process(own_cpu);
    pin(0, other_cpu);
    struct henge_runtime *first = nodes_runtime(&config);
    allow_both_cpus(0);
    allow_both_cpus(getpid());
    for (int attempt = 0; attempt < 6000 && strncmp(name, "henge", 5) != 0; attempt++) {
        usleep(10000); /* the maintainer names itself once it runs */
        cr_assert_eq(pthread_getname_np(first->maintainer.thread, name, sizeof(name)), 0);
    }
    cr_assert_eq(threads_on(own_cpu, "auto"), 0);
    henge_runtime_destroy(first);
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
