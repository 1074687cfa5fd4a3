/* core/metrics/metric_table.c - expands metric_list.h into descriptors; see metric_table.h. */
#include "core/metrics/metric_table.h"
#include "core/metrics/metric_list.h"
#include <string.h>

/* Each kind expands to the designators that distinguish its rows. */
#define NAMED(prometheus, json, metric_type)                                                       \
    .metric.name = (prometheus), .metric.json_key = (json),                                        \
    .metric.type = HENGE_METRIC_##metric_type
#define COUNTER(field) NAMED("henge_" #field "_total", #field, COUNTER)
#define GAUGE(field) NAMED("henge_" #field, #field, GAUGE)
#define FLAG(field) NAMED("henge_" #field, #field, FLAG)
#define HISTOGRAM(field) NAMED("henge_" #field "_seconds", NULL, HISTOGRAM)
#define REFUSED(field)                                                                             \
    NAMED("henge_packets_refused_total", #field, COUNTER),                                         \
        .metric.label = "reason", .metric.label_value = &#field[sizeof("packets_refused_") - 1]
#define GAUGE_NO_JSON(field) NAMED("henge_" #field, NULL, GAUGE)
#define COUNTER_NO_JSON(field) NAMED("henge_" #field "_total", NULL, COUNTER)
#define SYNC_SECONDS(field)                                                                        \
    NAMED("henge_replica_sync_seconds_total", NULL, COUNTER), .format = METRIC_MS_AS_SECONDS
#define CLOCK_OFFSET(field)                                                                        \
    NAMED("henge_replica_clock_offset_seconds", NULL, GAUGE), .format = METRIC_MS_AS_SECONDS
#define GARBAGE_LAG(field)                                                                         \
    NAMED("henge_replica_garbage_lag_seconds", NULL, GAUGE), .format = METRIC_MS_AS_SECONDS
#define TOMBSTONE_WAIT(field)                                                                      \
    NAMED("henge_replica_tombstone_wait_seconds", NULL, GAUGE), .format = METRIC_MS_AS_SECONDS
#define STREAM_BUDGET(field) NAMED("henge_replica_stream_bytes_per_second", NULL, GAUGE)
#define JSON_COUNTER(field) NAMED(NULL, #field, COUNTER)
#define JSON_GAUGE(field) NAMED(NULL, #field, GAUGE)
#define MEMBERS_DEAD(field) NAMED("henge_members_dead", NULL, GAUGE)
#define RING_PENDING(field) NAMED("henge_" #field, "ring_pending", FLAG)

#define FIELD(field, text)                                                                         \
    .metric.help = (text), .metric.offset = offsetof(struct henge_stats, field),                   \
    .metric.bytes = sizeof(((struct henge_stats *)0)->field)
#define REQUIRED(kind, field, source, help)                                                        \
    {kind(field), FIELD(field, help), .group = METRICS_REQUIRED},
#define OPTIONAL(kind, field, source, help)                                                        \
    {kind(field), FIELD(field, help), .group = METRICS_OPTIONAL},
#define TOPOLOGY(kind, field, source, help)                                                        \
    {kind(field), FIELD(field, help), .group = METRICS_TOPOLOGY},
#define REPLICA(kind, field, source, help)                                                         \
    {kind(field), FIELD(field, help), .group = METRICS_REPLICA},
#define TRANSFERS(kind, field, source, help)                                                       \
    {kind(field), FIELD(field, help), .group = METRICS_TRANSFERS},

/* clang-format off */
static const struct metric_row rows[] = {
    REQUIRED_METRICS(REQUIRED)
    /* Prometheus expects base units, while the field and its JSON key are in milliseconds. */
    {GAUGE_NO_JSON(oldest_section_seconds), FIELD(oldest_section_ms, OLDEST_SECTION_HELP),
     .group = METRICS_REQUIRED, .format = METRIC_MS_AS_SECONDS},
    OPTIONAL_METRICS(OPTIONAL)
    {GAUGE_NO_JSON(condition), .group = METRICS_CONDITIONS, .format = METRIC_PER_CONDITION,
     .metric.help = "1 while the health condition is active. Labels: name and severity."},
    TOPOLOGY_METRICS(TOPOLOGY)
    REPLICA_METRICS(REPLICA)
    TRANSFERS_METRICS(TRANSFERS)
};
/* clang-format on */

const struct metric_row *metric_row_at(size_t index) {
    return index < sizeof(rows) / sizeof(rows[0]) ? &rows[index] : NULL;
}

const struct henge_metric *henge_metric_at(size_t index) {
    const struct metric_row *row = metric_row_at(index);
    return row != NULL ? &row->metric : NULL;
}

uint64_t henge_metric_value(const struct henge_metric *metric, const struct henge_stats *stats) {
    uint64_t wide = 0;
    uint32_t narrow = 0;
    /* The caller may have been compiled against an older, shorter struct. */
    if ((size_t)metric->offset + metric->bytes > stats->size_bytes) {
        return 0;
    }
    const uint8_t *field = (const uint8_t *)stats + metric->offset;
    if (metric->bytes == sizeof(narrow)) {
        memcpy(&narrow, field, sizeof(narrow));
        return narrow;
    }
    if (metric->bytes == sizeof(wide)) {
        memcpy(&wide, field, sizeof(wide));
    }
    return wide;
}
