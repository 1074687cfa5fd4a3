/* tools/sim/report/summary.h - summarizes many seeds of one command in a few lines, with the
 * medians of their results. */
#ifndef TOOLS_SIM_REPORT_SUMMARY_H
#define TOOLS_SIM_REPORT_SUMMARY_H

#include "tools/sim/report/run.h"
#include "tools/sim/report/samples.h"
#include <stdio.h>

enum { SUMMARY_METRICS = 14 };

/* Begins as {0}. */
struct summary {
    struct samples metrics[SUMMARY_METRICS]; /* from each run that measured it */
    uint64_t runs, failed, not_converged, unjudged, first_failed_seed;
};

void summary_deinit(struct summary *summary);
/* The violations of an interrupted run count, but its measurements do not. */
void summary_add(struct summary *summary, uint64_t seed, const struct run_result *result);
/* `replay`: of the first that failed. */
void summary_print(struct summary *summary, const char *replay, FILE *out);

#endif
