/* bench/cluster/results/table.c - sweeps and comparisons as text. See formats.h. */
#include "bench/cluster/results/formats.h"
#include "bench/cluster/results/printable.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/results/selection.h"
#include "bench/cluster/results/wording.h"
#include "bench/common/columns.h"
#include "bench/common/quantity.h"
#include <math.h>
#include <string.h>

enum { CELL_BYTES = 4 * QUANTITY_BYTES, LINE_WIDTH = 100, SPREAD_RUNS_MIN = 3 };

static void legend_write(FILE *out) {
    fprintf(out, "\nValues are medians, followed by the range and the number of runs.%s\n",
            request_is_summary() ? " --all shows every result." : "");
}

static const char *cell_text(struct summary summary, const json_t *metric, char cell[CELL_BYTES]) {
    char median[QUANTITY_BYTES], range[QUANTITY_BYTES];
    const struct shown_unit unit = wording_unit(metric);
    if (summary.count == 0) {
        return "not measured";
    }
    quantity_text(unit.factor * summary.median, unit.name, median);
    quantity_range(unit.factor * summary.median, unit.factor * summary.least,
                   unit.factor * summary.most, unit.name, range);
    snprintf(cell, CELL_BYTES, "%s (%s%sn=%zu)%s%s", median, range, range[0] != '\0' ? ", " : "",
             summary.count, summary.is_cpu_limited ? " CPU-limited" : "",
             summary.is_suspended ? " suspended" : "");
    return printable(cell);
}

static void heading_write(FILE *out, const json_t *metric) {
    char label[ROW_LABEL_BYTES];
    fprintf(out, "%s\n", printable(wording_label(metric, label)));
}

static int labels_width(json_t *points) {
    const char *label;
    json_t *runs;
    size_t width = 0;
    json_object_foreach(points, label, runs) {
        const size_t length = strlen(printable(label));
        width = length > width ? length : width;
    }
    return (int)width;
}

/* Breaks lines between words. */
static void paragraph_write(FILE *out, const char *text) {
    const char *space;
    while (strlen(text) > LINE_WIDTH && (space = memrchr(text, ' ', LINE_WIDTH + 1)) != NULL) {
        fprintf(out, "%.*s\n", (int)(space - text), text);
        text = space + 1;
    }
    fprintf(out, "%s\n", text);
}

void table_write_notes(FILE *out, const struct results *results) {
    for (size_t i = 0; i < json_array_size(results->notes); i++) {
        fputs(i == 0 ? "\n" : "", out);
        paragraph_write(out, printable(json_string_value(json_array_get(results->notes, i))));
    }
}

static void points_write(FILE *out, const struct results *results, const json_t *metric) {
    const int width = labels_width(results->points);
    const char *label;
    char cell[CELL_BYTES];
    json_t *runs;
    heading_write(out, metric);
    json_object_foreach(results->points, label, runs) {
        fprintf(out, "  %-*s  %s\n", width, printable(label),
                cell_text(summary_of(runs, metric), metric, cell));
    }
}

/* Whether all runs of a sweep have the same value, so that one line says everything. */
static bool is_constant(const struct results *results, const json_t *metric) {
    bool is_same = json_object_size(results->points) > 1 && !metric_differs(results, metric);
    const char *label;
    json_t *runs;
    json_object_foreach(results->points, label, runs) {
        const struct summary summary = summary_of(runs, metric);
        is_same &= summary.most <= summary.least && !summary.is_suspended;
    }
    return is_same;
}

static json_t *constant_line(const struct results *results, const json_t *metric) {
    const json_t *runs = json_object_iter_value(json_object_iter(results->points));
    const struct shown_unit unit = wording_unit(metric);
    char label[ROW_LABEL_BYTES], value[QUANTITY_BYTES];
    quantity_text(unit.factor * summary_of(runs, metric).median, unit.name, value);
    return json_pack("[ss]", printable(wording_label(metric, label)), printable(value));
}

static void labels_write(FILE *out, const struct results *results) {
    const char *label;
    json_t *runs;
    fputs("No main result differs between\n", out);
    json_object_foreach(results->points, label, runs) {
        fprintf(out, "  %s (n=%zu)\n", printable(label), json_array_size(runs));
    }
}

static void count_hidden_write(FILE *out, const struct results *results, const json_t *selected) {
    size_t hidden = 0, i;
    json_t *metric;
    json_array_foreach(results->metrics, i, metric) {
        hidden += json_find_named(selected, json_text(metric, "name", "")) == NULL &&
                  metric_differs(results, metric);
    }
    if (hidden > 0) {
        fprintf(out, "Other results that differ: %zu\n", hidden);
    }
}

void table_write(FILE *out, const struct results *results) {
    json_t *selected = results_selected(results), *constants = json_array(), *metric;
    const bool is_summary = request_is_summary();
    size_t i;
    json_array_foreach(selected, i, metric) {
        if (is_summary && is_constant(results, metric)) {
            json_array_append_new(constants, constant_line(results, metric));
        } else {
            points_write(out, results, metric);
        }
    }
    if (json_array_size(constants) > 0) {
        if (json_array_size(constants) == json_array_size(selected)) {
            labels_write(out, results);
        }
        fputs("The same in every run\n", out);
        columns_write(out, constants, "ll");
    }
    if (is_summary) {
        count_hidden_write(out, results, selected);
    }
    legend_write(out);
    json_decref(constants);
    json_decref(selected);
}

/* The metric as these runs have it. Its unit depends on their clock. */
static const json_t *metric_find(const json_t *runs, const char *name) {
    const json_t *metric = NULL;
    for (size_t i = 0; metric == NULL && i < json_array_size(runs); i++) {
        metric = json_find_named(json_object_get(json_array_get(runs, i), "rows"), name);
    }
    return metric;
}

static void change_write(FILE *out, struct summary first, struct summary second, double factor) {
    const double change = second.median - first.median;
    if (fabs(first.median) > 0) {
        fprintf(out, "%+.1f%%", 100 * change / fabs(first.median));
    } else {
        fprintf(out, "%+g", factor * change);
    }
    if (first.is_suspended || second.is_suspended) {
        fputs(", not judged because a run was suspended", out);
    } else if (first.count < SPREAD_RUNS_MIN || second.count < SPREAD_RUNS_MIN) {
        fputs(", too few runs to judge", out);
    } else if (first.most < second.least || second.most < first.least) {
        fputs(", beyond the spread", out);
    } else {
        fputs(", within the spread", out);
    }
}

void table_write_change(FILE *out, const json_t *const runs[2], const char *name) {
    const json_t *const metrics[2] = {metric_find(runs[0], name), metric_find(runs[1], name)};
    const struct summary first = summary_of(runs[0], metrics[0]);
    const struct summary second = summary_of(runs[1], metrics[1]);
    if (first.count == 0 || second.count == 0) {
        fputc('-', out);
    } else if (strcmp(json_text(metrics[0], "unit", ""), json_text(metrics[1], "unit", "")) != 0) {
        fputs("not comparable: different clocks", out);
    } else {
        change_write(out, first, second, wording_unit(metrics[0]).factor);
    }
}

static const char *named_cell_text(const json_t *runs, const char *name, char cell[CELL_BYTES]) {
    const json_t *metric = metric_find(runs, name);
    return cell_text(summary_of(runs, metric), metric, cell);
}

static const char *file_heading(const struct results *side) {
    return printable(run_parameter(json_array_get(side->runs, 0), "file"));
}

/* The width of one file's column, which has a cell for each of the metrics at each point. */
static int column_width(const struct results *side, const json_t *metrics, json_t *points) {
    size_t width = strlen(file_heading(side)), i;
    char cell[CELL_BYTES];
    const char *label;
    json_t *metric, *unused;
    json_array_foreach(metrics, i, metric) {
        json_object_foreach(points, label, unused) {
            const size_t length = strlen(named_cell_text(json_object_get(side->points, label),
                                                         json_text(metric, "name", ""), cell));
            width = length > width ? length : width;
        }
    }
    return (int)width;
}

void table_write_comparison(FILE *out, const struct results sides[2]) {
    json_t *selected = results_selected(&sides[0]), *others = results_selected(&sides[1]);
    json_t *points = json_copy(sides[0].points), *metric, *unused;
    const char *label;
    char cell[CELL_BYTES];
    size_t i;
    json_array_extend(selected, others);
    json_object_update(points, sides[1].points);
    const int width = labels_width(points);
    const int widths[2] = {column_width(&sides[0], selected, points),
                           column_width(&sides[1], selected, points)};
    fprintf(out, "  %-*s  %-*s  %-*s  change\n", width, "", widths[0], file_heading(&sides[0]),
            widths[1], file_heading(&sides[1]));
    json_array_foreach(selected, i, metric) {
        const char *name = json_text(metric, "name", "");
        if (json_find_named(selected, name) != metric) {
            continue; /* already shown */
        }
        heading_write(out, metric);
        json_object_foreach(points, label, unused) {
            const json_t *const runs[2] = {json_object_get(sides[0].points, label),
                                           json_object_get(sides[1].points, label)};
            fprintf(out, "  %-*s  ", width, printable(label));
            for (int side = 0; side < 2; side++) {
                fprintf(out, "%-*s  ", widths[side], named_cell_text(runs[side], name, cell));
            }
            table_write_change(out, runs, name);
            fputc('\n', out);
        }
    }
    legend_write(out);
    json_decref(points);
    json_decref(others);
    json_decref(selected);
}
