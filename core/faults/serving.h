/* core/faults/serving.h - decides whether this node advertises that it is serving.
 *
 * It does while the application wants it to, and no watchdog has been stalled for health.stall_ms.
 * Neither of the two withdraws the other's report. Gossip thread only, which keeps working when the
 * application's threads hang. */
#ifndef CORE_FAULTS_SERVING_H
#define CORE_FAULTS_SERVING_H

#include "core/runtime/runtime_internal.h"

void serving_init(struct henge_node *node, uint64_t now_ns);
/* Implements henge_node_set_serving. */
enum henge_status serving_set(struct henge_node *node, bool is_wanted, uint64_t now_ns);
/* Call it before each step of the node, which then spreads a change. */
void serving_step(struct henge_node *node, uint64_t now_ns);

static inline uint64_t serving_deadline(const struct henge_node *node) {
    return node->serving.sample_ns;
}

#endif
