/* bench/cluster/results/figure.h - what the charts of curves.c and tradeoff.c share: the text
 * around the plot, the grouping of points into curves, and their marks. Stateless. */
#ifndef BENCH_CLUSTER_RESULTS_FIGURE_H
#define BENCH_CLUSTER_RESULTS_FIGURE_H

#include "tools/sim/report/chart.h"
#include "bench/cluster/results/results.h"
#include "bench/common/quantity.h"

/* A metric on an axis, in a unit that suits its values. */
struct measure {
    const json_t *metric;
    double factor; /* converts a recorded value */
    double least, most;
    char name[LABEL_BYTES];                   /* "Update latency, median" */
    char title[LABEL_BYTES + QUANTITY_BYTES]; /* the same with the unit */
};

void measure_init(struct measure *measure, const struct results *results, const json_t *metric);
/* Like summary_of, but converted. */
struct summary measure_summary(const struct measure *measure, const json_t *runs);

/* A point of the results. */
struct mark {
    const json_t *runs;
    const char *text; /* its value on the axis */
    double position;  /* that as a number, or else the order of its first appearance */
    size_t curve;
};

/* The points that differ only in one axis form a curve. */
struct curves {
    const char *axis;
    bool is_numeric;
    struct mark *marks; /* ordered by position */
    size_t count;
    json_t *legend; /* a text for each curve */
};

/* Chooses an axis whose values are numbers, if there is one. The cluster's size comes first or
 * last. Returns false if there is no point or no memory. */
bool curves_open(struct curves *curves, const struct results *results, bool prefers_size);
void curves_close(struct curves *curves);

struct figure {
    const char *title, *x_title, *y_title;
    const json_t *legend; /* empty texts are left out */
    json_t *footnotes;    /* an array, which figure_begin takes ownership of */
};

/* Opens a chart, and draws everything but the axes and the data. Close it with chart_end. */
struct plot figure_begin(FILE *out, const struct results *results, const struct figure *figure);
/* Writes "Update latency vs. gossip fanout", and returns `text`. */
const char *figure_title(const char *y_name, const char *x_name, char text[LABEL_BYTES]);
/* A new array that explains the marks of these metrics, of which the second may be NULL. */
json_t *figure_footnotes(const struct results *results, const json_t *metric, const json_t *other);
/* Names the points that a chart cannot draw, if any. Takes ownership of `missing`, which has the
 * first run of each. */
void figure_note_missing(json_t *footnotes, const struct results *results, json_t *missing);
/* Draws a median with its range. `x` has a range only if it is a measure too. */
void figure_mark(const struct plot *plot, size_t curve, struct summary x, struct summary y);

#endif
