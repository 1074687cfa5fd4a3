/* Which peers answer node 0 directly: membership/detector/paths.h. */
#include "henge/members.h"
#include "tests/unit/membership/detector_world.h"
#include <criterion/criterion.h>

enum { NODES = 40, BROKEN = PATH_UNREACHABLE | PATH_BROKEN };

static struct world_node *const self = &world.nodes[0];

static void begin(void) {
    world_tracks_paths = true;
    world_create(NODES, NODES);
    world_run(10 * PERIOD);
}

TestSuite(paths, .init = begin, .fini = world_destroy, .timeout = 60);

static uint32_t flags_of(uint32_t peer) {
    return self->paths[peer + 1];
}

static uint32_t unreachable_count(void) {
    uint32_t count = 0;
    for (uint32_t peer = 0; peer < NODES; peer++) {
        count += flags_of(peer) != 0;
    }
    return count;
}

static void hint(uint32_t peer) {
    detector_hint(self->detector, world_name(peer), HINT_FROM_APPLICATION, world.now_ns);
}

static void cut_and_hint(void) {
    world.drops = world_drops_all_between_0_and_1;
    hint(1);
}

static bool drops_from_odd_nodes(const struct world_sent *sent) {
    return sent->to == 0 && sent->from % 2 == 1;
}

Test(paths, cost_nothing_while_all_pings_are_answered) {
    hint(1);
    world_run(60 * PERIOD);
    cr_assert_eq(world_counters(0).path_pings, 0);
    cr_assert_eq(unreachable_count(), 0);
}

Test(paths, break_and_recover_without_a_suspicion) {
    cut_and_hint();
    world_run(PERIOD / 4);
    cr_assert_eq(flags_of(1), 0);
    world_run(PERIOD / 4);
    cr_assert_eq(flags_of(1), BROKEN);
    world_run(10 * PERIOD);
    cr_assert_eq(unreachable_count(), 1);
    cr_assert_eq(world_failures(0) + detector_health(self->detector), 0);
    world.drops = NULL;
    world_run(PERIOD);
    cr_assert_eq(flags_of(1), 0);
}

Test(paths, are_swept_once_and_then_retried_at_a_fixed_rate) {
    world.drops = drops_from_odd_nodes;
    hint(1);
    world_run(10 * PERIOD);
    cr_assert_eq(unreachable_count(), NODES / 2);
    const uint64_t before = world_counters(0).path_pings;
    world_run(20 * PERIOD);
    cr_assert_leq(world_counters(0).path_pings - before, UINT64_C(20) * 11);
    world.drops = NULL;
    world_run(PERIOD);
    cr_assert_eq(unreachable_count(), 0);
}

Test(paths, to_a_crashed_peer_are_not_broken_and_cost_nothing_once_it_is_dead) {
    world.nodes[1].is_crashed = true;
    hint(1);
    world_run(3 * PERIOD);
    cr_assert_eq(flags_of(1), PATH_UNREACHABLE);
    const uint64_t before = world_counters(0).path_pings;
    cr_assert_lt(before, NODES / 2, "no sweep");
    world_know(0, 1, world.nodes[1].generation, 0, HENGE_DEAD);
    world_run(5 * PERIOD);
    cr_assert_eq(world_counters(0).path_pings, before);
    world.nodes[1].is_crashed = false;
    world_know(0, 1, world.nodes[1].generation, 1, HENGE_ALIVE);
    world_run(PERIOD / 10);
    cr_assert_eq(flags_of(1), 0);
}

Test(paths, limit_the_pings_for_wrong_hints) {
    for (uint32_t i = 0; i < 1000; i++) {
        hint(1 + i % (NODES - 1));
        world_run(PERIOD / 100);
    }
    cr_assert_leq(world_counters(0).path_pings, UINT64_C(11) * 8);
}

Test(paths, are_not_checked_by_an_overloaded_node) {
    cut_and_hint();
    for (uint32_t i = 0; i < 50; i++) {
        detector_strain(self->detector, 0, 900, 0);
        world_run(PERIOD / 10);
    }
    cr_assert_eq(flags_of(1) + world_counters(0).path_pings, 0);
    world_run(5 * PERIOD);
    cr_assert_neq(flags_of(1), 0, "although local health is still poor");
}

Test(paths, are_checked_more_slowly_by_a_node_that_is_always_a_little_late) {
    cut_and_hint();
    for (uint32_t i = 0; i < 40; i++) {
        cr_assert(i > 15 || flags_of(1) == 0);
        detector_strain(self->detector, PERIOD / 10, 0, 0);
        world_run(PERIOD / 10);
    }
    cr_assert_neq(flags_of(1), 0);
}

Test(paths, are_checked_between_recurring_stalls) {
    cut_and_hint();
    for (uint32_t i = 0; i < 10; i++) {
        detector_strain(self->detector, PERIOD * 3 / 10, 0, 0);
        world_run(PERIOD);
    }
    cr_assert_neq(flags_of(1), 0);
}

Test(paths, to_the_only_owner_are_probed_every_other_period) {
    world_tracks_paths = false;
    for (uint32_t router = 2; router < NODES; router++) {
        world_know(0, router, world.nodes[router].generation, 0, HENGE_ALIVE);
    }
    world.drops = world_drops_all_between_0_and_1;
    world_run(4 * PERIOD);
    cr_assert_eq(flags_of(1), BROKEN);
}

static bool drops_all_to_0(const struct world_sent *sent) {
    return sent->to == 0;
}

Test(paths, are_swept_by_an_isolated_node) {
    world.drops = drops_all_to_0;
    world_run(10 * PERIOD);
    cr_assert_eq(unreachable_count(), NODES - 1);
}

Test(paths, are_found_at_the_usual_rate_while_local_health_is_poor) {
    world.drops = world_drops_all_between_0_and_1;
    for (uint32_t i = 0; i < NODES + 10; i++) {
        detector_strain(self->detector, PERIOD / 20, 0, 0);
        world_run(PERIOD);
    }
    cr_assert_geq(world_counters(0).path_pings, NODES);
    cr_assert_neq(flags_of(1), 0);
}

Test(paths, wait_for_replies_after_a_pause) {
    cut_and_hint();
    world_run(280 * NS_PER_MS); /* the last ping is in flight */
    detector_suspended(self->detector, 5 * PERIOD);
    world_run(PERIOD * 9 / 10);
    cr_assert_eq(flags_of(1), 0);
}

Test(paths, fail_only_once_all_input_has_been_read) {
    self->watermark_frozen_ns = world.now_ns;
    cut_and_hint();
    world_run(3 * PERIOD);
    cr_assert(flags_of(1) == 0 && detector_wants_watermark(self->detector));
    self->watermark_frozen_ns = TIME_NEVER;
    world_run(PERIOD);
    cr_assert_eq(flags_of(1), BROKEN);
}

Test(paths, are_reported_when_the_queue_has_space) {
    self->is_refusing = true;
    cut_and_hint();
    world_run(PERIOD);
    self->is_refusing = false;
    world_run(PERIOD / 5);
    cr_assert_eq(flags_of(1), BROKEN);
    self->is_refusing = true;
    detector_peer_remove(self->detector, 2);
    world_run(PERIOD);
    self->is_refusing = false;
    world_run(PERIOD / 5);
    cr_assert_eq(flags_of(1), 0);
}

Test(paths, are_checked_when_a_peer_that_the_sweep_skipped_is_revived) {
    world.drops = drops_from_odd_nodes;
    world_know(0, 3, world.nodes[3].generation, 0, HENGE_DEAD);
    hint(1);
    world_run(10 * PERIOD);
    cr_assert_eq(flags_of(3), 0);
    world_know(0, 3, world.nodes[3].generation, 1, HENGE_ALIVE);
    world_run(PERIOD);
    cr_assert_neq(flags_of(3) & PATH_UNREACHABLE, 0);
}

/* Indirect probes fail too, so they provide no evidence. */
static bool drops_all_from_odd_nodes(const struct world_sent *sent) {
    return sent->from % 2 == 1;
}

Test(paths, are_broken_once_an_unreachable_peer_refutes_its_death) {
    world.drops = drops_all_from_odd_nodes;
    hint(1);
    world_run(PERIOD / 2);
    cr_assert_eq(flags_of(1), PATH_UNREACHABLE);
    world_know(0, 1, world.nodes[1].generation, 0, HENGE_DEAD);
    world_know(0, 1, world.nodes[1].generation, 1, HENGE_ALIVE);
    cr_assert_eq(flags_of(1), BROKEN);
    world_run(2 * PERIOD);
    cr_assert_eq(unreachable_count(), NODES / 2, "a sweep has found the others");
    world_know(0, 1, world.nodes[1].generation, 1, HENGE_DEAD);
    cr_assert_eq(flags_of(1), PATH_UNREACHABLE);
}

Test(paths, are_not_all_checked_when_a_complete_partition_ends) {
    world.drops = drops_all_from_odd_nodes;
    hint(1);
    world_run(PERIOD / 2);
    for (uint32_t peer = 1; peer < NODES; peer += 2) {
        world_know(0, peer, world.nodes[peer].generation, 0, HENGE_DEAD);
    }
    world.drops = NULL;
    const uint64_t before = world_counters(0).path_pings;
    for (uint32_t peer = 1; peer < NODES; peer += 2) {
        world_know(0, peer, world.nodes[peer].generation, 1, HENGE_ALIVE);
    }
    world_run(PERIOD / 5);
    cr_assert_lt(world_counters(0).path_pings - before, NODES / 4);
    world_run(PERIOD);
    cr_assert_eq(unreachable_count(), 0);
}

Test(paths, are_not_broken_by_an_ack_that_is_forwarded_after_the_peer_is_gone) {
    cut_and_hint();
    world_run(PERIOD / 2);
    const struct probe_message ack = {.header = world_head(2, MESSAGE_ACK),
                                      .name_hash = world_name(1),
                                      .generation = world.nodes[1].generation};
    for (int status = HENGE_DEAD; status <= HENGE_LEFT; status++) {
        world_know(0, 1, world.nodes[1].generation, 0, (uint8_t)status);
        world_forge(0, &world.nodes[2].address, self->generation, &ack);
        cr_assert_eq(flags_of(1), PATH_UNREACHABLE);
    }
}

static void restart_behind_the_cut(uint8_t status) {
    cut_and_hint();
    world_run(5 * PERIOD);
    world_know(0, 1, world.nodes[1].generation, 0, status);
    world_restart(1, 2 * FIRST_GENERATION);
    for (uint32_t node = 0; node < NODES; node++) {
        world_know(node, 1, 2 * FIRST_GENERATION, 0, HENGE_ALIVE);
    }
    cr_assert_eq(flags_of(1), 0);
    world_run(4 * PERIOD);
    cr_assert_eq(flags_of(1), BROKEN);
}

Test(paths, are_checked_again_when_the_peer_restarts) {
    restart_behind_the_cut(HENGE_ALIVE);
}

Test(paths, are_checked_again_when_the_peer_leaves_and_returns) {
    restart_behind_the_cut(HENGE_LEFT);
}

Test(paths, are_forgotten_when_no_longer_tracked) {
    cut_and_hint();
    world_run(PERIOD);
    world_tracks_paths = false;
    world_know(0, 1, world.nodes[1].generation, 0, HENGE_ALIVE);
    hint(1);
    world_run(PERIOD);
    cr_assert_eq(flags_of(1), 0);
}
