/* bench/cluster/results/formats.h - the presentations of a result. They read only the recorded
 * JSON, so a saved file can be rendered again later. The caller checks the stream for errors. */
#ifndef BENCH_CLUSTER_RESULTS_FORMATS_H
#define BENCH_CLUSTER_RESULTS_FORMATS_H

#include "bench/cluster/results/results.h"
#include <stdio.h>

/* run_report.c: the results must consist of one run. */
void run_report_write(FILE *out, const struct results *results);

/* table.c */
void table_write(FILE *out, const struct results *results);
/* Both sets must have been opened with the same axes. */
void table_write_comparison(FILE *out, const struct results sides[2]);
/* Writes how the result `name` changed from one set of runs to the other, either of which may be
 * NULL. The text needs no escaping. */
void table_write_change(FILE *out, const json_t *const runs[2], const char *name);
void table_write_notes(FILE *out, const struct results *results);

/* csv.c: one line for each row of each run. */
void csv_write(FILE *out, const struct results *results);

/* timeline.c: one run over time, as SVG. */
bool timeline_exists(const json_t *run);
void timeline_write(FILE *out, const json_t *run);

/* curves.c: SVG charts that cover all points. */
void curves_write_scaling(FILE *out, const struct results *results, const json_t *metric);
void curves_write_distribution(FILE *out, const struct results *results, const char *name);

/* tradeoff.c: an SVG chart of the first metric against the second. */
void tradeoff_write(FILE *out, const struct results *results, const json_t *const metrics[2]);

/* page.c: all of the above in one HTML file. */
void page_write(FILE *out, const struct results *results);

#endif
