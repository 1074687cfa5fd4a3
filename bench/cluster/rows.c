/* bench/cluster/rows.c - collects what the phases measure; see cluster.h. */
#include "admin/common/json_tools.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/clock_mode.h"
#include "bench/cluster/saturation.h"
#include <math.h>
#include <string.h>

enum { NO_PHASE = -1, PERCENTILES = 100 };

static struct {
    struct report_row rows[ROWS_MAX];
    char names[ROWS_MAX][ROW_NAME_BYTES];
    int phases[ROWS_MAX];
    size_t count;
    json_t *delays; /* name -> array of samples */
} table;

static void row_add(const char *name, double *samples, size_t count, const char *unit,
                    double goal) {
    if (count == 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (isnan(samples[i])) {
            return; /* the remaining samples would understate the time */
        }
    }
    if (table.count == ROWS_MAX) {
        fail(name, "too many results");
        return;
    }
    const size_t next = table.count++;
    snprintf(table.names[next], ROW_NAME_BYTES, "%s", name);
    table.phases[next] = cluster.is_in_phase ? (int)cluster.phases_count - 1 : NO_PHASE;
    table.rows[next] = (struct report_row){
        .name = table.names[next], .n = cluster.options.nodes, .unit = unit, .goal = goal};
    report_set_samples(&table.rows[next], samples, count);
}

/* A goal for a time applies only to real time. */
void row_samples(const char *name, double *samples, size_t count, const char *unit, double goal) {
    const char *marked = clock_mode_unit(unit);
    row_add(name, samples, count, marked, marked == unit ? goal : 0);
}

void row_real(const char *name, double value, const char *unit) {
    row_add(name, &value, 1, unit, 0);
}

void row_goal(const char *name, double value, const char *unit, double goal) {
    row_samples(name, &value, 1, unit, goal);
}

void row(const char *name, double value, const char *unit) {
    row_goal(name, value, unit, 0);
}

static void percentiles_append(json_t *list, const double *sorted, size_t count) {
    for (size_t i = 0; count > 0 && i <= PERCENTILES; i++) {
        const size_t rank = i < PERCENTILES ? i * count / PERCENTILES : count - 1;
        json_array_append_new(list, report_round(sorted[rank], 6));
    }
}

/* Only the percentiles of each change are kept, so that memory does not grow with the cluster. */
void distribution_add(const char *name, const double *sorted_ms, size_t count) {
    char key[2 * ROW_NAME_BYTES];
    snprintf(key, sizeof(key), "%s (%s)", name, clock_mode_unit("ms"));
    if (table.delays == NULL) {
        table.delays = json_object();
    }
    if (json_object_get(table.delays, key) == NULL) {
        json_put(table.delays, key, json_array());
    }
    percentiles_append(json_object_get(table.delays, key), sorted_ms, count);
}

static json_t *distributions_json(void) {
    json_t *distributions = json_object(), *samples;
    const char *name;
    json_object_foreach(table.delays, name, samples) {
        double *sorted = report_sorted(samples);
        json_t *percentiles = json_array();
        if (sorted != NULL) {
            percentiles_append(percentiles, sorted, json_array_size(samples));
        }
        json_put(distributions, name, percentiles);
        free(sorted);
    }
    return distributions;
}

json_t *rows_json(void) {
    json_t *report = report_to_json("cluster", table.rows, table.count), *entry;
    size_t i;
    json_array_foreach(json_object_get(report, "rows"), i, entry) {
        if (table.phases[i] != NO_PHASE && saturation_is_measurable()) {
            json_put_bool(entry, "cpu_limited", cluster.phase_limited_s[table.phases[i]] > 0);
        }
        if (table.phases[i] != NO_PHASE && cluster.phase_suspended_s[table.phases[i]] > 0) {
            json_put_bool(entry, "suspended", true);
        }
    }
    json_put(report, "distributions", distributions_json());
    json_put(report, "skipped",
             cluster.skipped != NULL ? json_incref(cluster.skipped) : json_object());
    return report;
}
