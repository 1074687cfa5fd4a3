/* Stories of rings that a program installs, in virtual time. I18 watches the versions, I13 that all
 * have the same ring in the end. */
#include "tests/sim/stage.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>

static struct stage stage;

static bool has_version(const struct stage *play, uint32_t host, uint64_t version) {
    return !sim_is_up(play->sim, host) ||
           sim_gossip(play->sim, host)->rings.installed_version == version;
}

static uint64_t wanted;

static bool have_all(const struct stage *play) {
    uint32_t host = 0;
    while (host < play->settings.hosts && has_version(play, host, wanted)) {
        host++;
    }
    return host == play->settings.hosts;
}

Test(installing, a_thousand_nodes_have_the_ring_within_a_second, TIER_CI_SANITIZED_LONG) {
    stage_init(&stage, 1000, 1);
    cr_assert(stage_form(&stage));
    stage_act(&stage, SIM_INSTALL, 17, 1, 0, 1);
    wanted = 1;
    cr_expect(stage_run_until(&stage, STAGE_SECOND, have_all));
    cr_assert_eq(stage_end(&stage), 0);
}

/* Half of the nodes are cut off while versions rise, some restart meanwhile, and a tenth of all
 * packets is lost. */
Test(installing, versions_reach_all_over_faults) {
    for (uint64_t seed = 1; seed <= 10; seed++) {
        stage_init(&stage, 12, seed);
        stage.settings.network.loss_ppm = SIM_MILLION / 10;
        cr_assert(stage_form(&stage));
        stage_split(&stage, 6, 30 * STAGE_SECOND);
        for (int64_t version = 1; version < 10; version++) {
            stage_act(&stage, SIM_INSTALL, (uint32_t)(version * 5 % 12), 1, 0, version);
            stage_restart(&stage, (uint32_t)(version * 7 % 12), STAGE_SECOND, 0,
                          version % 2 == 0 ? SIM_RESTART_FORGETS : 0);
            stage_run(&stage, 4 * STAGE_SECOND);
        }
        wanted = 9;
        cr_expect(stage_run_until(&stage, 60 * STAGE_SECOND, have_all), "seed %d", (int)seed);
        cr_assert_eq(stage_end(&stage), 0, "seed %d", (int)seed);
    }
}

/* The tenth version gives the rings back: they follow the members again on all nodes. */
Test(installing, a_released_ring_is_released_everywhere) {
    stage_init(&stage, 8, 1);
    cr_assert(stage_form(&stage));
    const uint64_t before = sim_gossip(stage.sim, 0)->rings.fingerprint;
    stage_act(&stage, SIM_INSTALL, 3, 1, 0, 9);
    wanted = 9;
    cr_assert(stage_run_until(&stage, 10 * STAGE_SECOND, have_all));
    cr_expect_neq(sim_gossip(stage.sim, 0)->rings.fingerprint, before);
    stage_act(&stage, SIM_INSTALL, 5, 1, 0, 10);
    wanted = 0;
    cr_assert(stage_run_until(&stage, 10 * STAGE_SECOND, have_all));
    cr_expect_eq(sim_gossip(stage.sim, 0)->rings.fingerprint, before);
    cr_assert_eq(stage_end(&stage), 0);
}

/* I15 counts the packets of quiet times. While rings are installed it is not quiet. */
Test(installing, one_ring_after_the_other_is_no_quiet_time) {
    stage_init(&stage, 13, 43);
    cr_assert(stage_form(&stage));
    for (int64_t version = 1; version <= 30; version++) {
        stage_act(&stage, SIM_INSTALL, 12, 1, 0, version);
        stage_run(&stage, 5 * STAGE_SECOND);
    }
    cr_assert_eq(stage_end(&stage), 0);
}
