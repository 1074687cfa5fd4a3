/* core/managed/faults/fault_detector.h - turns a node's evidence (core/evidence/evidence.h) into
 * its fault report (core/managed/record/fault_report.h), and advertises that.
 *
 * It runs on the gossip thread, which keeps working when the application's threads hang. A healthy
 * node is sampled on the tick of its conditions, and so causes no additional wake-ups. */
#ifndef CORE_MANAGED_FAULTS_FAULT_DETECTOR_H
#define CORE_MANAGED_FAULTS_FAULT_DETECTOR_H

#include "core/runtime/runtime_internal.h"

/* Call it before each step of the node, which then spreads a changed report. */
void fault_detector_step(struct henge_node *node, uint64_t now_ns);

/* Takes a change of the member table. */
void fault_detector_member_changed(struct henge_node *node, const struct member_change *change);

/* Takes a REPORT_PEER_SILENT. Step the node afterwards. */
void fault_detector_peer_silent(struct henge_node *node, const struct detector_report *report,
                                uint64_t now_ns);

/* Takes a REPORT_UNEXPECTED_PING. */
void fault_detector_unexpected_ping(struct henge_node *node, const struct detector_report *report,
                                    uint64_t now_ns);

static inline uint64_t fault_detector_deadline(const struct henge_node *node) {
    return node->faults.due_ns != 0 ? node->faults.due_ns : TIME_NEVER;
}

#endif
