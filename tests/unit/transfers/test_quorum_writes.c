/* has_quorum_writes (docs/internals/disks.md): when a copy stays complete. Whole nodes in simulated
 * time. */
#include "tests/unit/transfers/quorum_stores.h"

TestSuite(quorum_writes, .timeout = STORES_LIMIT_S, .init = init, .fini = stores_end);

static void restart_while_one_is_down(int members) {
    set_removal_delay(LONG_DELAY);
    form(members);
    stores_stop(members - 1);
    run(30 * SECOND);
    restart(1, 0);
    run(20 * SECOND);
}

Test(quorum_writes, a_restart_keeps_the_copy_complete_and_repairs_it) {
    restart_while_one_is_down(MEMBERS);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
    cr_expect_gt(stores[1][0].fetches, 0);
    cr_expect_null(condition_of(hosts[0].node, "data_incomplete"));
}

Test(quorum_writes, one_witness_is_enough_among_three) {
    restart_while_one_is_down(3);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
}

Test(quorum_writes, a_replaced_owner_that_is_still_in_the_ring_has_no_vote) {
    set_removal_delay(LONG_DELAY);
    form(3);
    stores_stop(2);
    run(30 * SECOND);
    start_empty(3, 0);
    run(60 * SECOND);
    stores_stop(1);
    run(30 * SECOND);
    restart(0, 3);
    run(30 * SECOND);
    cr_assert(henge_node_has_majority(hosts[0].node));
    cr_expect_eq(state_of(0), HENGE_TRANSFERS_COMPLETE);
}

Test(quorum_writes, without_the_option_a_restart_names_the_dead_owner) {
    stores_options.has_quorum_writes = false;
    restart_while_one_is_down(MEMBERS);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_INCOMPLETE);
    cr_expect(has_cause(0, "data_incomplete", "without h4"));
}

Test(quorum_writes, an_absence_keeps_the_copy_complete) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(LAST);
    hosts[1].is_cut_off = true;
    run(60 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_CHECKING, "it must not wait for the notice");
    cr_expect_eq(stores_complete_share(1), 0);
    hosts[1].is_cut_off = false;
    run(60 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
    cr_expect_gt(stores[1][0].fetches, 0);
}

Test(quorum_writes, a_minority_confirms_nothing) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    for (int i = 2; i < MEMBERS; i++) {
        stores_stop(i);
    }
    restart(1, 0);
    run(60 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_CHECKING);
    cr_expect_eq(stores_complete_share(1), 0);
    start_with_disk(2, 0);
    run(20 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(state_of(2), HENGE_TRANSFERS_COMPLETE);
}

/* Its ranges go and come back while too few witnesses are up to confirm its claim. */
Test(quorum_writes, a_range_that_is_lost_during_the_check_is_not_kept) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    for (int i = 2; i < MEMBERS; i++) {
        stores_stop(i);
    }
    stores_stop(1);
    stores_wipe(2);
    start_empty(2, 0);
    hosts[1].config.ring_await_data = 0; /* so that a weight of 0 takes effect immediately */
    start_with_disk(1, 0);
    stores[1][0].is_stuck = true;
    run(60 * SECOND);
    cr_assert_eq(state_of(1), HENGE_TRANSFERS_INCOMPLETE);
    for (uint32_t weight = 0; weight <= 1; weight++) {
        cr_assert_eq(henge_node_set_weight(hosts[1].node, weight), HENGE_OK);
        run(5 * SECOND);
    }
    for (int i = 3; i < MEMBERS; i++) {
        start_with_disk(i, 0);
    }
    run(60 * SECOND);
    cr_expect_eq(stores_complete_share(1), 0);
}

/* It starts in neither of its own rings. */
Test(quorum_writes, a_draining_member_keeps_its_copy) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(LAST);
    cr_assert_eq(henge_node_set_ring_state(hosts[1].node, HENGE_RING_DRAINING), HENGE_OK);
    cr_assert_eq(henge_node_keep_ring_settings(hosts[1].node), HENGE_OK);
    run(5 * SECOND);
    stores_stop(1);
    start_with_disk(1, -1);
    run(2 * SECOND);
    cr_assert_eq(host_join(1, 0, HOSTS_WAIT_MS), HENGE_OK);
    run(20 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
}

Test(quorum_writes, a_joining_member_can_be_the_witness_that_makes_a_majority) {
    set_removal_delay(LONG_DELAY);
    form(4);
    start_empty(4, 0);
    stores[4][0].is_stuck = true;
    run(30 * SECOND);
    stores_stop(2);
    stores_stop(3);
    restart(1, 0);
    run(40 * SECOND);
    cr_assert(henge_node_has_majority(hosts[1].node));
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
}

static bool separate_first_three(struct host_datagram *datagram) {
    return (datagram->from < 3) == (datagram->to < 3);
}

Test(quorum_writes, members_that_have_left_do_not_serve_as_a_second_cluster) {
    form(MEMBERS);
    set_stuck(true);
    for (int i = 0; i < 3; i++) {
        cr_assert_eq(henge_node_leave(hosts[i].node, 5 * SECOND), HENGE_OK);
        stores_stop(i);
    }
    hosts_tap = separate_first_three;
    for (int i = 0; i < 3; i++) {
        start_with_disk(i, i == 0 ? -1 : 0);
    }
    run(30 * SECOND);
    for (int i = 0; i < 3; i++) {
        cr_expect_eq(state_of(i), HENGE_TRANSFERS_CHECKING, "h%d", i);
    }
    cr_expect(has_cause(0, "holders_missing", "h4"));
}

/* h3 is partitioned before it can see that the others have noticed the first change. */
Test(quorum_writes, a_witness_that_was_absent_accepts_what_it_then_sees) {
    set_removal_delay(LONG_DELAY);
    form(4);
    start_empty(4, 0);
    for (int ms = 0; ms < 30000 && state_of(4) != HENGE_TRANSFERS_COMPLETE; ms += 20) {
        stores_run(20);
    }
    run(SECOND);
    hosts[3].is_cut_off = true;
    run(15 * SECOND);
    drain_and_leave(4);
    stores_stop(0);
    start_with_disk(0, 1);
    hosts[3].is_cut_off = false;
    run(40 * SECOND); /* a member that stays ALIVE for 30 s has seen the ring */
    stores_stop(0);
    for (int i = 1; i < 4; i++) {
        stores_stop(i);
    }
    for (int i = 1; i < 4; i++) {
        start_with_disk(i, i == 1 ? -1 : 1);
    }
    run(20 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(state_of(2), HENGE_TRANSFERS_COMPLETE);
}

/* The ring ends up with the fingerprint that the member has saved. */
Test(quorum_writes, a_displaced_member_loses_only_those_ranges) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(LAST);
    start_empty(MEMBERS, 0);
    run(60 * SECOND);
    cr_assert_eq(state_of(MEMBERS), HENGE_TRANSFERS_COMPLETE);
    drain_and_leave(MEMBERS);
    run(10 * SECOND);
    cut_power(LAST);
    start_with_disk(LAST, 0);
    stores[LAST][0].is_stuck = true;
    run(20 * SECOND);
    cr_expect_lt(stores_complete_share(LAST), 1);
    cr_expect_gt(stores_complete_share(LAST), 0.5);
}

/* The node regains its majority before its view shows the other members again. */
Test(quorum_writes, so_does_a_member_that_was_displaced_during_a_partition) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    hosts[LAST].is_cut_off = stores[LAST][0].is_stuck = true;
    start_empty(MEMBERS, 0);
    run(60 * SECOND);
    drain_and_leave(MEMBERS);
    hosts[LAST].is_cut_off = false;
    for (int ms = 0; ms < 60000 && state_of(LAST) == HENGE_TRANSFERS_CHECKING; ms += 20) {
        stores_run(20);
    }
    cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_INCOMPLETE);
    run(5 * SECOND);
    cr_expect_lt(stores_complete_share(LAST), 1);
    cr_expect_gt(stores_complete_share(LAST), 0.5);
}

Test(quorum_writes, a_store_that_has_missed_a_ring_claims_nothing) {
    form(MEMBERS);
    struct henge_transfers *hung = stores[LAST][0].transfers;
    stores[LAST][0].transfers = NULL;
    start_empty(MEMBERS, 0);
    run(10 * SECOND);
    stores_copy_files(LAST, "", "crashed-");
    stores[LAST][0].transfers = hung;
    stores_stop(LAST);
    stores_copy_files(LAST, "crashed-", "");
    start_with_disk(LAST, 0);
    stores[LAST][0].is_stuck = true;
    run(10 * SECOND);
    cr_expect_eq(stores_complete_share(LAST), 0);
}

static void expect_nothing_kept(bool *option, enum henge_transfers_state state) {
    form(MEMBERS);
    *option = true;
    restart(1, 0);
    stores[1][0].is_stuck = true;
    run(20 * SECOND);
    cr_expect_eq(state_of(1), state);
    cr_expect_eq(stores_complete_share(1), 0);
}

Test(quorum_writes, is_empty_overrides_the_saved_state) {
    expect_nothing_kept(&stores_options.is_empty, HENGE_TRANSFERS_CHECKING);
}

Test(quorum_writes, so_does_is_restored) {
    expect_nothing_kept(&stores_options.is_restored, HENGE_TRANSFERS_INCOMPLETE);
}

/* It cannot finish its handoff while an owner is down. */
Test(quorum_writes, a_restored_disk_costs_no_other_member_its_copy) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(LAST);
    stores_options.is_restored = true;
    restart(2, 0);
    stores_options.is_restored = false;
    run(30 * SECOND);
    restart(1, 0);
    run(20 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
}

Test(quorum_writes, a_snapshot_of_an_earlier_run_is_not_complete) {
    form(MEMBERS);
    stores_stop(1);
    stores_copy_files(1, "", "snapshot-");
    start_with_disk(1, 0);
    run(10 * SECOND);
    stores_stop(1);
    stores_copy_files(1, "snapshot-", "");
    start_with_disk(1, 0);
    stores[1][0].is_stuck = true;
    run(20 * SECOND);
    cr_expect_eq(stores_complete_share(1), 0);
}
