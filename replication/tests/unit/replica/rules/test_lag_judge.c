/* When the delays of a member make it lag, and what excuses them. */
#include "replication/lib/replica/rules/lag_judge.h"
#include <criterion/criterion.h>

#define FAST_NS NS_PER_MS
#define MARGIN_NS (300 * NS_PER_MS)
#define SLOW_NS NS_PER_S
enum { MANY_TICKS = 50, HIGH_LOAD = 1 << 20 };

static const struct lag_sample fast = {.trip_ns = FAST_NS}, slow = {.trip_ns = SLOW_NS};
static struct lag_references references = {MARGIN_NS, FAST_NS, FAST_NS};
static struct lag_judge judge;
static struct strain own;
static bool is_up = true;

static void suspect(void) {
    lag_judge_init(&judge);
    lag_judge_suspect(&judge, TIME_NEVER);
}

TestSuite(lag_judge, .init = suspect);

static bool tick(uint64_t write_ns) {
    lag_judge_end_samples(&judge, write_ns);
    return lag_judge_tick(&judge, 1, references, is_up);
}

static bool lags_after(int ticks, struct lag_sample sample) {
    bool lags = false;
    for (int i = 0; i < ticks; i++) {
        lag_judge_sample(&judge, sample, own, MARGIN_NS);
        lags = tick(0);
    }
    return lags;
}

Test(lag_judge, lagging_takes_several_ticks_to_begin_and_to_end) {
    cr_expect_not(lags_after(5, slow));
    cr_expect(lags_after(1, slow));
    cr_expect(lags_after(7, fast));
    cr_expect_not(lags_after(1, fast));
}

Test(lag_judge, a_reference_is_not_judged) {
    lag_judge_init(&judge);
    cr_expect_not(lags_after(MANY_TICKS, slow));
}

Test(lag_judge, one_long_pause_is_one_late_answer) {
    cr_expect_not(lags_after(1, (struct lag_sample){.trip_ns = 100 * SLOW_NS}));
    for (int i = 0; i < MANY_TICKS; i++) {
        cr_assert_not(tick(0));
    }
}

Test(lag_judge, slow_writes_count_and_a_burst_stands_for_two_ticks) {
    for (int burst = 1; burst <= 3; burst++) {
        (void)tick(0);
        cr_expect_eq(tick(SLOW_NS), burst == 3);
    }
}

Test(lag_judge, a_member_must_be_behind_all_others_by_the_margin_and_the_ratio) {
    cr_expect_not(lags_after(MANY_TICKS, (struct lag_sample){.trip_ns = MARGIN_NS}));
    references.slowest_ns = SLOW_NS / 4;
    cr_expect_not(lags_after(MANY_TICKS, slow));
    references = (struct lag_references){MARGIN_NS, .fastest_ns = TIME_NEVER};
    cr_expect_not(lags_after(MANY_TICKS, slow), "without a reference, the observer may be slow");
}

Test(lag_judge, a_second_slow_member_does_not_bring_back_one_that_is_set_aside) {
    cr_assert(lags_after(MANY_TICKS, slow));
    is_up = false;
    references.slowest_ns = SLOW_NS;
    cr_expect(lags_after(MANY_TICKS, slow));
}

Test(lag_judge, more_load_than_the_observer_has_excuses_a_slow_round_trip) {
    const struct lag_sample loaded = {.trip_ns = SLOW_NS, .load_per_s = HIGH_LOAD};
    cr_expect_not(lags_after(MANY_TICKS, loaded));
    own.load_per_s = HIGH_LOAD;
    cr_expect(lags_after(MANY_TICKS, loaded));
}

Test(lag_judge, only_reads_excuse_a_slow_disk) {
    struct lag_sample sample = {FAST_NS, SLOW_NS, HIGH_LOAD, .reads_per_min = HIGH_LOAD};
    cr_expect_not(lags_after(MANY_TICKS, sample));
    sample.reads_per_min = 0;
    cr_expect(lags_after(MANY_TICKS, sample) && judge.has_slow_disk);
}

Test(lag_judge, only_a_queue_of_slow_reads_explains_a_commit) {
    struct strain strain = {.reads_per_min = 60, .reads_running = 1};
    cr_expect_not(strain_is_behind_reads(strain, SLOW_NS));
    strain.reads_running = 2;
    cr_expect(strain_is_behind_reads(strain, SLOW_NS));
    strain.reads_per_min = HIGH_LOAD;
    cr_expect_not(strain_is_behind_reads(strain, SLOW_NS));
}
