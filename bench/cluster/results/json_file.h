/* bench/cluster/results/json_file.h - reads JSON as editors, shells and scripts save it, within the
 * available memory. Only for commands that have a single thread. */
#ifndef BENCH_CLUSTER_RESULTS_JSON_FILE_H
#define BENCH_CLUSTER_RESULTS_JSON_FILE_H

#include <jansson.h>

/* Returns a new array of the file's documents, which may follow each other or be in an array, or
 * NULL with the reason on stderr. Whole numbers become integers, even if written as 4.0.
 *
 * From then on, the process exits with 1 if jansson runs out of memory, because a value that is
 * silently missing would falsify the results. `path` must stay valid for that message. */
json_t *json_file_load(const char *path);

#endif
