/* bench/cluster/results/curves.c - charts with one curve per configuration: a metric against one
 * axis of a sweep, and the cumulative distribution of a delay. See formats.h. */
#include "bench/cluster/results/figure.h"
#include "bench/cluster/results/formats.h"
#include "bench/cluster/results/phrases.h"
#include "bench/common/report.h"
#include <math.h>
#include <string.h>

/* Scaling curves. */

enum { LOG_RATIO = 8 /* an axis whose values span this factor is logarithmic */ };

/* Returns whether it has made the positions logarithmic. */
static bool positions_scale(struct curves *curves) {
    const double least = curves->marks[0].position;
    const bool is_log = least > 0 && curves->marks[curves->count - 1].position >= LOG_RATIO * least;
    for (size_t i = 0; is_log && i < curves->count; i++) {
        curves->marks[i].position = log(curves->marks[i].position);
    }
    return is_log;
}

static void axes_draw(struct plot *plot, const struct curves *curves, const struct measure *y) {
    const double least = curves->marks[0].position;
    const double most = curves->marks[curves->count - 1].position;
    const double margin = curves->is_numeric ? (most - least) / 16 : 0.5;
    double free_from = 0;
    plot->x_low = least - margin;
    plot->x_high = most + margin;
    plot->y_low = fmin(0, y->least);
    plot->y_high = fmax(0, y->most);
    for (size_t i = 0; i < curves->count; i++) {
        const struct mark *mark = &curves->marks[i];
        const double half = chart_text_width(mark->text) / 2 + 3;
        if (plot_x(plot, mark->position) - half >= free_from) {
            plot_x_tick(plot, mark->position, mark->text);
            free_from = plot_x(plot, mark->position) + half;
        }
    }
    plot_y_axis(plot);
}

/* Each curve is shifted by a few pixels, so that equal values do not hide each other. With only one
 * x value, they stand side by side. */
static void curve_draw(struct plot plot, const struct curves *curves, size_t curve,
                       const struct measure *y) {
    const double count = (double)json_array_size(curves->legend);
    const struct mark *end = curves->marks + curves->count;
    plot.left += ((double)curve - (count - 1) / 2) *
                 (plot.x_high > plot.x_low ? fmin(5, 20 / count) : plot.width / (2 * count));
    plot_curve_begin(&plot, curve);
    for (const struct mark *mark = curves->marks; curves->is_numeric && mark < end; mark++) {
        if (mark->curve == curve && measure_summary(y, mark->runs).count > 0) {
            plot_curve_point(&plot, mark->position, measure_summary(y, mark->runs).median);
        }
    }
    plot_curve_end(&plot);
    for (const struct mark *mark = curves->marks; mark < end; mark++) {
        if (mark->curve == curve && measure_summary(y, mark->runs).count > 0) {
            figure_mark(&plot, curve, (struct summary){.median = mark->position},
                        measure_summary(y, mark->runs));
        }
    }
}

void curves_write_scaling(FILE *out, const struct results *results, const json_t *metric) {
    char title[LABEL_BYTES], text[LABEL_BYTES], x_title[LABEL_BYTES + NUMBER_BYTES];
    struct curves curves;
    struct measure y;
    if (!curves_open(&curves, results, true)) {
        return;
    }
    measure_init(&y, results, metric);
    figure_title(y.name, phrase_name(curves.axis, text), title);
    snprintf(x_title, sizeof(x_title), "%s%s", phrase_axis(curves.axis, curves.is_numeric, text),
             positions_scale(&curves) ? ", log scale" : "");
    struct plot plot =
        figure_begin(out, results,
                     &(struct figure){.title = title,
                                      .x_title = x_title,
                                      .y_title = y.title,
                                      .legend = curves.legend,
                                      .footnotes = figure_footnotes(results, metric, NULL)});
    axes_draw(&plot, &curves, &y);
    for (size_t curve = 0; curve < json_array_size(curves.legend); curve++) {
        curve_draw(plot, &curves, curve, &y);
    }
    chart_end(out);
    curves_close(&curves);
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

/* A distribution's name ends with its unit, as in "Update propagation (ms)". */
static struct plot distribution_begin(FILE *out, const struct results *results, const char *name,
                                      const json_t *legend, json_t *footnotes) {
    const char *unit = strstr(name, " (") != NULL ? strstr(name, " (") : strchr(name, '\0');
    char title[LABEL_BYTES], x_title[LABEL_BYTES];
    snprintf(title, sizeof(title), "%.*s", (int)(unit - name), name);
    snprintf(x_title, sizeof(x_title), "Time since the change%s", unit);
    return figure_begin(out, results,
                        &(struct figure){.title = title,
                                         .x_title = x_title,
                                         .y_title = "Nodes that have seen it (%)",
                                         .legend = legend,
                                         .footnotes = footnotes});
}

void curves_write_distribution(FILE *out, const struct results *results, const char *name) {
    json_t *legend = json_array(), *missing = json_array(), *runs;
    char text[LABEL_BYTES];
    const char *label;
    size_t count, curve = 0;
    double most = 1;
    json_object_foreach(results->points, label, runs) {
        double *values = percentiles_pool(runs, name, &count);
        if (count > 1) {
            most = fmax(most, values[count - 1]);
            json_append_text(legend, phrase_legend(results, json_array_get(runs, 0), NULL, text));
        } else {
            json_array_append(missing, json_array_get(runs, 0));
        }
        free(values);
    }
    json_t *footnotes = json_pack("[s]", "Pooled over all changes and runs.");
    figure_note_missing(footnotes, results, missing);
    struct plot plot = distribution_begin(out, results, name, legend, footnotes);
    plot.x_high = most * 1.05;
    plot.y_high = 100;
    plot_y_axis(&plot);
    plot_x_axis(&plot);
    json_object_foreach(results->points, label, runs) {
        double *values = percentiles_pool(runs, name, &count);
        if (count > 1) {
            plot_curve_begin(&plot, curve++);
            for (size_t i = 0; i < count; i++) {
                plot_curve_point(&plot, values[i], 100 * (double)i / (double)(count - 1));
            }
            plot_curve_end(&plot);
        }
        free(values);
    }
    chart_end(out);
    json_decref(legend);
}
