/* Only the threads of a runtime ask for short time slices, or for real time. */
#include "core/threads/priority.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <sched.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/prctl.h>

static _Atomic uint64_t longest_ns;
static _Atomic unsigned threads;

static void read_slice(void *context, const char *name) {
    (void)context;
    (void)name;
    const uint64_t slice_ns = time_slice_get();
    uint64_t before_ns = atomic_load(&longest_ns);
    while (slice_ns > before_ns &&
           !atomic_compare_exchange_weak(&longest_ns, &before_ns, slice_ns)) {
    }
    atomic_fetch_add(&threads, 1);
}

Test(priority, threads_of_a_runtime_have_short_ones, .timeout = 120) {
    const uint64_t own_ns = time_slice_get();
    const struct henge_thread_hooks hooks = {.size_bytes = sizeof(hooks), .start = read_slice};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .thread_hooks = &hooks};
    struct henge_config config = nodes_config("a", 3);
    char reason[HENGE_REASON_BYTES] = "";
    struct henge_node *node = NULL;
    if (prctl(PR_GET_SECCOMP) > 0) { /* under a filter, `none` leaves the scheduler alone */
        cr_assert_eq(henge_config_set(&config, "affinity", "auto", NULL, 0), HENGE_OK);
    }
    if (own_ns == 0) {
        cr_skip_test("needs Linux 6.12"); /* which reports time slices */
    }
    cr_assert_eq(henge_open(&config, &options, NODES_WAIT_MS, &node, reason, sizeof(reason)),
                 HENGE_OK, "%s", reason);
    cr_expect_eq(atomic_load(&threads), 3);
    cr_expect_eq(atomic_load(&longest_ns), TIME_SLICE_NS);
    cr_expect_eq(time_slice_get(), own_ns, "that of the program's thread has changed");
    henge_close(node, 0);
}

Test(priority, a_busy_thread_lets_the_kernel_look_four_times_in_a_slice) {
    uint64_t last_ns = 0;
    unsigned calls = 0;
    for (uint64_t now_ns = NS_PER_S; now_ns < NS_PER_S + 10 * TIME_SLICE_NS; now_ns += NS_PER_US) {
        calls += time_slice_check(&last_ns, now_ns);
    }
    cr_expect_eq(calls, 40);
}

static _Atomic unsigned refusals;

static void count_realtime(void *context, const char *name) {
    (void)context;
    (void)name;
    atomic_fetch_add(&threads, sched_getscheduler(0) == SCHED_RR);
}

static void count_refusal(void *context, enum henge_log_level level, const char *line) {
    (void)context;
    (void)level;
    atomic_fetch_add(&refusals, strstr(line, "LimitRTPRIO=1") != NULL);
}

static void run_realtime(void) {
    const struct henge_thread_hooks hooks = {.size_bytes = sizeof(hooks), .start = count_realtime};
    const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_WARN, .write = count_refusal};
    const struct henge_runtime_options options = {
        .size_bytes = sizeof(options), .log = &log, .thread_hooks = &hooks};
    struct henge_config config = nodes_config("a", 3);
    struct henge_node *node = NULL;
    config.realtime_priority = 1;
    cr_assert_eq(henge_open(&config, &options, NODES_WAIT_MS, &node, NULL, 0), HENGE_OK);
    henge_close(node, 0);
}

Test(priority, threads_are_real_time_if_the_process_may_and_say_so_if_not, .timeout = 120) {
    run_realtime();
    cr_expect_eq(sched_getscheduler(0), SCHED_OTHER, "that of the program's thread has changed");
    const bool may =
        sched_setscheduler(0, SCHED_RR, &(struct sched_param){.sched_priority = 1}) == 0;
    (void)sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){0});
    cr_expect_eq(atomic_load(&threads), may ? 3 : 0);
    cr_expect_eq(atomic_load(&refusals), may ? 0 : 3);
}
