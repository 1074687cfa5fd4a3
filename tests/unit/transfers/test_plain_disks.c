/* Empty disks in a store without has_quorum_writes (services/transfers/takeover.c). */
#include "tests/unit/transfers/mounts.h"

static void init_plain() {
    init_takeover();
    stores_options.has_quorum_writes = false;
}

TestSuite(plain_disks, .init = init_plain, .fini = stores_end, .timeout = STORES_LIMIT_S);

static void expect_missing(int host, const char *name) {
    run(60 * SECOND);
    cr_expect_eq(stores_complete_share(host), 0);
    for (int i = 0; i < 3; i++) {
        cr_expect(has_cause(i, "disks_missing", name), "h%d", i);
    }
}

static void lose_only_copy() {
    stores_options.replicas = 1;
    form(3);
    stores_stop(2);
    start_unmounted(2, 0);
    expect_missing(2, "h2");
}

Test(plain_disks, a_lost_only_copy_is_unavailable_until_it_returns) {
    lose_only_copy();
    cr_expect_eq(stores_complete_share(0), 1);
    mount_and_restart(2, 0);
    expect_all_complete(3);
}

Test(plain_disks, or_is_given_up) {
    lose_only_copy();
    cr_expect_eq(give_up("h1", nullptr), HENGE_NOT_FOUND);
    cr_assert_eq(give_up("h2", nullptr), HENGE_OK);
    expect_all_complete(3);
}

Test(plain_disks, restarts_do_not_end_the_wait) {
    lose_only_copy();
    cut_power(3);
    expect_missing(2, "h2");
}

Test(plain_disks, an_engine_need_not_say_that_its_disk_is_empty) {
    stores_options.replicas = 1;
    form(3);
    stores_stop(2);
    stores_wipe(2);
    start_with_disk(2, 0);
    expect_missing(2, "h2");
}

Test(plain_disks, one_disk_at_a_time_needs_no_command_while_a_copy_is_complete) {
    form(3);
    for (int i = 0; i < 3; i++) {
        stores_stop(i);
        start_unmounted(i, (i + 1) % 3);
        expect_all_complete(3);
    }
    cut_power(3);
    expect_all_complete(3);
}

Test(plain_disks, after_a_power_failure_none_is_and_each_disk_has_to_be_named) {
    lose_two_of_three();
    expect_missing(2, "h0");
    cr_assert_eq(give_up("h0", nullptr), HENGE_OK);
    expect_missing(2, "h1");
    cr_assert_eq(give_up("h1", nullptr), HENGE_OK);
    expect_all_complete(3);
}

Test(plain_disks, members_that_boot_before_their_mounts_serve_nothing_until_all_are_back) {
    boot_before_the_mounts(3);
}

Test(plain_disks, a_new_member_replaces_no_disk) {
    form(3);
    start_empty(3, 0);
    stores[3][0].is_stuck = true;
    run(10 * SECOND);
    cut_power(4);
    expect_all_complete(4);
}

Test(plain_disks, a_store_in_memory_does_not_wait) {
    stores_options.replicas = 1;
    for (int i = 0; i < 3; i++) {
        hosts[i].config.data_dir[0] = '\0';
    }
    form(3);
    stores_stop(2);
    start_empty(2, 0);
    expect_all_complete(3);
}
