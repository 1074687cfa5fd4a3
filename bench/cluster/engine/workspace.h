/* bench/cluster/engine/workspace.h - the temporary directory with the servers' data and all logs.
 *
 * Main thread only. A function that returns false has failed the run. */
#ifndef BENCH_CLUSTER_ENGINE_WORKSPACE_H
#define BENCH_CLUSTER_ENGINE_WORKSPACE_H

#include <jansson.h>
#include <limits.h>

enum { WORKSPACE_PATH_BYTES = PATH_MAX + 128 };

bool workspace_open(void);
/* Removes the directory, unless the run has failed. */
void workspace_close(void);

/* Writes the absolute path of NAME + SUFFIX, and returns `path`. */
const char *workspace_path(const char *name, const char *suffix, char path[WORKSPACE_PATH_BYTES]);
/* Creates an empty subdirectory, and erases any previous one of that name. */
bool workspace_make_empty(const char *name);
/* A new array with the last lines of NAME.log. */
json_t *workspace_log_tail(const char *name);
/* Fails the run with this message, followed by those lines. */
__attribute__((format(printf, 2, 3))) void workspace_fail(const char *name, const char *format,
                                                          ...);

#endif
