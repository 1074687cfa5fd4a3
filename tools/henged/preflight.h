/* preflight.h - checks henged's own settings against this host without creating anything. A real
 * start and `henged --validate` both begin with this function, so a new reason to refuse a start
 * belongs here, or in the library's henge_node_check. Main thread only. */
#ifndef TOOLS_HENGED_PREFLIGHT_H
#define TOOLS_HENGED_PREFLIGHT_H

#include "admin/settings/option.h"

/* Returns false after logging every problem. Raises this process's open file limit if needed. */
bool preflight_run(const struct admin_options *options);

#endif
