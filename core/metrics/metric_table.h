/* core/metrics/metric_table.h - the rows behind henge_metric_at, with what the Prometheus renderer
 * needs in addition. The table is constant, so any thread may read it. */
#ifndef CORE_METRICS_METRIC_TABLE_H
#define CORE_METRICS_METRIC_TABLE_H

#include "henge/stats.h"

/* A group is rendered completely or not at all. */
enum metric_group {
    METRICS_REQUIRED,
    METRICS_OPTIONAL,
    METRICS_CONDITIONS,
    METRICS_TOPOLOGY,
    METRICS_REPLICA,
    METRICS_TRANSFERS
};

enum metric_format { METRIC_PLAIN, METRIC_MS_AS_SECONDS, METRIC_PER_CONDITION };

struct metric_row {
    struct henge_metric metric;
    enum metric_group group;
    enum metric_format format;
};

/* Returns NULL past the last row. */
const struct metric_row *metric_row_at(size_t index);

#endif
