/* The slowed clock of `henge bench cluster`. Each bound follows from the clock's definition, and
 * holds however little CPU time the test gets. */
#include "bench/cluster/slowed_clock.h"
#include <criterion/criterion.h>
#include <unistd.h>

#define STALL_NS (20 * SLOWED_CLOCK_LEAD_NS)

static void start(void) {
    cr_assert_eq(slowed_clock_start(), 0);
    slowed_clock_hooks.start(NULL, "test");
}

TestSuite(slowed_clock, .init = start, .fini = slowed_clock_stop, .timeout = 120);

/* Spins or sleeps for STALL_NS of real time, during which the clock may only use up its lead and
 * creep forward. A sample that was in progress at the start may grant a second lead. */
static void expect_clock_waits(bool is_spinning) {
    const uint64_t real_begin_ns = real_clock_ns(), begin_ns = clock_monotonic_ns();
    uint64_t latest_ns = begin_ns;
    bool is_monotonic = true;
    while (real_clock_ns() < real_begin_ns + STALL_NS) {
        if (!is_spinning) {
            usleep(1000);
        }
        const uint64_t now_ns = clock_monotonic_ns();
        is_monotonic &= now_ns >= latest_ns;
        latest_ns = now_ns;
    }
    const uint64_t creep_ns = (real_clock_ns() - real_begin_ns) / 1000;
    cr_assert(is_monotonic);
    cr_assert_leq(latest_ns - begin_ns, 2 * SLOWED_CLOCK_LEAD_NS + creep_ns);
}

/* Creeping alone would take longer than the suite's timeout. */
static void expect_clock_runs(bool is_spinning) {
    const uint64_t real_begin_ns = real_clock_ns(), begin_ns = clock_monotonic_ns();
    while (clock_monotonic_ns() < begin_ns + STALL_NS) {
        if (!is_spinning) {
            usleep(5000);
        }
    }
    cr_assert_geq(real_clock_ns() - real_begin_ns, STALL_NS, "it must not catch up");
}

Test(slowed_clock, waits_for_a_busy_thread_until_it_is_idle) {
    expect_clock_waits(true);
    expect_clock_runs(false);
}

Test(slowed_clock, waits_while_it_is_held) {
    slowed_clock_hold(true);
    expect_clock_waits(false);
    slowed_clock_hold(false);
    expect_clock_runs(false);
}

Test(slowed_clock, ignores_a_thread_that_has_exited) {
    slowed_clock_hooks.stop(NULL, "test");
    expect_clock_runs(true);
}

Test(slowed_clock, keeps_its_lag_and_runs_in_real_time_once_stopped) {
    expect_clock_waits(true);
    slowed_clock_stop();
    const uint64_t now_ns = clock_monotonic_ns();
    cr_assert_geq(real_clock_ns() - now_ns, STALL_NS / 2);
    expect_clock_runs(true);
}

Test(slowed_clock, a_wait_does_not_look_like_a_suspend_or_a_clock_step) {
    const uint64_t begin_ns = clock_monotonic_ns();
    const uint64_t boot_begin_ns = clock_boot_ns(), wall_begin_ms = clock_wall_ms();
    expect_clock_waits(true);
    const uint64_t boot_ns = clock_boot_ns() - boot_begin_ns;
    const uint64_t wall_ms = clock_wall_ms() - wall_begin_ms;
    const uint64_t elapsed_ns = clock_monotonic_ns() - begin_ns;
    cr_assert_leq(boot_ns, elapsed_ns);
    cr_assert_leq(wall_ms, elapsed_ns / NS_PER_MS + 1);
}
