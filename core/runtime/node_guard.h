/* core/runtime/node_guard.h - guards a call against the destruction of its node, and against forks.
 * This is the part of the registry (registry.h) that services use too. Application threads only. */
#ifndef CORE_RUNTIME_NODE_GUARD_H
#define CORE_RUNTIME_NODE_GUARD_H

#include "core/queues/control.h"

/* Keeps the node and its runtime from being freed until node_exit. Returns false if the node does
 * not exist, or is being destroyed. */
bool node_enter(struct henge_node *node);
void node_exit(struct henge_node *node);
/* Enters the node, runs the call on the gossip thread, and exits. Returns HENGE_STOPPED if the node
 * does not exist, or its runtime has stopped. */
enum henge_status node_call(struct henge_node *node, struct control *control);

/* Readers are created, destroyed and disabled under the registry's lock. A node that is being
 * destroyed therefore finds all its readers, and a new reader sees that the node is being
 * destroyed. Code that holds the lock must not take another lock or log. */
void registry_lock(void);
void registry_unlock(void);

/* Changes in the child when this process forks. Wait-free. */
extern __attribute__((visibility("hidden"))) _Atomic uint32_t registry_forks_count;
static inline uint32_t registry_forks(void) {
    return atomic_load_explicit(&registry_forks_count, memory_order_relaxed);
}

#endif
