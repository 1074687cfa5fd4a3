/* startup.h - the steps before a node is created, which a real start and --validate share. Each
 * returns DAEMON_GO_ON, or an exit code after logging the failure. Main thread only. */
#ifndef TOOLS_DAEMON_STARTUP_H
#define TOOLS_DAEMON_STARTUP_H

#include "tools/daemon/program.h"

/* Checks the topology store's settings, and starts a runtime. The caller destroys a runtime that is
 * returned, also after a failure. */
int startup_prepare(const struct henge_config *config, struct henge_runtime **runtime_out);

/* Checks everything that creating the node would, without binding a socket or writing a file. */
int startup_validate(const struct henge_config *config);

/* Logs one entry for each line of the reason. */
int startup_failed(const char *what, enum henge_status status, const char *reason);

#endif
