/* Stories of partial network failures: which members each node's routes skip, and which nodes warn.
 * No application gives hints. */
#include "core/node/detector_node.h"
#include "core/node/gossip_node.h"
#include "tests/sim/stage.h"
#include <criterion/criterion.h>

enum { HOSTS = 30, THIRD = HOSTS / 3 };

static struct stage stage;

static void form(void) {
    cr_assert(stage_form(&stage));
    stage_run(&stage, 10 * STAGE_SECOND);
    stage_reset(&stage);
}

/* Affects what one third of the hosts sends to another. */
static void impair(enum sim_action_kind kind, uint32_t from, uint32_t to, int64_t amount) {
    const struct sim_action action = {.kind = (uint8_t)kind,
                                      .amount = amount,
                                      .who = {.first = from * THIRD, .count = THIRD, .step = 1},
                                      .other = {.first = to * THIRD, .count = THIRD, .step = 1}};
    sim_act(stage.sim, &action);
}

struct totals {
    uint64_t skipped, warning, pings;
};

static struct totals totals(void) {
    struct totals sum = {0};
    for (uint32_t host = 0; host < HOSTS; host++) {
        struct detector_counters counters;
        detector_counters_get(sim_detector(stage.sim, host)->detector, &counters);
        sum.pings += counters.path_pings;
        sum.skipped += sim_gossip(stage.sim, host)->paths.flags.count;
        sum.warning += gossip_node_has_broken_paths(sim_gossip(stage.sim, host));
    }
    return sum;
}

Test(bypassing, both_ends_of_a_one_way_cut_skip_each_other_until_it_ends) {
    stage_init(&stage, HOSTS, 1);
    form();
    impair(SIM_CUT, 0, 1, 0);
    stage_run(&stage, 20 * STAGE_SECOND);
    cr_assert_eq(totals().skipped, UINT64_C(2) * THIRD * THIRD);
    cr_assert_eq(totals().warning, UINT64_C(2) * THIRD);
    stage_heal(&stage);
    stage_run(&stage, 2 * STAGE_SECOND);
    cr_assert_eq(totals().skipped + totals().warning, 0);
    stage_run(&stage, 10 * STAGE_SECOND); /* a sweep may still be waiting for its budget */
    const struct totals healed = totals();
    stage_run(&stage, 30 * STAGE_SECOND);
    cr_assert_eq(totals().pings, healed.pings);
    cr_assert_eq(stage_end(&stage), 0);
}

Test(bypassing, can_be_turned_off) {
    stage_init(&stage, HOSTS, 2);
    stage.settings.config.probe_reachability = false;
    form();
    impair(SIM_CUT, 0, 1, 0);
    stage_run(&stage, 20 * STAGE_SECOND);
    cr_assert_eq(totals().skipped + totals().pings, 0);
    stage_heal(&stage);
    cr_assert_eq(stage_end(&stage), 0);
}

Test(bypassing, a_complete_partition_is_not_reported_as_a_broken_link) {
    stage_init(&stage, HOSTS, 3);
    form();
    stage_split(&stage, THIRD, 0);
    for (uint32_t second = 0; second < 30; second++) {
        stage_run(&stage, STAGE_SECOND);
        cr_assert_eq(totals().warning, 0);
    }
    stage_heal(&stage);
    cr_assert_eq(stage_end(&stage), 0);
}

/* The members can read only 50 packets per second, which the protocol alone nearly uses up. */
Test(bypassing, checks_do_not_overload_slow_members) {
    enum { RESTARTS = 10, GAP_S = 12 };
    stage_init(&stage, HOSTS, 5);
    form();
    stage_act(&stage, SIM_LOSS, 0, 1, 0, SIM_MILLION / 5);
    stage_act(&stage, SIM_SLOW, 0, HOSTS, 0, (int64_t)(20 * STAGE_MS));
    for (uint32_t host = 0; host < RESTARTS; host++) {
        stage_restart(&stage, host, host * STAGE_SECOND, host + 1, 0);
        stage_run(&stage, GAP_S * STAGE_SECOND);
    }
    cr_assert_lt(totals().pings, UINT64_C(1) * HOSTS * RESTARTS * GAP_S * 2 / 3, "%lu",
                 totals().pings);
    stage_heal(&stage);
    cr_assert_eq(stage_end(&stage), 0);
}

Test(bypassing, distance_and_packet_loss_skip_hardly_any_member) {
    enum { SAMPLES = 600 };
    stage_init(&stage, HOSTS, 4);
    form();
    for (uint32_t region = 0; region < 3; region++) {
        impair(SIM_LINK_DELAY, region, (region + 1) % 3, 75 * STAGE_MS);
        impair(SIM_LINK_DELAY, region, (region + 2) % 3, 75 * STAGE_MS);
    }
    stage_act(&stage, SIM_LOSS, 0, HOSTS, 0, 100000);
    uint64_t skipped = 0;
    for (uint32_t i = 0; i < SAMPLES; i++) {
        stage_run(&stage, 100 * STAGE_MS);
        skipped += totals().skipped;
    }
    cr_assert_lt(skipped, SAMPLES * HOSTS * HOSTS / 1000);
    stage_heal(&stage);
    cr_assert_eq(stage_end(&stage), 0);
}
