/* bench/cluster/results/curves.c - charts with one curve per configuration: a metric against one
 * axis of a sweep, and the cumulative distribution of a delay. See formats.h. */
#include "tools/sim/report/chart.h"
#include "bench/cluster/results/formats.h"
#include "bench/cluster/results/selection.h"
#include "bench/common/report.h"
#include <math.h>
#include <string.h>

enum {
    WIDTH = 520,
    LEFT = 60,
    RIGHT = 24,
    TOP = 60,
    HEIGHT = 190,
    LEGEND_TOP = TOP + HEIGHT + 56,
    LINE = 17,
    LOG_RATIO = 8 /* an axis whose values span this factor is logarithmic */
};

static struct plot frame_begin(FILE *out, const char *title, const char *subtitle, size_t lines) {
    chart_begin(out, WIDTH, LEGEND_TOP + (double)lines * LINE - 4, title);
    chart_text(out, LEFT, 26, TEXT_TITLE, title);
    chart_text(out, LEFT, 43, TEXT_LEFT, subtitle);
    return (struct plot){
        .out = out, .left = LEFT, .top = TOP, .width = WIDTH - LEFT - RIGHT, .height = HEIGHT};
}

static double legend_y(size_t line) {
    return LEGEND_TOP + (double)line * LINE;
}

/* Scaling curves. */

struct mark {
    double x;
    const char *x_text;
    size_t series;
    struct summary summary;
};

struct scaling {
    const char *axis;
    bool is_numeric, is_log;
    struct mark *marks; /* one per point, ordered by x */
    size_t count;
    json_t *series; /* label -> index */
};

static bool is_numeric(const struct results *results, const char *axis) {
    const char *label;
    json_t *runs;
    json_object_foreach(results->points, label, runs) {
        const char *text = run_parameter(json_array_get(runs, 0), axis);
        char *end;
        if (!isfinite(strtod(text, &end)) || end == text || *end != '\0') {
            return false;
        }
    }
    return true;
}

/* Prefers the cluster's size, and then any other number. */
static const char *x_axis_choose(const struct results *results) {
    const char *axis;
    json_t *unused;
    if (json_object_get(results->axes, "nodes") != NULL) {
        return "nodes";
    }
    json_object_foreach(results->axes, axis, unused) {
        if (is_numeric(results, axis)) {
            return axis;
        }
    }
    return json_object_iter_key(json_object_iter(results->axes));
}

/* Numbers names in the order of their first appearance. */
static size_t index_of(json_t *indexes, const char *name) {
    if (json_object_get(indexes, name) == NULL) {
        json_put_u64(indexes, name, json_object_size(indexes));
    }
    return (size_t)json_number(indexes, name, 0);
}

static int mark_compare(const void *one, const void *other) {
    const struct mark *first = one, *second = other;
    return (first->x > second->x) - (first->x < second->x);
}

static void marks_gather(struct scaling *scaling, const struct results *results,
                         const json_t *metric) {
    json_t *categories = json_object(), *runs;
    const char *point;
    char label[LABEL_BYTES];
    json_object_foreach(results->points, point, runs) {
        const json_t *run = json_array_get(runs, 0);
        const char *text = run_parameter(run, scaling->axis);
        scaling->marks[scaling->count++] = (struct mark){
            .x = scaling->is_numeric ? strtod(text, NULL) : (double)index_of(categories, text),
            .x_text = text,
            .series = index_of(scaling->series, results_legend(results, run, scaling->axis, label)),
            .summary = summary_of(runs, metric)};
    }
    json_decref(categories);
    qsort(scaling->marks, scaling->count, sizeof(struct mark), mark_compare);
    const double least = scaling->marks[0].x;
    scaling->is_log = least > 0 && scaling->marks[scaling->count - 1].x >= LOG_RATIO * least;
    for (size_t i = 0; scaling->is_log && i < scaling->count; i++) {
        scaling->marks[i].x = log(scaling->marks[i].x);
    }
}

static void axes_draw(struct plot *plot, const struct scaling *scaling) {
    const double least = scaling->marks[0].x, most = scaling->marks[scaling->count - 1].x;
    const double margin = scaling->is_numeric ? (most - least) / 16 : 0.5;
    char title[LABEL_BYTES];
    double free_from = 0;
    plot->x_low = least - margin;
    plot->x_high = most + margin;
    for (size_t i = 0; i < scaling->count; i++) {
        const struct mark *mark = &scaling->marks[i];
        const double half = chart_text_width(mark->x_text) / 2 + 3;
        plot->y_low = fmin(plot->y_low, mark->summary.least);
        plot->y_high = fmax(plot->y_high, mark->summary.most);
        if (plot_x(plot, mark->x) - half >= free_from) {
            plot_x_tick(plot, mark->x, mark->x_text);
            free_from = plot_x(plot, mark->x) + half;
        }
    }
    plot_y_axis(plot);
    snprintf(title, sizeof(title), "%s%s", scaling->axis, scaling->is_log ? " (log scale)" : "");
    plot_x_title(plot, title);
}

static void mark_draw(const struct plot *plot, const struct mark *mark) {
    const struct summary *summary = &mark->summary;
    const char *color = chart_color(mark->series);
    const double x = plot_x(plot, mark->x);
    fprintf(plot->out, "<path d='M%.1f %.1fh8m-4 0V%.1fm-4 0h8' fill='none' stroke='%s'/>\n", x - 4,
            plot_y(plot, summary->least), plot_y(plot, summary->most), color);
    fprintf(plot->out,
            "<circle cx='%.1f' cy='%.1f' r='3.5' fill='%s' stroke='%s' stroke-width='1.5'>"
            "<title>%g (%g to %g, n=%zu)</title></circle>\n",
            x, plot_y(plot, summary->median),
            summary->is_cpu_limited || summary->is_suspended ? "#fff" : color, color,
            summary->median, summary->least, summary->most, summary->count);
}

/* Each series is shifted by a few pixels, so that equal values do not hide each other. With
 * only one x value, the series stand side by side. */
static void series_draw(struct plot plot, const struct scaling *scaling, size_t series) {
    const double count = (double)json_object_size(scaling->series);
    plot.left += ((double)series - (count - 1) / 2) *
                 (plot.x_high > plot.x_low ? fmin(5, 20 / count) : plot.width / (2 * count));
    plot_curve_begin(&plot, series);
    for (size_t i = 0; scaling->is_numeric && i < scaling->count; i++) {
        const struct mark *mark = &scaling->marks[i];
        if (mark->series == series && mark->summary.count > 0) {
            plot_curve_point(&plot, mark->x, mark->summary.median);
        }
    }
    plot_curve_end(&plot);
    for (size_t i = 0; i < scaling->count; i++) {
        if (scaling->marks[i].series == series && scaling->marks[i].summary.count > 0) {
            mark_draw(&plot, &scaling->marks[i]);
        }
    }
}

static const char *subtitle_of(const struct results *results, const struct scaling *scaling,
                               char text[LABEL_BYTES]) {
    bool is_limited = false, is_suspended = false, is_repeated = false, is_simulated = true;
    const char *label;
    json_t *runs;
    for (size_t i = 0; i < scaling->count; i++) {
        is_limited |= scaling->marks[i].summary.is_cpu_limited;
        is_suspended |= scaling->marks[i].summary.is_suspended;
        is_repeated |= scaling->marks[i].summary.count > 1;
    }
    json_object_foreach(results->points, label, runs) {
        is_simulated &= strcmp(run_parameter(json_array_get(runs, 0), "clock"), "simulated") == 0;
    }
    const char *hollow = is_limited ? "; hollow points were limited by the CPUs" : "";
    if (is_suspended) {
        hollow = is_limited ? "; hollow points were suspended or CPU-limited"
                            : "; hollow points were suspended";
    }
    snprintf(text, LABEL_BYTES, "%s%s%s",
             is_repeated ? "Median and range of runs" : "One run per point",
             is_simulated ? ", simulated" : "", hollow);
    return text;
}

void curves_write_scaling(FILE *out, const struct results *results, const json_t *metric) {
    const char *unit = json_text(metric, "unit", ""), *label;
    char title[LABEL_BYTES], subtitle[LABEL_BYTES];
    json_t *index;
    struct scaling scaling = {.axis = x_axis_choose(results),
                              .marks =
                                  calloc(json_object_size(results->points), sizeof(struct mark))};
    if (scaling.marks == NULL) {
        return;
    }
    scaling.is_numeric = is_numeric(results, scaling.axis);
    scaling.series = json_object();
    marks_gather(&scaling, results, metric);
    const size_t keys = json_object_size(results->axes) > 1 ? json_object_size(scaling.series) : 0;
    snprintf(title, sizeof(title), unit[0] != '\0' ? "%s (%s)" : "%s%s", metric_title(metric),
             unit);
    struct plot plot = frame_begin(out, title, subtitle_of(results, &scaling, subtitle), keys);
    axes_draw(&plot, &scaling);
    json_object_foreach(scaling.series, label, index) {
        const size_t series = (size_t)json_integer_value(index);
        series_draw(plot, &scaling, series);
        if (keys > 0) {
            chart_key(out, LEFT, legend_y(series), series, label);
        }
    }
    chart_end(out);
    json_decref(scaling.series);
    free(scaling.marks);
}

/* Distributions. */

/* Returns the percentiles of all runs in one sorted array, so that each run has the same weight.
 * The caller frees it. */
static double *percentiles_pool(const json_t *runs, const char *name, size_t *count_out) {
    json_t *all = json_array(), *run;
    size_t i;
    json_array_foreach(runs, i, run) {
        json_array_extend(all, json_object_get(json_object_get(run, "distributions"), name));
    }
    double *values = report_sorted(all);
    *count_out = values != NULL ? json_array_size(all) : 0;
    json_decref(all);
    return values;
}

void curves_write_distribution(FILE *out, const struct results *results, const char *name) {
    const char *label;
    json_t *runs;
    size_t count, series = 0, keys = 0;
    double most = 1;
    json_object_foreach(results->points, label, runs) {
        double *values = percentiles_pool(runs, name, &count);
        if (count > 0) {
            most = fmax(most, values[count - 1]);
            keys++;
        }
        free(values);
    }
    struct plot plot = frame_begin(
        out, name, "Nodes that have seen a change (%), pooled over changes and runs", keys);
    plot.x_high = most * 1.05;
    plot.y_high = 100;
    plot_y_axis(&plot);
    plot_x_axis(&plot);
    plot_x_title(&plot, "time since the change");
    json_object_foreach(results->points, label, runs) {
        double *values = percentiles_pool(runs, name, &count);
        if (count > 1) {
            plot_curve_begin(&plot, series);
            for (size_t i = 0; i < count; i++) {
                plot_curve_point(&plot, values[i], 100 * (double)i / (double)(count - 1));
            }
            plot_curve_end(&plot);
            char legend[LABEL_BYTES];
            chart_key(out, LEFT, legend_y(series), series,
                      results_legend(results, json_array_get(runs, 0), NULL, legend));
            series++;
        }
        free(values);
    }
    chart_end(out);
}
