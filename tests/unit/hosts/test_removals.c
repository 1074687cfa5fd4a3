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
