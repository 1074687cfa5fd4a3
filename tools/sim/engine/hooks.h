/* tools/sim/engine/hooks.h - a host's application under a managed topology, which the replication
 * layer provides in replication/tools/sim/managed.c. In a build without it, the hooks are NULL, and
 * settings with topology stores are invalid. */
#ifndef TOOLS_SIM_ENGINE_HOOKS_H
#define TOOLS_SIM_ENGINE_HOOKS_H

#include <stdint.h>

struct host;

/* `boot` sets host->managed, and the others are called only while it is set. */
extern const struct sim_hooks {
    void (*boot)(struct host *host);
    /* Publishes the first report, once observers have seen the node and before it joins. */
    void (*start)(struct host *host);
    /* After the node has stepped. True: the gossip half has more to do. */
    bool (*step)(struct host *host);
    void (*peers_changed)(struct host *host);
    /* The run by which the topology identifies the process. */
    uint64_t (*run)(const struct host *host);
    /* Before the node is destroyed: keeps its record for a restart. */
    void (*end)(struct host *host);
} sim_hooks;

#endif
