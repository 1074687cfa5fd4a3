/* Which nodes may remove a dead owner under the storage policy (docs/ownership.md), in simulated
 * time. CMakeLists.txt names the mutants that these cases catch. */
#include "tests/unit/hosts/operator.h"
#include <criterion/criterion.h>

static void init(void) {
    operator_begin();
    configure(~0U, "ring.policy", "storage");
    configure(~0U, "ring.removal_delay_ms", "2m");
}

TestSuite(removals, .init = init, .fini = operator_end, .timeout = 240);

Test(removals, a_router_removes_no_member) {
    configure(HOSTS(0, 4), "ring.removal_delay_ms", "60m");
    configure(HOST(5), "weight", "0");
    form(HOSTS(0, 5));
    crash(HOST(4));
    run(5 * MINUTE);
    cr_assert_eq(ring_on(0), HOSTS(0, 4));
}

/* The delay starts again when an outage ends. The younger cluster has had a majority all along, but
 * only of its own list. */
Test(removals, a_cluster_that_joins_does_not_shorten_the_delay) {
    form(HOSTS(0, 5));
    form(HOSTS(6, 14));
    crash(HOSTS(2, 5));
    run(3 * MINUTE);
    start(HOSTS(2, 4), 0);
    run(5 * SECOND);
    join(6, 0);
    run(MINUTE);
    cr_assert_eq(ring_on(0), HOSTS(0, 14));
    run(2 * MINUTE);
    cr_assert_eq(ring_on(0), running());
}

/* h0 has seen only the removal of h4's first process, while the others keep its second. */
Test(removals, an_earlier_removal_does_not_hide_a_replaced_owner) {
    configure(~0U, "dead_shown_s", "10");
    form(HOSTS(0, 4));
    crash(HOST(4));
    run(3 * MINUTE);
    start(HOST(5), 1);
    run(3 * MINUTE);
    partition(HOST(0));
    start(HOST(4), 1);
    run(10 * SECOND);
    crash(HOST(4));
    start(HOST(6), 1);
    run(40 * SECOND);
    partition(0);
    run(45 * SECOND);
    cr_assert_eq(ring_on(1), HOSTS(0, 6));
    cr_assert_eq(ring_on(0), HOSTS(0, 6));
}

/* The newcomers cannot tell that h1 and h2 are still running, and would go on to remove them. */
Test(removals, newcomers_that_outlive_a_partitioned_voter_have_no_majority) {
    form(HOSTS(0, 2));
    partition(HOSTS(1, 2));
    settle();
    start(HOSTS(3, 5), 0);
    settle();
    crash(HOST(0));
    expect_majority_for(3 * MINUTE, HOSTS(1, 2));
}
