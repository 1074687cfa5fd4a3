/* bench/cluster/scenario/runner.h - runs one of the simulator's scenarios on real nodes.
 *
 *     runner ---- commands ----> site ---> faults <--- injector (I/O threads)
 *        |   <-- observations --      <--- observer (gossip threads)
 *        +--> calls (thread pool)
 *        +--> engine (the user's processes)
 *        +--> recorder ---> report
 *
 * docs/benchmarking/scenarios.md is the manual. Main thread only. */
#ifndef BENCH_CLUSTER_SCENARIO_RUNNER_H
#define BENCH_CLUSTER_SCENARIO_RUNNER_H

#include "bench/cluster/scenario/site.h"

/* Forms the cluster, runs the scenario of plan.h and reports it. `sites` must include this process.
 * Returns false, with the reason on stderr, if the scenario could not be run to its end. */
bool scenario_run(const struct sites *sites);

#endif
