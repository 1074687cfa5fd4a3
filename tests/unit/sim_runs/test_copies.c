/* Moved copies and loads, in runs whose results follow from the placement. */
#include "tests/unit/sim_runs/reading.h"
#include "tools/sim/report/run.h"
#include <criterion/criterion.h>

TestSuite(copies, .fini = reading_close, .timeout = 120);

#define CLUSTER(nodes) "nodes " #nodes "\nzones 3\nset vnodes 100\nduration 60\nat 10 mark\n"

static struct run_result result;
static const struct copy_counts *const copies = &result.figures.copies;

static void run(const char *text) {
    reading_whole(text);
    run_scenario(&reading, &(struct run_options){.mask = 0}, &result);
    cr_assert(result.is_done);
}

Test(copies, the_last_member_of_a_zone_inherits_a_whole_copy) {
    run(CLUSTER(6) "at 10 crash 5\n");
    cr_expect_float_eq(copies->moved, 0.5, 0.1);
    cr_expect_float_eq(copies->moved_max, copies->moved, 1e-9);
    cr_expect_float_eq(copies->reshuffled_max, 0, 1e-9);
    cr_expect_float_eq(copies->load_max, 2, 1e-9);
}

Test(copies, are_measured_where_nodes_build_no_rings) {
    run(CLUSTER(66) "at 10 crash zone 2 except 2\n");
    cr_expect_float_eq(copies->moved, 21.0 / 22, 0.02);
    cr_expect_float_eq(copies->load_max, 22, 1e-6);
}

/* A member that was declared dead rejoins as JOINING, here as the only one of its zone. */
Test(copies, the_next_ring_is_measured_separately) {
    run("nodes 12\nzones 3\nset vnodes 100\nset ring.rejoin_hold_ms 600000\nduration 60\n"
        "at 10 pause zone 2 for 30\nat 20 crash zone 2 except 2\nat 50 mark\n");
    cr_expect_lt(copies->load_max, 2);
    cr_expect_float_eq(copies->next_load_max, 4, 1e-9);
}

Test(copies, a_quick_restart_moves_nothing) {
    run(CLUSTER(12) "at 10 restart 4 after 100ms through 0\n");
    cr_expect_float_eq(copies->moved_max, 0, 1e-9);
    cr_expect(copies->load_max > 1 && copies->load_max < 1.3);
}

Test(copies, a_minority_changes_its_rings_by_default) {
    run(CLUSTER(12) "at 10 cut last 3 from not last 3\n");
    cr_expect_geq(result.figures.impact.minority_rings, 3);
    cr_expect_gt(copies->moved_max, copies->moved);
}
