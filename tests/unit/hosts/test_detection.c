/* Hints and suspicion.tolerance_ms through the public API, in simulated time. */
#include "core/runtime/runtime_internal.h"
#include "tests/support/hosts.h"
#include <criterion/criterion.h>

enum { COUNT = 6, VICTIM = COUNT - 1, FLOOD_MS = 5000 };

static void begin(void) {
    hosts_begin(1);
    for (int i = 0; i < COUNT; i++) {
        cr_assert_eq(host_start(i), HENGE_OK);
        cr_assert(i == 0 || host_join(i, 0, HOSTS_WAIT_MS) == HENGE_OK);
    }
    cr_assert(hosts_settle());
    hosts_run(15000);
}

TestSuite(detection, .init = begin, .fini = hosts_end);

static uint64_t packets_sent(void) {
    uint64_t packets = 0;
    for (int i = 0; i < COUNT; i++) {
        packets += host_stats(i).packets_sent;
    }
    return packets;
}

static uint64_t hinted_probes(void) {
    return detector_node_counters(hosts[0].node->detector).hinted_sent;
}

Test(detection, a_flood_of_false_hints_changes_nothing) {
    const uint64_t ring_version = host_stats(1).ring_version, start = packets_sent();
    hosts_run(FLOOD_MS);
    const uint64_t idle = packets_sent() - start;
    for (const uint64_t end_ms = hosts_now_ms() + FLOOD_MS; hosts_now_ms() < end_ms; hosts_run(1)) {
        for (int i = 0; i < 100; i++) {
            henge_node_hint_failure(hosts[0].node, hosts[i % HOSTS_MAX].config.name);
        }
    }
    cr_expect_geq(hinted_probes(), 30);
    cr_expect_leq(packets_sent() - start - idle, 3 * idle);
    cr_expect_eq(host_stats(0).accusations, 0);
    cr_expect_eq(host_stats(1).ring_version, ring_version);
}

Test(detection, a_true_hint_is_not_lost_among_useless_ones) {
    const char *const useless[] = {NULL, "", "h0", "unknown", "not a name"};
    for (int round = 0; round < 10; round++) {
        for (size_t i = 0; i < sizeof(useless) / sizeof(useless[0]); i++) {
            henge_node_hint_failure(hosts[0].node, useless[i]);
        }
        hosts_run(1);
    }
    cr_expect_eq(hinted_probes(), 0);
    hosts[VICTIM].is_cut_off = true;
    henge_node_hint_failure(hosts[0].node, hosts[VICTIM].config.name);
    hosts_run(400);
    cr_expect_eq(hinted_probes(), 1);
    for (int i = 0; i < VICTIM; i++) {
        cr_expect_eq(host_stats(i).members_suspect, 1);
    }
}

static void tolerate(uint32_t tolerance_ms) {
    for (int i = 0; i < COUNT; i++) {
        hosts[i].config.suspicion_tolerance_ms = tolerance_ms;
        cr_assert_eq(henge_node_reconfigure(hosts[i].node, &hosts[i].config, NULL, 0), HENGE_OK);
    }
}

Test(detection, a_reloaded_tolerance_applies_to_current_suspicions) {
    hosts[VICTIM].is_cut_off = true;
    henge_node_hint_failure(hosts[0].node, hosts[VICTIM].config.name);
    hosts_run(1000);
    tolerate(600000);
    hosts_run(30000);
    cr_expect_eq(host_stats(0).members_suspect, 1);
    tolerate(20000);
    hosts_run(350); /* with the final challenge */
    cr_expect_eq(host_stats(0).members_dead, 1);
}
