/* bench/cluster/results/selection.h - which metrics a table or a chart shows, and in what order.
 * Stateless. */
#ifndef BENCH_CLUSTER_RESULTS_SELECTION_H
#define BENCH_CLUSTER_RESULTS_SELECTION_H

#include "bench/cluster/results/results.h"

/* Whether the metric's median differs between the points, or only some of them have measured it. */
bool metric_differs(const struct results *results, const json_t *metric);
/* A new array of the metrics that --metric selects, or else of the headline results. Those that
 * differ between the points come first. */
json_t *results_selected(const struct results *results);
/* A description of a headline result, or else the row's name. */
const char *metric_title(const json_t *metric);

#endif
