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
static enum lateness check(uint32_t peer, uint32_t ms) {
    zone_delay_doubted(&delay, now.now_ns);
    return judge((struct timed_answer){.round_trip_us = ms * 1000, .peer = (uint16_t)peer}, false);
}

static enum lateness probe(uint32_t peer, uint32_t ms) {
    now.now_ns += now.period_ns;
    zone_delay_probed(&delay, now.now_ns);
    return judge((struct timed_answer){.round_trip_us = ms * 1000,
                                       .peer = (uint16_t)peer,
                                       .is_first_try = true},
                 false);
}

static void confirm_baseline(void) {
    for (uint32_t peer = 1; peer <= LOSSLESS_PROBES; peer++) {
        cr_assert_eq(probe(peer, NEAR_MS), ANSWER_TIMELY);
    }
    cr_assert_eq(delay.baseline, BASELINE_CONFIRMED);
}

Test(zone_delay, a_queue_needs_a_lead_and_has_the_smaller_of_the_last_two_delays) {
    confirm_baseline();
    for (uint32_t peer = 1; peer < LATE_LEAD; peer++) {
        cr_assert_eq(check(peer, QUEUED_MS), ANSWER_LATE);
    }
    cr_assert_eq(check(LATE_LEAD, 5 * QUEUED_MS), ANSWER_QUEUED);
    cr_assert_eq(delay.standing_us, QUEUED_MS * 1000);
    cr_assert_not(zone_delay_is_clear(&delay, now.now_ns));
}

Test(zone_delay, timely_answers_cancel_late_ones) {
    confirm_baseline();
    for (uint16_t peer = 1; peer <= 20; peer += 2) {
        cr_assert_neq(check(peer, 2 * QUEUED_MS), ANSWER_QUEUED);
        cr_assert_eq(check(peer + 1, NEAR_MS), ANSWER_TIMELY);
    }
    cr_assert(zone_delay_is_clear(&delay, now.now_ns));
}

Test(zone_delay, the_answers_of_one_stalled_peer_count_once) {
    confirm_baseline();
    for (int i = 0; i < 3 * LATE_LEAD; i++) {
        cr_assert_eq(check(1, 5 * QUEUED_MS), ANSWER_LATE);
    }
}

Test(zone_delay, a_distant_peer_is_not_late) {
    confirm_baseline();
    const struct timed_answer answer = {.round_trip_us = 400000, .distance_us = 350000, .peer = 1};
    cr_assert_eq(judge(answer, true), ANSWER_TIMELY);
}

Test(zone_delay, one_late_answer_suffices_on_a_link_that_has_proved_thin) {
    confirm_baseline();
    cr_assert_eq(judge((struct timed_answer){.round_trip_us = 400000, .peer = 1}, true),
                 ANSWER_QUEUED);
}

Test(zone_delay, one_late_answer_suffices_if_it_has_overtaken_the_ping_of_a_probe) {
    confirm_baseline();
    zone_delay_probed(&delay, now.now_ns);
    now.now_ns += (QUEUED_MS - 1) * NS_PER_MS;
    cr_assert_eq(check(1, QUEUED_MS), ANSWER_LATE, "this ping was sent before the probe's");
    now.now_ns += 2 * NS_PER_MS;
    cr_assert_eq(check(2, NEAR_MS), ANSWER_TIMELY, "loss alone is no queue");
    cr_assert_eq(check(3, QUEUED_MS), ANSWER_QUEUED);
}

Test(zone_delay, a_delay_becomes_usual_only_without_loss) {
    confirm_baseline();
    for (uint16_t i = 0; i < 200; i++) {
        zone_delay_probed(&delay, now.now_ns); /* its first ping is lost */
        now.now_ns += now.period_ns;
        cr_assert_neq(check(i, QUEUED_MS), ANSWER_TIMELY);
    }
    for (uint16_t i = 0; i < 60; i++) {
        (void)probe(i, QUEUED_MS);
    }
    cr_assert_eq(probe(1, QUEUED_MS), ANSWER_TIMELY);
}

Test(zone_delay, the_first_delay_is_usual_unless_a_check_fails_before_it_is_confirmed) {
    cr_assert_eq(check(1, QUEUED_MS), ANSWER_TIMELY);
    zone_delay_check_failed(&delay, now.now_ns);
    cr_assert_eq(check(2, QUEUED_MS), ANSWER_LATE);
    cr_assert_eq(check(3, QUEUED_MS), ANSWER_QUEUED);
}

Test(zone_delay, a_zone_recovers_once_after_it_has_answered_without_loss_for_a_while) {
    confirm_baseline();
    zone_delay_check_lossy(&delay, now.now_ns);
    for (uint32_t peer = 1; peer < CALM_PERIODS / 2; peer++) {
        (void)probe(peer, NEAR_MS);
        cr_assert_not(zone_delay_take_recovery(&delay, now));
    }
    (void)probe(1, NEAR_MS);
    cr_assert(zone_delay_take_recovery(&delay, now));
    cr_assert_not(zone_delay_take_recovery(&delay, now));
}

Test(zone_delay, a_silent_zone_does_not_recover) {
    confirm_baseline();
    zone_delay_check_failed(&delay, now.now_ns);
    now.now_ns += (CALM_PERIODS - 1) * now.period_ns;
    cr_assert_not(zone_delay_take_recovery(&delay, now));
}
