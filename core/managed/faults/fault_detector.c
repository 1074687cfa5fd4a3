/* core/managed/faults/fault_detector.c - see fault_detector.h. */
#include "core/managed/faults/fault_detector.h"
#include "core/managed/faults/observations.h"
#include "core/node/own_record.h"
#include "core/managed/record/copy_report.h"
#include "core/managed/record/space_report.h"
#include <string.h>

/* Samples are at most a second apart. After a longer gap, the whole process was paused or starved,
 * which says nothing about the application. */
#define PAUSE_NS (2 * NS_PER_S)
#define OPERATIONS_NS (8 * NS_PER_S) /* longer than one failure counts as a problem */

/* Storage errors are not inferred from timing, so they are reported even if topology.stall_ms is
 * 0. */
static uint32_t storage_faults(const struct henge_node *node) {
    const struct service_counters *services = &node->services;
    return (uint32_t)((counter_get(&services->replica.faults) & ~(uint64_t)FAULT_OPERATIONS) |
                      counter_get(&services->replica.space_faults) |
                      counter_get(&services->topology.faults) |
                      (unsaved_files_error(&services->unsaved) != 0 ? FAULT_UNSAVED_FILES : 0U));
}

static bool has_failing_operations(const struct fault_report *report, uint32_t peer_id) {
    (void)peer_id;
    return (report->flags & FAULT_OPERATIONS) != 0;
}

/* This shows an outage on every node, even if no other evidence explains it. */
static uint32_t operations_fault(struct henge_node *node, const struct fault_report *previous,
                                 uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    const struct record *self = membership_member(node->gossip->membership, 0)->record;
    if ((counter_get(&node->services.replica.faults) & FAULT_OPERATIONS) == 0) {
        detector->operations_ns = 0;
        return 0;
    }
    detector->operations_ns = detector->operations_ns != 0 ? detector->operations_ns : now_ns;
    const uint64_t due_ns =
        detector->operations_ns + OPERATIONS_NS + suppression_ns(node, self, NS_PER_S);
    return has_failing_operations(previous, 0) ||
                   (now_ns >= due_ns && !has_enough_reporters(node, self, has_failing_operations))
               ? FAULT_OPERATIONS
               : 0u;
}

static bool put_report(struct membership *membership, const char *text, bool drops_optional,
                       uint64_t now_ns) {
    struct record_fields fields;
    membership_own_fields(membership, &fields);
    if (drops_optional) {
        (void)own_record_set_pair(&fields, SPACE_REPORT_KEY, NULL);
        (void)own_record_set_pair(&fields, COPY_REPORT_KEY, NULL);
    }
    return own_record_set_pair(&fields, FAULT_REPORT_KEY, text[0] != '\0' ? text : NULL) ==
               HENGE_OK &&
           record_fields_check(&fields) == NULL &&
           membership_report_failure(membership, &fields, now_ns) == HENGE_OK;
}

static bool advertise(struct henge_node *node, const struct fault_report *report, uint64_t now_ns) {
    struct membership *membership = node->gossip->membership;
    const char *current =
        record_metadata_get(membership_member(membership, 0)->record, FAULT_REPORT_KEY);
    char text[FAULT_REPORT_BYTES];
    fault_report_write(report, text);
    return strcmp(text, current != NULL ? current : "") == 0 ||
           put_report(membership, text, false, now_ns) ||
           put_report(membership, text, true, now_ns);
}

void fault_detector_member_changed(struct henge_node *node, const struct member_change *change) {
    const struct record *record = membership_member(node->gossip->membership, change->slot)->record;
    if (change->status == HENGE_SUSPECT && change->before_status == HENGE_ALIVE &&
        node->gossip->topology != NULL) {
        node->faults.new_suspect = change->slot;
    }
    node->faults.has_reported_links |= record != NULL && fault_report_of(record).peers_count > 0;
}

void fault_detector_step(struct henge_node *node, uint64_t now_ns) {
    struct fault_detector *detector = &node->faults;
    const bool is_enabled = node->env.evidence.stall_ns != 0 && node->gossip->topology != NULL;
    const bool is_watching = is_enabled && evidence_is_watched(&node->env.evidence);
    const struct henge_view *view = view_set_current(&node->gossip->views);
    if (is_enabled && view != NULL) {
        link_table_grow(&node->env.evidence.links, &node->runtime->memory, view->slots);
    }
    zone_check_step(node, now_ns);
    const uint32_t storage = storage_faults(node);
    const bool has_report =
        (detector->report.flags | storage) != 0 || detector->report.peers_count > 0;
    /* Until the primaries know that this disk is full, their puts use up its reserve. */
    const bool is_urgent = (storage & ~detector->report.flags & FAULT_SPACE_FULL) != 0;
    if (!is_urgent &&
        ((!is_watching && !has_report && detector->due_ns == 0) ||
         now_ns < time_earlier(node->conditions.tick_ns, fault_detector_deadline(node)))) {
        return;
    }
    if (now_ns > detector->sampled_ns + PAUSE_NS && (detector->report.flags & FAULTS_HUNG) == 0) {
        detector->resumed_ns = now_ns;
    }
    detector->sampled_ns = now_ns;
    detector->due_ns = 0;
    detector->lossy_count = 0;
    const struct fault_report previous = detector->report;
    detector->report = (struct fault_report){.flags = storage};
    if (is_watching) {
        detector->report.flags |= stalls_sample(node, now_ns);
        detector->report.flags |= operations_fault(node, &previous, now_ns);
        link_report_sample(node, &detector->report, now_ns);
        silence_sample(node, &detector->report, now_ns);
    }
    node->conditions.inputs.has_unscanned_changes |= detector->is_unpublished;
    detector->is_unpublished = !advertise(node, &detector->report, now_ns);
    if (detector->is_unpublished) {
        detector->due_ns = now_ns + TOPOLOGY_POLL_NS;
    }
}
