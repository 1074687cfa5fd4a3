/* bench/cluster/results/printable.h - escapes control characters, as in "\x1b", so that text from a
 * saved file cannot control a terminal. Main thread only. */
#ifndef BENCH_CLUSTER_RESULTS_PRINTABLE_H
#define BENCH_CLUSTER_RESULTS_PRINTABLE_H

#include <stdio.h>

/* Returns the text as a single line, which is valid for at least as long as `text`. */
const char *printable(const char *text);

/* For files, in which tabs and line breaks are data and therefore stay. */
void printable_write(FILE *out, const char *text, size_t bytes);

#endif
