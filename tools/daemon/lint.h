/* lint.h - warns about settings that are valid but look like mistakes, and about variables
 * that nothing reads. It never changes a value. Call it from one thread at a time, while no thread
 * modifies the environment. */
#ifndef TOOLS_DAEMON_LINT_H
#define TOOLS_DAEMON_LINT_H

#include "tools/daemon/program.h"

/* Logs one warning per finding. Secrets and the values of unknown variables are never logged. */
void lint_values(const struct admin_options *options);
void lint_environment(const struct program *program);

#endif
