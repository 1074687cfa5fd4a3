/* bench/cluster/results/figure.c - see figure.h. */
#include "bench/cluster/results/figure.h"
#include "bench/cluster/results/phrases.h"
#include "bench/cluster/results/selection.h"
#include "bench/cluster/results/wording.h"
#include <math.h>
#include <string.h>

/* Measures. */

void measure_init(struct measure *measure, const struct results *results, const json_t *metric) {
    json_t *runs = results_counted_runs(results);
    const struct summary all = summary_of(runs, metric);
    const struct shown_unit unit = wording_unit(metric);
    const struct quantity_scale scale = quantity_scale(unit.factor * all.most, unit.name);
    const bool has_unit = scale.unit[0] != '\0' && strcmp(scale.unit, "x") != 0;
    const double factor = unit.factor * scale.factor;
    char label[ROW_LABEL_BYTES];
    *measure = (struct measure){
        .metric = metric, .factor = factor, .least = factor * all.least, .most = factor * all.most};
    snprintf(measure->name, sizeof(measure->name), "%s", metric_title(metric, label));
    snprintf(measure->title, sizeof(measure->title), has_unit ? "%s (%s)" : "%s%.0s",
             metric_title(metric, label), scale.unit);
    json_decref(runs);
}

struct summary measure_summary(const struct measure *measure, const json_t *runs) {
    struct summary summary = summary_of(runs, measure->metric);
    summary.median *= measure->factor;
    summary.least *= measure->factor;
    summary.most *= measure->factor;
    return summary;
}

/* Curves. */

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

static const char *axis_choose(const struct results *results, bool prefers_size) {
    const char *axis, *best = NULL;
    int best_rank = -1;
    json_t *unused;
    json_object_foreach(results->axes, axis, unused) {
        const int size_rank = prefers_size ? 3 : 1;
        const int rank = strcmp(axis, "nodes") == 0 ? size_rank : 2 * is_numeric(results, axis);
        if (rank > best_rank) {
            best = axis;
            best_rank = rank;
        }
    }
    return best;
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
    return (first->position > second->position) - (first->position < second->position);
}

bool curves_open(struct curves *curves, const struct results *results, bool prefers_size) {
    const size_t points = json_object_size(results->points);
    *curves = (struct curves){.axis = axis_choose(results, prefers_size),
                              .marks = points > 0 ? calloc(points, sizeof(struct mark)) : NULL};
    if (curves->marks == NULL) {
        return false;
    }
    json_t *categories = json_object(), *labels = json_object(), *runs;
    char text[LABEL_BYTES];
    const char *point;
    curves->is_numeric = is_numeric(results, curves->axis);
    curves->legend = json_array();
    json_object_foreach(results->points, point, runs) {
        const json_t *run = json_array_get(runs, 0);
        const char *value = run_parameter(run, curves->axis);
        const size_t curve = index_of(labels, run_label(run, results->axes, curves->axis, text));
        curves->marks[curves->count++] =
            (struct mark){.runs = runs,
                          .text = value,
                          .position = curves->is_numeric ? strtod(value, NULL)
                                                         : (double)index_of(categories, value),
                          .curve = curve};
        if (curve == json_array_size(curves->legend)) {
            json_append_text(curves->legend, phrase_legend(results, run, curves->axis, text));
        }
    }
    json_decref(categories);
    json_decref(labels);
    qsort(curves->marks, curves->count, sizeof(struct mark), mark_compare);
    return true;
}

void curves_close(struct curves *curves) {
    json_decref(curves->legend);
    free(curves->marks);
}

/* The text around the plot. Lines have space for wide fonts, since the viewer chooses one. */

enum {
    WIDTH = 620,
    MARGIN = 20,
    LEFT = 84,
    RIGHT = 32,
    HEIGHT = 290,
    LINE = 17,
    TITLE_LINE = 22,
    COLUMNS = 86,
    TITLE_COLUMNS = 56,
    LEGEND_COLUMNS = 72,
    Y_TITLE_COLUMNS = 48
};

/* Breaks the text between words, and returns the y of the next line. Only measures if `out` is
 * NULL. */
static double lines_draw(FILE *out, double x, double y, enum text_style style, size_t columns,
                         const char *text) {
    char line[LABEL_BYTES];
    for (; *text != '\0'; y += style == TEXT_HEADING ? TITLE_LINE : LINE) {
        size_t length = strlen(text);
        if (length > columns) {
            const char *space = memrchr(text + 1, ' ', columns);
            length = space != NULL ? (size_t)(space - text) : columns;
            while (length > 1 && (text[length] & 0xc0) == 0x80) {
                length--; /* inside a UTF-8 character */
            }
        }
        snprintf(line, sizeof(line), "%.*s", (int)length, text);
        text += length + (text[length] == ' ');
        if (out != NULL) {
            chart_text(out, x, y, style, line);
        }
    }
    return y;
}

/* Returns the height of the chart. Only measures if the plot has no stream. */
static double texts_draw(struct plot *plot, const struct figure *figure, const char *setup) {
    FILE *out = plot->out;
    json_t *text;
    size_t i;
    double y = lines_draw(out, MARGIN, 32, TEXT_HEADING, TITLE_COLUMNS, figure->title);
    plot->top = lines_draw(out, MARGIN, y - 2, TEXT_LEFT, COLUMNS, setup) + 8;
    y = lines_draw(out, LEFT + plot->width / 2, plot->top + HEIGHT + 38, TEXT_CENTER,
                   LEGEND_COLUMNS, figure->x_title) +
        6;
    json_array_foreach(figure->legend, i, text) {
        if (out != NULL && json_string_length(text) > 0) {
            chart_key(out, LEFT, y, i, "");
        }
        y = lines_draw(out, LEFT + 22, y, TEXT_LEFT, LEGEND_COLUMNS, json_string_value(text));
    }
    y += 6;
    json_array_foreach(figure->footnotes, i, text) {
        y = lines_draw(out, MARGIN, y, TEXT_LEFT, COLUMNS, json_string_value(text));
    }
    return y;
}

static void y_title_draw(const struct plot *plot, const char *title) {
    const double height = lines_draw(NULL, 0, 0, TEXT_CENTER, Y_TITLE_COLUMNS, title);
    fprintf(plot->out, "<g transform='translate(%.1f %.1f) rotate(-90)'>\n",
            fmax(12, LEFT - 30 - height), plot->top + plot->height / 2);
    lines_draw(plot->out, 0, 0, TEXT_CENTER, Y_TITLE_COLUMNS, title);
    fputs("</g>\n", plot->out);
}

/* Adds the version and, unless all runs were simulated, the machine. */
static void source_add(json_t *footnotes, const struct results *results) {
    json_t *runs = results_counted_runs(results);
    const json_t *first = json_array_get(runs, 0);
    const char *version = json_text(first, "version", NULL);
    const char *machine = json_text(first, "machine", NULL);
    const bool shows_machine =
        machine != NULL && !runs_differ_in(runs, "machine") &&
        (runs_differ_in(runs, "clock") || strcmp(run_parameter(first, "clock"), "simulated") != 0);
    if (version != NULL && !runs_differ_in(runs, "version")) {
        json_array_append_new(footnotes,
                              json_sprintf("henge %s%s%s", version, shows_machine ? " on " : "",
                                           shows_machine ? machine : ""));
    }
    json_decref(runs);
}

struct plot figure_begin(FILE *out, const struct results *results, const struct figure *figure) {
    struct plot plot = {.left = LEFT, .width = WIDTH - LEFT - RIGHT, .height = HEIGHT};
    char setup[LABEL_BYTES];
    phrase_setup(results, setup);
    source_add(figure->footnotes, results);
    chart_begin(out, WIDTH, texts_draw(&plot, figure, setup), figure->title);
    plot.out = out;
    texts_draw(&plot, figure, setup);
    y_title_draw(&plot, figure->y_title);
    json_decref(figure->footnotes);
    return plot;
}

/* The axes say which statistic it is, so the title can leave that out. */
static int subject_length(const char *name) {
    static const char *const statistics[] = {", median", ", 99th percentile", ", mean",
                                             ", all nodes"};
    const char *comma = strrchr(name, ',');
    for (size_t i = 0; comma != NULL && i < sizeof(statistics) / sizeof(statistics[0]); i++) {
        if (strcmp(comma, statistics[i]) == 0) {
            return (int)(comma - name);
        }
    }
    return (int)strlen(name);
}

const char *figure_title(const char *y_name, const char *x_name, char text[LABEL_BYTES]) {
    snprintf(text, LABEL_BYTES, "%.*s vs. %.*s", subject_length(y_name), y_name,
             subject_length(x_name), x_name);
    return text;
}

void figure_note_missing(json_t *footnotes, const struct results *results, json_t *missing) {
    enum { NAMED_MAX = 4 };
    const size_t count = json_array_size(missing);
    char names[NAMED_MAX * (LABEL_BYTES + 2)] = "", text[LABEL_BYTES];
    for (size_t i = 0; i < count && i < NAMED_MAX; i++) {
        const size_t used = strlen(names);
        snprintf(names + used, sizeof(names) - used, "%s%s", i > 0 ? "; " : "",
                 phrase_legend(results, json_array_get(missing, i), NULL, text));
    }
    text[0] = '\0';
    if (count > NAMED_MAX) {
        snprintf(text, sizeof(text), "; and %zu more", count - NAMED_MAX);
    }
    if (count > 0) {
        json_array_append_new(
            footnotes, json_sprintf("Not shown, because a result is missing: %s%s.", names, text));
    }
    json_decref(missing);
}

json_t *figure_footnotes(const struct results *results, const json_t *metric, const json_t *other) {
    bool is_limited = false, is_suspended = false;
    size_t fewest = SIZE_MAX, most = 0;
    json_t *notes = json_array(), *missing = json_array(), *runs;
    const char *label;
    json_object_foreach(results->points, label, runs) {
        const struct summary one = summary_of(runs, metric);
        const struct summary two = other != NULL ? summary_of(runs, other) : one;
        if (one.count == 0 || two.count == 0) {
            json_array_append(missing, json_array_get(runs, 0));
            continue;
        }
        is_limited |= one.is_cpu_limited || two.is_cpu_limited;
        is_suspended |= one.is_suspended || two.is_suspended;
        fewest = one.count > 0 && one.count < fewest ? one.count : fewest;
        most = one.count > most ? one.count : most;
    }
    if (most > 1) {
        json_array_append_new(notes, json_sprintf("Median and range of %s%zu runs per point.",
                                                  fewest < most ? "up to " : "", most));
    } else {
        json_append_text(notes, "One run per point, so small differences may be chance.");
    }
    if (is_limited || is_suspended) {
        json_array_append_new(notes, json_sprintf("The hollow points were %s%s%s.",
                                                  is_suspended ? "suspended" : "",
                                                  is_suspended && is_limited ? " or " : "",
                                                  is_limited ? "limited by the CPUs" : ""));
    }
    figure_note_missing(notes, results, missing);
    return notes;
}

void figure_mark(const struct plot *plot, size_t curve, struct summary x, struct summary y) {
    const char *color = chart_color(curve);
    const double at_x = plot_x(plot, x.median), at_y = plot_y(plot, y.median);
    const bool is_hollow = x.is_cpu_limited || x.is_suspended || y.is_cpu_limited || y.is_suspended;
    if (y.most > y.least) {
        fprintf(plot->out, "<path d='M%.1f %.1fh8m-4 0V%.1fm-4 0h8' fill='none' stroke='%s'/>\n",
                at_x - 4, plot_y(plot, y.least), plot_y(plot, y.most), color);
    }
    if (x.most > x.least) {
        fprintf(plot->out, "<path d='M%.1f %.1fv8m0 -4H%.1fm0 -4v8' fill='none' stroke='%s'/>\n",
                plot_x(plot, x.least), at_y - 4, plot_x(plot, x.most), color);
    }
    fprintf(plot->out,
            "<circle cx='%.1f' cy='%.1f' r='3.5' fill='%s' stroke='%s' stroke-width='1.5'>"
            "<title>%g (%g to %g, n=%zu)</title></circle>\n",
            at_x, at_y, is_hollow ? "#fff" : color, color, y.median, y.least, y.most, y.count);
}
