/* tests/unit/transfers/test_creation.c - how a store begins. */
#include "tests/unit/transfers/founding.h"
#include <unistd.h>

TestSuite(creation, .init = init, .fini = stores_end);

static const char condition[] = "data_not_initialized";

static void expect_waiting(int first, int last, const char *cause) {
    for (int i = first; i <= last; i++) {
        cr_expect_not(has_anything(i), "h%d", i);
        cr_expect_not(henge_transfers_sees_majority(stores[i][0].transfers), "h%d", i);
        cr_expect(has_cause(i, condition, cause), "h%d", i);
    }
}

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

/* h0 keeps a second store open, so its record does not simply lack markers. */
Test(creation, a_member_still_belongs_to_a_store_that_it_has_closed) {
    hosts[1].config.dead_shown_s = 120;
    form(1);
    stores_open(0, 1, "second");
    cr_assert(host_start(1) == HENGE_OK && host_join(1, 0, HOSTS_WAIT_MS) == HENGE_OK);
    henge_transfers_destroy(stores[0][0].transfers);
    stores[0][0].transfers = nullptr;
    run(5 * SECOND);
    stores_open(1, 0, nullptr);
    run(5 * SECOND);
    cr_expect_eq(initialize(1), HENGE_REFUSED, "while it runs");
    henge_transfers_destroy(stores[0][1].transfers);
    stores[0][1].transfers = nullptr;
    run(5 * SECOND);
    stores_stop(0);
    run(60 * SECOND);
    cr_expect_eq(initialize(1), HENGE_REFUSED, "once it is dead");
    expect_waiting(1, 1, "are down, such as h0");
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

Test(creation, simultaneous_inits_converge) {
    start_group(0, 4);
    run(10 * SECOND);
    for (int i = 0; i <= 4; i += 2) {
        cr_assert_eq(initialize(i), HENGE_OK);
    }
    run(30 * SECOND);
    expect_complete(0, 4);
}

Test(creation, so_do_those_without_quorum_writes) {
    use_no_quorums(true);
    start_group(0, 4);
    run(10 * SECOND);
    for (int i = 0; i <= 4; i += 2) {
        cr_assert_eq(initialize(i), HENGE_OK);
    }
    run(30 * SECOND);
    expect_complete(0, 4);
}

Test(creation, a_minority_that_was_initialized_too_yields) {
    start_group(0, 4);
    run(10 * SECOND);
    hosts[4].is_cut_off = true;
    run(20 * SECOND);
    cr_assert_eq(initialize(4), HENGE_OK);
    run(2 * SECOND);
    cr_assert_eq(initialize(0), HENGE_OK);
    run(30 * SECOND);
    hosts[4].is_cut_off = false;
    run(60 * SECOND);
    expect_complete(0, 4);
}
