/* Simulations of a managed topology with the real coordinator. I19 checks that nodes hold only
 * committed epochs. */
#include "core/managed/views/view_topology.h"
#include "tests/sim/stage.h"
#include "tests/support/tier.h"
#include "tools/sim/engine/model_store.h"
#include <criterion/criterion.h>
#include <stdio.h>

static struct stage stage;

/* Every running node has the last commit, in which exactly the running members are up. */
static bool is_settled(const struct stage *play) {
    const struct model_store *store = sim_topology_store(play->sim);
    for (uint32_t host = 0; host < play->settings.hosts; host++) {
        if (sim_is_up(play->sim, host) &&
            (store->record == NULL ||
             sim_topology_id(play->sim, host).epoch != store->record->id.epoch)) {
            return false;
        }
    }
    const uint32_t last = play->settings.hosts - 1;
    const struct topology_record *record = &sim_gossip(play->sim, last)->topology->record;
    for (uint32_t host = 0; host < play->settings.hosts; host++) {
        char name[16];
        snprintf(name, sizeof(name), "n%u", host);
        const struct topology_member *member = topology_record_find(record, name);
        if (member == NULL || (member->status == TOPOLOGY_UP) != sim_is_up(play->sim, host)) {
            return false;
        }
    }
    return true;
}

static void form(uint32_t hosts, uint64_t seed, uint64_t loss_ppm) {
    stage_init(&stage, hosts, seed);
    stage.settings.topology_stores = 3;
    stage.settings.network.loss_ppm = loss_ppm;
    cr_assert(stage_form(&stage));
    cr_assert(stage_run_until(&stage, 120 * STAGE_SECOND, is_settled), "seed %d", (int)seed);
}

Test(managing, another_coordinator_takes_over) {
    form(20, 1, 0);
    stage_act(&stage, SIM_CRASH, 0, 1, 0, 0);
    cr_expect(stage_run_until(&stage, 30 * STAGE_SECOND, is_settled));
    cr_assert_eq(stage_end(&stage), 0);
}

Test(managing, a_coordinator_probes_a_suspect_and_marks_it_down_before_it_is_dead) {
    form(40, 1, 0);
    stage_run(&stage, 10 * STAGE_SECOND);
    for (uint32_t victim = 10; victim < 13; victim++) {
        stage_act(&stage, SIM_CRASH, victim, 1, 0, 0);
        cr_assert(stage_run_until(&stage, 30 * STAGE_SECOND, is_settled));
        cr_expect_eq(stage_count(&stage, victim, HENGE_DEAD), 0);
    }
    cr_expect_gt(detector_node_counters(sim_detector(stage.sim, 0)).hinted_sent, 0);
    cr_assert_eq(stage_end(&stage), 0);
}

/* The loss also makes swaps time out, whether or not they have succeeded. */
Test(managing, epochs_reach_all_nodes_despite_faults, TIER_CI) {
    for (uint64_t seed = 1; seed <= 10; seed++) {
        form(12, seed, SIM_MILLION / 20);
        stage_split(&stage, 2, 20 * STAGE_SECOND);
        for (uint32_t i = 0; i < 6; i++) {
            stage_restart(&stage, i * 5 % 11, 3 * STAGE_SECOND, 11,
                          i == 3 ? SIM_RESTART_FORGETS : 0);
            stage_run(&stage, 5 * STAGE_SECOND);
        }
        cr_expect(stage_run_until(&stage, 300 * STAGE_SECOND, is_settled), "seed %d", (int)seed);
        cr_assert_eq(stage_end(&stage), 0, "seed %d", (int)seed);
    }
}

Test(managing, an_uncommitted_record_violates_i19) {
    form(5, 1, 0);
    struct gossip_node *node = (struct gossip_node *)(uintptr_t)sim_gossip(stage.sim, 4);
    struct topology_record record = node->topology->record;
    uint8_t *bytes;
    size_t size;
    uint64_t count;
    record.epoch++;
    cr_assert_eq(topology_record_encode(node->memory, &record, &bytes, &size), HENGE_OK);
    cr_assert_eq(gossip_node_adopt_topology(node, bytes, size, sim_node_now_ns(stage.sim, 4)),
                 HENGE_OK);
    memory_release(node->memory, bytes, size, HENGE_MEMORY_RING);
    stage_run(&stage, 2 * STAGE_SECOND);
    cr_expect(stage_finish(&stage, &count) & CHECKERS_BIT(19));
}
