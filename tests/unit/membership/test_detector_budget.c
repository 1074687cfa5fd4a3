/* What node 0 repeats toward zones that are silent or late: membership/rules/repeat_budget.h. */
#include "henge/members.h"
#include "membership/detector/detector_internal.h"
#include "tests/unit/membership/detector_world.h"
#include <criterion/criterion.h>

enum { NODES = 39, ZONES = 3, PER_ZONE = NODES / ZONES };

static struct world_node *const self = &world.nodes[0];
static uint64_t cut_peers; /* a bit for each node that cannot reach node 0 */

static bool drops_from_cut_peers(const struct world_sent *sent) {
    return sent->to == 0 && (cut_peers >> sent->from & 1) != 0;
}

static void begin(void) {
    world_tracks_paths = true;
    world_zones = ZONES;
    world_create(NODES, NODES);
    world.drops = drops_from_cut_peers;
    world_run(10 * PERIOD);
}

TestSuite(budget, .init = begin, .fini = world_destroy, .timeout = 60);

static uint32_t unreachable_count(void) {
    uint32_t count = 0;
    for (uint32_t peer = 0; peer < NODES; peer++) {
        count += self->paths[peer + 1] != 0;
    }
    return count;
}

static void hint(uint32_t peer) {
    detector_hint(self->detector, world_name(peer), HINT_FROM_APPLICATION, world.now_ns);
}

/* Cuts every `step`th peer from `first` on, and returns how long node 0 takes to find them all. */
static uint64_t cut(uint32_t first, uint32_t step) {
    const uint64_t started_ns = world.now_ns;
    for (uint32_t peer = first; peer < NODES; peer += step) {
        cut_peers |= UINT64_C(1) << peer;
    }
    hint(first);
    while (unreachable_count() < (uint32_t)__builtin_popcountll(cut_peers)) {
        cr_assert_lt(world.now_ns - started_ns, 20 * PERIOD);
        world_run(PERIOD / 10);
    }
    return world.now_ns - started_ns;
}

static void run_long(uint32_t periods) {
    for (uint32_t i = 0; i < periods; i++) {
        world.log_count = 0;
        world_run(PERIOD);
    }
}

Test(budget, retries_fall_to_a_floor_and_speed_up_with_answers) {
    (void)cut(1, ZONES);
    run_long(15);
    const uint64_t before = world_counters(0).path_pings;
    run_long(20);
    const uint64_t pings = world_counters(0).path_pings - before;
    cr_assert(pings >= 19 && pings <= 30, "%lu", pings);
    cut_peers = 0;
    run_long(2);
    cr_assert_eq(unreachable_count(), 0);
}

Test(budget, a_second_fault_in_the_same_zone_is_found_as_quickly) {
    const uint64_t first_ns = cut(1, 2 * ZONES);
    run_long(300);
    cr_assert_leq(cut(1 + ZONES, 2 * ZONES), first_ns + PERIOD);
}

Test(budget, a_repaired_path_does_not_wait_for_those_that_stay_broken) {
    (void)cut(1, 2 * ZONES);
    const uint64_t lasting = cut_peers;
    for (uint32_t peer = 1 + ZONES; peer < NODES; peer += 2 * ZONES) {
        run_long(20);
        (void)cut(peer, NODES);
        cut_peers = lasting;
        run_long(1);
        cr_assert_eq(self->paths[peer + 1], 0);
    }
}

Test(budget, a_link_that_keeps_failing_is_swept_each_time) {
    for (uint32_t i = 0; i < 5; i++) {
        cr_assert_leq(cut(1, ZONES), 8 * PERIOD);
        cut_peers = 0;
        run_long(3);
    }
}

Test(budget, a_silent_zone_does_not_slow_the_recovery_of_another) {
    (void)cut(1, ZONES);
    const uint64_t first_zone = cut_peers;
    (void)cut(2, ZONES);
    run_long(30);
    cut_peers = first_zone;
    run_long(2);
    cr_assert_eq(unreachable_count(), PER_ZONE);
}

static uint64_t hinted_probes_in(uint32_t periods) {
    const uint64_t before = world_counters(0).hinted_sent;
    for (uint32_t i = 0; i < 10 * periods; i++) {
        hint(1 + i % (NODES - 1));
        world.log_count = 0;
        world_run(PERIOD / 10);
    }
    return world_counters(0).hinted_sent - before;
}

/* The first ping of each periodic probe is lost, so the delay does not become usual. */
static bool drops_first_tries(const struct world_sent *sent) {
    const struct probe *periodic = &self->detector->probes[0];
    return sent->from == 0 && sent->message.header.type == MESSAGE_PING &&
           periodic->stage == PROBE_UNSENT;
}

Test(budget, late_answers_limit_hinted_probes_but_not_periodic_ones) {
    cr_assert_gt(hinted_probes_in(5), 20);
    cr_assert_eq(self->congestions, 0);
    world.latency_ns = 100 * NS_PER_MS;
    world.drops = drops_first_tries;
    (void)hinted_probes_in(5);
    cr_assert_gt(self->congestions, 0);
    const uint64_t before = world_counters(0).probes_sent;
    cr_assert_leq(hinted_probes_in(10), UINT64_C(2) * ZONES);
    cr_assert_geq(world_counters(0).probes_sent - before, 9);
    world.latency_ns = LATENCY;
    world.drops = NULL;
    run_long(25);
    cr_assert_gt(hinted_probes_in(5), 20);
}

/* The wrong hints keep the windows in debt. */
Test(budget, hints_do_not_starve_the_retries_of_a_congested_zone) {
    (void)cut(1, 2 * ZONES);
    run_long(60);
    world.latency_ns = 100 * NS_PER_MS;
    const uint64_t broken = cut_peers;
    for (uint32_t i = 0; i < 320; i++) {
        cut_peers = i < 240 ? broken : 0;
        hint(1 + ZONES + 2 * ZONES * (i % (PER_ZONE / 2)));
        world.log_count = 0;
        world_run(PERIOD / 10);
        world.latency_ns += NS_PER_MS / 2; /* so that it never becomes usual */
    }
    cr_assert_gt(self->congestions, 0);
    cr_assert_eq(unreachable_count(), 0);
}

Test(budget, a_congested_link_that_fails_is_noticed_quickly) {
    world.latency_ns = 200 * NS_PER_MS;
    (void)hinted_probes_in(20);
    cr_assert_gt(self->congestions, 0);
    const uint64_t before = world_counters(0).probes_failed;
    cut_peers = ~UINT64_C(1);
    run_long(4);
    cr_assert_gt(world_counters(0).probes_failed, before);
    for (uint32_t peer = 1; peer < NODES; peer++) {
        hint(peer);
    }
    run_long(8);
    cr_assert_eq(unreachable_count(), NODES - 1);
}

static uint64_t verifications_in(uint32_t periods, bool is_in_doubt) {
    const uint64_t before = world_counters(0).verifications_sent;
    for (uint32_t i = 1; i <= periods; i++) {
        if (is_in_doubt) {
            detector_majority_in_doubt(self->detector);
        }
        detector_verify(self->detector, i + 1, world.nodes[i].generation, 0, true);
        (void)hinted_probes_in(1);
    }
    return world_counters(0).verifications_sent - before;
}

Test(budget, congestion_does_not_limit_verifications_while_the_majority_is_in_doubt) {
    world.latency_ns = 100 * NS_PER_MS;
    world.drops = drops_first_tries;
    (void)hinted_probes_in(10);
    cr_assert_leq(verifications_in(10, false), 4);
    cr_assert_geq(verifications_in(10, true), 8);
}

static bool drops_acks(const struct world_sent *sent) {
    return sent->to == 0 && sent->message.header.type == MESSAGE_ACK;
}

Test(budget, a_congested_link_has_not_failed_while_pings_arrive) {
    world.latency_ns = 100 * NS_PER_MS;
    world.drops = drops_first_tries;
    (void)hinted_probes_in(20);
    world.drops = drops_acks;
    for (uint32_t i = 0; i < 6; i++) {
        const struct probe_message ping = world_ping(1, 0);
        world_forge(0, &world.nodes[1].address, self->generation, &ping);
        run_long(1);
    }
    cr_assert(path_budget_is_queued(self->detector, peers_at(&self->detector->peers, 1 + 1)));
}

/* Some of the zone's peers stay silent, and the others answer late. */
static uint32_t unreachable_after_congestion(uint32_t periods_after_sweep) {
    (void)cut(1, 2 * ZONES);
    run_long(periods_after_sweep);
    world.latency_ns = 100 * NS_PER_MS;
    for (uint32_t i = 0; i < 40 && self->congestions == 0; i++) {
        hint(1 + ZONES + 2 * ZONES * (i % (PER_ZONE / 2)));
        world_run(PERIOD / 4);
    }
    cr_assert_gt(self->congestions, 0);
    return unreachable_count();
}

Test(budget, congestion_withdraws_what_a_sweep_has_just_found) {
    cr_assert_leq(unreachable_after_congestion(0), 2);
}

Test(budget, congestion_does_not_withdraw_what_an_earlier_sweep_has_found) {
    const uint32_t count = unreachable_after_congestion(60);
    cr_assert_eq(count, (uint32_t)__builtin_popcountll(cut_peers));
}

Test(budget, a_delay_without_loss_becomes_usual) {
    world.latency_ns = 200 * NS_PER_MS;
    (void)hinted_probes_in(120);
    const uint32_t before = self->congestions;
    cr_assert_gt(before, 0);
    (void)hinted_probes_in(60);
    cr_assert_eq(self->congestions, before);
}

Test(budget, one_stalled_peer_is_no_congestion) {
    world.nodes[1].is_paused = true;
    hint(1);
    world_run(PERIOD / 4);
    world.nodes[1].is_paused = false;
    world_run(5 * PERIOD);
    cr_assert_eq(self->congestions, 0);
}

Test(budget, peers_that_pause_together_are_no_congestion) {
    for (uint32_t i = 0; i < PER_ZONE; i++) {
        const uint32_t peer = 1 + i * ZONES;
        world.nodes[peer].is_paused = true;
        detector_verify(self->detector, peer + 1, world.nodes[peer].generation, 0, true);
    }
    world_run(2 * PERIOD);
    for (uint32_t i = 0; i < PER_ZONE; i++) {
        world.nodes[1 + i * ZONES].is_paused = false;
    }
    world_run(5 * PERIOD);
    cr_assert_eq(self->congestions, 0);
}

Test(budget, probes_wait_for_a_queue_that_is_longer_than_their_timeout) {
    world.latency_ns = 600 * NS_PER_MS;
    (void)hinted_probes_in(15);
    const struct detector_counters before = world_counters(0);
    run_long(10);
    cr_assert_gt(world_counters(0).probes_sent, before.probes_sent);
    cr_assert_eq(world_counters(0).probes_indirect, before.probes_indirect);
}

Test(budget, further_zones_share_the_budgets) {
    struct repeat_budgets budgets = {0};
    for (uint32_t zone = 100; zone < 200; zone++) {
        const uint32_t index = repeat_budgets_index(&budgets, zone);
        cr_assert(zone < 100 + BUDGET_ZONES ? index == zone - 100 : index < BUDGET_ZONES);
        cr_assert_eq(repeat_budgets_find(&budgets, zone), index);
    }
}
