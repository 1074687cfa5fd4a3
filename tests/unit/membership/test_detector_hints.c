/* tests/unit/membership/test_detector_hints.c - probes that a hint prompts, in virtual time. */
#include "henge/members.h"
#include "tests/unit/membership/detector_world.h"
#include <criterion/criterion.h>

#define TIMEOUT (50 * NS_PER_MS)

static void hint(uint32_t peer) {
    detector_hint(world.nodes[0].detector, world_name(peer), HINT_FROM_SERVICE, world.now_ns);
    world_run(0);
}

static void refuse(uint32_t peer) {
    const struct henge_address address = world_address(peer);
    detector_refused(world.nodes[0].detector, &address, world.now_ns);
    world_run(0);
}

/* Round trips are known, and node 0's next periodic probe is almost a period away. */
static void settle(uint32_t count) {
    world_create(count, count);
    world_run((uint64_t)3 * count * PERIOD);
    (void)world_run_to_ping(0, 1);
    world_run(10 * NS_PER_MS);
}

static void make_unhealthy(void) {
    for (uint32_t i = 0; i < 2; i++) {
        detector_suspected(world.nodes[0].detector, FIRST_GENERATION, i);
    }
    cr_assert(detector_health(world.nodes[0].detector) == 2);
}

Test(hints, a_live_peer_gets_one_ping_and_is_not_suspected, .fini = world_destroy) {
    settle(6);
    const uint32_t since = world.log_count;
    hint(5);
    world_run(PERIOD / 2);
    cr_expect(world_sent_count(0, MESSAGE_PING, since) == 1);
    cr_expect(world_failures(0) == 0);
    cr_expect(detector_version(world.nodes[5].detector) == 0, "it had nothing to refute");
}

Test(hints, a_silent_peer_gets_a_full_probe, .fini = world_destroy) {
    settle(6);
    world.nodes[5].is_crashed = true;
    hint(5);
    world_run(6 * TIMEOUT - 1);
    cr_expect(world_failures(0) == 0);
    world_run(1);
    cr_expect(world.nodes[0].failed[6] == 1 && world.nodes[0].closed_ports[6] == 0);
}

Test(hints, a_closed_port_shortens_the_probe_even_if_it_is_reported_late) {
    for (uint64_t delay_ns = 0; delay_ns <= 2 * TIMEOUT; delay_ns += TIMEOUT) {
        settle(6);
        world.nodes[5].is_crashed = true;
        hint(5);
        world_run(delay_ns);
        refuse(5);
        world_run(2 * TIMEOUT - 1);
        cr_expect(world_failures(0) == 0);
        world_run(1);
        cr_expect(world.nodes[0].closed_ports[6] == 1);
        cr_expect(detector_health(world.nodes[0].detector) == 0);
        world_destroy();
    }
}

Test(hints, indirect_probes_overrule_a_hint_and_a_closed_port, .fini = world_destroy) {
    settle(6);
    world.drops = world_drops_all_between_0_and_1;
    hint(1);
    refuse(1);
    world_run(PERIOD / 2);
    cr_expect(world_counters(0).hinted_sent == 1 && world_failures(0) == 0);
}

Test(hints, they_are_rate_limited_per_peer_and_in_total, .fini = world_destroy) {
    settle(12);
    for (uint32_t round = 0; round < 40; round++) {
        hint(2);
        world_run(10 * NS_PER_MS);
    }
    cr_expect(world_counters(0).hinted_sent == 1);
    for (uint32_t peer = 3; peer < 12; peer++) {
        hint(peer);
        world_run(5 * NS_PER_MS);
    }
    cr_expect(world_counters(0).hinted_sent == 4);
    world_run(PERIOD / 10);
    hint(2);
    cr_expect(world_counters(0).hinted_sent == 5);
}

Test(hints, unknown_and_dead_peers_are_not_probed, .fini = world_destroy) {
    settle(6);
    world_know(0, 5, FIRST_GENERATION + 5, 0, HENGE_DEAD);
    hint(5);
    hint(20);
    hint(0);
    cr_expect(world_counters(0).hinted_sent == 0);
}

static bool drops_nacks(const struct world_sent *sent) {
    return sent->message.header.type == MESSAGE_NACK;
}

Test(hints, an_unhealthy_node_soon_reports_what_its_probers_confirm, .fini = world_destroy) {
    settle(6);
    make_unhealthy();
    world.nodes[4].is_crashed = true;
    hint(4);
    world_run(10 * TIMEOUT);
    cr_expect(world.nodes[0].failed[5] == 1);
}

Test(hints, an_unhealthy_node_otherwise_reports_only_a_closed_port, .fini = world_destroy) {
    settle(6);
    make_unhealthy();
    world.drops = drops_nacks;
    world.nodes[4].is_crashed = world.nodes[5].is_crashed = true;
    hint(3);
    hint(4);
    hint(5);
    refuse(5);
    world_run(19 * TIMEOUT);
    cr_expect(world.nodes[0].failed[5] == 0 && world.nodes[0].failed[6] == 1);
    cr_expect(world_counters(0).probes_abandoned == 1);
    cr_expect(detector_health(world.nodes[0].detector) == 2, "node 3's answer does not count");
}

/* --- Hints from the application --- */

static void application_hint(uint32_t peer) {
    detector_hint(world.nodes[0].detector, world_name(peer), HINT_FROM_APPLICATION, world.now_ns);
    world_run(0);
}

Test(hints, persistent_false_hints_do_not_mask_a_new_one, .fini = world_destroy) {
    settle(12);
    for (uint32_t round = 0; round < 1010; round++) {
        world_run(5 * NS_PER_MS);
        for (uint32_t peer = 1; peer <= 8; peer++) {
            application_hint(peer);
        }
    }
    const uint64_t probes = world_counters(0).hinted_sent;
    application_hint(11);
    cr_expect(world_counters(0).hinted_sent == probes + 1);
}

Test(hints, an_application_cannot_exhaust_the_rate_limit_of_the_services, .fini = world_destroy) {
    settle(12);
    for (uint32_t round = 0; round < 40; round++) {
        application_hint(1 + round % 11);
        world_run(5 * NS_PER_MS);
    }
    cr_expect(world_counters(0).hinted_sent == 4);
    world.nodes[2].is_crashed = true;
    hint(2);
    refuse(2);
    world_run(2 * TIMEOUT);
    cr_expect(world.nodes[0].closed_ports[3] == 1);
}

Test(hints, an_application_leaves_half_of_the_probes_free, .fini = world_destroy) {
    settle(12);
    hint(1);
    hint(2);
    for (uint32_t peer = 3; peer < 12; peer++) {
        application_hint(peer);
    }
    cr_expect(world_counters(0).hinted_sent == 4);
}

Test(hints, repeated_ones_do_not_delay_a_new_one, .fini = world_destroy) {
    settle(12);
    for (uint32_t peer = 2; peer < 7; peer++) {
        world.nodes[peer].is_crashed = true;
        world_know(0, peer, FIRST_GENERATION + peer, 0, HENGE_SUSPECT);
    }
    for (uint32_t round = 0; round < 40; round++) {
        application_hint(1 + round % 6);
        world_run(5 * NS_PER_MS);
    }
    cr_expect(world_counters(0).hinted_sent == 1);
    world.nodes[9].is_crashed = true;
    application_hint(9);
    refuse(9);
    world_run(2 * TIMEOUT);
    cr_expect(world.nodes[0].closed_ports[10] == 1);
}

/* --- Silence checks --- */

static void check_silence(uint32_t peer) {
    detector_check_silence(world.nodes[0].detector, world_name(peer), world.now_ns);
    world_run(0);
}

Test(hints, a_failed_silence_check_is_reported_but_starts_no_suspicion, .fini = world_destroy) {
    settle(6);
    world.nodes[5].is_crashed = true;
    check_silence(4);
    check_silence(5);
    world_run(TIMEOUT);
    check_silence(5);
    world_run(5 * TIMEOUT - 1);
    cr_expect(world.nodes[0].silent[6] == 0);
    world_run(6 * TIMEOUT);
    cr_expect(world.nodes[0].silent[6] == 1 && world.nodes[0].silent[5] == 0);
    cr_expect(world_failures(0) == 0 && detector_health(world.nodes[0].detector) == 0);
}

Test(hints, short_timeouts_do_not_shorten_a_silence_check, .fini = world_destroy) {
    world_timeout_min_ns = TIMEOUT / 5;
    settle(6);
    world.nodes[5].is_crashed = true;
    check_silence(5);
    world_run(6 * TIMEOUT - 1);
    cr_expect(world.nodes[0].silent[6] == 0);
    world_run(TIMEOUT);
    cr_expect(world.nodes[0].silent[6] == 1);
}

Test(hints, a_silence_check_does_not_displace_a_hint, .fini = world_destroy) {
    settle(6);
    world.nodes[5].is_crashed = true;
    check_silence(5);
    hint(5);
    refuse(5);
    world_run(2 * TIMEOUT);
    cr_expect(world.nodes[0].closed_ports[6] == 1);
}

Test(hints, a_silence_check_needs_the_nacks_of_most_probers, .fini = world_destroy) {
    settle(5);
    world.nodes[2].is_crashed = world.nodes[3].is_crashed = world.nodes[4].is_crashed = true;
    check_silence(4);
    world_run(7 * TIMEOUT);
    cr_expect(world_counters(0).nacks_received == 1 && world.nodes[0].silent[5] == 0);
}

Test(hints, a_node_that_runs_late_or_is_unhealthy_reports_no_silence, .fini = world_destroy) {
    settle(6);
    world.nodes[5].is_crashed = true;
    check_silence(5);
    world_run(TIMEOUT + 1);
    world.nodes[0].is_paused = true;
    world_run(3 * TIMEOUT);
    world.nodes[0].is_paused = false;
    world_run(6 * TIMEOUT);
    make_unhealthy();
    check_silence(5);
    world_run(20 * TIMEOUT);
    cr_expect(world.nodes[0].silent[6] == 0);
}

Test(hints, a_distant_peer_is_not_silent) {
    for (uint64_t latency_ms = 50; latency_ms <= 400; latency_ms *= 2) {
        world_create(4, 4);
        world.latency_ns = latency_ms * NS_PER_MS;
        for (uint32_t i = 0; i < 200; i++) {
            check_silence(3);
            world_run(2 * TIMEOUT);
        }
        cr_expect(world.nodes[0].silent[4] == 0);
        world_destroy();
    }
}
