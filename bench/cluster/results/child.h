/* bench/cluster/results/child.h - runs copies of this program, and collects the JSON that they
 * print. A child never outlives this process. For use in a process without other threads. */
#ifndef BENCH_CLUSTER_RESULTS_CHILD_H
#define BENCH_CLUSTER_RESULTS_CHILD_H

#include "admin/common/json_tools.h"

enum { CHILDREN_MAX = 256 };

/* From now on, SIGINT, SIGTERM and SIGHUP stop the children instead of this process. */
void child_catch_signals(void);
/* The last such signal, or 0. */
int child_interruption(void);

/* Starts one of at most CHILDREN_MAX children, with an array of arguments. Returns false, with the
 * reason on stderr, if it cannot. */
bool child_start(const json_t *arguments, size_t tag);

struct child_exit {
    size_t tag;
    int code;       /* or 128 plus the signal that killed it */
    json_t *output; /* a new reference, or NULL if it is not JSON */
};

/* Returns false if there is no child or, unless `is_waiting`, if none has exited yet. */
bool child_collect(bool is_waiting, struct child_exit *exit_out);

/* Installs a handler for those of SIGINT, SIGTERM and SIGHUP that are not ignored. */
void catch_termination(void (*handler)(int number));

#endif
