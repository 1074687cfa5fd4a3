/* core/api/node_maintain.h - the maintenance thread, which does the work of henge_node_maintain for
 * every node of a runtime that has threads.
 *
 * It blocks on the resolver and the disk, so it is none of the runtime's roles: it is not pinned,
 * has no real-time priority, and reaches the gossip role through control calls, as an application
 * thread does. It runs no thread hooks, so it must not call the application's allocator, log or
 * clock: see struct maintainer. */
#ifndef CORE_API_NODE_MAINTAIN_H
#define CORE_API_NODE_MAINTAIN_H

#include "core/runtime/runtime_internal.h"

/* Called at the runtime's creation, once its log is set. */
void maintainer_init(struct henge_runtime *runtime);
/* Called by the thread that starts the runtime. A failure is logged. */
void maintainer_start(struct henge_runtime *runtime);
/* Waits for the thread to exit. The runtime has stopped and has answered all control calls. */
void maintainer_stop(struct henge_runtime *runtime);

#endif
