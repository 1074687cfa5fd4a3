/* Which members a node's rings have, their versions, and the states of a rebuild. */
#include "tests/unit/node/parts.h"
#include <criterion/criterion.h>

TestSuite(ring_set, .init = parts_init, .fini = parts_deinit);

static struct ring_set *const rings = &parts.rings;

static bool has(const struct shared_ring *ring, uint32_t slot) {
    return henge_ring_name(ring->ring, slot_map_shown(&parts.slots, slot)) != NULL;
}

Test(ring_set, only_a_different_ring_gets_a_new_version) {
    cr_assert(rebuild_rings());
    cr_assert_eq(rings->version, 1);
    const uint32_t b = add_member("b");
    cr_assert(rebuild_rings());
    cr_assert_eq(rings->version, 2);
    cr_assert(has(rings->current, b) && has(rings->roles->rings[0].current, b));
    add_member("b"); /* it restarts at another address */
    cr_assert(rebuild_rings());
    cr_assert_eq(rings->version, 2);
}

Test(ring_set, a_joining_member_is_only_in_the_next_ring) {
    cr_assert(rebuild_rings());
    const uint32_t b = set_member("b", HENGE_ALIVE, HENGE_RING_JOINING);
    cr_assert(rebuild_rings());
    cr_assert(!has(rings->current, b) && has(rings->next, b));
    cr_assert(ring_set_has_slot(rings, slot_map_shown(&parts.slots, b)));
    cr_assert_eq(rings->version, 1);
    const uint64_t announced = henge_ring_fingerprint(rings->next->ring);
    add_member("b");
    cr_assert(rebuild_rings());
    cr_assert_eq(rings->fingerprint, announced);
    cr_assert_eq(rings->next, rings->current);
}

Test(ring_set, a_dead_member_stays_for_the_removal_delay) {
    parts.source.removal_delay_ns = 10 * NS_PER_S;
    add_member("b");
    const uint32_t b = set_member("b", HENGE_DEAD, HENGE_RING_ACTIVE);
    parts.source.now_ns += 9 * NS_PER_S;
    cr_assert(rebuild_rings() && has(rings->current, b));
    parts.source.now_ns += NS_PER_S;
    cr_assert(rebuild_rings() && !has(rings->current, b));
}

Test(ring_set, a_ring_with_too_many_points_is_refused_until_it_fits) {
    parts.source.points_max = 2 * MEMBER_POINTS;
    const uint32_t b = add_member("b");
    cr_assert(rebuild_rings());
    const uint32_t c = add_member("c");
    cr_assert(rebuild_rings());
    cr_assert_eq(rings->state, RINGS_REFUSED);
    cr_assert(has(rings->current, b) && !has(rings->current, c));
    set_member("b", HENGE_DEAD, HENGE_RING_ACTIVE);
    cr_assert(rebuild_rings());
    cr_assert_eq(rings->state, RINGS_COMPLETE);
    cr_assert(has(rings->current, c));
}

Test(ring_set, a_first_ring_that_is_refused_is_empty) {
    parts.source.points_max = MEMBER_POINTS - 1;
    cr_assert(rebuild_rings());
    cr_assert_eq(rings->state, RINGS_REFUSED);
    cr_assert_not(has(rings->current, 0));
}

/* Runs out of memory after the current ring of all members. Another node builds the tables first,
 * so that this ring takes exactly two allocations. */
static void tear(void) {
    struct ring_set other;
    assign_slots();
    cr_assert(ring_set_init(&other, &parts.memory, rings->cache, NULL));
    cr_assert(ring_set_rebuild(&other, &parts.source));
    memory_fail_after(&parts.memory, 2);
    cr_assert_not(rebuild_rings());
    cr_assert_eq(rings->current->table, other.current->table);
    ring_set_verify(rings);
    ring_set_deinit(&other);
}

Test(ring_set, a_partial_rebuild_is_torn_until_one_finishes) {
    cr_assert(rebuild_rings());
    const uint32_t b = add_member("b");
    tear();
    cr_assert_eq(rings->state, RINGS_TORN);
    cr_assert(has(rings->current, b) && !has(rings->roles->rings[0].current, b));
    memory_fail_after(&parts.memory, 0);
    cr_assert_not(rebuild_rings());
    cr_assert_eq(rings->state, RINGS_TORN);
    cr_assert(rebuild_rings());
    cr_assert_eq(rings->state, RINGS_COMPLETE);
    cr_assert_eq(rings->version, 2);
}

Test(ring_set, a_refused_next_ring_does_not_hide_a_torn_set) {
    parts.source.points_max = 2 * MEMBER_POINTS;
    cr_assert(rebuild_rings());
    add_member("b");
    set_member("c", HENGE_ALIVE, HENGE_RING_JOINING);
    tear();
    cr_assert_eq(rings->state, RINGS_TORN_AND_REFUSED);
    cr_assert(rebuild_rings());
    cr_assert_eq(rings->state, RINGS_REFUSED);
}

Test(ring_set, the_first_reader_gets_the_version_that_was_announced_without_one) {
    ring_set_advance(rings, &parts.source);
    add_member("b");
    set_member("b", HENGE_ALIVE, HENGE_RING_DRAINING);
    set_member("c", HENGE_ALIVE, HENGE_RING_JOINING);
    live_sums_verify(&rings->live_sums, parts.source.table);
    ring_set_advance(rings, &parts.source);
    cr_assert_null(rings->current);
    cr_assert_eq(rings->version, 2);
    const uint64_t announced = rings->fingerprint;
    cr_assert(rebuild_rings());
    cr_assert_eq(henge_ring_version(rings->current->ring), 2);
    cr_assert_eq(henge_ring_fingerprint(rings->current->ring), announced);
}

Test(ring_set, the_budget_tells_members_apart_only_by_what_their_ring_depends_on) {
    const struct table *table = parts.source.table;
    cr_assert(rebuild_rings());
    const uint64_t alone = ring_set_members_fingerprint(rings, table);
    set_member("b", HENGE_ALIVE, HENGE_RING_JOINING);
    const uint64_t joining = ring_set_members_fingerprint(rings, table);
    add_member("b");
    const uint64_t active = ring_set_members_fingerprint(rings, table);
    cr_assert(alone != joining && joining != active && active != alone);
    cr_assert(rebuild_rings());
    add_member("b"); /* it has another record, but the same tokens */
    cr_assert_eq(ring_set_members_fingerprint(rings, table), active);
    cr_assert_eq(rings->current->table->members_fingerprint, active);
    set_member("b", HENGE_DEAD, HENGE_RING_ACTIVE);
    cr_assert_eq(ring_set_members_fingerprint(rings, table), alone);
}
