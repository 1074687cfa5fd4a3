/* How one gossip half, without threads, adopts and publishes the records of a managed topology. */
#include "henge/installed_ring.h"
#include "tests/unit/runtime/topology_world.h"
#include <criterion/criterion.h>

TestSuite(gossip_topology, .init = topology_world_begin, .fini = topology_world_end,
          .timeout = 120);

static size_t points_of(const char *role, enum henge_ring_which which) {
    return henge_ring_points_count(role != NULL ? henge_view_ring_of_role(view(), role, which)
                                                : henge_view_ring(view(), which));
}

Test(gossip_topology, the_rings_are_those_of_the_record) {
    struct topology_record record = sample_record(6, 10);
    record.epoch = 9;
    record.change_epoch = record.rings_epoch = 8;
    record.members[0].next_weight = 4;
    record.members[1].weight = 0;
    record.members[2].next_weight = 0;
    record.members[4].token_name = "replaced";
    record.members[5].weight = record.members[5].next_weight = 0;
    follow_record(&record);
    for (int i = 0; i < 2; i++) {
        const enum henge_ring_which which = i == 0 ? HENGE_RING_CURRENT : HENGE_RING_NEXT;
        struct henge_ring *expected =
            topology_record_ring(&world.memory, &record, world.node->settings.ring_salt, which);
        cr_expect(henge_ring_fingerprint(henge_view_ring(view(), which)) ==
                  henge_ring_fingerprint(expected));
        ring_destroy(&world.memory, expected);
    }
    cr_expect(points_of(NULL, HENGE_RING_CURRENT) == 40 && points_of(NULL, HENGE_RING_NEXT) == 70);
    cr_expect(points_of("hot", HENGE_RING_CURRENT) == 30 &&
              points_of("hot", HENGE_RING_NEXT) == 50);
    cr_expect(henge_view_installed_version(view()) == 8);
    cr_expect(view_topology_index(view()->topology, henge_view_self(view())) == 0);
    cr_expect(view_topology_index(view()->topology, slot_of_member(5)) == 5);
    cr_expect(view_topology_index(view()->topology, member_b(view()).slot) == HENGE_NO_SLOT);
}

Test(gossip_topology, an_epoch_with_the_same_rings_is_published_immediately_and_builds_none) {
    struct topology_record record = sample_record(5, 10);
    follow_record(&record);
    const struct henge_ring *ring = henge_view_ring(view(), HENGE_RING_CURRENT);
    for (uint32_t i = 0; i < 5; i++) {
        const uint64_t events = world.event.number;
        sample_record_set_status(&record, i, TOPOLOGY_DOWN, false);
        cr_assert_eq(offer_record(&record), HENGE_OK);
        cr_expect(gossip_node_publish_deadline(world.node) <= world.now_ns);
        step(0);
        cr_expect(henge_view_epoch(view()) == record.epoch);
        cr_expect(henge_view_ring(view(), HENGE_RING_CURRENT) == ring);
        cr_expect(world.event.type == HENGE_EPOCH_CHANGED && world.event.number == events + 1);
        cr_expect(world.event.ring_version_old == record.epoch - 1 &&
                  world.event.ring_version_new == record.epoch);
    }
    /* A change of the rings is noticed even if rings_epoch does not show it. */
    const uint64_t events = world.event.number;
    record.change_epoch = ++record.epoch;
    record.members[1].next_weight = 2;
    follow_record(&record);
    cr_expect(points_of(NULL, HENGE_RING_NEXT) == 60);
    cr_expect(world.event.number == events + 2, "RING_CHANGED, then EPOCH_CHANGED");
}

Test(gossip_topology, a_rejected_record_changes_nothing) {
    struct topology_record record = sample_record(5, 10);
    record.epoch = 5;
    follow_record(&record);
    record.epoch = 4;
    cr_expect_eq(offer_record(&record), HENGE_STALE);
    record.epoch = 6;
    record.cluster_id++;
    cr_expect_eq(offer_record(&record), HENGE_CONFLICT);
    record = sample_record(5, TOPOLOGY_WORLD_POINTS_MAX / 4);
    record.epoch = 7;
    cr_expect_eq(offer_record(&record), HENGE_FULL);
    cr_expect_eq(gossip_node_adopt_topology(world.node, "junk", 4, world.now_ns), HENGE_CORRUPT);
    step(1000 * MS);
    cr_expect(henge_view_epoch(view()) == 5 && points_of(NULL, HENGE_RING_CURRENT) == 50);
}

Test(gossip_topology, a_view_never_mixes_two_epochs_when_memory_runs_out) {
    for (uint32_t left = 0; left < 60; left++) {
        struct topology_record record = sample_record(2 + left, 10);
        record.epoch = record.rings_epoch = 2 + left;
        memory_fail_after(&world.memory, left);
        const enum henge_status status = offer_record(&record);
        cr_assert(status == HENGE_OK || status == HENGE_NO_MEMORY);
        hear_b(GENERATION + 1 + left, 0, HENGE_ALIVE, OLD_PORT);
        step(20 * MS);
        const uint64_t epoch = henge_view_epoch(view());
        cr_assert(epoch == 0 || (points_of(NULL, HENGE_RING_CURRENT) == 10 * epoch &&
                                 points_of(NULL, HENGE_RING_NEXT) == 10 * epoch));
        memory_fail_after(&world.memory, -1);
        step(20 * MS);
        follow_record(&record);
    }
}

Test(gossip_topology, a_pinned_view_keeps_its_epoch_and_extends_the_grace_period) {
    struct topology_record record = sample_record(5, 10);
    follow_record(&record);
    const struct henge_view *old = view();
    const uint32_t primary = henge_view_primary(old, 0, NULL);
    henge_view_pin(old);
    record = sample_record(1, 10);
    record.epoch = record.rings_epoch = 2;
    follow_record(&record);
    step(MS);
    cr_expect(henge_view_epoch(old) == 1 && henge_view_primary(old, 0, NULL) == primary);
    cr_expect(world.node->views.retired_count == 1 && world.node->views.retired[0] == old);
    henge_view_unpin(old);
    step(MS);
    cr_expect(world.node->views.retired_count == 0);
}

Test(gossip_topology, the_nodes_of_a_thread_share_the_decoded_record) {
    const struct topology_record record = sample_record(5, 10);
    follow_record(&record);
    const struct record_fields self = fields_of("m0001", GENERATION, 1001);
    const struct gossip_node_settings settings = world_settings(&self);
    const struct gossip_commons commons = {&world.memory, world.record_pool, world.rings,
                                           world.epochs};
    struct live_status status;
    cr_assert(live_status_init(&status, &world.memory, WORLD_MEMBERS_MAX));
    struct gossip_node *other =
        gossip_node_create(&settings, &world.node->hooks, &status, &commons, world.now_ns);
    const struct topology_blob *blob = view()->topology->blob;
    cr_assert_eq(gossip_node_adopt_topology(other, blob->bytes, blob->size, world.now_ns),
                 HENGE_OK);
    cr_expect(other->topology == view()->topology);
    gossip_node_destroy(other);
    live_status_deinit(&status, &world.memory);
}
