/* bench/cluster/results/child.h - runs one program at a time, and collects the JSON that it prints.
 * A child never outlives this process. For use in a process without other threads. */
#ifndef BENCH_CLUSTER_RESULTS_CHILD_H
#define BENCH_CLUSTER_RESULTS_CHILD_H

#include "admin/common/json_tools.h"

/* From now on, SIGINT, SIGTERM and SIGHUP stop the child instead of this process. */
void child_catch_signals(void);
/* The last such signal, or 0. */
int child_interruption(void);

/* Runs the program with an array of arguments. Returns its exit code, or 128 plus the signal that
 * killed it. Unless `output_out` is NULL, it receives the output, or NULL if that is not JSON. */
int child_run(const char *path, const json_t *arguments, json_t **output_out);

/* Installs a handler for those of SIGINT, SIGTERM and SIGHUP that are not ignored. */
void catch_termination(void (*handler)(int number));

#endif
