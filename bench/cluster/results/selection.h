/* bench/cluster/results/selection.h - which metrics a table or a chart shows, and in what order.
 * Stateless. */
#ifndef BENCH_CLUSTER_RESULTS_SELECTION_H
#define BENCH_CLUSTER_RESULTS_SELECTION_H

#include "bench/cluster/results/results.h"
#include "bench/common/labels.h"

/* Whether the metric's median differs between the points, or only some of them have measured it. */
bool metric_differs(const struct results *results, const json_t *metric);
/* A new array of the metrics that --metric selects, or else of the headline results. Those that
 * differ between the points by more than noise come first, and those that do not differ last. */
json_t *results_selected(const struct results *results);
/* The first text of a --metric that selects nothing, or NULL. */
const char *results_unmatched(const struct results *results);
/* Chooses what one chart shows, and returns the number of metrics: two if --metric was given twice,
 * for different ones. They are borrowed. */
size_t results_charted(const struct results *results, const json_t *metrics_out[2]);
/* A description of a headline result, or else the row's label, which is written to `text`. */
const char *metric_title(const json_t *metric, char text[ROW_LABEL_BYTES]);

#endif
