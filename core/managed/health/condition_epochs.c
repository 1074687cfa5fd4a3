/* core/managed/health/condition_epochs.c - see condition_epochs.h. */
#include "core/managed/health/condition_epochs.h"
#include "core/diagnostics/condition_text.h"
#include "core/managed/views/view_topology.h"
#include "core/managed/record/change_phase.h"
#include "core/runtime/runtime_internal.h"
#include <inttypes.h>

/* A persistent mismatch is observed again well within this interval. */
#define MISMATCH_RECENT_NS (60 * NS_PER_S)
#define UNSYNCED_NS (10 * NS_PER_S)

static const struct topology_diagnosis *diagnosis_of(const struct henge_node *node) {
    return membership_topology_diagnosis(node->gossip->membership);
}

/* --- Inputs --- */

static void roster_count(struct topology_counters *counters, const struct topology_record *record) {
    uint64_t members = 0, down = 0, catching_up = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (member->weight > 0 || member->next_weight > 0) {
            members++;
            down += member->status == TOPOLOGY_DOWN && member->weight > 0;
            catching_up += member->status == TOPOLOGY_CATCHING_UP;
        }
    }
    counter_set(&counters->members, members);
    counter_set(&counters->down, down);
    counter_set(&counters->catching_up, catching_up);
    counter_set(&counters->changes, record->queue_count + change_is_in_progress(record));
    counter_set(&counters->is_held, record->is_held);
}

void epoch_inputs_sample(struct henge_node *node, uint64_t now_ns) {
    struct condition_inputs *inputs = &node->conditions.inputs;
    if (node->gossip->topology == NULL) {
        return;
    }
    const struct topology_record *record = &node->gossip->topology->record;
    const uint64_t unsynced_epoch = counter_get(&node->services.topology.unsynced_epoch);
    if (unsynced_epoch != inputs->unsynced_epoch || unsynced_epoch > inputs->epoch) {
        inputs->unsynced_epoch = unsynced_epoch;
        inputs->unsynced_since_ns = now_ns;
    }
    if (record->epoch != inputs->epoch) {
        inputs->epoch = record->epoch;
        inputs->has_unscanned_changes = true; /* the owners may have changed */
        roster_count(&node->services.topology, record);
        node->conditions.report.conditions.is_current = false; /* their causes name members */
    }
}

/* --- Records that do not belong together --- */

static bool is_recent(uint64_t count, uint64_t seen_ns, uint64_t now_ns) {
    return count > 0 && now_ns < seen_ns + MISMATCH_RECENT_NS;
}

bool foreign_topology_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct topology_diagnosis *diagnosis = diagnosis_of(node);
    return diagnosis->is_outsider &&
           is_recent(diagnosis->foreign_count, diagnosis->foreign_ns, now_ns);
}

void foreign_topology_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s holds the topology of a different cluster than its peers do",
                    node->config.name);
    CONDITION_REMEDY(out,
                     "check its data_dir, seeds and topology.store; in a restore, stop it and run "
                     "'henge topology import' for it; otherwise, to add it to this cluster, "
                     "restart it with an empty data_dir");
}

static bool has_epoch_conflict(const struct henge_node *node, uint64_t now_ns) {
    const struct topology_diagnosis *diagnosis = diagnosis_of(node);
    return is_recent(diagnosis->conflict_count, diagnosis->conflict_ns, now_ns);
}

bool topology_conflict_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct topology_diagnosis *diagnosis = diagnosis_of(node);
    return has_epoch_conflict(node, now_ns) ||
           (is_recent(diagnosis->foreign_count, diagnosis->foreign_ns, now_ns) &&
            !diagnosis->is_outsider &&
            node->conditions.mailboxes[CONDITION_FOREIGN_TOPOLOGY].taken == NULL);
}

void topology_conflict_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct topology_diagnosis *diagnosis = diagnosis_of(node);
    if (diagnosis->conflict_count > 0 && diagnosis->conflict_ns >= diagnosis->foreign_ns) {
        CONDITION_CAUSE(out,
                        "members hold different records for epoch %" PRIu64
                        ", so keys may have two primaries",
                        diagnosis->conflict_epoch);
        CONDITION_REMEDY(out,
                         "back up every member, give all coordinators the same topology.store, "
                         "then run 'henge topology recover', which keeps only one of the records");
    } else {
        CONDITION_CAUSE(out,
                        "within the last minute, a member held the topology of another cluster "
                        "(%016" PRIx64 ")",
                        diagnosis->foreign_cluster_id);
        CONDITION_REMEDY(out, "check the data_dir and seeds of the member that reports "
                              "foreign_topology");
    }
}

/* --- This node lags behind its own view --- */

bool epoch_not_synced_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct condition_inputs *inputs = &node->conditions.inputs;
    return inputs->unsynced_epoch != 0 && inputs->unsynced_epoch <= inputs->epoch &&
           now_ns >= inputs->unsynced_since_ns + UNSYNCED_NS;
}

void epoch_not_synced_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const bool has_save_failed = counter_get(&node->services.topology.has_save_failed) != 0;
    CONDITION_CAUSE(out,
                    "%s %s epoch %" PRIu64
                    ", so it rejects requests for the keys that have changed since its last one",
                    node->config.name,
                    has_save_failed ? "cannot save" : "has not finished adopting",
                    node->conditions.inputs.epoch);
    CONDITION_REMEDY(out, "%s",
                     has_save_failed
                         ? "make its data_dir writable, or free some space; the log has the error"
                         : "check that the disk responds, that the application calls "
                           "henge_topology_poll, and that no reader holds an old view");
}
