/* The list of owners in a cluster that is partly upgraded: both releases count the same votes. */
#include "tests/compat/mixed/releases.h"
#include <criterion/criterion.h>

TestSuite(mixed_lists, .fini = mixed_end, .timeout = 240);

enum { EVEN = 0x5555, ODD = 0xaaaa };

static void use_storage_policy(void) {
    mixed_set("ring.policy", "storage");
    mixed_set("ring.removal_delay_ms", "100s");
}

static void settle(void) {
    mixed_run(MINUTE);
}

static void form(unsigned set) {
    mixed_start(set, __builtin_ctz(set));
    settle();
}

/* Runs a scenario with either half upgraded. */
static void with_each_half(void (*scenario)(void), uint64_t seeds) {
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        mixed_begin(seed % 2 == 0 ? EVEN : ODD, seed);
        scenario();
        mixed_end();
    }
}

Test(mixed_lists, a_new_node_takes_the_list_of_older_peers) {
    mixed_begin(HOST(5), 1);
    form(HOSTS(0, 4));
    mixed_crash(HOSTS(2, 4));
    settle();
    mixed_start(HOST(5), 0);
    settle();
    mixed_expect_missing(HOST(5), HOSTS(2, 4));
    cr_assert_eq(mixed_with_majority(), 0);
}

static void return_replaced_owners_to_minority(void) {
    const unsigned minority = HOST(0) | HOST(2) | HOST(4), replaced = HOSTS(5, 6);
    use_storage_policy();
    form(HOSTS(0, 6));
    mixed_crash(replaced);
    mixed_run(50 * SECOND);
    mixed_start(HOSTS(7, 8), 0);
    mixed_run(15 * SECOND);
    mixed_move(minority, 1);
    mixed_move(replaced, 2);
    mixed_run(20 * SECOND);
    mixed_start(replaced, 5);
    mixed_run(30 * SECOND);
    mixed_move(replaced, 1);
    settle();
    cr_assert_eq(mixed_with_majority() & minority, 0);
}

Test(mixed_lists, replaced_owners_bring_no_votes_to_a_minority) {
    with_each_half(return_replaced_owners_to_minority, 2);
}

static void join_new_cluster_to_minority(void) {
    use_storage_policy();
    form(HOSTS(0, 8));
    mixed_move(HOSTS(0, 2) | HOSTS(9, 15), 1);
    mixed_run(MINUTE);
    mixed_start(HOSTS(9, 15), 9);
    mixed_run(40 * SECOND);
    mixed_join(9, 0);
    mixed_run(5 * MINUTE);
    cr_assert_eq(mixed_ring_on(0), HOSTS(0, 15));
    cr_assert_eq(mixed_with_majority(), HOSTS(3, 8));
}

Test(mixed_lists, a_grown_minority_removes_no_owner) {
    with_each_half(join_new_cluster_to_minority, 2);
}
