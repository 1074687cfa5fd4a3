/* bench/cluster/results/output.h - writes results where the command line asks for them. Each
 * function returns false, with the reason on stderr, if it fails. */
#ifndef BENCH_CLUSTER_RESULTS_OUTPUT_H
#define BENCH_CLUSTER_RESULTS_OUTPUT_H

#include "bench/cluster/results/results.h"

/* Checks that the files can be written, before a run that may take hours. Changes none of them.
 * If there are any, it ignores SIGPIPE, so that they are saved even if a pager has exited. */
bool output_prepare(void);
/* Replaces the files with interim results, atomically where possible. Skips pipes and devices. A
 * previous file is kept as a backup until complete results supersede it. */
bool output_save(const struct results *results);
/* Saves the files, and prints the JSON. Without --json, it prints the notes instead, below the
 * table that the caller has printed. */
bool output_finish(const struct results *results);
/* Like output_finish, below the report of a single run or the summary of several. */
bool output_summarize(json_t *document);

#endif
