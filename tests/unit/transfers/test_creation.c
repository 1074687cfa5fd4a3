/* tests/unit/transfers/test_creation.c - how a store begins, and what happens when two meet. */
#include "tests/unit/transfers/quorum_stores.h"
#include <unistd.h>

TestSuite(creation, .init = init, .fini = stores_end);

static const char condition[] = "data_not_initialized";

static enum henge_status initialize(int host) {
    return henge_transfers_initialize(stores[host][0].transfers);
}

/* Starts hosts `first` to `last`, which know only each other. */
static void start_group(int first, int last) {
    stores_initializes[0] = false;
    for (int i = first; i <= last; i++) {
        start_empty(i, i == first ? -1 : first);
    }
}

static void expect_complete(int first, int last) {
    for (int i = first; i <= last; i++) {
        cr_expect_eq(state_of(i), HENGE_TRANSFERS_COMPLETE, "h%d", i);
        cr_expect(henge_transfers_sees_majority(stores[i][0].transfers), "h%d", i);
        cr_expect_null(condition_of(hosts[i].node, condition), "h%d", i);
    }
}

static bool has_anything(int host) {
    for (uint64_t hash = 1, i = 0; i < SAMPLES; i++, hash += UINT64_MAX / SAMPLES) {
        if (henge_transfers_has(stores[host][0].transfers, hash - 1, hash)) {
            return true;
        }
    }
    return false;
}

static void expect_waiting(int first, int last, const char *cause) {
    for (int i = first; i <= last; i++) {
        cr_expect_not(has_anything(i), "h%d", i);
        cr_expect_not(henge_transfers_sees_majority(stores[i][0].transfers), "h%d", i);
        cr_expect(has_cause(i, condition, cause), "h%d", i);
    }
}

static void use_no_quorums(bool has_data_dir) {
    stores_options.has_quorum_writes = false;
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_policy = HENGE_RING_POLICY_CACHE;
        if (!has_data_dir) {
            hosts[i].config.data_dir[0] = '\0';
        }
    }
}

/* --- Creation --- */

Test(creation, empty_members_wait) {
    start_group(0, 2);
    run(30 * SECOND);
    expect_waiting(0, 2, "no new store has been initialized");
    cut_power(3);
    run(30 * SECOND);
    expect_waiting(0, 2, "no new store has been initialized");
    cr_assert_eq(initialize(1), HENGE_OK);
    run(30 * SECOND);
    expect_complete(0, 2);
    cut_power(3);
    run(30 * SECOND);
    expect_complete(0, 2);
}

Test(creation, founders_that_are_still_joining_lack_their_data) {
    start_group(0, 2);
    run(30 * SECOND);
    cr_expect_null(condition_of(hosts[0].node, "data_incomplete"));
    stores[2][0].is_hung = true;
    cr_assert_eq(initialize(0), HENGE_OK);
    run(3 * SECOND);
    cr_expect(has_cause(0, "data_incomplete", "h2"));
    stores[2][0].is_hung = false;
    run(30 * SECOND);
    cr_expect_null(condition_of(hosts[0].node, "data_incomplete"));
}

Test(creation, it_fails_if_a_known_member_belongs_to_a_store) {
    form(3);
    cr_expect_eq(initialize(2), HENGE_REFUSED);
    start_empty(3, 0);
    cr_expect_eq(initialize(3), HENGE_REFUSED, "even before its first poll");
    run(30 * SECOND);
    expect_complete(0, 3);
}

Test(creation, a_dead_member_of_a_store_prevents_it_until_it_is_evicted) {
    hosts[1].config.dead_shown_s = 120;
    form(1);
    cr_assert(host_start(1) == HENGE_OK && host_join(1, 0, HOSTS_WAIT_MS) == HENGE_OK);
    stores_stop(0);
    run(60 * SECOND);
    stores_open(1, 0, NULL);
    run(5 * SECOND);
    cr_expect_eq(initialize(1), HENGE_REFUSED);
    cr_assert_eq(henge_node_evict(hosts[1].node, "h0"), HENGE_OK);
    run(5 * SECOND);
    cr_expect_eq(initialize(1), HENGE_OK);
}

/* The others wait for a steady ring before they enter the store, and h0 crashes meanwhile. */
Test(creation, the_condition_names_an_initializer_that_has_died) {
    stores_options.settle_ms = 30000;
    start_group(0, 2);
    run(3 * SECOND);
    cr_assert_eq(initialize(0), HENGE_OK);
    run(SECOND);
    stores_stop(0);
    run(60 * SECOND);
    expect_waiting(1, 2, "are down, such as h0");
    cr_assert_eq(henge_node_evict(hosts[1].node, "h0"), HENGE_OK);
    run(5 * SECOND);
    expect_waiting(1, 2, "no new store has been initialized");
    cr_expect_eq(initialize(1), HENGE_OK);
}

Test(creation, init_members_waits_for_that_many) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.topology_init_members = 3;
    }
    start_group(0, 1);
    run(30 * SECOND);
    expect_waiting(0, 1, "needs 3 members (topology.init_members), and this one reaches 2");
    start_empty(2, 0);
    run(30 * SECOND);
    expect_complete(0, 2);
}

Test(creation, a_request_to_the_node_is_withdrawn_if_no_store_takes_it) {
    cr_assert_eq(host_start(5), HENGE_OK);
    cr_expect_eq(henge_node_initialize_transfers(hosts[5].node, 100), HENGE_NOT_FOUND);
    start_group(0, 0);
    cr_expect_eq(henge_node_initialize_transfers(hosts[0].node, 100), HENGE_TIMEOUT);
    run(10 * SECOND);
    expect_waiting(0, 0, "no new store has been initialized");
}

Test(creation, disks_with_data_but_no_state_are_read_and_kept) {
    form(3);
    for (int i = 0; i < 3; i++) {
        stores_stop(i);
        cr_assert_eq(unlink(stores_state_file(i)), 0);
    }
    for (int i = 0; i < 3; i++) {
        start_with_disk(i, i == 0 ? -1 : 0);
    }
    run(30 * SECOND);
    expect_waiting(0, 2, "no new store has been initialized");
    cr_assert_eq(initialize(0), HENGE_OK);
    run(30 * SECOND);
    expect_complete(0, 2);
    for (int i = 0; i < 3; i++) {
        cr_expect_eq(stores[i][0].sources_seen, 7U & ~(1U << i));
        cr_expect_eq(stores[i][0].deletes, 0);
    }
}

Test(creation, a_store_in_memory_starts_by_itself_once_it_has_joined) {
    use_no_quorums(false);
    cr_assert_eq(host_start(0), HENGE_OK);
    cr_assert_eq(host_join(0, 1, 0), HENGE_TIMEOUT);
    stores_options.is_empty = true;
    stores_open(0, 0, NULL);
    run(20 * SECOND);
    cr_expect_not(has_anything(0), "its seed may have data");
    start_empty(1, 0);
    run(30 * SECOND);
    expect_complete(0, 1);
}

/* --- Meetings --- */

Test(creation, an_empty_group_fetches_from_the_store_that_it_meets) {
    form(3);
    start_group(3, 5);
    run(20 * SECOND);
    stores[3][0].is_stuck = stores[4][0].is_stuck = stores[5][0].is_stuck = true;
    cr_assert_eq(host_join(3, 0, HOSTS_WAIT_MS), HENGE_OK);
    run(20 * SECOND);
    expect_complete(0, 2);
    for (int i = 3; i <= 5; i++) {
        cr_expect(!has_anything(i) && stores[i][0].fetches > 0);
        cr_expect_null(condition_of(hosts[i].node, condition));
    }
}

/* Reports the arrival of the fetches that were stuck. Their ids count up from 1. */
static void finish_fetches(int host) {
    for (uint64_t id = 1; id <= stores[host][0].fetches; id++) {
        (void)!henge_transfers_arrived(stores[host][0].transfers, id);
    }
    stores[host][0].due_ns = 0;
}

/* The younger store has more members. */
static void expect_second_store_to_yield(void) {
    cr_assert_eq(host_join(3, 0, HOSTS_WAIT_MS), HENGE_OK);
    set_stuck(true);
    run(20 * SECOND);
    for (int i = 0; i <= 6; i++) {
        cr_expect_eq(has_anything(i), i < 3, "h%d", i);
        cr_expect_eq(stores[i][0].deletes, 0, "h%d", i);
    }
    set_stuck(false);
    for (int i = 0; i <= 6; i++) {
        finish_fetches(i);
    }
    stores_settle();
    expect_complete(0, 6);
}

static void form_two_stores(void) {
    start_group(0, 2);
    cr_assert_eq(initialize(0), HENGE_OK);
    run(30 * SECOND);
    start_group(3, 6);
    run(10 * SECOND);
    cr_assert_eq(initialize(4), hosts[4].config.data_dir[0] != '\0' ? HENGE_OK : HENGE_REFUSED);
    run(30 * SECOND);
    expect_complete(0, 6);
    for (int i = 0; i <= 6; i++) {
        stores[i][0].deletes = 0;
    }
}

Test(creation, a_second_store_is_incomplete_until_it_has_fetched) {
    form_two_stores();
    expect_second_store_to_yield();
}

Test(creation, so_is_one_in_memory) {
    use_no_quorums(false);
    form_two_stores();
    expect_second_store_to_yield();
}

/* Leaves host 5 with the disk of a store that is older than the one on hosts 0 to 2. */
static void form_after_destroyed_store(int last) {
    start_group(5, last);
    cr_assert_eq(initialize(5), HENGE_OK);
    run(30 * SECOND);
    for (int i = 5; i <= last; i++) {
        stores_stop(i);
    }
    stores_initializes[0] = true;
    form(3);
}

static void expect_to_stay_complete(void) {
    for (int tick = 0; tick < 300; tick++) {
        stores_run(100);
        for (int i = 0; i < 3; i++) {
            cr_assert_eq(state_of(i), HENGE_TRANSFERS_COMPLETE, "h%d at tick %d", i, tick);
            cr_assert(henge_transfers_sees_majority(stores[i][0].transfers), "h%d", i);
        }
    }
}

static void expect_refused_as_stray(int host) {
    expect_to_stay_complete();
    cr_expect_eq(state_of(host), HENGE_TRANSFERS_REFUSED);
    cr_expect_eq(stores[host][0].deletes, 0);
    cr_expect(has_cause(host, "disk_refused", "and the cluster to the store"));
    for (int i = 0; i < 3; i++) {
        cr_expect_eq(stores[i][0].fetches, 0, "h%d", i);
        cr_expect_null(condition_of(hosts[i].node, "members_down"), "h%d", i);
        cr_expect_null(condition_of(hosts[i].node, "stores_differ"), "h%d", i);
    }
}

/* Its cluster had the same key and label, and its list of servers is senior. */
Test(creation, a_stray_disk_is_refused) {
    form_after_destroyed_store(7);
    start_with_disk(5, 0);
    expect_refused_as_stray(5);
}

Test(creation, so_are_stray_disks_that_meet_each_other_first) {
    start_group(3, 7);
    cr_assert_eq(initialize(3), HENGE_OK);
    run(60 * SECOND);
    for (int i = 3; i <= 7; i++) {
        stores_stop(i);
    }
    stores_initializes[0] = true;
    form(3);
    start_with_disk(3, -1);
    start_with_disk(4, 3);
    run(60 * SECOND);
    cr_assert_eq(host_join(3, 0, HOSTS_WAIT_MS), HENGE_OK);
    for (int second = 0; second < 30; second++) {
        run(SECOND);
        cr_assert(henge_transfers_sees_majority(stores[0][0].transfers));
    }
    expect_complete(0, 2);
    cr_expect_eq(state_of(3), HENGE_TRANSFERS_REFUSED);
    cr_expect_eq(state_of(4), HENGE_TRANSFERS_REFUSED);
}

/* As when a StatefulSet is created again with fewer pods, and then grows onto an old volume. */
Test(creation, so_is_one_whose_cluster_had_the_same_names) {
    form(5);
    run(30 * SECOND);
    for (int i = 0; i < 5; i++) {
        stores_stop(i);
    }
    for (int i = 0; i < 3; i++) {
        stores_wipe(i);
    }
    stores_initializes[0] = true;
    form(3);
    start_with_disk(3, 0);
    expect_refused_as_stray(3);
}

static void count_dropped_servers(void *count, enum henge_log_level level, const char *line) {
    (void)level;
    *(int *)count += strstr(line, "the saved list is that of another store") != NULL;
}

/* The others save the stray's record in place of that of the member with its name. */
Test(creation, members_that_have_seen_a_stray_do_not_take_themselves_for_strays) {
    enum { SERVERS = 7 };
    static int dropped;
    static const struct henge_log log = {.size_bytes = sizeof(log),
                                         .context = &dropped,
                                         .level = HENGE_LOG_INFO,
                                         .write = count_dropped_servers};
    form(SERVERS);
    run(30 * SECOND);
    for (int i = 0; i < SERVERS; i++) {
        stores_stop(i);
    }
    stores_copy_files(0, "", "old-");
    for (int i = 0; i < SERVERS; i++) {
        stores_wipe(i);
    }
    set_removal_delay(LONG_DELAY);
    stores_initializes[0] = true;
    form(SERVERS);
    run(30 * SECOND);
    stores_stop(0);
    stores_wipe(0);
    stores_copy_files(0, "old-", "");
    start_with_disk(0, 1);
    run(10 * SECOND);
    cr_assert_eq(state_of(0), HENGE_TRANSFERS_REFUSED);
    stores_stop(0);
    run(30 * SECOND);
    for (int i = 1; i < SERVERS; i++) {
        hosts[i].log = &log;
        restart(i, i == 1 ? 2 : 1);
        run(20 * SECOND);
    }
    cr_expect_eq(dropped, 0);
}

/* The rest of its cluster may be running on the other side of a partition. */
Test(creation, a_single_member_of_another_store_makes_no_node_give_up_its_list) {
    use_no_quorums(true);
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_policy = HENGE_RING_POLICY_STORAGE;
    }
    form_after_destroyed_store(5);
    run(30 * SECOND);
    for (int i = 0; i < 3; i++) {
        stores_stop(i);
    }
    start_with_disk(5, -1);
    run(20 * SECOND);
    start_with_disk(0, 5);
    run(60 * SECOND);
    cr_expect_not(henge_node_has_majority(hosts[0].node));
}

Test(creation, health_names_both_stores_while_they_stay_apart) {
    form_after_destroyed_store(7);
    start_with_disk(5, 0);
    stores[5][0].is_hung = true;
    run(10 * SECOND);
    cr_expect(has_cause(0, "stores_differ", "which began separately, is on h5"));
    expect_complete(0, 2);
}

Test(creation, a_stray_disk_that_is_complete_by_itself_yields) {
    use_no_quorums(true);
    form_after_destroyed_store(5);
    start_with_disk(5, -1);
    run(20 * SECOND);
    expect_complete(5, 5);
    stores[5][0].is_stuck = true;
    cr_assert_eq(host_join(5, 0, HOSTS_WAIT_MS), HENGE_OK);
    expect_to_stay_complete();
    cr_expect_not(has_anything(5));
}
