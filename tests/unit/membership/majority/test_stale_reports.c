/* test_stale_reports.c - which reports may stem from the other side of a partition. */
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(stale_reports, .fini = stop);

enum { SUBJECT = 1, SENDER, OTHER, UNKNOWN = 20 };

static bool is_stale(uint8_t status, uint32_t sender) {
    const struct update update = {.liveness.status = status, .reporters = {hash_of(OTHER)}};
    return report_may_be_stale(&node->recent_returns, self, slot_of(SUBJECT), &update,
                               hash_of(sender));
}

static bool is_witness(uint32_t number) {
    return member_is_witness(self, hash_of(number));
}

static void suspect_for(uint32_t number, uint64_t duration_ms) {
    suspect(number);
    skip(duration_ms);
    announce(number);
}

Test(stale_reports, a_sender_that_is_suspect_dead_or_missing_is_not_credible) {
    form(9);
    cr_assert_not(is_stale(HENGE_SUSPECT, SENDER));
    cr_assert_not(is_stale(HENGE_SUSPECT, UNKNOWN));
    suspect(4);
    declare_dead(5);
    evict(6);
    forget(6);
    restore(UNKNOWN, MISSING_DEAD);
    for (uint32_t sender = 4; sender <= 6; sender++) {
        cr_assert(is_stale(HENGE_SUSPECT, sender), "sender %u", sender);
    }
    cr_assert(is_stale(HENGE_SUSPECT, UNKNOWN));
}

Test(stale_reports, a_forwarded_suspicion_is_as_credible_as_its_first_reporter) {
    form(9);
    const struct update update = {
        .liveness.status = HENGE_SUSPECT, .reporters_count = 1, .reporters = {hash_of(OTHER)}};
    const struct recent_returns *returns = &node->recent_returns;
    cr_assert_not(report_may_be_stale(returns, self, slot_of(SUBJECT), &update, hash_of(SENDER)));
    declare_dead(OTHER);
    cr_assert(report_may_be_stale(returns, self, slot_of(SUBJECT), &update, hash_of(SENDER)));
    cr_assert_not(is_stale(HENGE_SUSPECT, SENDER));
}

Test(stale_reports, an_unknown_sender_is_doubted_during_a_partition_and_just_after_it) {
    form(9);
    declare_dead(OTHER);
    cr_assert(is_stale(HENGE_SUSPECT, UNKNOWN));
    announce(OTHER);
    cr_assert(is_stale(HENGE_SUSPECT, UNKNOWN));
    skip(30 * SECOND);
    cr_assert_not(is_stale(HENGE_SUSPECT, UNKNOWN));
}

Test(stale_reports, an_unknown_sender_is_not_doubted_about_a_member_that_was_away) {
    form(9);
    declare_dead(SUBJECT);
    cr_assert_not(is_stale(HENGE_SUSPECT, UNKNOWN));
    announce(SUBJECT);
    cr_assert_not(is_stale(HENGE_SUSPECT, UNKNOWN));
}

Test(stale_reports, a_death_is_doubted_during_another_fault_and_just_after_it) {
    form(9);
    cr_assert_not(is_stale(HENGE_DEAD, SENDER));
    suspect(OTHER);
    cr_assert(is_stale(HENGE_DEAD, SENDER));
    cr_assert_not(has_seen_no_fault(&node->recent_returns, self, self->now_ns));
    announce(OTHER); /* a prompt refutation is no fault */
    cr_assert_not(is_stale(HENGE_DEAD, SENDER));
    suspect_for(OTHER, SECOND);
    cr_assert(is_stale(HENGE_DEAD, SENDER));
    skip(10 * SECOND);
    cr_assert_not(is_stale(HENGE_DEAD, SENDER));
}

Test(stale_reports, the_subjects_own_fault_is_no_reason_for_doubt) {
    form(9);
    suspect(SUBJECT);
    cr_assert_not(is_stale(HENGE_DEAD, SENDER));
    declare_dead(SUBJECT);
    announce(SUBJECT);
    cr_assert_not(is_stale(HENGE_DEAD, SENDER));
}

/* This node may have missed the refutation, and a sender that receives nothing certainly has. */
Test(stale_reports, the_death_of_a_silent_subject_is_doubted_only_if_the_sender_is_not_credible) {
    form(9);
    suspect(SUBJECT);
    suspect_for(OTHER, 3 * SECOND);
    cr_assert_not(is_stale(HENGE_DEAD, SENDER));
    suspect(SENDER);
    cr_assert(is_stale(HENGE_DEAD, SENDER));
}

Test(stale_reports, a_suspect_is_away_after_two_periods) {
    form(9);
    suspect(SENDER);
    cr_assert(is_witness(SENDER));
    skip(2 * SECOND);
    cr_assert_not(is_witness(SENDER));
}

Test(stale_reports, a_member_is_away_for_twenty_periods_after_its_return) {
    form(9);
    suspect_for(SENDER, SECOND);
    cr_assert(is_witness(SENDER));
    suspect_for(SENDER, 3 * SECOND);
    skip(19 * SECOND);
    announce(SENDER);
    cr_assert_not(is_witness(SENDER));
    skip(2 * SECOND);
    cr_assert(is_witness(SENDER));
    suspect_for(SENDER, 0);
    cr_assert(is_witness(SENDER));
    set_weight(SENDER, 0);
    cr_assert_not(is_witness(SENDER));
}

Test(stale_reports, only_the_return_of_a_dead_process_starts_the_healing) {
    form(9);
    suspect_for(1, 3 * SECOND);
    for_each(2, 3, declare_dead);
    boot(2);
    cr_assert_eq(recent_returns_settle_ns(&node->recent_returns, self), 0);
    announce(3);
    cr_assert_eq(recent_returns_settle_ns(&node->recent_returns, self),
                 self->now_ns + 20 * NS_PER_S);
}

static bool is_distrusted_after(void (*arrival)(uint32_t number), uint32_t number) {
    arrival(number);
    return is_stale(HENGE_SUSPECT, number);
}

Test(stale_reports, an_unknown_member_may_have_joined_the_other_side) {
    form(9);
    cr_assert_not(is_distrusted_after(announce, 10));
    declare_dead(OTHER);
    suspect(SENDER);
    cr_assert_not(is_distrusted_after(announce, SENDER));
    cr_assert_not(is_distrusted_after(boot, 11));
    cr_assert(is_distrusted_after(announce, 12)); /* it has been running for a while */
    announce(OTHER);
    cr_assert(is_distrusted_after(boot, 13)); /* a partition is healing */
}

Test(stale_reports, a_starting_node_does_not_distrust_the_members_that_it_discovers) {
    start(9);
    declare_dead(OTHER);
    peers[10].generation -= HOUR;
    cr_assert_not(is_distrusted_after(announce, 10));
}

Test(stale_reports, the_origin_of_the_clock_is_not_mistaken_for_a_return) {
    start(9);
    self->now_ns = NS_PER_S;
    cr_assert_not(is_stale(HENGE_DEAD, SENDER));
}

Test(stale_reports, a_sender_that_is_only_remembered_is_away) {
    form(9);
    evict(6);
    forget(6);
    restore(UNKNOWN, MISSING_AWAITED);
    cr_assert(is_stale(HENGE_SUSPECT, 6));
    cr_assert(is_stale(HENGE_SUSPECT, UNKNOWN));
}

Test(stale_reports, a_profile_without_challenges_accepts_an_unknown_sender) {
    form(9);
    declare_dead(OTHER);
    self->settings.profile = &profile_lifeguard;
    cr_assert_not(is_stale(HENGE_SUSPECT, UNKNOWN));
}
