/* tools/sim/history/settings.h - applies the user's settings to the cluster of a history. */
#ifndef TOOLS_SIM_HISTORY_SETTINGS_H
#define TOOLS_SIM_HISTORY_SETTINGS_H

#include "tools/sim/history/cluster/cluster.h"

/* Returns the nodes' configuration, with these "KEY=VALUE" pairs on top. The shape follows a policy
 * or a probe period among them. Returns false if a pair is invalid, and describes the problem. */
bool history_configure(const char *const *pairs, size_t count, struct cluster_shape *shape,
                       struct henge_config *config_out, char problem_out[HENGE_REASON_BYTES]);

#endif
