/* tests/sim/stability_mutants.c - the rules that confine a network fault, each with a scenario that
 * needs it.
 *
 * A scenario must keep its promise with every seed, and break it with some seed once the rule is
 * disabled (base/mutant.h). Exits with 0 if all of them do. The argument is the number of seeds. */
#include "base/assert.h"
#include "base/mutant.h"
#include "tools/sim/report/run.h"
#include <stdio.h>
#include <stdlib.h>

enum { DEFAULT_SEEDS = 20, MUTANT_SEEDS = 4 };

int mutant_active;

static bool nobody_dies(const struct impact_result *impact) {
    const struct impact_scope *all = &impact->scopes[SCOPE_REACHABLE];
    return all->dead == 0 && all->rings == 0;
}

static bool majority_is_unharmed(const struct impact_result *impact) {
    const struct impact_scope *majority = &impact->scopes[SCOPE_MAJORITY];
    return majority->flagged == 0 && majority->dead == 0 && majority->left_ring == 0 &&
           impact->absences.false_majority == 0 && impact->absences.missed == 0 &&
           impact->wrong_rings == 0;
}

static bool absences_are_found(const struct impact_result *impact) {
    return impact->absences.real > 0 && impact->absences.missed == 0;
}

static bool two_are_absent(const struct impact_result *impact) {
    return impact->absences.counted == 2;
}

static bool gives_one_ring(const struct impact_result *impact) {
    return impact->scopes[SCOPE_SAME_SIDE].rings == 1 && impact->wrong_rings == 0;
}

static bool moves_zone_or_nothing(const struct impact_result *impact) {
    const struct impact_scope *majority = &impact->scopes[SCOPE_MAJORITY];
    return majority->rings == 0 || majority->keys_moved > 0.66; /* a third, out and back */
}

static bool settles_soon(const struct impact_result *impact) {
    return impact->settled_ns <= 8 * NS_PER_S;
}

static bool keeps_publishing(const struct impact_result *impact) {
    return impact->scopes[SCOPE_SAME_SIDE].rings_per_node >= 3;
}

/* For the rules that an invariant judges: see invariants_for. */
static bool has_run(const struct impact_result *impact) {
    return impact->scopes[SCOPE_REACHABLE].members > 0;
}

#define STORAGE "set ring.policy storage\n set ring.removal_delay_ms 20000\n"
#define THIN_LINK(size)                                                                            \
    "nodes " size "\n zones 3\n duration 175\n at 15 uplink zone 2 2880\n"                         \
    "at 20 cut zone 2 from not zone 2 for 20\n"

static const struct rule {
    enum mutant mutant;
    const char *name;
    bool (*promise)(const struct impact_result *impact);
    const char *scenario;
} rules[] = {
    /* Without the pings of probe.reachability, which also prompt a suspect to refute. */
    {MUTANT_DEATH_UNCHALLENGED, "a short partition kills no member", nobody_dies,
     "nodes 30\n zones 3\n hints on\n duration 20\n at 10 mark\n"
     "set probe.reachability no\n at 10 cut zone 2 from not zone 2 for 2\n"},
    {MUTANT_STALE_REPORTS_MERGED, "a returning zone flags no other member", majority_is_unharmed,
     "nodes 30\n zones 3\n duration 70\n at 10 mark\n"
     "at 10 cut zone 2 from not zone 2 for 40\n at 50.5 crash 1\n"},
    {MUTANT_DEFERRED_REPORTS_DROPPED, "a paused node learns of the deaths that it missed",
     settles_soon,
     "nodes 60\n set ring.rejoin_hold_ms 0\n duration 50\n at 10 mark\n"
     "at 10 cut 1 from not 1 for 30\n at 10 pause 1 for 30\n at 11 crash 50..59\n"},
    {MUTANT_SUCCESSORS_NOT_CHECKED, "a mass crash is found quickly", settles_soon,
     "nodes 40\n duration 20\n at 10 mark\n at 10 crash upper\n"},
    {MUTANT_DEATHS_NOT_BATCHED, "a mass crash gives one ring", gives_one_ring,
     "nodes 60\n duration 25\n at 10 mark\n at 10 crash last 20\n"},
    {MUTANT_DEATHS_NOT_BATCHED, "it also does after a removal delay", gives_one_ring,
     "nodes 60\n set ring.removal_delay_ms 10000\n duration 35\n at 10 mark\n"
     "at 10 crash last 20\n"},
    {MUTANT_DEATHS_NOT_BATCHED, "even if that is shorter than the detection", gives_one_ring,
     "nodes 60\n set ring.removal_delay_ms 100\n duration 25\n at 10 mark\n"
     "at 10 crash last 20\n"},
    {MUTANT_BATCH_ENDLESS, "a trickle of crashes does not postpone the ring", keeps_publishing,
     "nodes 100\n duration 50\n at 10 mark\n at 10 roll 40..99 gap 600ms pause\n"},
    {MUTANT_RETURNS_NOT_BATCHED, "two halves meet in one ring", gives_one_ring,
     "nodes 30\n duration 65\n at 10 cut lower from upper for 40\n at 50 mark\n"},
    {MUTANT_EVERY_MINORITY_REJOINS, "three thirds meet in one ring", gives_one_ring,
     "nodes 30\n zones 3\n duration 85\n at 10 cut zone 0 from not zone 0 for 60\n"
     "at 10 cut zone 1 from zone 2 for 60\n at 70 mark\n"},
    {MUTANT_ROUTERS_VOTE, "routers do not outvote servers", majority_is_unharmed,
     "nodes 22\n routers last 16\n duration 70\n at 10 mark\n"
     "at 10 cut first 6 from last 16 for 40\n"},
    {MUTANT_QUORUM_UNCHECKED, "a small minority does not take itself for the majority",
     absences_are_found,
     "nodes 60\n duration 45\n at 10 mark\n at 10 cut last 2 from not last 2 for 20\n"},
    {MUTANT_NONE, "a rack that has not noticed its partition finds out", absences_are_found,
     "nodes 60\n duration 30\n at 10 mark\n at 10 cut last 6 from not last 6 for 6\n"},
    {MUTANT_REPEATS_UNLIMITED, "a thin link recovers from an outage", has_run,
     THIN_LINK("60") "hints on\n"},
    {MUTANT_CONGESTION_UNNOTICED, "it does because its answers are late", has_run, THIN_LINK("30")},
    {MUTANT_ANSWERS_EARN_NOTHING, "routes recover quickly after a long partial partition", has_run,
     "nodes 60\n zones 3\n duration 70\n at 20 cut zone 1 from zone 2 for 30\n"},
    /* The storage policy. */
    {MUTANT_REMOVED_IN_MINORITY, "a minority removes no owner", has_run,
     STORAGE "nodes 12\n duration 120\n at 20 cut last 3 from not last 3\n"},
    {MUTANT_REMOVALS_UNBOUNDED, "the rest of a zone is not swamped", has_run,
     STORAGE "nodes 18\n zones 3\n duration 320\n at 20 roll zone 2 except 2 gap 50 crash\n"},
    {MUTANT_DEAD_OWNERS_NOT_PULLED, "a node that joins during an outage has the same ring", has_run,
     STORAGE "nodes 9\n zones 3\n duration 300\n at 20 crash zone 2\n"
             "at 100 restart 1 after 1 blank through 0\n"},
    /* Faults in combination. */
    {MUTANT_NONE, "short partitions do not add up", nobody_dies,
     "nodes 30\n zones 3\n duration 60\n at 10 mark\n"
     "at 10 every 10 until 51 cut zone 2 from not zone 2 for 1.5\n"},
    {MUTANT_NONE, "a return as the removal delay ends moves all of a zone or none",
     moves_zone_or_nothing,
     "nodes 30\n zones 3\n set ring.removal_delay_ms 30000\n duration 60\n at 10 mark\n"
     "at 10 cut zone 2 from not zone 2 for 33.7\n"},
    {MUTANT_NONE, "a paused member finds out from one that was paused before", absences_are_found,
     "nodes 3\n duration 70\n at 10 mark\n at 10 pause 1 for 6\n at 20 pause 2 for 10\n"
     "at 28 crash 0\n"},
    {MUTANT_NONE, "an earlier partition does not shrink the majority", majority_is_unharmed,
     "nodes 7\n duration 90\n at 10 mark\n at 10 cut 5..6 from 0..4 for 20\n"
     "at 35 cut 3..4 from not 3..4 for 20\n"},
    {MUTANT_NONE, "a member that joined the minority is no witness", majority_is_unharmed,
     "nodes 10\n duration 90\n at 0 start 0..8\n at 10 mark\n"
     "at 10 cut 7..9 from 0..6 for 40\n at 25 start 9 through 7\n"},
    {MUTANT_NONE, "members that have left do not count", majority_is_unharmed,
     "nodes 12\n duration 120\n at 10 mark\n at 10 cut 10..11 from 0..9 for 40\n"
     "at 25 leave 5..9\n"},
    {MUTANT_NONE, "the owners of an installed ring vote, whatever they advertise", two_are_absent,
     "nodes 7\n routers 1..6\n duration 60\n at 5 install 1 1\n at 10 mark\n"
     "at 10 cut 0..1 from 2..6 for 30\n"},
};

/* The impact does not show which nodes claim a majority, or why a ring has changed. */
static uint64_t invariants_for(enum mutant mutant) {
    switch (mutant) {
    case MUTANT_QUORUM_UNCHECKED:
        return CHECKERS_BIT(25);
    case MUTANT_REPEATS_UNLIMITED:
    case MUTANT_CONGESTION_UNNOTICED:
        return CHECKERS_BIT(34);
    case MUTANT_ANSWERS_EARN_NOTHING:
        return CHECKERS_BIT(28);
    case MUTANT_REMOVED_IN_MINORITY:
        return CHECKERS_BIT(31);
    case MUTANT_REMOVALS_UNBOUNDED:
        return CHECKERS_BIT(32);
    case MUTANT_DEAD_OWNERS_NOT_PULLED:
        return CHECKERS_BIT(33);
    default:
        return 0;
    }
}

static bool keeps_promise(const struct rule *rule, uint64_t seed) {
    static struct scenario scenario;
    static struct run_result result;
    struct sim_settings settings;
    sim_settings_init(&settings, 5, seed);
    scenario_init(&scenario, &settings);
    const bool is_valid =
        scenario_read(&scenario, rule->name, rule->scenario) && scenario_complete(&scenario);
    if (!is_valid) {
        fprintf(stderr, "%s\n", scenario.reason);
    }
    ASSERT(is_valid);
    run_scenario(&scenario, &(struct run_options){.mask = invariants_for(rule->mutant)}, &result);
    scenario_deinit(&scenario);
    ASSERT(result.is_done && result.figures.has_impact);
    return result.violations_count == 0 && rule->promise(&result.figures.impact);
}

/* Returns the first seed that breaks the promise, or 0. */
static unsigned failing_seed(const struct rule *rule, enum mutant mutant, unsigned seeds) {
    mutant_active = (int)mutant;
    for (unsigned seed = 1; seed <= seeds; seed++) {
        if (!keeps_promise(rule, seed)) {
            return seed;
        }
    }
    return 0;
}

static bool check_rule(const struct rule *rule, unsigned seeds) {
    if (rule->mutant != MUTANT_NONE) {
        const unsigned catching_seed = failing_seed(rule, rule->mutant, MUTANT_SEEDS);
        if (catching_seed == 0) {
            printf("%s: the mutant SURVIVES\n", rule->name);
            return false;
        }
        /* These clusters are larger. Run fewer seeds, but include the one that caught it. */
        seeds = seeds / 5 > catching_seed ? seeds / 5 : catching_seed;
    }
    const unsigned seed = failing_seed(rule, MUTANT_NONE, seeds);
    if (seed != 0) {
        printf("%s: FAILS with seed %u\n", rule->name, seed);
        return false;
    }
    printf("%s: holds with %u seeds\n", rule->name, seeds);
    return true;
}

int main(int argc, char **argv) {
    const unsigned seeds = argc > 1 ? (unsigned)strtoul(argv[1], nullptr, 10) : DEFAULT_SEEDS;
    ASSERT(seeds > 0);
    int failures = 0;
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        failures += !check_rule(&rules[i], seeds);
    }
    return failures > 0;
}
