/* tests/oracle/data/directed.h - scripted schedules, for races that random faults hardly ever
 * produce. The seed still varies the ring, the shards and the timing, and the usual checks apply.
 *
 * A change in henge can make a script miss the situation that it was written for, after which it
 * would pass without testing anything. So a script asserts each step that it depends on. */
#ifndef TESTS_ORACLE_DATA_DIRECTED_H
#define TESTS_ORACLE_DATA_DIRECTED_H

#include "tests/oracle/data/world.h"

enum { AWAIT_MS = 15000 };

/* A table of scenarios ends with an empty entry. */
struct directed {
    const char *name;
    void (*run)(void);
    uint32_t members, replicas;
    uint32_t tombstone_age_s;  /* with --replica */
    uint32_t removal_delay_ms; /* in gossip mode */
};

extern const struct directed handoff_scenarios[];   /* handoffs.c */
extern const struct directed departure_scenarios[]; /* quorum/departures.c */
extern const struct directed count_scenarios[];     /* quorum/counts.c */

/* A mutant may derail a script, which does not count as catching the mutant. */
extern bool directed_ignores_preconditions;

/* Returns NULL if the table has no scenario of this name. */
const struct directed *directed_find(const struct directed *table, const char *name);
void directed_check(bool holds, const char *scenario, const char *condition);

/* Fails the seed unless the script has brought about this condition. */
#define PRECONDITION(condition) directed_check(condition, __func__, #condition)

/* Runs the cluster until the condition holds, or for at most limit_ms. */
#define RUN_UNTIL(condition, limit_ms)                                                             \
    for (uint32_t waited_ms = 0; waited_ms < (limit_ms) && !(condition); waited_ms += TICK_MS) {   \
        world_run(TICK_MS);                                                                        \
    }

/* Runs the cluster until the condition holds, and fails the seed if it never does. */
#define AWAIT(condition)                                                                           \
    do {                                                                                           \
        RUN_UNTIL(condition, AWAIT_MS)                                                             \
        directed_check(condition, __func__, #condition);                                           \
    } while (0)

#endif
