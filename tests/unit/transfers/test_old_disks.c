/* has_quorum_writes (docs/internals/disks.md): what keeps old data from coming back. Whole nodes in
 * simulated time. */
#include "tests/unit/transfers/quorum_stores.h"
#include <signal.h>
#include <sys/resource.h>

TestSuite(old_disks, .timeout = STORES_LIMIT_S, .init = init, .fini = stores_end);

/* --- An old disk is never a source --- */

Test(old_disks, a_retired_disk_deletes_before_it_fetches_even_after_a_crash) {
    form(MEMBERS);
    stores_stop(LAST);
    run(REMOVAL);
    stores_reset_counts();
    for (int start = 0; start < 2; start++) {
        start_with_disk(LAST, 0);
        stores[LAST][0].is_stuck = true;
        run(10 * SECOND);
        cr_expect_eq(stores[LAST][0].discards, 1);
        cr_expect_eq(stores[LAST][0].fetches_before_discard, 0);
        cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_CHECKING);
        stores_stop(LAST);
    }
    cr_expect_eq(stores[0][0].sources_seen >> LAST, 0);
    start_with_disk(LAST, 0);
    stores_settle();
    cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_COMPLETE);
    stores_stop(LAST);
    expect_admitted_with_data(LAST);
}

Test(old_disks, so_does_a_member_that_was_retired_during_a_partition) {
    form(MEMBERS);
    hosts[LAST].is_cut_off = true;
    run(REMOVAL);
    stores_reset_counts();
    hosts[LAST].is_cut_off = false;
    run(60 * SECOND);
    cr_expect_eq(stores[LAST][0].discards, 1);
    cr_expect_eq(stores[LAST][0].fetches_before_discard, 0);
    cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_COMPLETE);
}

Test(old_disks, an_absence_before_the_first_arrival_repeats_the_deletion) {
    form(MEMBERS);
    stores_stop(LAST);
    run(REMOVAL);
    start_with_disk(LAST, 0);
    stores[LAST][0].is_stuck = true;
    run(10 * SECOND);
    cr_assert_eq(stores[LAST][0].discards, 1);
    hosts[LAST].is_cut_off = true;
    run(REMOVAL);
    hosts[LAST].is_cut_off = false;
    run(60 * SECOND);
    cr_expect_geq(stores[LAST][0].discards, 2);
}

static void expect_refused(int host, const char *reason) {
    stores_reset_counts();
    start_with_disk(host, 0);
    run(10 * SECOND);
    cr_assert_eq(state_of(host), HENGE_TRANSFERS_REFUSED);
    cr_expect(has_cause(host, "disk_refused", reason));
    cr_expect_eq(stores[host][0].deletes + stores[host][0].fetches, 0);
    for (int i = 0; i < HOSTS_MAX; i++) {
        cr_expect_eq(stores[i][0].sources_seen >> host & 1, 0, "h%d reads it", i);
    }
}

static void evict_and_refuse(void) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(LAST);
    run(30 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h4"), HENGE_OK);
    run(30 * SECOND);
    expect_refused(LAST, "evicted");
    stores_stop(LAST);
    run(30 * SECOND);
    cr_expect_null(condition_of(hosts[0].node, "members_down"), "it is an owner again");
}

/* It takes over without a refill, so its predecessor is not retired. */
static void start_restored(int host, int seed) {
    stores_options.is_restored = true;
    start_with_disk(host, seed);
    stores_options.is_restored = false;
}

static void use_another_disk_for_a_while(void) {
    stores_copy_files(LAST, "", "old-");
    stores_wipe(LAST);
    start_restored(LAST, 0);
    stores_settle();
    stores_stop(LAST);
    stores_copy_files(LAST, "old-", "");
}

static uint64_t deaf_until_ms;

static bool deafen_last(struct host_datagram *datagram) {
    hosts[LAST].has_no_streams = hosts_now_ms() < deaf_until_ms;
    return datagram->to != LAST || !hosts[LAST].has_no_streams;
}

/* With a delay, the others learn of the member before the transfers are created, but its own join
 * completes only afterwards. */
static void start_with_saved_refusal(uint64_t join_delay_ms) {
    struct henge_transfers *transfers;
    deaf_until_ms = hosts_now_ms() + join_delay_ms;
    hosts_tap = deafen_last;
    cr_assert_eq(host_start(LAST), HENGE_OK);
    cr_assert_eq(host_join(LAST, 0, 100), join_delay_ms == 0 ? HENGE_OK : HENGE_TIMEOUT);
    cr_expect_eq(henge_transfers_create(hosts[LAST].node, &stores_options, &transfers),
                 HENGE_CONFLICT);
    stores_run(2 * SECOND); /* the application takes a moment to exit */
    host_stop(LAST);
    run(30 * SECOND);
}

Test(old_disks, an_evicted_disk_is_refused_until_an_operator_overrides_that) {
    evict_and_refuse();
    start_with_saved_refusal(0);
    cr_expect_null(condition_of(hosts[0].node, "members_down"), "it is an owner again");
    stores_options.is_restored = true;
    expect_admitted_with_data(LAST);
    cr_expect_eq(stores[0][0].sources_seen >> LAST, 1);
}

Test(old_disks, a_refused_member_leaves_even_if_it_is_still_joining) {
    evict_and_refuse();
    start_with_saved_refusal(SECOND);
    cr_expect_null(condition_of(hosts[0].node, "members_down"), "it is an owner again");
}

Test(old_disks, but_not_if_another_disk_has_a_place_under_its_name) {
    evict_and_refuse();
    use_another_disk_for_a_while();
    start_with_saved_refusal(SECOND);
    start_with_saved_refusal(0);
    cr_expect_eq(henge_transfers_waits_for(stores[0][0].transfers, NULL, 0), 1,
                 "it keeps its place");
}

Test(old_disks, a_full_disk_keeps_its_identity) {
    struct rlimit limit;
    form(MEMBERS);
    stores_stop(LAST);
    start_with_disk(LAST, 0);
    cr_assert(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && getrlimit(RLIMIT_FSIZE, &limit) == 0);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){0, limit.rlim_max}), 0);
    stores_run(2 * SECOND);
    stores_stop(LAST);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
    run(REMOVAL);
    start_with_disk(LAST, 0);
    run(20 * SECOND);
    cr_expect_eq(stores[LAST][0].discards, 1);
}

Test(old_disks, a_restored_disk_is_not_retired_before_it_has_handed_off) {
    form(MEMBERS);
    set_stuck(true);
    stores_options.is_restored = true;
    restart(LAST, 0);
    stores_options.is_restored = false;
    run(10 * SECOND);
    stores_stop(LAST);
    cut_power(LAST);
    run(2 * REMOVAL);
    expect_admitted_with_data(LAST);
}

static bool separate_old_members(struct host_datagram *datagram) {
    return (datagram->from == 3 || datagram->from == LAST) ==
           (datagram->to == 3 || datagram->to == LAST);
}

Test(old_disks, two_evicted_members_that_meet_first_leave_no_holder_behind) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(3);
    stores_stop(LAST);
    run(30 * SECOND);
    start_empty(5, 0);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h3"), HENGE_OK);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h4"), HENGE_OK);
    run(30 * SECOND);
    start_empty(6, 0);
    stores_settle();
    hosts_tap = separate_old_members;
    start_with_disk(3, -1);
    start_with_disk(LAST, 3);
    run(10 * SECOND);
    hosts_tap = NULL;
    cr_assert_eq(host_join(3, 0, HOSTS_WAIT_MS), HENGE_OK);
    run(60 * SECOND);
    for (int i = 0; i < 7; i++) {
        const bool is_old = i == 3 || i == LAST;
        cr_expect_eq(state_of(i), is_old ? HENGE_TRANSFERS_REFUSED : HENGE_TRANSFERS_COMPLETE,
                     "h%d", i);
    }
}

Test(old_disks, a_superseded_disk_is_refused) {
    form(MEMBERS);
    stores_stop(LAST);
    use_another_disk_for_a_while();
    expect_refused(LAST, "another disk");
    cr_expect_eq(henge_transfers_waits_for(stores[0][0].transfers, NULL, 0), 1,
                 "it keeps its place");
}

Test(old_disks, so_is_one_that_only_an_absent_member_knows_to_be_superseded) {
    set_removal_delay(LONG_DELAY);
    form(3);
    stores_stop(2);
    stores_stop(1);
    stores_copy_files(1, "", "old-");
    start_restored(1, 0);
    run(10 * SECOND);
    stores_stop(0);
    stores_stop(1);
    stores_copy_files(1, "old-", "");
    start_with_disk(2, -1);
    start_with_disk(1, 2);
    run(20 * SECOND);
    cr_assert_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
    start_with_disk(0, 2);
    run(20 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_REFUSED);
    cr_expect_eq(stores[0][0].sources_seen >> 1 & 1, 0);
}

Test(old_disks, a_forgotten_disk_is_refused) {
    form(4);
    stores_stop(3);
    run(REMOVAL);
    for (int i = 0; i < 3; i++) {
        start_empty(4 + i, 0);
        run(15 * SECOND);
    }
    drain_and_leave(1);
    drain_and_leave(2);
    stores_stop(0);
    stores_wipe(0);
    start_empty(0, 4);
    run(60 * SECOND);
    expect_refused(3, "no owner remembers");
}

/* That owner can no longer write, but it has dropped tombstones while the others were there. */
Test(old_disks, so_is_one_that_returns_after_all_owners_but_a_newer_one_have_left) {
    form(4);
    stores_stop(3);
    run(REMOVAL);
    cut_power(3); /* which takes h3 out of the views */
    run(20 * SECOND);
    start_empty(4, 0);
    stores_settle();
    for (int i = 0; i < 3; i++) {
        cr_assert_eq(henge_node_leave(hosts[i].node, 5 * SECOND), HENGE_OK);
        stores_stop(i);
    }
    start_with_disk(3, 4);
    run(20 * SECOND);
    cr_expect_eq(state_of(3), HENGE_TRANSFERS_REFUSED);
    cr_expect_eq(stores[4][0].sources_seen >> 3 & 1, 0);
}

Test(old_disks, an_owner_that_has_lost_its_disk_does_not_declare_the_others_forgotten) {
    set_removal_delay(LONG_DELAY);
    form(2);
    stores_stop(0);
    stores_stop(1);
    stores_wipe(0);
    start_empty(0, -1);
    run(20 * SECOND);
    expect_admitted_with_data(1);
}

Test(old_disks, a_forgotten_disk_that_has_never_been_an_owner_needs_no_operator) {
    form(3);
    start_empty(4, 0);
    stores[4][0].is_stuck = true; /* keeps h3 from becoming ACTIVE */
    start_empty(3, 0);
    run(20 * SECOND);
    cr_assert_gt(stores_complete_share(3), 0);
    stores_stop(3);
    stores_stop(4);
    run(30 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h3"), HENGE_OK);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h4"), HENGE_OK);
    for (int i = 0; i < 3; i++) {
        run(15 * SECOND);
        stores_stop(i);
        stores_wipe(i);
        start_empty(i, (i + 1) % 3);
    }
    run(15 * SECOND);
    start_with_disk(3, 0);
    run(60 * SECOND);
    cr_expect_eq(stores[3][0].discards, 1);
    cr_expect_eq(state_of(3), HENGE_TRANSFERS_COMPLETE);
}

/* --- Tombstones --- */

Test(old_disks, a_range_is_settled_only_while_its_owners_are_up) {
    set_removal_delay(LONG_DELAY);
    stores_options.keep_ms = 15 * SECOND;
    form(MEMBERS);
    run(60 * SECOND);
    cr_expect_eq(settled_share(0), 1);
    stores_stop(LAST);
    run(40 * SECOND);
    const double share = settled_share(0);
    cr_expect(share > 0 && share < 1);
    start_with_disk(LAST, 0);
    stores[LAST][0].is_stuck = true; /* its repair stays in flight */
    run(20 * SECOND);
    cr_expect_leq(settled_share(0), share);
}

Test(old_disks, nothing_is_settled_while_a_former_owner_has_data) {
    for (int i = 0; i < MEMBERS; i++) {
        stores_options.keep_ms = i == 0 ? SECOND : 60 * SECOND;
        start_empty(i, i == 0 ? -1 : 0);
    }
    run(100 * SECOND);
    cr_assert_eq(settled_share(0), 1);
    start_empty(MEMBERS, 0);
    run(40 * SECOND);
    cr_assert_eq(state_of(MEMBERS), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(settled_share(0), 0);
    run(60 * SECOND);
    cr_expect_eq(settled_share(0), 1);
}

Test(old_disks, nor_if_that_member_has_stopped_polling) {
    hosts[2].config.ring_await_data = 0; /* so that a weight of 0 takes effect immediately */
    form(4);
    run(20 * SECOND);
    cr_assert_eq(settled_share(0), 1);
    struct henge_transfers *hung = stores[2][0].transfers;
    stores[2][0].transfers = NULL;
    cr_assert_eq(henge_node_set_weight(hosts[2].node, 0), HENGE_OK);
    run(60 * SECOND);
    cr_expect_eq(settled_share(0), 0);
    stores[2][0].transfers = hung;
    run(60 * SECOND);
    cr_expect_eq(settled_share(0), 1);
}

/* --- Mixed clusters --- */

Test(old_disks, one_member_without_the_option_keeps_the_released_rules) {
    stores_options.has_quorum_writes = false;
    start_empty(0, -1);
    stores_options.has_quorum_writes = true;
    for (int i = 1; i < MEMBERS; i++) {
        start_empty(i, 0);
    }
    run(40 * SECOND);
    cr_expect_eq(settled_share(1), 0);
    stores_stop(LAST);
    run(REMOVAL);
    restart(1, 0);
    stores[1][0].is_stuck = true;
    run(10 * SECOND);
    cr_expect_eq(stores_complete_share(1), 0);
    stores[1][0].is_stuck = false;
    restart(1, 0);
    expect_admitted_with_data(LAST);
}

Test(old_disks, a_rollout_of_the_option_covers_the_live_disks_only) {
    stores_options.has_quorum_writes = false;
    form(MEMBERS);
    stores_stop(LAST);
    run(REMOVAL);
    stores_options.has_quorum_writes = true;
    for (int i = 0; i < LAST; i++) {
        restart(i, i == 0 ? 1 : 0);
        run(15 * SECOND);
    }
    run(30 * SECOND);
    cut_power(LAST);
    run(20 * SECOND);
    cr_expect_eq(state_of(0), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(settled_share(0), 0, "h4 is still a holder");
    expect_admitted_with_data(LAST);
}
