/* bench/cluster/results/input.h - loads, validates and merges the saved results of any release.
 *
 * Other programs may have rewritten a file. A field of the wrong type is an error, because treating
 * it as absent would change the statistics. Only for commands that have a single thread. */
#ifndef BENCH_CLUSTER_RESULTS_INPUT_H
#define BENCH_CLUSTER_RESULTS_INPUT_H

#include <jansson.h>

/* Returns a new document for results_open, or NULL with the reason on stderr. */
json_t *input_load(const char *path);

/* A new document without runs. */
json_t *merged_create(void);
/* Appends the runs of `document`, which is borrowed. */
void merged_add(json_t *merged, json_t *document);

#endif
