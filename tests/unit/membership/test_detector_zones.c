/* tests/unit/membership/test_detector_zones.c - probes while a whole zone has failed, or two zones
 * have lost each other. */
#include "tests/unit/membership/detector_world.h"
#include <criterion/criterion.h>

enum { NODES = 39, ZONES = 3 };

static void begin(void) {
    world_zones = ZONES;
    world_create(NODES, NODES);
    world_run(5 * PERIOD);
}

TestSuite(zones, .init = begin, .fini = world_destroy);

static bool is_between_first_zones(const struct world_sent *sent) {
    return sent->from % ZONES + sent->to % ZONES == 1;
}

Test(zones, no_probe_fails_while_a_third_zone_reaches_both) {
    world.drops = is_between_first_zones;
    world_run(30 * PERIOD);
    cr_assert_gt(world_counters(0).probes_indirect, 0);
    for (uint32_t node = 0; node < NODES; node++) {
        cr_expect_eq(world_failures(node), 0);
    }
}

Test(zones, the_failure_of_another_zone_does_not_count_against_local_health) {
    for (uint32_t node = 0; node < NODES; node += ZONES) {
        world.nodes[node].is_crashed = true;
    }
    for (uint32_t period = 0; period < 20; period++) {
        world_run(PERIOD);
        for (uint32_t node = 0; node < NODES; node++) {
            cr_assert_eq(detector_health(world.nodes[node].detector), 0);
        }
    }
    cr_assert_gt(world_failures(1), 0);
}
