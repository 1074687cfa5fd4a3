/* core/service/node_hints.h - passes hints that a member may have failed from application threads
 * to the detector (detector_hint and detector_check_silence).
 *
 * Neither side waits. Hints that do not fit are dropped, since the periodic probes will still find
 * the failure.
 *
 * henge's services pace their hints, whereas an application may give one for each failed request.
 * Its hints therefore have a separate mailbox, so that they cannot displace those that a failover
 * depends on. Repeating a hint that is still in a mailbox writes no shared memory. */
#ifndef CORE_SERVICE_NODE_HINTS_H
#define CORE_SERVICE_NODE_HINTS_H

#include "henge/node.h"
#include "membership/detector/detector_types.h"

/* Any thread. */
void node_hint(struct henge_node *node, const char *member_name);
void node_hint_silence(struct henge_node *node, const char *member_name);
void node_hint_from_application(struct henge_node *node, const char *member_name);

/* Detector thread. Returns whether any node has new hints, and clears that flag. */
bool runtime_hints_take(struct henge_runtime *runtime, enum hint_source source);
bool runtime_has_hints(const struct henge_runtime *runtime, enum hint_source source);
/* Detector thread. Passes the node's hints to its detector. Returns whether there were any. */
bool node_hints_deliver(struct henge_node *node, enum hint_source source, uint64_t now_ns);

#endif
