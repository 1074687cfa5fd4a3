/* core/roles/node_prefetch.h - prefetches the state of several nodes together, before a role
 * processes them one by one. Runs on that role's thread.
 *
 * In a runtime with thousands of nodes, each gets a packet twice a second, by which time its state
 * has left the CPU caches. Handling a ping follows about twenty pointers, and waiting for each miss
 * in sequence costs more than all the computation. base/prefetch.h explains the stages. */
#ifndef CORE_ROLES_NODE_PREFETCH_H
#define CORE_ROLES_NODE_PREFETCH_H

#include "core/runtime/runtime_internal.h"

/* The state of a group must fit in the L1 cache. */
enum { PREFETCH_GROUP = 16 };

struct node_work {
    const struct henge_node *node;
    struct role_message message; /* kind 0: the node is stepped */
};

/* `holder` names the role. */
void nodes_prefetch(enum buffer_holder holder, const struct node_work *works, uint32_t count);

#endif
