/* A pinned thread whose CPU is taken. A real-time poller would need privileges and stall other
 * tests, so the thread gets the lowest priority instead, and ordinary threads poll. */
#include "core/threads/affinity.h"
#include "core/threads/process_cpus.h"
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

enum { POLLERS = 4, CHECKS_MAX = 30 };

static struct thread_affinity affinity;
static int first_cpu, second_cpu;
static atomic_bool is_over;
static bool has_starved, has_left;
static cpu_set_t cpus_after_starving, cpus_when_idle;

static void find_two_cpus(void) {
    const cpu_set_t cpus = cpus_of_caller();
    if (CPU_COUNT(&cpus) < 2) {
        cr_skip_test("needs two CPUs");
    }
    if (access("/proc/thread-self/schedstat", R_OK) != 0) {
        cr_skip_test("needs schedstat");
    }
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        if (CPU_ISSET((size_t)cpu, &cpus)) {
            first_cpu = second_cpu;
            second_cpu = cpu;
        }
    }
}

static void move_to_first_cpu(void) {
    struct thread_affinity own = {.cpu = first_cpu};
    (void)affinity_begin(&own);
}

static void *run_poller(void *unused) {
    move_to_first_cpu();
    while (!is_over) {
    }
    return unused;
}

static void starve(void) {
    const struct sched_param lowest = {0};
    const uint64_t end_ns = clock_monotonic_ns() + CHECKS_MAX * STARVATION_INTERVAL_NS;
    struct starvation_watch watch;
    (void)pthread_setschedparam(pthread_self(), SCHED_IDLE, &lowest);
    starvation_open(&watch);
    while (!has_starved && clock_monotonic_ns() < end_ns) {
        has_starved = starvation_check(&watch, clock_monotonic_ns());
    }
    starvation_close(&watch);
}

static void *run_victim(void *unused) {
    (void)affinity_begin(&affinity);
    move_to_first_cpu();
    starve();
    uint64_t now_ns = clock_monotonic_ns();
    has_left = affinity_adapt(&affinity, now_ns);
    cpus_after_starving = cpus_of_caller();
    is_over = true;
    for (int i = 0; i <= CPU_LOAD_IDLE_INTERVALS; i++) {
        now_ns += CPU_LOAD_INTERVAL_NS;
        (void)affinity_adapt(&affinity, now_ns);
    }
    cpus_when_idle = cpus_of_caller();
    affinity_end(&affinity);
    return unused;
}

/* henge pins a thread to `cpu`, and the thread then starves on the first CPU. */
static void run(const char *setting, int cpu) {
    pthread_t threads[POLLERS + 1];
    affinity = affinity_of(setting, cpu);
    for (int i = 0; i <= POLLERS; i++) {
        cr_assert_eq(pthread_create(&threads[i], NULL, i < POLLERS ? run_poller : run_victim, NULL),
                     0);
    }
    for (int i = 0; i <= POLLERS; i++) {
        cr_assert_eq(pthread_join(threads[i], NULL), 0);
    }
    cr_assert(has_starved);
}

static void expect_unmoved(void) {
    cr_expect_not(has_left);
    cr_expect(CPU_COUNT(&cpus_when_idle) == 1 && CPU_ISSET((size_t)first_cpu, &cpus_when_idle));
    cr_expect(CPU_EQUAL(&cpus_after_starving, &cpus_when_idle));
}

TestSuite(starvation, .timeout = 300);

Test(starvation, unpins_an_automatically_pinned_thread_for_a_while) {
    find_two_cpus();
    run("auto", first_cpu);
    cr_expect(has_left);
    cr_expect(CPU_EQUAL(&cpus_after_starving, &affinity.allowed));
    cr_expect_eq(CPU_COUNT(&cpus_when_idle), 1);
}

Test(starvation, leaves_a_listed_cpu_alone) {
    char setting[16];
    find_two_cpus();
    snprintf(setting, sizeof(setting), "%d", first_cpu);
    run(setting, first_cpu);
    expect_unmoved();
}

Test(starvation, leaves_the_choice_of_a_hook_or_an_operator_alone) {
    find_two_cpus();
    run("auto", second_cpu);
    expect_unmoved();
}

Test(starvation, differs_from_short_waits_and_from_a_fair_share) {
    struct starvation_watch watch = {0};
    cr_expect_not(starvation_update(&watch, 0, 400 * NS_PER_MS));
    cr_expect_not(starvation_update(&watch, 0, 800 * NS_PER_MS), "waits do not accumulate");
    cr_expect_not(starvation_update(&watch, 500 * NS_PER_MS, 2300 * NS_PER_MS));
    cr_expect(starvation_update(&watch, 600 * NS_PER_MS, 4200 * NS_PER_MS));
}
