/* bench/cluster/scenario/engine_rules.h - what a scenario can do when --engine runs its servers.
 *
 * The benchmark can send signals to those processes, and interfere with their traffic to its own
 * nodes. It cannot reach their traffic to each other, so a fault that would affect that is refused
 * rather than applied in part. Stateless. */
#ifndef BENCH_CLUSTER_SCENARIO_ENGINE_RULES_H
#define BENCH_CLUSTER_SCENARIO_ENGINE_RULES_H

#include "tools/sim/scenario/scenario.h"

/* Returns false, with the cause in scenario->reason, if it cannot run with --engine. */
bool engine_rules_check(struct scenario *scenario);

#endif
