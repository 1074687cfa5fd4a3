/* core/health/serving.h - decides whether this node advertises that it is serving.
 *
 * It does unless the application has withdrawn it, a health check has failed or expired, a watchdog
 * has been stalled for health.stall_ms, or it is about to restart. None of these overrides another.
 * Gossip thread only, which keeps working when the application's threads hang. */
#ifndef CORE_HEALTH_SERVING_H
#define CORE_HEALTH_SERVING_H

#include "core/runtime/runtime_internal.h"

void serving_init(struct henge_node *node, uint64_t now_ns);
/* Implements henge_node_set_serving. */
enum henge_status serving_set(struct henge_node *node, bool is_wanted, uint64_t now_ns);
/* Implements henge_node_prepare_restart, and returns its result. The caller waits until
 * *deadline_ns, which this brings forward to when all members will have the update. */
enum henge_status serving_prepare_restart(struct henge_node *node, uint64_t *deadline_ns,
                                          uint64_t now_ns);
/* Implements henge_node_report_check. */
enum henge_status serving_report_check(struct henge_node *node, bool has_passed, uint32_t ttl_ms,
                                       uint64_t now_ns);
/* Call it before each step of the node, which then spreads a change. */
void serving_step(struct henge_node *node, uint64_t now_ns);

static inline uint64_t serving_deadline(const struct henge_node *node) {
    return time_earlier(node->serving.sample_ns, node->serving.check_expiry_ns);
}

#endif
