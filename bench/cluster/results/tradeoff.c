/* bench/cluster/results/tradeoff.c - a chart of one metric against another, with a labeled mark for
 * each point of a sweep. See formats.h. */
#include "bench/cluster/results/figure.h"
#include "bench/cluster/results/formats.h"
#include "bench/cluster/results/phrases.h"
#include <ctype.h>
#include <math.h>

enum { GAP = 7, TEXT_HEIGHT = 13, LINE_SAMPLES = 24 };

struct box {
    double left, top, right, bottom;
};

/* A mark that has both metrics. */
struct spot {
    const struct mark *mark;
    struct summary x, y;
    const struct spot *previous; /* on the same line, or NULL */
    struct box label;            /* empty until it is placed */
};

struct tradeoff {
    struct curves curves;
    struct measure x, y;
    struct plot plot;
    struct spot *spots;
    size_t count;
};

static void spots_gather(struct tradeoff *chart) {
    for (size_t i = 0; i < chart->curves.count; i++) {
        const struct mark *mark = &chart->curves.marks[i];
        struct spot spot = {.mark = mark,
                            .x = measure_summary(&chart->x, mark->runs),
                            .y = measure_summary(&chart->y, mark->runs)};
        for (size_t j = 0; chart->curves.is_numeric && j < chart->count; j++) {
            spot.previous =
                chart->spots[j].mark->curve == mark->curve ? &chart->spots[j] : spot.previous;
        }
        if (spot.x.count > 0 && spot.y.count > 0) {
            chart->spots[chart->count++] = spot;
        }
    }
}

/* The margins are for labels. They are at least a tenth of the values, so that a negligible
 * difference does not fill the chart. */
static void axes_draw(struct tradeoff *chart) {
    struct plot *plot = &chart->plot;
    const struct measure *x = &chart->x;
    const double margin = fmax((x->most - x->least) / 5, fabs(x->most) / 10);
    plot->x_low = fmax(x->least - margin, fmin(0, x->least));
    plot->x_high = x->most + (margin > 0 ? margin : 1);
    plot->y_low = fmin(0, chart->y.least);
    plot->y_high = fmax(0, chart->y.most * 1.08);
    plot_y_axis(plot);
    plot_x_axis(plot);
}

static void spots_draw(const struct tradeoff *chart) {
    for (size_t curve = 0;
         chart->curves.is_numeric && curve < json_array_size(chart->curves.legend); curve++) {
        plot_curve_begin(&chart->plot, curve);
        for (const struct spot *spot = chart->spots; spot < chart->spots + chart->count; spot++) {
            if (spot->mark->curve == curve) {
                plot_curve_point(&chart->plot, spot->x.median, spot->y.median);
            }
        }
        plot_curve_end(&chart->plot);
    }
    for (const struct spot *spot = chart->spots; spot < chart->spots + chart->count; spot++) {
        figure_mark(&chart->plot, spot->mark->curve, spot->x, spot->y);
    }
}

/* Labels. */

static double overlap(struct box one, struct box other) {
    return fmax(0, fmin(one.right, other.right) - fmax(one.left, other.left)) *
           fmax(0, fmin(one.bottom, other.bottom) - fmax(one.top, other.top));
}

static struct box box_around(const struct plot *plot, double x, double y, double radius) {
    return (struct box){plot_x(plot, x) - radius, plot_y(plot, y) - radius,
                        plot_x(plot, x) + radius, plot_y(plot, y) + radius};
}

/* The area of labels, marks and lines that a label would hide, and its own outside the plot. */
static double label_cost(const struct tradeoff *chart, struct box label) {
    const struct plot *plot = &chart->plot;
    const struct box frame = {plot->left, plot->top, plot->left + plot->width,
                              plot->top + plot->height};
    double cost = overlap(label, label) - overlap(label, frame);
    for (const struct spot *spot = chart->spots; spot < chart->spots + chart->count; spot++) {
        const struct spot *from = spot->previous;
        const double x = spot->x.median, y = spot->y.median;
        cost += 4 * (overlap(label, spot->label) + overlap(label, box_around(plot, x, y, 5)));
        for (int i = 0; from != NULL && i < LINE_SAMPLES; i++) {
            const double share = (double)i / LINE_SAMPLES;
            cost += overlap(label, box_around(plot, x + share * (from->x.median - x),
                                              y + share * (from->y.median - y), 3));
        }
    }
    return cost;
}

/* Takes the side of the mark where the label hides the least. */
static void label_draw(const struct tradeoff *chart, struct spot *spot, const char *text) {
    static const int sides[][2] = {{1, -1}, {1, 0},  {-1, 1},  {-1, 0},
                                   {1, 1},  {0, -1}, {-1, -1}, {0, 1}};
    const double width = chart_text_width(text) * 1.1;
    struct box best = {};
    double best_cost = INFINITY;
    for (size_t i = 0; i < sizeof(sides) / sizeof(sides[0]); i++) {
        const double x = plot_x(&chart->plot, spot->x.median) + sides[i][0] * (GAP + width / 2);
        const double y = plot_y(&chart->plot, spot->y.median) + sides[i][1] * TEXT_HEIGHT;
        const struct box label = {x - width / 2, y - TEXT_HEIGHT / 2.0, x + width / 2,
                                  y + TEXT_HEIGHT / 2.0};
        const double cost = label_cost(chart, label);
        if (cost < best_cost - 1) {
            best = label;
            best_cost = cost;
        }
    }
    spot->label = best;
    fprintf(chart->plot.out, "<g fill='%s'>", chart_color(spot->mark->curve));
    chart_text(chart->plot.out, (best.left + best.right) / 2, best.bottom - 2, TEXT_CENTER, text);
    fputs("</g>\n", chart->plot.out);
}

static void chart_draw(FILE *out, const struct results *results, struct tradeoff *chart) {
    const bool is_one_curve = json_array_size(chart->curves.legend) == 1;
    const char *axis = chart->curves.axis;
    char title[LABEL_BYTES], text[LABEL_BYTES];
    json_t *footnotes = figure_footnotes(results, chart->y.metric, chart->x.metric);
    if (!is_one_curve) {
        json_array_insert_new(footnotes, 0,
                              json_sprintf("Labels show the %s.", phrase_name(axis, text)));
    }
    snprintf(text, sizeof(text), "%s", chart->x.name);
    if (text[0] != '\0' && !isupper((unsigned char)text[1])) {
        text[0] = (char)tolower((unsigned char)text[0]);
    }
    chart->plot =
        figure_begin(out, results,
                     &(struct figure){.title = figure_title(chart->y.name, text, title),
                                      .x_title = chart->x.title,
                                      .y_title = chart->y.title,
                                      .legend = is_one_curve ? NULL : chart->curves.legend,
                                      .footnotes = footnotes});
    axes_draw(chart);
    spots_draw(chart);
    for (struct spot *spot = chart->spots; spot < chart->spots + chart->count; spot++) {
        const json_t *run = json_array_get(spot->mark->runs, 0);
        label_draw(chart, spot,
                   is_one_curve ? phrase_legend(results, run, NULL, text)
                                : phrase_value(run, axis, text));
    }
    chart_end(out);
}

void tradeoff_write(FILE *out, const struct results *results, const json_t *const metrics[2]) {
    struct tradeoff chart = {};
    if (curves_open(&chart.curves, results, false) &&
        (chart.spots = calloc(chart.curves.count, sizeof(struct spot))) != NULL) {
        measure_init(&chart.y, results, metrics[0]);
        measure_init(&chart.x, results, metrics[1]);
        spots_gather(&chart);
        chart_draw(out, results, &chart);
    }
    free(chart.spots);
    curves_close(&chart.curves);
}
