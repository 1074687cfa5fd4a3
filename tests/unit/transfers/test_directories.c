/* What a store requires of its data_dir (docs/reference/data-dir.md), and the disks that have gone
 * back in time (docs/internals/disks.md). Whole nodes in simulated time. */
#include "tests/unit/transfers/quorum_stores.h"
#include <signal.h>
#include <sys/resource.h>

TestSuite(directories, .timeout = STORES_LIMIT_S, .init = init, .fini = stores_end);
TestSuite(snapshots, .timeout = STORES_LIMIT_S, .init = init, .fini = stores_end);

static void expect_rejected(int host, enum henge_status status, const char *reason) {
    struct henge_transfers *transfers;
    cr_assert_eq(henge_transfers_create(hosts[host].node, &stores_options, &transfers), status);
    run(SECOND);
    cr_expect(has_cause(host, "transfers_refused", reason));
}

/* --- Settings --- */

Test(directories, only_a_store_in_memory_needs_none) {
    hosts[0].config.data_dir[0] = '\0';
    cr_assert_eq(host_start(0), HENGE_OK);
    stores_options.is_empty = true;
    expect_rejected(0, HENGE_INVALID, "data_dir is not set");
    stores_options.has_quorum_writes = stores_options.is_empty = false;
    expect_rejected(0, HENGE_INVALID, "data_dir is not set");
    stores_options.is_empty = true;
    stores_open(0, 0, NULL);
    run(SECOND);
    cr_expect_null(condition_of(hosts[0].node, "transfers_refused"));
}

Test(directories, quorum_writes_need_the_storage_policy) {
    hosts[0].config.ring_policy = HENGE_RING_POLICY_CACHE;
    cr_assert_eq(host_start(0), HENGE_OK);
    expect_rejected(0, HENGE_INVALID, "minority");
}

/* --- Owners --- */

static void use_directory_of(int host, int owner) {
    memcpy(hosts[host].config.data_dir, hosts[owner].config.data_dir, HENGE_PATH_BYTES);
}

/* The first has not saved anything yet, so only the lock gives it away. */
Test(directories, a_second_node_is_refused_even_as_restored) {
    start_empty(0, -1);
    use_directory_of(1, 0);
    cr_assert_eq(host_start(1), HENGE_OK);
    expect_rejected(1, HENGE_CONFLICT, "another node");
    stores_options.is_restored = true;
    expect_rejected(1, HENGE_CONFLICT, "another node");
}

Test(directories, so_is_a_second_node_of_the_same_name) {
    start_empty(0, -1);
    use_directory_of(3, 0);
    memcpy(hosts[3].config.name, hosts[0].config.name, HENGE_NAME_BYTES);
    cr_assert_eq(host_start(3), HENGE_OK);
    expect_rejected(3, HENGE_CONFLICT, "another node");
}

Test(directories, the_lock_lasts_as_long_as_any_store_of_the_node) {
    start_empty(0, -1);
    stores_open(0, 1, "second");
    henge_transfers_destroy(stores[0][0].transfers);
    stores[0][0].transfers = NULL;
    use_directory_of(1, 0);
    cr_assert_eq(host_start(1), HENGE_OK);
    expect_rejected(1, HENGE_CONFLICT, "another node");
}

Test(directories, a_node_without_a_store_may_share_one) {
    use_directory_of(3, 0);
    hosts[3].config.weight = 0;
    cr_assert_eq(host_start(3), HENGE_OK);
    run(5 * SECOND);
    form(3);
    cr_expect_eq(state_of(0), HENGE_TRANSFERS_COMPLETE);
}

Test(directories, a_renamed_disk_is_refused_until_it_is_declared_restored) {
    form(MEMBERS);
    stores_stop(LAST);
    run(30 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h4"), HENGE_OK);
    use_directory_of(MEMBERS, LAST);
    for (int is_empty = 0; is_empty <= 1; is_empty++) {
        cr_assert_eq(host_start(MEMBERS), HENGE_OK);
        cr_assert_eq(host_join(MEMBERS, 0, HOSTS_WAIT_MS), HENGE_OK);
        stores_options.is_empty = is_empty;
        expect_rejected(MEMBERS, HENGE_CONFLICT, "belongs to the member h4");
        host_stop(MEMBERS);
        run(30 * SECOND);
        cr_expect_eq(henge_transfers_waits_for(stores[0][0].transfers, NULL, 0), 0, "it has left");
    }
    stores_options.is_empty = false;
    stores_options.is_restored = true;
    expect_admitted_with_data(MEMBERS);
    stores_options.is_restored = false;
    stores_stop(MEMBERS);
    expect_admitted_with_data(MEMBERS);

    stores_stop(MEMBERS);
    cr_assert_eq(host_start(LAST), HENGE_OK);
    expect_rejected(LAST, HENGE_CONFLICT, "belongs to the member h5");
}

/* --- Snapshots --- */

static void form_and_take_snapshot(int count, int host) {
    set_removal_delay(LONG_DELAY);
    form(count);
    stores_copy_files(host, "", "snapshot-");
    run(30 * SECOND);
}

static void expect_outdated(int host) {
    cr_expect_eq(state_of(host), HENGE_TRANSFERS_REFUSED);
    cr_expect(has_cause(host, "disk_refused", "gone back in time"));
}

Test(snapshots, one_is_refused_even_after_a_power_failure_until_it_is_declared) {
    form_and_take_snapshot(3, 2);
    for (int i = 0; i < 3; i++) {
        crash(i);
    }
    stores_copy_files(2, "snapshot-", "");
    start_with_disk(0, -1);
    start_with_disk(2, 0);
    run(20 * SECOND);
    expect_outdated(2);
    cr_expect_eq(stores[2][0].deletes + stores[2][0].fetches, 0);
    cr_expect_eq(stores[0][0].sources_seen >> 2, 0);

    stores_stop(2);
    start_with_disk(1, 0);
    stores_options.is_restored = true;
    expect_admitted_with_data(2);
    stores_options.is_restored = false;
    stores_stop(2);
    expect_admitted_with_data(2);
}

Test(snapshots, it_does_not_catch_up_while_it_waits_for_a_witness) {
    form_and_take_snapshot(3, 2);
    crash(2);
    stores_copy_files(2, "snapshot-", "");
    hosts[2].is_cut_off = true;
    start_with_disk(2, -1);
    run(120 * SECOND);
    crash(2);
    hosts[2].is_cut_off = false;
    start_with_disk(2, 0);
    run(10 * SECOND);
    expect_outdated(2);
}

Test(snapshots, a_witness_that_returns_later_still_exposes_it) {
    set_removal_delay(LONG_DELAY);
    form(3);
    stores_stop(1);
    stores_copy_files(2, "", "snapshot-");
    run(120 * SECOND);
    crash(0);
    crash(2);
    stores_copy_files(2, "snapshot-", "");
    start_with_disk(1, -1);
    start_with_disk(2, 1);
    run(20 * SECOND);
    cr_assert_eq(state_of(2), HENGE_TRANSFERS_COMPLETE);
    start_with_disk(0, 1);
    run(20 * SECOND);
    expect_outdated(2);
    cr_expect_eq(stores_complete_share(2), 0);
}

Test(snapshots, a_crash_at_any_moment_is_none) {
    set_removal_delay(LONG_DELAY);
    form(3);
    for (uint64_t delay_ms = 0; delay_ms < 12 * SECOND; delay_ms += 700) {
        stores_run(delay_ms);
        crash(2);
        start_with_disk(2, 0);
        run(5 * SECOND);
        cr_assert_eq(state_of(2), HENGE_TRANSFERS_COMPLETE);
    }
}

Test(snapshots, nor_is_a_disk_that_takes_no_writes) {
    struct rlimit limit;
    set_removal_delay(LONG_DELAY);
    form(3);
    cr_assert(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && getrlimit(RLIMIT_FSIZE, &limit) == 0);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){0, limit.rlim_max}), 0);
    stores_run(60 * SECOND);
    stores_stop(2);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
    expect_admitted_with_data(2);
}
