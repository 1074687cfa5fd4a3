/* bench/cluster/results/sweep_plan.h - the runs that --sweep and --repeat ask for.
 *
 * Run i is repetition i / points of combination i % points, and the last axis varies fastest. What
 * a run does depends only on that index, so runs can execute in any order. */
#ifndef BENCH_CLUSTER_RESULTS_SWEEP_PLAN_H
#define BENCH_CLUSTER_RESULTS_SWEEP_PLAN_H

#include "admin/common/json_tools.h"

struct sweep_plan {
    json_t *axes; /* name -> array of values */
    size_t points, runs;
    bool has_scenario;
    json_t *dry_runs; /* of each combination: see record_dry_run */
};

/* Checks every combination, which finds a bad value or a size that does not fit now, rather than
 * hours into the sweep. Returns 0 or an exit code. Close the plan in either case. */
int sweep_plan_open(struct sweep_plan *plan);
void sweep_plan_close(struct sweep_plan *plan);

/* A new run without results, which has only its swept values. */
json_t *sweep_plan_placeholder(const struct sweep_plan *plan, size_t index);
/* A new array with the command line of the run. */
json_t *sweep_plan_arguments(const struct sweep_plan *plan, size_t index);

#endif
