/* core/api/node_internal.h - what node.c and reader.c provide to the rest of core/api. */
#ifndef CORE_API_NODE_INTERNAL_H
#define CORE_API_NODE_INTERNAL_H

#include "core/runtime/runtime_internal.h"

/* A view that is still held when its node or runtime is destroyed is an application bug, but
 * another thread may be about to release it. The holder is logged after the first of these times,
 * and the process aborts after the second (runtime->destroy_wait_ns). */
#define DESTROY_LOG_NS (1 * NS_PER_S)
#define DESTROY_WAIT_NS (30 * NS_PER_S)

/* Frees a node whose halves are destroyed or whose runtime has stopped. Any thread. */
void node_free(struct henge_node *node);

/* Describes what holds a view of the node, and how to release it. Any thread. */
void node_holder_describe(const struct henge_node *node, char *text, size_t capacity);
/* Disables and logs the readers that outlive their node, so that they cannot enter a read-side
 * critical section. */
void node_readers_disable(struct henge_node *node);

#endif
