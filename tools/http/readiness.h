/* readiness.h - the answer to /readyz, from the conditions in the daemon's reply to `info`.
 * Any thread. */
#ifndef TOOLS_HTTP_READINESS_H
#define TOOLS_HTTP_READINESS_H

#include <jansson.h>
#include <stdio.h>

enum readiness { READINESS_READY, READINESS_UNREADY, READINESS_BAD_QUERY };

/* `include` names further conditions that make the node unready, and `exclude` names conditions
 * that do not. Both are comma-separated lists, or NULL. The name not_serving stands for this node's
 * own serving state. Writes the response body to `out`. */
enum readiness readiness_of(const json_t *info, const char *include, const char *exclude,
                            FILE *out);

#endif
