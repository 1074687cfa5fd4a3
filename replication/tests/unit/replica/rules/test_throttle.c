/* The share that background work gets, given the latencies of reads and writes. */
#include "replication/lib/replica/rules/throttle.h"
#include <criterion/criterion.h>

static struct throttle throttle;
static uint64_t now_ns = NS_PER_S;

/* A read and a write complete in each millisecond. Returns the share at the end. */
static double run(uint64_t seconds, bool has_background_work, uint64_t read_ms, uint64_t write_ms) {
    for (uint64_t ms = 0; ms < seconds * 1000; ms++) {
        now_ns += NS_PER_MS;
        if (has_background_work) {
            throttle_note_work(&throttle, now_ns);
        }
        throttle_note_latency(&throttle, now_ns, true, read_ms * NS_PER_MS);
        throttle_note_latency(&throttle, now_ns, false, write_ms * NS_PER_MS);
    }
    return throttle_share(&throttle, now_ns);
}

static void learn_baselines(void) {
    throttle_init(&throttle);
    (void)run(2, false, 1, 20);
}

TestSuite(throttle, .init = learn_baselines);

Test(throttle, work_starts_slowly_and_speeds_up_while_it_does_little_harm) {
    cr_expect_lt(run(1, true, 1, 30), 0.25);
    cr_expect_eq(run(5, true, 1, 30), 1);
}

Test(throttle, delayed_reads_count_even_if_writes_are_slower_anyway) {
    cr_expect_eq(run(6, true, 1, 20), 1);
    cr_expect_lt(run(1, true, 10, 29), 0.1);
}

Test(throttle, urgent_work_keeps_a_larger_share) {
    cr_expect_eq(run(1, true, 100, 2000), 1.0 / 16);
    throttle_note_urgent(&throttle, now_ns);
    cr_expect_eq(throttle_share(&throttle, now_ns), 1.0 / 4);
    cr_expect_eq(run(2, true, 100, 2000), 1.0 / 16);
}

Test(throttle, a_shard_without_operations_is_not_throttled) {
    cr_expect_lt(run(1, true, 10, 200), 0.1);
    cr_expect_eq(throttle_share(&throttle, now_ns + NS_PER_S), 1);
}

Test(throttle, a_lasting_overload_becomes_the_baseline) {
    cr_expect_lt(run(1, true, 10, 200), 0.1);
    cr_expect_eq(run(20, true, 10, 200), 1);
}

/* One write completes every `interval_ms`. Returns the share after a second. */
static double write_every(uint64_t interval_ms, uint64_t latency_ms) {
    for (uint64_t ms = 0; ms < 1000; ms += interval_ms) {
        now_ns += interval_ms * NS_PER_MS;
        throttle_note_work(&throttle, now_ns);
        throttle_note_latency(&throttle, now_ns, false, latency_ms * NS_PER_MS);
    }
    return throttle_share(&throttle, now_ns);
}

Test(throttle, operations_that_become_fewer_and_slower_have_been_displaced) {
    cr_expect_eq(run(6, true, 1, 20), 1);
    cr_expect_eq(write_every(2, 20), 1);
    cr_expect_lt(write_every(2, 30), 0.1);
}
