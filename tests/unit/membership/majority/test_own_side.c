/* test_own_side.c - quorum checks, and when a node concludes that it has lost the majority. */
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(own_side, .fini = stop);

enum { CHECK_MS = 1500, SCREENING_MS = 750 };

/* The effect of a failed probe, without the suspicion. */
static void fail_probe(void) {
    node->owners->side.wants_quorum_check = true;
    self->isolation.failed = 1;
}

static enum side current_side(void) {
    return node->owners->side.history.current;
}

static uint32_t queries(void) {
    return sent[MESSAGE_IDENTITY_QUERY].count;
}

Test(own_side, a_majority_of_answers_is_a_proof_before_the_check_ends) {
    form(5);
    silence(4);
    const uint64_t started_ns = self->now_ns;
    own_side_prove(&node->owners->side, self, started_ns);
    run(1);
    cr_assert_not_null(node->owners->side.cluster.quorum_check.open);
    cr_assert_eq(own_side_proven_ns(&node->owners->side, self), started_ns);
}

Test(own_side, suspicions_cost_the_majority_after_two_periods_and_deaths_immediately) {
    form(4);
    for_each(2, 3, suspect);
    run(2 * SECOND - 1);
    cr_assert(membership_has_majority(node));
    run(1);
    cr_assert_not(membership_has_majority(node));
    announce(2);
    cr_assert(membership_has_majority(node));
    cr_assert_not(has_had_majority_since(&node->owners->side.history, self->now_ns - 1));
    for_each(2, 3, declare_dead);
    cr_assert_not(membership_has_majority(node));
}

/* The dead member will be told that this node had no majority, and count no absence. */
Test(own_side, a_death_in_a_minority_ends_the_claim_although_the_suspects_could_restore_it) {
    form(3);
    for_each(1, 2, suspect);
    run(SECOND);
    cr_assert(membership_has_majority(node));
    declare_dead(2);
    cr_assert_not(membership_has_majority(node));
    announce(1);
    cr_assert(membership_has_majority(node));
    suspect(1);
    run(SECOND);
    cr_assert(membership_has_majority(node), "an earlier death does not");
}

Test(own_side, a_majority_of_the_voters_is_not_enough_without_one_of_the_owners) {
    form(3);
    for_each(3, 6, boot);
    for_each(3, 6, declare_dead);
    cr_assert_not(membership_has_majority(node));
    cr_assert_eq(membership_head_count(node).missing, 4);
}

Test(own_side, an_isolated_node_finds_out_from_a_sample) {
    form(100);
    for_each(1, 99, silence);
    fail_probe();
    run(SCREENING_MS + CHECK_MS);
    cr_assert_eq(queries(),
                 SCREENING_SAMPLE * SCREENING_TRIES + QUORUM_CHECK_SAMPLE * QUORUM_CHECK_TRIES);
    cr_assert_eq(current_side(), SIDE_MINORITY);
    run(10 * SECOND);
    cr_assert_not(membership_has_majority(node));
    assert_group(GROUP_VOTERS, 100, 0, 0);

    const uint64_t healed_ns = self->now_ns;
    self->isolation.failed = 0;
    run(3 * SECOND);
    cr_assert(membership_has_majority(node));
    cr_assert_eq(side_since(&node->owners->side.history, healed_ns - 1), SIDE_MINORITY);
}

Test(own_side, successful_probes_do_not_vouch_for_the_one_member_that_decides) {
    form(21);
    for_each(11, 20, declare_dead);
    silence(10);
    self->isolation.failed = 1;
    own_side_prove(&node->owners->side, self, 0);
    run(10 * SECOND);
    cr_assert_not(membership_has_majority(node));
    self->isolation.failed = 0;
    run(30 * SECOND);
    cr_assert_not(membership_has_majority(node));
    peers[10].is_silent = false;
    run(10 * SECOND);
    cr_assert(membership_has_majority(node));
}

Test(own_side, a_narrow_majority_is_in_doubt_while_others_are_silent) {
    form(20);
    for_each(1, 8, suspect);
    cr_assert_not(membership_majority_is_in_doubt(node));
    suspect(9);
    cr_assert(membership_majority_is_in_doubt(node));
    for_each(1, 9, declare_dead);
    cr_assert_not(membership_majority_is_in_doubt(node));
}

Test(own_side, the_sample_is_not_biased_toward_the_start_of_the_table) {
    form(150);
    for_each(1, QUORUM_CHECK_SAMPLE, silence);
    own_side_prove(&node->owners->side, self, 0);
    run(CHECK_MS);
    cr_assert_eq(current_side(), SIDE_MAJORITY);
}

Test(own_side, only_live_voters_are_asked_and_only_until_they_answer) {
    form(12);
    set_weight(1, 0);
    suspect(2);
    for_each(3, 11, announce); /* so that the suspect is not the last candidate */
    for_each(4, 8, silence);
    own_side_prove(&node->owners->side, self, 0);
    run(0);
    for_each(5, 7, declare_dead);
    forget(6);
    set_weight(12, 0); /* reuses the slot */
    forget(7);
    boot(8);
    run(100);
    run(10 * SECOND);
    const uint32_t expected[] = {0, 0, 0, 1, QUORUM_CHECK_TRIES, 1, 1, 1, 1, 1, 1, 1, 0};
    for (size_t i = 0; i < ROWS(expected); i++) {
        cr_assert_eq(peers[i].queries, expected[i], "member %zu", i);
    }
}

Test(own_side, a_single_failure_costs_only_a_few_queries) {
    form(100);
    silence(1);
    fail_probe();
    run(10 * SECOND);
    cr_assert_eq(queries(), SCREENING_SAMPLE);
}

Test(own_side, a_node_with_a_backlog_does_not_ask_again) {
    form(2);
    silence(1);
    environment.watermark_lag_ns = NS_PER_S;
    fail_probe();
    run(SECOND);
    cr_assert_eq(queries(), 1);
}

Test(own_side, only_a_whole_sample_can_end_a_minority) {
    form(100);
    for_each(1, 99, silence);
    own_side_presume_minority(&node->owners->side);
    self->isolation.failed = 1;
    run(0);
    cr_assert_eq(queries(), QUORUM_CHECK_SAMPLE);
    run(CHECK_MS);
    run(SECOND);
    const struct quorum_check *repeat = &node->owners->side.cluster.quorum_check;
    cr_assert(repeat->open->count == QUORUM_CHECK_SAMPLE && !repeat->is_screening);
}

Test(own_side, a_check_ends_early_once_all_have_answered) {
    form(5);
    fail_probe();
    run(250);
    cr_assert_null(node->owners->side.cluster.quorum_check.open);
    fail_probe();
    run(SECOND - 1);
    cr_assert_eq(queries(), 4);
    run(1);
    cr_assert_eq(queries(), 8);
}

Test(own_side, an_answer_to_an_earlier_check_is_ignored) {
    form(2);
    const struct identity_answer late = {.reply.nonce = 1, .update.name_hash = hash_of(1)};
    own_side_answered(&node->owners->side, self, &late);
    silence(1);
    fail_probe();
    run(0);
    own_side_answered(&node->owners->side, self, &late);
    run(CHECK_MS);
    cr_assert_eq(current_side(), SIDE_MINORITY);
}

Test(own_side, a_silent_suspect_counts_as_reached_when_it_returns) {
    form(3);
    for_each(1, 2, silence);
    fail_probe();
    run(0);
    suspect(1);
    run(CHECK_MS);
    suspect(2);
    announce(1);
    cr_assert_eq(current_side(), SIDE_MAJORITY);
}

Test(own_side, a_check_times_out_only_when_all_received_packets_have_been_read) {
    form(2);
    silence(1);
    fail_probe();
    run(CHECK_MS - 1);
    cr_assert_not(own_side_wants_watermark(&node->owners->side, self));
    environment.watermark_lag_ns = NS_PER_S;
    run(500);
    cr_assert(own_side_wants_watermark(&node->owners->side, self));
    cr_assert_eq(current_side(), SIDE_MAJORITY);
    environment.watermark_lag_ns = 0;
    run(0);
    cr_assert_eq(current_side(), SIDE_MINORITY);
}

Test(own_side, a_query_that_could_not_be_sent_does_not_count_as_unanswered) {
    form(3);
    environment.is_outbox_full = true;
    fail_probe();
    run(10 * SECOND);
    cr_assert_eq(current_side(), SIDE_MAJORITY);
}

Test(own_side, there_is_no_check_without_memory_or_udp) {
    form(3);
    memory_fail_after(self->memory, 0);
    fail_probe();
    run(SECOND);
    self->is_udp_blocked = true;
    fail_probe();
    boot(3);
    run(6 * SECOND);
    cr_assert_eq(queries(), 0);
    cr_assert(is_voter(3));
}

Test(own_side, a_small_role_gets_a_separate_check) {
    form(200);
    peers[0].role = peers[1].role = "cache";
    for_each(0, 1, announce);
    silence(1);
    fail_probe();
    for (int i = 0; i < 4; i++) {
        run(4 * SECOND);
        cr_assert(membership_has_majority(node));
        cr_assert_not(membership_has_role_majority(node));
    }
    peers[1].is_silent = false;
    run(5 * SECOND);
    cr_assert(membership_has_role_majority(node));
    cr_assert_null(node->owners->side.role.quorum_check.result);
}

Test(own_side, other_events_neither_restart_nor_hurry_a_check) {
    form(4);
    silence(1);
    for_each(2, 3, suspect);
    run(2 * SECOND - 100); /* the majority is lost between the first two tries */
    fail_probe();
    run(0);
    fail_probe();
    run(249);
    cr_assert_eq(queries(), 1);
}

Test(own_side, a_healthy_cluster_without_owners_runs_no_checks) {
    form(1);
    set_weight(0, 0);
    set_weight(1, 0);
    run(10 * SECOND);
    clear_sent();
    run(10 * SECOND);
    cr_assert_eq(queries(), 0);
}

Test(own_side, a_sampled_member_that_has_given_up_its_keys_does_not_count) {
    form(5);
    own_side_prove(&node->owners->side, self, self->now_ns);
    set_weight(1, 0);
    const struct sample *sample = node->owners->side.cluster.quorum_check.open;
    cr_assert_eq(sample_count_of(sample, self, GROUP_VOTERS).silent, 3);
}

Test(own_side, one_return_does_not_restore_a_majority_of_silent_members) {
    form(9);
    for_each(2, 8, silence);
    self->isolation.failed = 1;
    node->owners->side.wants_quorum_check = true;
    run(5 * SECOND);
    for_each(1, 5, suspect);
    self->isolation.failed = 0;
    run(5 * SECOND);
    announce(1);
    run(0);
    cr_assert_not(membership_has_majority(node));
    for_each(6, 8, suspect);
    run(10 * SECOND);
    cr_assert_null(node->owners->side.cluster.quorum_check.result, "the table has caught up");
}

Test(own_side, a_majority_that_returns_among_suspects_is_verified_in_full) {
    enum { VERIFIED, NO_SUSPECT, NO_UDP, CASES };
    for (int row = 0; row < CASES; row++) {
        form(21);
        for_each(1, 12, suspect);
        run(SECOND);
        self->is_udp_blocked = row == NO_UDP;
        for_each(1, row == NO_SUSPECT ? 12 : 11, announce);
        const uint64_t returned_ns = self->now_ns;
        run(10 * SECOND);
        cr_assert_eq(sent[MESSAGE_IDENTITY_QUERY].count >= 19, row == VERIFIED, "row %d", row);
        cr_assert(has_had_majority_since(&node->owners->side.history, returned_ns + NS_PER_S));
    }
}

/* Among the many checks of a minority, some samples show a majority by chance. */
Test(own_side, a_check_that_some_miss_does_not_verify_a_majority) {
    form(21);
    for_each(1, 3, silence);
    for_each(1, 12, suspect);
    run(SECOND);
    for_each(1, 11, announce);
    run(3 * SECOND);
    cr_assert(membership_has_majority(node));
    cr_assert_not(has_had_majority_since(&node->owners->side.history, self->now_ns - NS_PER_S));
}

Test(own_side, a_check_from_before_the_loss_does_not_verify_a_majority) {
    form(21);
    for_each(1, 9, silence);
    fail_probe();
    run(SCREENING_MS + CHECK_MS / 2);
    cr_assert_not_null(node->owners->side.cluster.quorum_check.result);
    for_each(1, 12, suspect);
    skip(100);
    for_each(1, 11, announce);
    const uint64_t returned_ns = self->now_ns;
    skip(100);
    announce(20);
    cr_assert(membership_has_majority(node));
    cr_assert_not(has_had_majority_since(&node->owners->side.history, returned_ns));
}

Test(own_side, a_minority_that_reaches_all_its_live_members_only_screens_them) {
    form(41);
    for_each(1, 21, declare_dead);
    run(SECOND);
    fail_probe();
    run(100);
    cr_assert_eq(queries(), SCREENING_SAMPLE);
}

Test(own_side, a_failed_spot_check_starts_a_quorum_check) {
    const struct {
        bool are_probes_slow;
        uint32_t flags;
        bool notices;
    } rows[] = {{true, PATH_UNREACHABLE, true},
                {false, PATH_UNREACHABLE, false},
                {true, PATH_UNREACHABLE | PATH_BROKEN, false}};
    for (size_t i = 0; i < ROWS(rows); i++) {
        form(9);
        for_each(1, 8, silence);
        const struct detector_report report = {.kind = REPORT_PATH,
                                               .flag = rows[i].are_probes_slow,
                                               .slot = slot_of(1),
                                               .number = rows[i].flags,
                                               .generation = peers[1].generation};
        (void)membership_report(node, &report, self->now_ns);
        self->isolation.failed = 1;
        run(8 * SECOND);
        cr_assert_eq(membership_has_majority(node), !rows[i].notices, "row %zu", i);
    }
}

static void lose_majority_of_21(void) {
    form(21);
    for_each(1, 20, silence);
    fail_probe();
    run(20 * SECOND);
    cr_assert_not(membership_has_majority(node));
    clear_sent();
}

Test(own_side, a_minority_repeats_its_check_within_the_budget_and_notices_the_heal) {
    lose_majority_of_21();
    run(60 * SECOND);
    cr_assert(queries() >= 59 && queries() <= 61, "%u", queries());
    for (uint32_t i = 1; i <= 20; i++) {
        peers[i].is_silent = false;
    }
    run(4 * SECOND);
    cr_assert(membership_has_majority(node));
}

Test(own_side, answers_at_different_times_do_not_add_up_to_a_majority) {
    lose_majority_of_21();
    for (uint32_t second = 0; second < 200; second++) {
        for (uint32_t i = 1; i <= 20; i++) {
            peers[i].is_silent = i % 5 != second / 7 % 5;
        }
        run(SECOND);
        cr_assert_not(membership_has_majority(node));
    }
}

Test(own_side, an_empty_budget_does_not_delay_the_check_after_new_evidence) {
    form(21);
    for_each(1, 9, silence);
    for (int i = 0; i < 10; i++) {
        fail_probe();
        run(3 * SECOND);
    }
    cr_assert_eq(current_side(), SIDE_MAJORITY);
    for_each(10, 20, silence);
    fail_probe();
    run(SECOND + SCREENING_MS + CHECK_MS);
    cr_assert_eq(current_side(), SIDE_MINORITY);
}

static void congest(void) {
    const struct detector_report report = {.kind = REPORT_CONGESTED, .slot = slot_of(1)};
    (void)membership_report(node, &report, self->now_ns);
}

Test(own_side, congestion_does_not_delay_the_check_after_new_evidence) {
    form(21);
    for (uint32_t i = 1; i <= 3; i++) {
        congest();
        fail_probe();
        run(2 * SECOND);
        cr_assert_eq(queries(), i * SCREENING_SAMPLE);
    }
    for_each(1, 20, silence);
    congest();
    fail_probe();
    run(SCREENING_MS + CHECK_MS);
    cr_assert_eq(current_side(), SIDE_MINORITY);
}

Test(own_side, retries_to_a_congested_zone_need_the_budget_but_the_result_does_not) {
    form(21);
    for_each(1, 20, silence);
    fail_probe();
    for (uint32_t ms = 0; ms < SCREENING_MS + CHECK_MS; ms += 50) {
        congest();
        run(50);
    }
    cr_assert_eq(current_side(), SIDE_MINORITY);
    cr_assert_geq(queries(), SCREENING_SAMPLE + 20);
    cr_assert_leq(queries(), SCREENING_SAMPLE + 20 + BUDGET_WINDOW);
}

Test(own_side, a_majority_is_regained_across_a_congested_link_without_a_burst) {
    lose_majority_of_21();
    for (uint32_t i = 1; i <= 20; i++) {
        peers[i].is_silent = false;
    }
    uint32_t asked = 0;
    for (int i = 0; i < 100 && !membership_has_majority(node); i++) {
        clear_sent();
        congest();
        run(100);
        cr_assert_lt(queries(), 10, "after %d ms", 100 * i);
        asked += queries();
    }
    cr_assert(membership_has_majority(node));
    cr_assert_geq(asked, 2 * 10, "a majority of two samples");
}

static void report_late_answer(void) {
    const struct detector_report report = {.kind = REPORT_ANSWER_LATE};
    (void)membership_report(node, &report, self->now_ns);
}

/* Probes keep failing, while members 1 to `last` send pings or gossip. */
static void hear(uint32_t last, uint64_t duration_ms, bool is_late) {
    for (uint64_t ms = 0; ms < duration_ms; ms += SECOND / 2) {
        if (is_late) {
            report_late_answer();
        }
        for (uint32_t i = 1; i <= last; i++) {
            if (i % 2 == 0) {
                owners_pinged(node->owners, slot_of(i));
            } else {
                owners_heard(node->owners, hash_of(i));
            }
        }
        fail_probe();
        run(SECOND / 2);
    }
}

Test(own_side, an_overloaded_link_does_not_cost_the_majority) {
    form(30);
    for_each(1, 20, silence);
    for (int i = 0; i < 30; i++) {
        hear(14, SECOND, true);
        cr_assert(membership_has_majority(node), "after %d s", i);
        cr_assert_eq(own_side_proven_ns(&node->owners->side, self), TIME_NEVER);
    }
}

Test(own_side, an_overloaded_link_does_not_hide_a_partition) {
    form(30);
    for_each(1, 27, silence);
    hear(10, 6 * SECOND, true);
    cr_assert_not(membership_has_majority(node));
}

Test(own_side, hearing_members_keeps_a_majority_only_while_answers_are_late_and_restores_none) {
    form(30);
    for_each(1, 29, silence);
    report_late_answer();
    hear(29, EXCUSE_PERIODS * SECOND, false);
    cr_assert(membership_has_majority(node));
    hear(29, (15 - EXCUSE_PERIODS) * SECOND, false);
    cr_assert_not(membership_has_majority(node));
    hear(29, 30 * SECOND, true);
    cr_assert_not(membership_has_majority(node));
}

Test(own_side, excused_members_confirm_no_newcomer) {
    form(5);
    for_each(2, 4, silence);
    boot(5);
    hear(4, 10 * SECOND, true);
    cr_assert(membership_has_majority(node));
    cr_assert_not(is_voter(5));
}

Test(own_side, a_suspicion_from_a_peer_starts_a_check_only_while_answers_are_late) {
    form(9);
    for_each(4, 8, silence);
    suspect(4);
    run(SECOND);
    cr_assert_eq(queries(), 0);
    report_late_answer();
    suspect(5);
    run(CHECK_MS + SILENT_PERIODS * SECOND);
    cr_assert_not(membership_has_majority(node));
}

Test(own_side, a_lucky_probe_does_not_restore_the_majority_while_answers_are_late) {
    form(9);
    for_each(4, 8, silence);
    hear(3, 6 * SECOND, true);
    self->isolation.failed = 0;
    for (int i = 0; i < 100; i++) {
        cr_assert_not(membership_has_majority(node), "after %d ms", 100 * i);
        report_late_answer();
        run(100);
    }
}

Test(own_side, an_unclear_side_is_rechecked_cheaply_until_it_gets_worse) {
    form(61);
    for_each(1, 37, silence);
    for (int i = 0; i < 20 && current_side() != SIDE_UNCLEAR; i++) {
        fail_probe();
        run(4 * SECOND);
    }
    clear_sent();
    for (int i = 0; i < 10; i++) {
        congest();
        fail_probe();
        run(2 * SECOND);
    }
    cr_assert_eq(current_side(), SIDE_UNCLEAR);
    cr_assert_lt(queries(), 15 * QUORUM_CHECK_SAMPLE);
    for_each(38, 60, silence);
    fail_probe();
    run(SECOND + CHECK_MS);
    cr_assert_eq(current_side(), SIDE_MINORITY);
}

Test(own_side, a_restored_path_resumes_a_delayed_check) {
    lose_majority_of_21();
    for (uint32_t i = 1; i <= 20; i++) {
        peers[i].is_silent = i <= 3;
    }
    const struct detector_report report = {
        .kind = REPORT_PATH, .slot = slot_of(20), .generation = peers[20].generation};
    (void)membership_report(node, &report, self->now_ns);
    run(3 * SECOND / 4);
    cr_assert(membership_has_majority(node));
}
