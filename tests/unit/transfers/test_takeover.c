/* When a new disk may speak for the data of its name (services/transfers/takeover.c). */
#include "services/transfers/transfers_internal.h"
#include "tests/unit/transfers/mounts.h"
#include <stdio.h>

TestSuite(takeover, .init = init_takeover, .fini = stores_end, .timeout = STORES_LIMIT_S);

static void expect_no_service(int host) {
    cr_expect_eq(state_of(host), HENGE_TRANSFERS_CHECKING, "h%d", host);
    cr_expect_eq(stores_complete_share(host), 0, "h%d", host);
}

/* --- One disk at a time --- */

Test(takeover, a_replacement_serves_nothing_until_it_has_all_of_its_ranges) {
    form(MEMBERS);
    stores_stop(LAST);
    start_unmounted(LAST, 0);
    stores[LAST][0].is_stuck = true;
    run(5 * SECOND);
    cr_assert_eq(henge_transfers_arrived(stores[LAST][0].transfers, 1), HENGE_OK);
    run(30 * SECOND);
    expect_no_service(LAST);
    cr_expect_null(condition_of(hosts[0].node, "disks_missing"));
    cr_expect_eq(henge_transfers_waits_for(stores[0][0].transfers, nullptr, 0), 1);
}

Test(takeover, until_then_its_predecessor_can_return_with_its_ranges) {
    form(MEMBERS);
    stores_stop(LAST);
    start_unmounted(LAST, 0);
    stores[LAST][0].is_stuck = true;
    run(30 * SECOND);
    mount_and_restart(LAST, 0);
    stores[LAST][0].is_stuck = true;
    expect_all_complete(MEMBERS);
    cr_expect_eq(stores[LAST][0].discards, 0);
}

/* Members of 0.8.0 do not renew their offers after a takeover, so those must still be open. */
Test(takeover, a_replacement_sends_no_receipt_while_it_rejects_writes) {
    form(3);
    stores_stop(2);
    start_unmounted(2, 0);
    stores[2][0].is_stuck = true;
    run(5 * SECOND);
    const struct henge_transfers *source = stores[0][0].transfers;
    const struct ranges *debt = &peer_table_find(&source->peers, hash64_text("h2"))->debt;
    cr_assert_eq(henge_transfers_arrived(stores[2][0].transfers, 1), HENGE_OK);
    run(10 * SECOND);
    expect_no_service(2);
    cr_expect(ranges_include(debt, &source->holdings.owned));
    stores_stop(2);
    start_with_disk(2, 0);
    expect_all_complete(3);
    cr_expect_eq(debt->count, 0);
}

Test(takeover, a_replacement_that_restarts_deletes_what_it_has_fetched) {
    form(MEMBERS);
    stores_stop(LAST);
    start_unmounted(LAST, 0);
    stores[LAST][0].is_stuck = true;
    run(10 * SECOND);
    cr_expect_eq(stores[LAST][0].discards, 0);
    restart(LAST, 0);
    expect_all_complete(MEMBERS);
    cr_expect_eq(stores[LAST][0].discards, 1);
    cr_expect_eq(stores[LAST][0].fetches_before_discard, 0);
}

static bool drop_all_once_full(struct host_datagram *) {
    return !takeover_is_full(stores[LAST][0].transfers);
}

Test(takeover, a_replacement_serves_only_once_the_others_have_recorded_it) {
    form(MEMBERS);
    stores_stop(LAST);
    start_unmounted(LAST, 0);
    hosts_tap = drop_all_once_full;
    for (int tick = 0; stores[LAST][0].transfers->holdings.complete.count == 0; tick++) {
        cr_assert_lt(tick, 1000);
        stores_run(20);
    }
    stores_run(1500);
    cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_CHECKING);
    hosts_tap = nullptr;
    expect_all_complete(MEMBERS);
}

static void start_with_early_clock(void (*start)(int host, int seed)) {
    run(30 * SECOND);
    hosts[2].clock_error_ms = -INT64_C(25) * 365 * 86400 * 1000;
    start(2, -1);
    run(2 * SECOND);
    hosts[2].clock_error_ms = 0;
    cr_assert_eq(host_join(2, 0, HOSTS_WAIT_MS), HENGE_OK);
    stores_options.is_restored = false;
    expect_all_complete(3);
    restart(2, 0);
    expect_all_complete(3);
}

Test(takeover, a_clock_in_the_past_does_not_keep_a_replacement_out) {
    form(3);
    stores_stop(2);
    stores_wipe(2);
    start_with_early_clock(start_empty);
}

Test(takeover, nor_a_restored_disk) {
    form(3);
    stores_stop(2);
    stores_wipe(2);
    stores_options.is_restored = true;
    start_with_early_clock(start_with_disk);
}

/* Without its tally of rings, h1 keeps no range complete, and it cannot fetch without h2. */
static void replace_beside_incomplete_owner() {
    char tally[160];
    stores_stop(1);
    stores_stop(2);
    (void)snprintf(tally, sizeof(tally), "%s.rings", stores_state_file(1));
    cr_assert_eq(remove(tally), 0);
    start_with_disk(1, 0);
    run(20 * SECOND);
    cr_assert_eq(stores_complete_share(1), 0);
    start_unmounted(2, 0);
    expect_all_complete(3);
}

Test(takeover, a_co_owner_that_is_merely_incomplete_needs_no_command) {
    form(3);
    replace_beside_incomplete_owner();
}

Test(takeover, not_even_after_an_eviction_that_has_been_made_up_for) {
    form(4);
    stores_stop(3);
    run(20 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h3"), HENGE_OK);
    expect_all_complete(3);
    replace_beside_incomplete_owner();
}

Test(takeover, keys_without_henges_files_are_refused_only_under_the_name_of_a_holder) {
    form(3);
    start_with_disk(3, 0);
    expect_all_complete(4);
    stores_stop(2);
    stores_wipe(2);
    start_with_disk(2, 0);
    run(10 * SECOND);
    cr_assert_eq(state_of(2), HENGE_TRANSFERS_REFUSED);
    cr_expect(has_cause(2, "disk_refused", "files are missing"));
    cr_expect_eq(stores[2][0].deletes, 0);
    stores_options.is_restored = true;
    restart(2, 0);
    expect_all_complete(4);
}

/* --- A predecessor returns after the takeover --- */

static void replace_for_a_while(int host) {
    stores_stop(host);
    start_unmounted(host, 0);
    run(30 * SECOND);
    cr_assert_eq(state_of(host), HENGE_TRANSFERS_COMPLETE);
}

Test(takeover, a_retired_predecessor_is_emptied_even_after_the_witnesses_have_restarted) {
    form(3);
    replace_for_a_while(2);
    cut_power(3);
    run(10 * SECOND);
    mount_and_restart(2, 0);
    expect_all_complete(3);
    cr_expect_eq(stores[2][0].discards, 1);
    cr_expect_eq(stores[2][0].fetches_before_discard, 0);
}

Test(takeover, but_only_while_enough_copies_are_up) {
    form(3);
    replace_for_a_while(2);
    stores_stop(1);
    mount_and_restart(2, 0);
    run(60 * SECOND);
    expect_no_service(2);
    cr_expect_eq(stores[2][0].discards, 0);
    start_with_disk(1, 0);
    expect_all_complete(3);
    cr_expect_eq(stores[2][0].discards, 1);
}

Test(takeover, two_retired_disks_that_wait_for_each_other_say_so) {
    form(3);
    replace_for_a_while(1);
    replace_for_a_while(2);
    mount_and_restart(1, 0);
    mount_and_restart(2, 0);
    run(60 * SECOND);
    for (int i = 1; i < 3; i++) {
        cr_expect(has_cause(i, "disks_missing", "other copies have replaced"));
        cr_expect_eq(stores[i][0].discards, 0);
    }
}

/* Their replacements may have acknowledged a write that the third member lacks. */
Test(takeover, nor_does_a_joiner_fill_from_the_third_copy_alone) {
    form(3);
    replace_for_a_while(1);
    replace_for_a_while(2);
    mount_and_restart(1, 0);
    mount_and_restart(2, 0);
    run(10 * SECOND);
    start_empty(3, 0);
    run(60 * SECOND);
    cr_expect_eq(stores_complete_share(3), 0);
}

Test(takeover, a_replacement_can_itself_be_retired_without_a_restart) {
    set_removal_delay(10 * SECOND);
    form(MEMBERS);
    replace_for_a_while(LAST);
    hosts[LAST].is_cut_off = true;
    run(REMOVAL);
    hosts[LAST].is_cut_off = false;
    run(60 * SECOND);
    expect_all_complete(MEMBERS);
    cr_expect_eq(stores[LAST][0].discards, 1);
}

/* --- Several disks --- */

/* The member's real disk may have the only copy of a write, so that is needed, and is enough. */
static void expect_wait_for_disk(int host, int count) {
    const char name[] = {'h', (char)('0' + host), '\0'};
    run(60 * SECOND);
    expect_no_service(host);
    for (int i = 0; i < count; i++) {
        cr_expect(has_cause(i, "disks_missing", name), "h%d", i);
    }
    mount_and_restart(host, 0);
    expect_all_complete(count);
    cr_expect_eq(stores[host][0].discards, 0);
}

Test(takeover, an_eviction_covers_no_other_members_disk) {
    form(3);
    stores_stop(1);
    stores_stop(2);
    start_unmounted(1, 0);
    run(40 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h2"), HENGE_OK);
    expect_wait_for_disk(1, 2);
}

Test(takeover, nor_one_that_goes_missing_later_even_after_a_power_failure) {
    form(4);
    set_stuck(true);
    stores_stop(3);
    run(20 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h3"), HENGE_OK);
    run(10 * SECOND);
    stop_all(3);
    start_with_disk(0, -1);
    start_with_disk(1, 0);
    start_unmounted(2, 0);
    expect_wait_for_disk(2, 3);
}

Test(takeover, nor_does_a_restored_disk) {
    form(3);
    stores_stop(1);
    stores_stop(2);
    start_unmounted(2, 0);
    stores_options.is_restored = true;
    start_with_disk(1, 0);
    stores_options.is_restored = false;
    expect_wait_for_disk(2, 3);
}

/* h1 keeps henge's files. The answer of h2 makes a majority, but h2 does not know h1's disk. */
Test(takeover, nor_does_an_answer_from_another_empty_disk) {
    form(3);
    stop_all(3);
    start_empty(1, -1);
    start_unmounted(2, 1);
    run(30 * SECOND);
    start_with_disk(0, 1);
    run(60 * SECOND);
    expect_no_service(1);
    expect_no_service(2);
    cr_expect(has_cause(0, "disks_missing", "h1"));
}

/* The store has saved the restarts of the others, but the node has not. */
Test(takeover, with_no_other_disk_left_the_wait_is_named_too) {
    form(3);
    stop_all(3);
    start_empty(1, -1);
    start_unmounted(2, 1);
    start_unmounted(0, 1);
    run(60 * SECOND);
    expect_no_service(1);
    cr_expect(has_cause(1, "disks_missing", "h1"));
}

static void expect_lone_wait(int host, const char *name) {
    run(60 * SECOND);
    expect_no_service(host);
    cr_expect(has_cause(host, "disks_missing", name));
    cr_assert_eq(give_up(name, nullptr), HENGE_OK);
    expect_all_complete(1);
}

Test(takeover, nor_does_evicting_all_others_cover_a_new_database) {
    form(3);
    stop_all(3);
    start_empty(0, -1);
    run(40 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h1"), HENGE_OK);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h2"), HENGE_OK);
    expect_lone_wait(0, "h0");
}

Test(takeover, nor_does_being_the_only_member) {
    stores_options.replicas = 1;
    form(1);
    stores_stop(0);
    start_empty(0, -1);
    expect_lone_wait(0, "h0");
}

Test(takeover, an_eviction_applies_to_a_run_that_only_the_store_remembers) {
    form(3);
    for (int i = 1; i < 3; i++) {
        stores_stop(i);
        start_with_disk(i, 0);
    }
    stores_run(5 * SECOND);
    crash(0);
    stores_stop(1);
    stores_stop(2);
    start_with_disk(0, -1);
    run(2 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h1"), HENGE_OK);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h2"), HENGE_OK);
    start_unmounted(1, 0);
    start_unmounted(2, 0);
    expect_all_complete(3);
}

Test(takeover, two_missing_mounts_make_their_ranges_unavailable_until_one_returns) {
    lose_two_of_three();
    expect_no_service(0);
    expect_no_service(1);
    for (int i = 0; i < 3; i++) {
        cr_expect(has_cause(i, "disks_missing", "h0") && has_cause(i, "disks_missing", "h1"));
    }
    mount_and_restart(0, 2);
    expect_all_complete(3);
    cr_expect_eq(stores[0][0].discards, 0);
}

Test(takeover, or_until_an_operator_gives_them_up) {
    lose_two_of_three();
    cr_expect_eq(give_up("h0", "h2"), HENGE_NOT_FOUND);
    cr_expect_eq(give_up("nobody", nullptr), HENGE_NOT_FOUND);
    cr_assert_eq(give_up("h0", "h1"), HENGE_OK);
    expect_all_complete(3);
}

Test(takeover, the_word_covers_only_the_disks_that_it_names) {
    lose_two_of_three();
    cr_assert_eq(give_up("h0", nullptr), HENGE_OK);
    run(10 * SECOND);
    cr_expect_not(has_cause(2, "disks_missing", "h0"));
    expect_wait_for_disk(1, 3);
}

Test(takeover, so_disks_can_be_given_up_one_by_one) {
    lose_two_of_three();
    cr_assert_eq(give_up("h0", nullptr), HENGE_OK);
    run(20 * SECOND);
    cr_assert_eq(give_up("h1", nullptr), HENGE_OK);
    expect_all_complete(3);
}

Test(takeover, nor_does_it_cover_a_disk_that_goes_missing_later) {
    form(3);
    stores_stop(1);
    stores_stop(2);
    start_unmounted(1, 0);
    run(20 * SECOND);
    cr_assert_eq(give_up("h1", nullptr), HENGE_OK);
    run(10 * SECOND);
    restart(1, 0);
    start_unmounted(2, 0);
    expect_wait_for_disk(2, 3);
}

Test(takeover, a_given_up_disk_is_refused_but_not_emptied) {
    lose_two_of_three();
    cr_assert_eq(give_up("h0", "h1"), HENGE_OK);
    expect_all_complete(3);
    mount_and_restart(1, 2);
    run(20 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_REFUSED);
    mount_and_restart(0, 2);
    run(20 * SECOND);
    cr_expect_eq(stores[0][0].deletes + stores[1][0].deletes, 0);
}

Test(takeover, members_that_boot_before_their_mounts_accept_the_real_disks) {
    boot_before_the_mounts(3);
}

Test(takeover, so_do_seven) {
    boot_before_the_mounts(7);
}

/* The string has each member's zone. After a power failure, those of zone c return empty. */
static void lose_zone(const char *zones) {
    const int count = (int)strlen(zones);
    for (int i = 0; i < count; i++) {
        hosts[i].config.zone[0] = zones[i];
    }
    form(count);
    stop_all(count);
    for (int i = 0; i < count; i++) {
        (zones[i] == 'c' ? start_unmounted : start_with_disk)(i, i == 0 ? -1 : 0);
    }
    run(30 * SECOND);
    expect_all_complete(count);
}

Test(takeover, a_zone_of_half_the_members_refills_without_a_command) {
    lose_zone("abbccc");
}

Test(takeover, so_does_a_larger_one) {
    lose_zone("abbccccc");
}

Test(takeover, one_of_two_copies_is_enough) {
    stores_options.replicas = 2;
    form(3);
    replace_for_a_while(2);
}

Test(takeover, a_lost_only_copy_has_to_be_given_up) {
    stores_options.replicas = 1;
    form(3);
    stores_stop(2);
    start_unmounted(2, 0);
    run(60 * SECOND);
    expect_no_service(2);
    cr_expect(has_cause(2, "disks_missing", "h2"));
    cr_assert_eq(give_up("h2", nullptr), HENGE_OK);
    expect_all_complete(3);
}
