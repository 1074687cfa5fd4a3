/* core/runtime/node_hints.h - passes hints that a member may have failed from application threads
 * to the detector (detector_hint and detector_check_silence).
 *
 * Neither side waits. Hints that do not fit are dropped, since the periodic probes will still find
 * the failure. */
#ifndef CORE_RUNTIME_NODE_HINTS_H
#define CORE_RUNTIME_NODE_HINTS_H

#include "core/runtime/runtime_internal.h"

/* Any thread. */
void node_hint(struct henge_node *node, const char *member_name);
void node_hint_silence(struct henge_node *node, const char *member_name);

/* Detector thread. Returns whether any node has new hints, and clears that flag. */
bool runtime_hints_take(struct henge_runtime *runtime);
bool runtime_has_hints(const struct henge_runtime *runtime);
/* Detector thread. Passes the node's hints to its detector. Returns whether there were any. */
bool node_hints_deliver(struct henge_node *node, uint64_t now_ns);

#endif
