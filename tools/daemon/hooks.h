/* hooks.h - what the replication layer adds to the start of a daemon. The layer defines the table
 * in replication/tools/daemon/hooks.c. In a build without it, the hooks are NULL, and the library
 * refuses to create a node that has topology.store. Main thread only. */
#ifndef TOOLS_DAEMON_HOOKS_H
#define TOOLS_DAEMON_HOOKS_H

#include <henge/henge.h>

extern const struct daemon_hooks {
    /* Checks the topology.* settings by opening the store, without connecting to it. `validates`
     * also checks its TLS files. */
    enum henge_status (*check_store)(const struct henge_config *config, bool validates,
                                     char reason_out[HENGE_REASON_BYTES]);
    /* With topology.store, makes the node a member of the topology that stores no data. Otherwise
     * it leaves *topology_out as it is. */
    enum henge_status (*open_topology)(struct henge_node *node, const struct henge_config *config,
                                       struct henge_topology **topology_out,
                                       char reason_out[HENGE_REASON_BYTES]);
} daemon_hooks;

#endif
