/* bench/cluster/results/wording.h - the label and the unit with which text shows a result. JSON and
 * CSV keep the recorded name and unit. Stateless. */
#ifndef BENCH_CLUSTER_RESULTS_WORDING_H
#define BENCH_CLUSTER_RESULTS_WORDING_H

#include "bench/common/labels.h"
#include <jansson.h>

/* Returns `text`. `row` is a row of a run, or a metric. */
const char *wording_label(const json_t *row, char text[ROW_LABEL_BYTES]);

struct shown_unit {
    double factor; /* converts a recorded value */
    const char *name;
};

/* The name may be borrowed from `row`. */
struct shown_unit wording_unit(const json_t *row);

#endif
