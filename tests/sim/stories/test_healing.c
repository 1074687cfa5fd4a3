/* A rack returns, and nearly every other member has to refute. That floods nothing, the rack still
 * catches up promptly, and the old versions that some nodes keep hide no crash. */
#include "tests/sim/stage.h"
#include <criterion/criterion.h>

enum { HOSTS = 100, RACK = 15, OUTSIDE = HOSTS - RACK };

static struct stage stage;

static bool are_all_alive(const struct stage *play) {
    for (uint32_t host = 0; host < HOSTS; host++) {
        if (stage_count(play, host, HENGE_ALIVE) != HOSTS - 1) {
            return false;
        }
    }
    return true;
}

/* Runs until the instant at which the rack returns. */
static void partition_rack(enum henge_ring_policy policy, uint64_t seed) {
    stage_init(&stage, HOSTS, seed);
    stage.settings.builds_views = false;
    stage.settings.config.ring_policy = policy;
    cr_assert(stage_form(&stage));
    stage_run(&stage, 5 * STAGE_SECOND);
    stage_split(&stage, OUTSIDE, 20 * STAGE_SECOND);
    stage_run(&stage, 20 * STAGE_SECOND);
}

static uint64_t updates_sent_outside(void) {
    uint64_t sum = 0;
    for (uint32_t host = 0; host < OUTSIDE; host++) {
        sum += gossip_node_membership(sim_gossip(stage.sim, host)).updates_sent;
    }
    return sum;
}

Test(healing, refutations_that_only_the_rack_needs_are_not_flooded) {
    const enum henge_ring_policy policies[] = {HENGE_RING_POLICY_CACHE, HENGE_RING_POLICY_STORAGE};
    for (size_t i = 0; i < 2; i++) {
        partition_rack(policies[i], i + 1);
        const uint64_t before = updates_sent_outside();
        cr_assert(stage_run_until(&stage, 3 * STAGE_SECOND, are_all_alive), "policy %zu", i);
        stage_run(&stage, STAGE_SECOND);
        /* A flood sends ten copies of each member's update from each node. */
        const double copies = (double)(updates_sent_outside() - before) / OUTSIDE / HOSTS;
        cr_assert_lt(copies, 7.0, "policy %zu: %.1f copies", i, copies);
        cr_assert_eq(stage_end(&stage), 0U);
    }
}

static bool is_outdated_somewhere(uint32_t subject) {
    for (uint32_t host = 0; host < HOSTS; host++) {
        if (sim_look(stage.sim, host, subject)->version <
            sim_look(stage.sim, subject, subject)->version) {
            return true;
        }
    }
    return false;
}

Test(healing, the_crash_of_a_member_whose_version_was_lost_is_detected_in_time) {
    partition_rack(HENGE_RING_POLICY_CACHE, 1);
    stage_act(&stage, SIM_LOSS, 0, 1, 4 * STAGE_SECOND, SIM_MILLION / 10);
    stage_run(&stage, 6 * STAGE_SECOND);
    uint32_t subject = 1;
    while (!is_outdated_somewhere(subject)) {
        cr_assert_lt(++subject, OUTSIDE, "every node has every version");
    }
    stage_act(&stage, SIM_CRASH, subject, 1, 0, 0);
    stage_run(&stage, 10 * STAGE_SECOND);
    cr_assert_eq(stage_count(&stage, subject, HENGE_DEAD), HOSTS - 1);
    cr_assert_eq(stage_end(&stage), 0U);
}
