/* bench/cluster/scenario/simulate.h - --simulate runs the scenario as `henge sim` would, and
 * records it under the same row names as a run on real nodes. */
#ifndef BENCH_CLUSTER_SCENARIO_SIMULATE_H
#define BENCH_CLUSTER_SCENARIO_SIMULATE_H

/* Returns the exit code. */
int command_simulate(void);

#endif
