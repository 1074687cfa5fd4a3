/* The rule that tells a queue from distance, with numbers alone. */
#include "base/clock.h"
#include "membership/rules/zone_delay.h"
#include <criterion/criterion.h>

enum { NEAR_MS = 1, QUEUED_MS = 400, TIMEOUT_US = 500000 };

static struct zone_delay delay;
static struct delay_clock now = {.now_ns = 100 * NS_PER_S, .period_ns = NS_PER_S};

static enum lateness judge(struct timed_answer answer, bool has_proved_thin) {
    const enum lateness lateness = zone_delay_judge(&delay, answer, has_proved_thin, now);
    zone_delay_learn(&delay, answer, lateness == ANSWER_QUEUED, TIMEOUT_US, now);
    return lateness;
}

/* An answer during a check, which says nothing about whether the zone loses pings. */
static enum lateness arrives(uint32_t ms) {
    zone_delay_doubted(&delay, now.now_ns);
    return judge((struct timed_answer){.round_trip_us = ms * 1000}, false);
}

/* The same for a ping that is sent now. */
static enum lateness check(uint32_t ms) {
    now.now_ns += ms * NS_PER_MS;
    return arrives(ms);
}

static enum lateness probe(uint32_t ms) {
    now.now_ns += now.period_ns;
    zone_delay_probed(&delay, now.now_ns);
    return judge((struct timed_answer){.round_trip_us = ms * 1000, .is_first_try = true}, false);
}

static void confirm_baseline(void) {
    for (uint32_t i = 1; i <= LOSSLESS_PROBES; i++) {
        cr_assert_eq(probe(NEAR_MS), ANSWER_TIMELY);
    }
    cr_assert_eq(delay.baseline, BASELINE_CONFIRMED);
}

Test(zone_delay, a_queue_needs_a_lead_and_has_the_smaller_of_the_last_two_delays) {
    confirm_baseline();
    for (uint32_t i = 1; i < LATE_LEAD; i++) {
        cr_assert_eq(check(QUEUED_MS), ANSWER_LATE);
    }
    cr_assert_eq(check(5 * QUEUED_MS), ANSWER_QUEUED);
    cr_assert_eq(delay.standing_us, QUEUED_MS * 1000);
    cr_assert_not(zone_delay_is_clear(&delay, now.now_ns));
}

Test(zone_delay, timely_answers_cancel_late_ones) {
    confirm_baseline();
    for (uint32_t i = 0; i < 10; i++) {
        cr_assert_neq(check(2 * QUEUED_MS), ANSWER_QUEUED);
        cr_assert_eq(check(NEAR_MS), ANSWER_TIMELY);
    }
    cr_assert(zone_delay_is_clear(&delay, now.now_ns));
}

Test(zone_delay, answers_that_were_in_flight_together_count_once) {
    confirm_baseline();
    cr_assert_eq(check(5 * QUEUED_MS), ANSWER_LATE);
    for (uint32_t ms = 5 * QUEUED_MS; ms >= QUEUED_MS; ms -= 100) {
        cr_assert_eq(arrives(ms), ANSWER_LATE);
    }
    cr_assert_eq(delay.lead, 1);
}

Test(zone_delay, an_answer_that_a_timely_one_has_overtaken_was_not_in_a_queue) {
    confirm_baseline();
    now.now_ns += (QUEUED_MS - 1) * NS_PER_MS;
    cr_assert_eq(judge((struct timed_answer){.round_trip_us = QUEUED_MS * 1000}, true),
                 ANSWER_LATE);
    cr_assert_eq(delay.lead, 0);
}

Test(zone_delay, a_distant_peer_is_not_late) {
    confirm_baseline();
    const struct timed_answer answer = {.round_trip_us = 400000, .distance_us = 350000};
    cr_assert_eq(judge(answer, true), ANSWER_TIMELY);
}

Test(zone_delay, one_late_answer_suffices_on_a_link_that_has_proved_thin) {
    confirm_baseline();
    now.now_ns += now.period_ns;
    cr_assert_eq(judge((struct timed_answer){.round_trip_us = 400000}, true), ANSWER_QUEUED);
}

Test(zone_delay, one_late_answer_suffices_if_it_has_overtaken_the_ping_of_a_probe) {
    confirm_baseline();
    now.now_ns += now.period_ns;
    zone_delay_probed(&delay, now.now_ns);
    now.now_ns += (QUEUED_MS - 1) * NS_PER_MS;
    cr_assert_eq(arrives(QUEUED_MS), ANSWER_LATE, "this ping was sent before the probe's");
    now.now_ns += 2 * NS_PER_MS;
    cr_assert_eq(check(NEAR_MS), ANSWER_TIMELY, "loss alone is no queue");
    cr_assert_eq(check(QUEUED_MS), ANSWER_QUEUED);
}

Test(zone_delay, a_delay_becomes_usual_only_without_loss) {
    confirm_baseline();
    for (uint16_t i = 0; i < 200; i++) {
        zone_delay_probed(&delay, now.now_ns); /* its first ping is lost */
        now.now_ns += now.period_ns;
        cr_assert_neq(check(QUEUED_MS), ANSWER_TIMELY);
    }
    for (uint16_t i = 0; i < 60; i++) {
        (void)probe(QUEUED_MS);
    }
    cr_assert_eq(probe(QUEUED_MS), ANSWER_TIMELY);
}

Test(zone_delay, the_first_delay_is_usual_unless_a_check_fails_before_it_is_confirmed) {
    cr_assert_eq(check(QUEUED_MS), ANSWER_TIMELY);
    zone_delay_check_failed(&delay, now.now_ns);
    cr_assert_eq(check(QUEUED_MS), ANSWER_LATE);
    cr_assert_eq(check(QUEUED_MS), ANSWER_QUEUED);
}

Test(zone_delay, a_zone_recovers_once_after_it_has_answered_without_loss_for_a_while) {
    confirm_baseline();
    zone_delay_check_lossy(&delay, now.now_ns);
    for (uint32_t i = 1; i < CALM_PERIODS / 2; i++) {
        (void)probe(NEAR_MS);
        cr_assert_not(zone_delay_take_recovery(&delay, now));
    }
    (void)probe(NEAR_MS);
    cr_assert(zone_delay_take_recovery(&delay, now));
    cr_assert_not(zone_delay_take_recovery(&delay, now));
}

Test(zone_delay, a_silent_zone_does_not_recover) {
    confirm_baseline();
    zone_delay_check_failed(&delay, now.now_ns);
    now.now_ns += (CALM_PERIODS - 1) * now.period_ns;
    cr_assert_not(zone_delay_take_recovery(&delay, now));
}

Test(zone_delay, only_a_small_cluster_with_slow_answers_allows_for_a_thin_link) {
    const struct zone_delay near = {.latest_us = 500}, slow = {.latest_us = 30000};
    cr_assert_leq(zone_delay_least_timeout_ns(&near, 9, NS_PER_S), 50 * NS_PER_MS);
    cr_assert_leq(zone_delay_least_timeout_ns(&slow, 48, NS_PER_S), 50 * NS_PER_MS);
    cr_assert_eq(zone_delay_least_timeout_ns(&slow, 24, NS_PER_S), 100 * NS_PER_MS);
    cr_assert_eq(zone_delay_least_timeout_ns(&slow, 9, NS_PER_S), 150 * NS_PER_MS);
}
