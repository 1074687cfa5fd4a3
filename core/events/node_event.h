/* core/events/node_event.h - events about the node itself. Gossip thread. */
#ifndef CORE_EVENTS_NODE_EVENT_H
#define CORE_EVENTS_NODE_EVENT_H

#include "core/runtime/runtime_internal.h"

/* Publishes pending views and member events first, so that this event follows them. */
void node_event_emit(struct henge_node *node, enum henge_event_type type, enum henge_status result,
                     uint64_t now_ns);

#endif
