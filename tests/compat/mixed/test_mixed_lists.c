/* The list of owners in a cluster that is partly upgraded from 0.6.0.
 * tests/compat/lists.sh names the mutants that they catch. */
#include "tests/compat/mixed/fleet.h"
#include <criterion/criterion.h>

TestSuite(mixed_lists, .fini = fleet_end, .timeout = 240);

enum { EVEN = 0x5555, ODD = 0xaaaa };

static void use_storage_policy(void) {
    fleet_set("ring.policy", "storage");
    fleet_set("ring.removal_delay_ms", "100s");
    fleet_set("tombstone.hours", "1");
}

/* Long enough for 0.6.0 to date a new cluster. */
static void settle(void) {
    fleet_run(3 * MINUTE);
}

static void form(unsigned set) {
    fleet_start(set, __builtin_ctz(set));
    settle();
}

static void let_tombstones_expire(void) {
    fleet_run(130 * MINUTE);
}

/* Runs a scenario with either half upgraded. */
static void with_each_half(void (*scenario)(void), uint64_t seeds) {
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        fleet_begin(seed % 2 == 0 ? EVEN : ODD, seed);
        scenario();
        fleet_end();
    }
}

Test(mixed_lists, a_new_node_takes_the_list_of_older_peers) {
    fleet_begin(HOST(5), 1);
    form(HOSTS(0, 4));
    fleet_crash(HOSTS(2, 4));
    settle();
    fleet_start(HOST(5), 0);
    settle();
    fleet_expect_missing(HOST(5), HOSTS(2, 4));
    cr_assert_eq(fleet_with_majority(), 0);
}

/* h6 is replaced while h0 is partitioned, and there is no majority when h0 returns. */
Test(mixed_lists, a_cache_learns_of_a_replacement_from_older_peers) {
    fleet_begin(HOST(0), 1);
    form(HOSTS(0, 6));
    fleet_move(HOST(0), 1);
    fleet_crash(HOST(6));
    settle();
    fleet_start(HOST(7), 1);
    settle();
    fleet_crash(HOSTS(1, 4));
    settle();
    fleet_move(HOST(0), 0);
    settle();
    fleet_expect_missing(HOST(0), HOSTS(1, 4));
}

Test(mixed_lists, a_storage_server_yields_to_the_dates_of_older_peers) {
    fleet_begin(HOST(0), 1);
    use_storage_policy();
    form(HOSTS(0, 3));
    fleet_move(HOST(0), 1);
    settle();
    fleet_leave(HOST(3));
    for (int host = 1; host <= 2; host++) {
        fleet_crash(HOST(host));
        fleet_start(HOST(host), 3 - host);
        settle();
    }
    let_tombstones_expire();
    fleet_move(HOST(0), 0);
    fleet_join(0, 1);
    settle();
    fleet_expect_missing(HOSTS(0, 2), 0);
}

Test(mixed_lists, a_restored_list_yields_to_settled_older_peers) {
    fleet_begin(HOST(0), 1);
    fleet_start_awaiting(0, HOSTS(8, 15));
    fleet_run(MINUTE);
    form(HOSTS(1, 3));
    fleet_join(0, 1);
    settle();
    fleet_expect_missing(HOSTS(0, 3), 0);
}

Test(mixed_lists, an_older_peer_gets_no_owner_that_is_only_awaited) {
    fleet_begin(HOSTS(0, 3), 1);
    form(HOSTS(1, 3));
    fleet_start_awaiting(0, HOSTS(8, 15));
    fleet_start(HOST(4), 0);
    fleet_run(3 * SECOND);
    fleet_join(0, 1);
    settle();
    fleet_expect_missing(HOSTS(0, 4), 0);
}

static void return_replaced_owners_to_minority(void) {
    const unsigned minority = HOST(0) | HOST(2) | HOST(4), replaced = HOSTS(5, 6);
    use_storage_policy();
    form(HOSTS(0, 6));
    fleet_crash(replaced);
    fleet_run(50 * SECOND);
    fleet_start(HOSTS(7, 8), 0);
    fleet_run(15 * SECOND);
    fleet_move(minority, 1);
    fleet_move(replaced, 2);
    fleet_run(20 * SECOND);
    fleet_start(replaced, 5);
    fleet_run(30 * SECOND);
    fleet_move(replaced, 1);
    settle();
    cr_assert_eq(fleet_with_majority() & minority, 0);
}

Test(mixed_lists, replaced_owners_bring_no_votes_to_a_minority) {
    with_each_half(return_replaced_owners_to_minority, 8);
}

/* Release 0.6.0 gives that side a majority, but removes none of the other side's owners. */
static void join_new_cluster_to_minority(void) {
    use_storage_policy();
    form(HOSTS(0, 8));
    fleet_move(HOSTS(0, 2) | HOSTS(9, 15), 1);
    fleet_run(MINUTE);
    fleet_start(HOSTS(9, 15), 9);
    fleet_run(40 * SECOND);
    fleet_join(9, 0);
    fleet_run(5 * MINUTE);
    cr_assert_eq(fleet_ring_on(0), HOSTS(0, 15));
}

Test(mixed_lists, a_grown_minority_removes_no_owner) {
    with_each_half(join_new_cluster_to_minority, 2);
}

/* h0 and h1 were evicted before 0.6.0 would have dated their cluster. */
static void boot_evicted_machines(void) {
    use_storage_policy();
    fleet_start(HOSTS(0, 2), 0);
    fleet_run(MINUTE);
    fleet_crash(HOSTS(0, 1));
    fleet_run(MINUTE);
    fleet_evict(2, HOSTS(0, 1));
    let_tombstones_expire();
    fleet_start(HOSTS(3, 8), 2);
    settle();
    fleet_crash(HOSTS(5, 8));
    settle();
    fleet_move(HOSTS(0, 1), 1);
    fleet_start(HOSTS(0, 1), 0);
    fleet_run(MINUTE);
    fleet_move(HOSTS(0, 1), 0);
    settle();
    fleet_expect_missing(HOSTS(2, 4), HOSTS(5, 8));
}

Test(mixed_lists, evicted_machines_that_meet_each_other_first_drop_no_owner) {
    with_each_half(boot_evicted_machines, 4);
}
