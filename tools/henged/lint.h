/* lint.h - warns about settings that are valid but look like mistakes, and about HENGE_* variables
 * that nothing reads. It never changes a value. Call it from one thread at a time, while no thread
 * modifies the environment. */
#ifndef TOOLS_HENGED_LINT_H
#define TOOLS_HENGED_LINT_H

#include "admin/settings/option.h"

/* Logs one warning per finding. Secrets and the values of unknown variables are never logged. */
void lint_values(const struct admin_options *options);
void lint_environment(void);

#endif
