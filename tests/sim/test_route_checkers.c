/* I27 to I29 on whole runs, in which the checkers are misinformed so that they must object. */
#include "tools/sim/checkers/checkers.h"
#include "tools/sim/engine/engine.h"
#include <criterion/criterion.h>

enum { HOSTS = 9 };
enum deception { NO_DECEPTION, ROUTES_NEVER_ADAPT, CUT_IS_UNANNOUNCED };

/* Returns the invariants that a partial cut violates. */
static uint64_t violated_with(enum deception deception) {
    const struct sim_action start = {.kind = SIM_START, .who = {0, HOSTS, 1}};
    const struct sim_action cut = {.kind = SIM_CUT, .who = {3, 3, 1}, .other = {6, 3, 1}};
    const struct scheduled unannounced = {.action = cut};
    struct sim_settings settings;
    sim_settings_init(&settings, HOSTS, 1);
    settings.config.probe_reachability = deception != ROUTES_NEVER_ADAPT;
    struct sim *sim = sim_create(&settings);
    struct checkers *checkers = checkers_create(sim, CHECKERS_ALL);
    sim_act(sim, &start);
    sim_run(sim, 20 * NS_PER_S);
    sim->settings.config.probe_reachability = true; /* running nodes keep their setting */
    if (deception == CUT_IS_UNANNOUNCED) {
        links_fault_begins(&sim->hosts[3], &unannounced);
    } else {
        sim_act(sim, &cut);
    }
    sim_run(sim, 60 * NS_PER_S);
    checkers_finish(checkers);
    uint64_t violated = 0;
    for (uint8_t number = 27; number <= 29; number++) {
        violated |= checkers_violations_of(checkers, number) > 0 ? CHECKERS_BIT(number) : 0;
    }
    checkers_destroy(checkers);
    sim_destroy(sim);
    return violated;
}

Test(route_checkers, routes_that_adapt_pass) {
    cr_expect_eq(violated_with(NO_DECEPTION), 0);
}

Test(route_checkers, failed_requests_and_a_missing_warning_are_caught) {
    cr_expect_eq(violated_with(ROUTES_NEVER_ADAPT), CHECKERS_BIT(27) | CHECKERS_BIT(29));
}

Test(route_checkers, needless_diversions_and_a_false_warning_are_caught) {
    cr_expect_eq(violated_with(CUT_IS_UNANNOUNCED), CHECKERS_BIT(28) | CHECKERS_BIT(29));
}
