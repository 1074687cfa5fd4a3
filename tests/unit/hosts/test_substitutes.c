/* Which new owner takes the place of a dead one (docs/internals/majority.md), in simulated time.
 * CMakeLists.txt names the mutants that these cases catch. */
#include "tests/unit/hosts/operator.h"
#include <criterion/criterion.h>

TestSuite(substitutes, .init = operator_begin, .fini = operator_end, .timeout = 240);

Test(substitutes, an_owner_that_joined_long_ago_is_none) {
    form(HOSTS(0, 1));
    start(HOST(2), 0);
    run(65 * MINUTE);
    crash(HOST(0));
    settle();
    expect_missing(running(), HOST(0));
}

Test(substitutes, an_owner_that_started_with_the_dead_one_is_none) {
    start(HOSTS(0, 3), 0);
    run(8 * SECOND);
    start(HOST(4), 0);
    settle();
    crash(HOST(0));
    settle();
    expect_missing(running(), HOST(0));
}

Test(substitutes, a_spare_that_dies_first_is_none) {
    form(HOSTS(0, 4));
    start(HOST(5), 0);
    settle();
    crash(HOST(5));
    settle();
    crash(HOST(0));
    settle();
    expect_missing(running(), HOST(0) | HOST(5));
}

Test(substitutes, a_newcomer_that_dies_unconfirmed_is_none) {
    form(HOSTS(0, 4));
    crash(HOSTS(2, 4));
    settle();
    start(HOST(5), 0);
    settle();
    crash(HOST(5));
    settle();
    start(HOSTS(2, 3), 0);
    settle();
    expect_missing(running(), HOSTS(4, 5));
}

/* h0 misses that h8 has replaced h6, and returns while there is no majority. */
static void return_after_replacement(void) {
    form(HOSTS(0, 7));
    partition(HOST(0));
    settle();
    crash(HOST(6));
    settle();
    start(HOST(8), 1);
    settle();
    crash(HOSTS(3, 5) | HOST(7));
    settle();
    partition(0);
    run(2 * MINUTE);
    start(HOSTS(3, 5), 1);
    settle();
    expect_missing(running(), HOST(7));
}

Test(substitutes, a_returning_node_does_not_spend_one_twice) {
    repeat(return_after_replacement, 5);
}

/* Each member has seen the others leave, so they are new to it when it starts again. */
Test(substitutes, members_that_restart_together_are_none) {
    use_data_dirs();
    form(HOSTS(0, 8));
    crash(HOSTS(7, 8));
    settle();
    leave(HOSTS(0, 4));
    run(40 * SECOND);
    restart(HOSTS(0, 4), 0);
    run(4 * SECOND);
    join(0, 5);
    settle();
    expect_missing(running(), HOSTS(7, 8));
}

/* h0 misses the replacement of h6, and the others have lost their majority when it returns. */
static void miss_replacement(void) {
    partition(HOST(0));
    start(HOST(7), 5);
    run(2 * SECOND);
    crash(HOSTS(1, 4));
    run(30 * SECOND);
    partition(0);
}

static void miss_replacement_of_removed_owner(void) {
    configure(~0U, "ring.policy", "storage");
    configure(~0U, "ring.removal_delay_ms", "30s");
    form(HOSTS(0, 6));
    crash(HOST(6));
    run(3 * MINUTE);
    miss_replacement();
    for (int step = 0; step < 1200; step++) {
        cr_assert_eq(missing_on(5) & HOST(6), 0);
        run(50);
    }
    expect_missing(running(), HOSTS(1, 4));
}

Test(substitutes, a_replaced_owner_does_not_come_back_from_a_peer) {
    repeat(miss_replacement_of_removed_owner, 4);
}

Test(substitutes, the_replacement_of_a_long_dead_owner_reaches_all_nodes) {
    configure(~0U, "tombstone.hours", "1");
    configure(~0U, "health.dead_warning_s", "60");
    form(HOSTS(0, 6));
    crash(HOST(6));
    run(65 * MINUTE);
    miss_replacement();
    run(2 * MINUTE);
    expect_missing(running(), HOSTS(1, 4));
}

/* Three new servers join the only one of three that they can reach, which then stops. */
static void replace_last_survivor(void) {
    form(HOSTS(0, 2));
    partition(HOSTS(1, 2));
    settle();
    start(HOSTS(3, 5), 0);
    settle();
    crash(HOST(0));
}

Test(substitutes, replacing_all_survivors_restores_the_majority) {
    replace_last_survivor();
    crash(HOSTS(1, 2));
    run(3 * MINUTE);
    cr_assert_eq(with_majority(), HOSTS(3, 5));
}

Test(substitutes, a_reboot_of_the_last_survivor_restores_no_majority) {
    replace_last_survivor();
    expect_majority_for(45 * SECOND, HOSTS(1, 2));
    start(HOST(0), 3);
    settle();
    cr_assert_eq(with_majority(), HOSTS(1, 2));
}
