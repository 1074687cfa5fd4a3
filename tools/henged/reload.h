/* reload.h - settings that change while henged runs: `henge reload` and SIGHUP.
 *
 * The worker's thread reads file, environment and flags again, as at the start. If anything is
 * wrong there, nothing changes. Otherwise the node and the log get what can change without a
 * restart. The log and the reply name each change, and what needs a restart. */
#ifndef TOOLS_HENGED_RELOAD_H
#define TOOLS_HENGED_RELOAD_H

#include "tools/henged/options.h"
#include "tools/admin/support/worker.h"

/* Before the worker starts. Returns the settings for its thread, which stay valid and change with
 * each reload. */
const struct henge_config *reload_init(const struct henged_options *options);

/* The request `reload`. The reply has "changed", a list of {"key","before","after"}, and
 * "needs_restart", a list of sentences. */
worker_function change_reload;

/* Main thread, before it sends the reply: takes over what has changed. */
void reload_take(struct henged_options *options);

#endif
