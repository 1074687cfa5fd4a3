/* Clusters without a network fault or a differing setting diagnose none, even under packet loss,
 * load and restarts, and comparing rings costs them nothing while idle. */
#include "membership/wire/message.h"
#include "tests/sim/stage.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>

static struct stage stage;

static void form(uint32_t hosts) {
    stage_init(&stage, hosts, hosts);
    cr_assert(stage_form(&stage));
    stage_run(&stage, 10 * STAGE_SECOND);
}

static void expect_no_findings(uint32_t seconds) {
    for (uint32_t step = 0; step < 4 * seconds; step++) {
        stage_run(&stage, STAGE_SECOND / 4);
        for (uint32_t host = 0; host < stage.settings.hosts; host++) {
            const struct gossip_node *node = sim_gossip(stage.sim, host);
            struct diagnosis diagnosis;
            if (node == NULL) {
                continue;
            }
            membership_diagnose(node->membership, &diagnosis);
            cr_assert(diagnosis.udp == UDP_WORKS && diagnosis.join == JOIN_FAULT_NONE &&
                          diagnosis.other_rings == 0,
                      "n%u of %u: udp %d, join %d, %u other rings", host, stage.settings.hosts,
                      (int)diagnosis.udp, (int)diagnosis.join, diagnosis.other_rings);
            cr_assert_eq(membership_last_merge(node->membership)->number, 0U);
        }
    }
}

static const uint32_t sizes[] = {2, 3, 5, 10, 40};
enum { SIZES = sizeof(sizes) / sizeof(sizes[0]) };

Test(diagnosing, an_idle_cluster_sends_no_comparisons) {
    form(40);
    stage_reset(&stage);
    expect_no_findings(120);
    cr_assert_eq(stage.tally.packets[MESSAGE_COMPARE], 0U);
    cr_assert_eq(stage_end(&stage), 0U);
}

Test(diagnosing, heavy_packet_loss_is_not_blocked_udp, TIER_CI_SANITIZED_LONG) {
    for (size_t i = 0; i < SIZES; i++) {
        form(sizes[i]);
        stage_act(&stage, SIM_LOSS, 0, 1, 0, SIM_MILLION / 2);
        expect_no_findings(600);
        stage_heal(&stage);
        cr_assert_eq(stage_end(&stage), 0U);
    }
}

Test(diagnosing, rolling_restarts_of_slow_members_under_loss_leave_no_lasting_difference, TIER_CI) {
    for (size_t i = 0; i < SIZES; i++) {
        const uint32_t hosts = sizes[i];
        form(hosts);
        stage_act(&stage, SIM_LOSS, 0, 1, 0, SIM_MILLION / 5);
        stage_act(&stage, SIM_SLOW, 0, hosts, 0, (int64_t)(20 * STAGE_MS));
        for (uint32_t turn = 0; turn < 30; turn++) {
            const uint32_t down_s = turn % 12;
            stage_restart(&stage, turn % hosts, down_s * STAGE_SECOND, (turn + 1) % hosts, 0);
            expect_no_findings(down_s + 3 + turn % 4 * 5);
        }
        stage_heal(&stage);
        cr_assert_eq(stage_end(&stage), 0U);
    }
}
