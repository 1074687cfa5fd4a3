/* I30 to I32 on whole runs, in which the checkers expect other settings than the nodes have, so
 * that they must object. stability_mutants.c breaks the rules themselves, also that of I33. */
#include "tools/sim/checkers/checkers.h"
#include "tools/sim/engine/engine.h"
#include <criterion/criterion.h>

enum { HOSTS = 8, DELAY_MS = 10000 };
enum deception { NO_DECEPTION, POLICY_IS_CACHE, DELAY_IS_SHORTER, REPLICAS_ARE_FEWER };

/* Returns the invariants that the loss of one member violates. */
static uint64_t violated_with(enum deception deception) {
    struct sim_settings settings;
    sim_settings_init(&settings, HOSTS, 1);
    settings.config.ring_policy = HENGE_RING_POLICY_STORAGE;
    settings.config.ring_removal_delay_ms = DELAY_MS;
    struct sim *sim = sim_create(&settings);
    struct checkers *checkers = checkers_create(sim, CHECKERS_ALL);
    struct henge_config *config = &sim->settings.config;
    if (deception == POLICY_IS_CACHE) {
        config->ring_policy = HENGE_RING_POLICY_CACHE;
    }
    sim_act(sim, &(struct sim_action){.kind = SIM_START, .who = {0, HOSTS, 1}});
    sim_run(sim, 40 * NS_PER_S);
    /* Running nodes keep their settings. */
    if (deception == DELAY_IS_SHORTER) {
        config->ring_removal_delay_ms = 3 * DELAY_MS;
    } else if (deception == REPLICAS_ARE_FEWER) {
        config->topology_replicas = HOSTS;
    }
    sim_act(sim, &(struct sim_action){.kind = SIM_CRASH, .who = {3, 1, 1}});
    sim_run(sim, 80 * NS_PER_S);
    checkers_finish(checkers);
    uint64_t violated = 0;
    for (size_t i = 0; i < CHECKERS_INVARIANTS; i++) {
        const uint8_t number = checkers_invariants[i].number;
        violated |= checkers_violations_of(checkers, number) > 0 ? CHECKERS_BIT(number) : 0;
    }
    checkers_destroy(checkers);
    sim_destroy(sim);
    return violated;
}

Test(storage_checkers, a_proper_removal_passes) {
    cr_expect_eq(violated_with(NO_DECEPTION), 0);
}

Test(storage_checkers, a_ring_that_follows_a_timer_is_caught) {
    cr_expect_eq(violated_with(POLICY_IS_CACHE), CHECKERS_BIT(30));
}

Test(storage_checkers, an_early_removal_is_caught) {
    cr_expect_eq(violated_with(DELAY_IS_SHORTER), CHECKERS_BIT(31));
}

Test(storage_checkers, too_few_owners_are_caught) {
    cr_expect_eq(violated_with(REPLICAS_ARE_FEWER), CHECKERS_BIT(32));
}
