/* When ring_unbalanced warns of a zone that is too small. In simulated time. */
#include "tests/support/hosts.h"
#include <criterion/criterion.h>
#include <string.h>

/* Three zones of four. A zone of one next to two of them has three times its share. */
enum { COUNT = 12, FIRST_OF_C = 8, HELD_MS = 20000, REMOVAL_MS = 90000 };

static void init(void) {
    hosts_begin(1);
    for (int i = 0; i < COUNT; i++) {
        hosts[i].config.zone[0] = (char)('a' + i / 4);
        hosts[i].config.ring_removal_delay_ms = REMOVAL_MS;
    }
}

static void set_state(int from, int until, enum henge_ring_state state) {
    for (int i = from; i < until; i++) {
        cr_assert_eq(henge_node_set_ring_state(hosts[i].node, state), HENGE_OK);
    }
}

static void start(int from, int until, enum henge_ring_state state) {
    for (int i = from; i < until; i++) {
        cr_assert_eq(host_start(i), HENGE_OK);
        set_state(i, i + 1, state);
        cr_assert(i == 0 || host_join(i, 0, HOSTS_WAIT_MS) == HENGE_OK);
    }
}

static bool warns_after(uint64_t ms) {
    hosts_run(ms);
    return henge_condition_is_active(hosts[0].node, "ring_unbalanced");
}

TestSuite(small_zones, .init = init, .fini = hosts_end, .timeout = 120);

Test(small_zones, a_new_zone_is_judged_in_both_rings) {
    start(0, FIRST_OF_C, HENGE_RING_ACTIVE);
    cr_assert_not(warns_after(HELD_MS));
    start(FIRST_OF_C, FIRST_OF_C + 1, HENGE_RING_JOINING);
    cr_assert(warns_after(HELD_MS), "the next ring has one member of zone c");
    start(FIRST_OF_C + 1, COUNT, HENGE_RING_JOINING);
    cr_assert_not(warns_after(HELD_MS));
    set_state(FIRST_OF_C, FIRST_OF_C + 1, HENGE_RING_ACTIVE);
    cr_assert(warns_after(HELD_MS), "the current ring has one member of zone c");
    set_state(FIRST_OF_C, COUNT, HENGE_RING_ACTIVE);
    cr_assert_not(warns_after(HELD_MS));
}

Test(small_zones, draining_most_of_a_zone_warns_before_the_members_leave) {
    start(0, COUNT, HENGE_RING_ACTIVE);
    set_state(FIRST_OF_C + 1, COUNT, HENGE_RING_DRAINING);
    cr_assert(warns_after(HELD_MS));
    set_state(FIRST_OF_C, COUNT, HENGE_RING_DRAINING);
    cr_assert_not(warns_after(HELD_MS));
}

Test(small_zones, dead_members_count_while_they_keep_their_keys) {
    start(0, COUNT, HENGE_RING_ACTIVE);
    cr_assert_not(warns_after(HELD_MS));
    for (int i = FIRST_OF_C + 1; i < COUNT; i++) {
        host_stop(i);
    }
    cr_assert_not(warns_after(REMOVAL_MS / 2));
    cr_assert(warns_after(REMOVAL_MS));
    struct henge_condition_state active[HENGE_CONDITIONS_MAX] = {{.size_bytes = sizeof(active[0])}};
    size_t count, advised = 0;
    cr_assert_eq(henge_conditions_get(hosts[0].node, active, HENGE_CONDITIONS_MAX, &count),
                 HENGE_OK);
    for (size_t i = 0; i < count; i++) {
        advised += strstr(active[i].remedy, "that are down before you change any weights") != NULL;
    }
    cr_expect_eq(advised, 1, "the zones are uneven only because of the dead");
}
