/* core/roles/node_lifecycle.h - creates and destroys a node's gossip and detector state machines,
 * and connects their callbacks to the runtime. Gossip thread, unless noted otherwise. */
#ifndef CORE_ROLES_NODE_LIFECYCLE_H
#define CORE_ROLES_NODE_LIFECYCLE_H

#include "core/runtime/runtime_internal.h"

enum henge_status node_begin(struct henge_node *node, uint64_t now_ns);
/* Any thread may call this once the runtime has stopped. */
void node_finish(struct henge_node *node);

#endif
