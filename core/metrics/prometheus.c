/* core/metrics/prometheus.c - renders the metric table in the Prometheus text format, 0.0.4.
 *
 * Callable from any thread. Label values are node names and fixed identifiers, so none of them
 * needs escaping. */
#include "base/clock.h"
#include "core/metrics/metric_table.h"
#include "core/diagnostics/condition_list.h"
#include "henge/conditions.h"
#include "henge/stats.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* The output buffer. After the first overflow, nothing more is appended. */
struct text {
    char *start;
    size_t used, capacity;
    bool is_full;
};

__attribute__((format(printf, 2, 3))) static void text_add(struct text *text, const char *format,
                                                           ...) {
    va_list arguments;
    va_start(arguments, format);
    const size_t capacity = text->capacity - text->used;
    const int bytes = vsnprintf(text->start + text->used, capacity, format, arguments);
    va_end(arguments);
    text->is_full |= bytes < 0 || (size_t)bytes >= capacity;
    text->used += text->is_full ? 0 : (size_t)bytes;
}

/* Formats "0.00025", "1" or "2.5". printf would use a decimal comma in some locales. */
static const char *seconds_text(uint64_t duration_us, char text_out[32]) {
    int bytes = snprintf(text_out, 32, "%" PRIu64 ".%06" PRIu64, duration_us / 1000000,
                         duration_us % 1000000);
    while (text_out[bytes - 1] == '0') {
        bytes--;
    }
    bytes -= text_out[bytes - 1] == '.';
    text_out[bytes] = '\0';
    return text_out;
}

static void histogram_add(struct text *text, const struct henge_metric *metric,
                          const struct henge_stats *stats, const char *node) {
    static const uint64_t bounds_us[] = {HENGE_DURATION_BOUNDS_US};
    struct henge_durations durations;
    memcpy(&durations, (const uint8_t *)stats + metric->offset, sizeof(durations));
    const char *name = metric->name;
    char seconds[32];
    uint64_t count = 0; /* buckets are cumulative */
    for (size_t bucket = 0; bucket < HENGE_DURATION_BUCKETS - 1; bucket++) {
        count += durations.counts[bucket];
        text_add(text, "%s_bucket{node=\"%s\",le=\"%s\"} %" PRIu64 "\n", name, node,
                 seconds_text(bounds_us[bucket], seconds), count);
    }
    count += durations.counts[HENGE_DURATION_BUCKETS - 1];
    text_add(text, "%s_bucket{node=\"%s\",le=\"+Inf\"} %" PRIu64 "\n", name, node, count);
    text_add(text, "%s_sum{node=\"%s\"} %s\n", name, node,
             seconds_text(durations.sum_ns / NS_PER_US, seconds));
    text_add(text, "%s_count{node=\"%s\"} %" PRIu64 "\n", name, node, count);
}

static void condition_add(struct text *text, const struct henge_node *node,
                          const struct henge_condition_state *condition, bool is_active) {
    text_add(text, "henge_condition{node=\"%s\",name=\"%s\",severity=\"%s\"} %d\n",
             henge_node_name(node), condition->name, henge_severity_text(condition->severity),
             is_active);
}

/* Enumerates the library's conditions, and then the application's. */
static bool condition_at(const struct henge_node *node, size_t index,
                         struct henge_condition_state *condition_out) {
    return (index < CONDITION_COUNT ? henge_condition_catalog_at(index, condition_out)
                                    : henge_condition_defined_at(node, index - CONDITION_COUNT,
                                                                 condition_out)) == HENGE_OK;
}

/* Appends the active conditions, and as many of the others as fit. */
static void conditions_add(struct text *text, const struct henge_node *node) {
    bool is_active[CONDITION_COUNT + HENGE_APPLICATION_CONDITIONS_MAX];
    struct henge_condition_state condition = {.size_bytes = sizeof(condition)};
    size_t count = 0;
    for (; condition_at(node, count, &condition); count++) {
        is_active[count] = henge_condition_is_active(node, condition.name);
        if (is_active[count]) {
            condition_add(text, node, &condition, true);
        }
    }
    if (text->is_full) {
        return;
    }
    for (size_t index = 0; index < count; index++) {
        if (!is_active[index] && condition_at(node, index, &condition)) {
            condition_add(text, node, &condition, false);
        }
    }
    text->is_full = false;
}

static const char *type_text(enum henge_metric_type type) {
    return type == HENGE_METRIC_COUNTER     ? "counter"
           : type == HENGE_METRIC_HISTOGRAM ? "histogram"
                                            : "gauge";
}

static void samples_add(struct text *text, const struct metric_row *row,
                        const struct henge_stats *stats, const char *node) {
    const struct henge_metric *metric = &row->metric;
    const uint64_t value = henge_metric_value(metric, stats);
    char seconds[32];
    if (metric->type == HENGE_METRIC_HISTOGRAM) {
        histogram_add(text, metric, stats, node);
    } else if (row->format == METRIC_MS_AS_SECONDS) {
        text_add(text, "%s{node=\"%s\"} %s\n", metric->name, node,
                 seconds_text(value * 1000, seconds));
    } else if (metric->label != NULL) {
        text_add(text, "%s{node=\"%s\",%s=\"%s\"} %" PRIu64 "\n", metric->name, node, metric->label,
                 metric->label_value, value);
    } else {
        text_add(text, "%s{node=\"%s\"} %" PRIu64 "\n", metric->name, node, value);
    }
}

/* Appends all metrics of the group, or returns false and appends none. */
static bool group_add(struct text *text, enum metric_group group, const struct henge_stats *stats,
                      const struct henge_node *node) {
    const size_t used = text->used;
    const char *family = "";
    const struct metric_row *row;
    for (size_t index = 0; (row = metric_row_at(index)) != NULL; index++) {
        const struct henge_metric *metric = &row->metric;
        if (row->group != group || metric->name == NULL) {
            continue;
        }
        if (strcmp(metric->name, family) != 0) {
            family = metric->name;
            text_add(text, "# HELP %s %s\n# TYPE %s %s\n", family, metric->help, family,
                     type_text(metric->type));
        }
        if (row->format == METRIC_PER_CONDITION) {
            conditions_add(text, node);
        } else {
            samples_add(text, row, stats, henge_node_name(node));
        }
    }
    const bool fits = !text->is_full;
    text->used = fits ? text->used : used;
    text->is_full = false;
    return fits;
}

enum henge_status henge_stats_prometheus(const struct henge_node *node, char *text_out,
                                         size_t text_bytes, size_t *bytes_out) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    const enum henge_status status = henge_stats_get(node, &stats);
    if (status != HENGE_OK) {
        return status;
    }
    struct text text = {.start = text_out, .capacity = text_bytes};
    if (!group_add(&text, METRICS_REQUIRED, &stats, node)) {
        return HENGE_FULL;
    }
    if (group_add(&text, METRICS_OPTIONAL, &stats, node)) {
        const size_t without_topology = text.used;
        (void)group_add(&text, METRICS_TOPOLOGY, &stats, node);
        /* Alerts depend on the active conditions, so those take precedence. */
        if (!group_add(&text, METRICS_CONDITIONS, &stats, node)) {
            text.used = without_topology;
            (void)group_add(&text, METRICS_CONDITIONS, &stats, node);
        }
        if (stats.replica_shards != 0) {
            (void)group_add(&text, METRICS_REPLICA, &stats, node);
        }
        if (stats.transfers_members != 0) {
            (void)group_add(&text, METRICS_TRANSFERS, &stats, node);
        }
    }
    text_out[text.used] = '\0';
    *bytes_out = text.used;
    return HENGE_OK;
}
