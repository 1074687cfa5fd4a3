/* bench/cluster/results/resume.h - reads the file of an interrupted sweep.
 *
 * A sweep saves a description of each combination, and the index of each run. It continues only a
 * file whose descriptions equal its own, so the result is that of an uninterrupted sweep. */
#ifndef BENCH_CLUSTER_RESULTS_RESUME_H
#define BENCH_CLUSTER_RESULTS_RESUME_H

#include "bench/cluster/results/sweep_plan.h"

#define RESUME_INDEX "sweep_index"         /* the field of a run */
#define RESUME_COMBINATIONS "combinations" /* the field of the document */

/* A new array with those descriptions. */
json_t *resume_combinations(const struct sweep_plan *plan);

/* Returns a new array of the saved runs, each of which has another index of the plan. It is empty
 * if the file does not exist. Returns NULL, with the reason on stderr, for any other file. */
json_t *resume_load(const struct sweep_plan *plan, const char *path);

#endif
