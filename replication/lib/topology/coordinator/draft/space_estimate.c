/* replication/lib/topology/coordinator/draft/space_estimate.c - see space_estimate.h. */
#include "replication/lib/topology/coordinator/draft/space_estimate.h"
#include "core/managed/record/space_report.h"
#include "replication/lib/topology/coordinator/rings/table_rows.h"

static bool report_of(const struct draft *draft, const struct topology_member *member,
                      struct space_report *report_out) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    return peer_is_live(peer) && space_report_read(peer->gossip.space, report_out);
}

double space_data_bytes(const struct draft *draft) {
    const struct topology_record *record = &draft->record;
    double stored = 0;
    uint32_t owners = 0, weight = 0, reported_weight = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        struct space_report report;
        owners += member->weight != 0;
        weight += member->weight;
        if (member->weight != 0 && !member_is_empty(member) && report_of(draft, member, &report)) {
            stored += (double)report.stored_bytes;
            reported_weight += member->weight;
        }
    }
    return reported_weight == 0 ? 0
                                : stored * weight / reported_weight /
                                      (owners < record->replicas ? owners : record->replicas);
}

uint32_t space_allowance(const struct draft *draft, const struct topology_member *member,
                         enum space_check check, double total_bytes) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    struct space_report report;
    if (member->next_weight == 0 || !report_of(draft, member, &report)) {
        return SPACE_WHOLE;
    }
    if (check == SPACE_RUNNING) {
        const bool has_arrived =
            draft_keeps_change(draft) && peer->report.arrived_epoch == draft->record.change_epoch;
        return (peer->faults.flags & FAULT_SPACE_SHORT) != 0 && !has_arrived ? 0 : SPACE_WHOLE;
    }
    const double spare = (double)report.spare_bytes, stored = (double)report.stored_bytes;
    /* What a joiner stores is either left over or preallocated, so it can be reused. */
    const double bytes = spare + (member->weight == 0 ? stored : 0) -
                         (check == SPACE_AUTOMATIC ? (spare + stored) / 10 : 0);
    return bytes >= total_bytes ? SPACE_WHOLE
           : bytes > 0          ? (uint32_t)(bytes / total_bytes * SPACE_WHOLE)
                                : 0;
}

bool space_find_overfilled(const struct draft *draft, const struct topology_table *target,
                           enum space_check check, const struct topology_member **member_out) {
    const struct topology_record *record = &draft->record;
    const struct topology_table *current = &record->tables[HENGE_RING_CURRENT];
    const double total_bytes = space_data_bytes(draft);
    *member_out = NULL;
    if (total_bytes <= 0) {
        return true;
    }
    struct memory *memory = draft->situation->survey->memory;
    const size_t bytes = (UINT16_MAX + 1) * sizeof(uint32_t);
    uint32_t *gains = memory_alloc_zeroed(memory, bytes, HENGE_MEMORY_RING); /* by table_id */
    if (gains == NULL) {
        return false;
    }
    FOR_EACH_DIFFERENCE(partition, current, target) {
        const uint16_t *before = table_row(current, partition, target->partitions);
        const uint16_t *after = table_row(target, partition, target->partitions);
        for (uint32_t rank = 0; rank < target->width; rank++) {
            bool is_new = true;
            for (uint32_t i = 0; i < current->width; i++) {
                is_new &= before[i] != after[rank];
            }
            gains[after[rank]] += is_new ? SPACE_WHOLE / target->partitions : 0;
        }
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (gains[member->table_id] > space_allowance(draft, member, check, total_bytes)) {
            *member_out = member;
        }
    }
    memory_release(memory, gains, bytes, HENGE_MEMORY_RING);
    return true;
}
