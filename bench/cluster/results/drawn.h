/* bench/cluster/results/drawn.h - finds the values that a scenario draws from its seed.
 *
 * With `var FOR 16~40`, each repetition has another FOR, as well as any setting that depends on it.
 * Such a value is part of the sample, like the seed itself, so it must not separate runs. Runs
 * record the values but not the ranges. A value is therefore known to be drawn if it differs
 * between two seeds of the same scenario, command line, build and machine. */
#ifndef BENCH_CLUSTER_RESULTS_DRAWN_H
#define BENCH_CLUSTER_RESULTS_DRAWN_H

#include <jansson.h>

/* Lists those variables and settings in the field "drawn" of each run that has any. */
void drawn_mark(const json_t *runs);

/* `kind` is "variables" or "settings". Returns an object whose keys are their names, or NULL. */
json_t *drawn_names(const json_t *run, const char *kind);

#endif
