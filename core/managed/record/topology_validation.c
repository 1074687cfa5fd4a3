/* topology_validation.c - the rules that every topology record satisfies. Both the encoder and
 * the decoder check them. */
#include "henge/topology.h"
#include "ring/ring_internal.h"
#include "core/managed/record/topology_record.h"
#include <string.h>

static bool fits(const char *text, size_t capacity) {
    return text == NULL || strnlen(text, capacity) < capacity;
}

static const char *member_problem(const struct topology_record *record,
                                  const struct topology_member *member) {
    if (member->name == NULL || !member_name_fits(member->name) ||
        !fits(member->token_name, HENGE_NAME_BYTES)) {
        return "a member's name is not 1..63 bytes long";
    }
    if (!fits(member->zone, HENGE_LABEL_BYTES) || !fits(member->region, HENGE_LABEL_BYTES) ||
        !fits(member->role, HENGE_LABEL_BYTES)) {
        return "a member's zone, region or role is longer than 63 bytes";
    }
    if (member->choices_bytes > RING_CHOICES_BYTES) {
        return "a member has too many token choices";
    }
    if (member->status > TOPOLOGY_DOWN ||
        (member_is_empty(member) && member->status == TOPOLOGY_UP)) {
        return "a member's status is unknown, or it is both up and empty";
    }
    if (member->disk > TOPOLOGY_DISK_LOST_EMPTY ||
        (member->disk == TOPOLOGY_DISK_MISSING) != (member->former_disk_id != 0)) {
        return "the state of a member's disk is unknown, or contradicts its former disk";
    }
    if (member->up_epoch > record->epoch || member->status_epoch > record->epoch ||
        member->disk_epoch > record->epoch || member->missed_since > record->epoch ||
        member->synced_epoch > record->epoch) {
        return "a member refers to a future epoch";
    }
    if (record->change_epoch == 0 && member->weight != member->next_weight) {
        return "the next ring differs from the current one, but no change is in progress";
    }
    return NULL;
}

static const char *roster_problem(const struct topology_record *record) {
    uint64_t points = 0, next_points = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        const char *problem = member_problem(record, member);
        if (problem != NULL) {
            return problem;
        }
        if (i > 0 && strcmp(record->members[i - 1].name, member->name) >= 0) {
            return "the members are not in name order, or a name occurs twice";
        }
        points += (uint64_t)member->vnodes * member->weight;
        next_points += (uint64_t)member->vnodes * topology_member_weight(member, HENGE_RING_NEXT);
    }
    return points > RING_POINTS_MAX || next_points > RING_POINTS_MAX
               ? "a ring has too many virtual nodes"
               : NULL;
}

static const char *fences_problem(const struct topology_record *record) {
    const struct topology_fence *fences = record->fences;
    if (record->fences_count == 0 || fences[record->fences_count - 1].until != UINT64_MAX) {
        return "the fences do not cover every hash";
    }
    for (uint32_t i = 0; i < record->fences_count; i++) {
        if (fences[i].epoch > record->epoch || (i > 0 && fences[i - 1].until >= fences[i].until)) {
            return "a fence is out of order or refers to a future epoch";
        }
    }
    return NULL;
}

static const char *lists_problem(const struct topology_record *record) {
    for (uint32_t i = 0; i < record->queue_count; i++) {
        const struct topology_queued *queued = &record->queue[i];
        if (queued->batch > record->epoch || queued->kind > HENGE_CHANGE_PARTITION ||
            !fits(queued->name, HENGE_NAME_BYTES) || !fits(queued->new_name, HENGE_NAME_BYTES)) {
            return "a queued change is malformed";
        }
    }
    for (uint32_t i = 0; i < record->history_count; i++) {
        const struct topology_history *entry = &record->history[i];
        if (entry->epoch > record->epoch || (i > 0 && entry[-1].epoch > entry->epoch) ||
            !fits(entry->proposer, HENGE_NAME_BYTES) ||
            !fits(entry->summary, TOPOLOGY_SUMMARY_BYTES)) {
            return "a history entry is malformed or out of order";
        }
    }
    return NULL;
}

const char *topology_record_problem(const struct topology_record *record) {
    if (record->cluster_id == 0 || record->epoch == 0) {
        return "the cluster id or the epoch is 0";
    }
    if (record->rings_epoch > record->epoch || record->change_epoch > record->epoch) {
        return "the rings refer to a future epoch";
    }
    if (record->replicas == 0 || record->replicas > HENGE_ROUTE_OWNERS_MAX) {
        return "the number of replicas is not 1..8";
    }
    if (record->members_count > SLOTS_MAX || record->fences_count > TOPOLOGY_FENCES_MAX ||
        record->queue_count > TOPOLOGY_QUEUE_MAX || record->history_count > TOPOLOGY_HISTORY_MAX) {
        return "there are too many members, fences, queued changes or history entries";
    }
    const char *problem = roster_problem(record);
    problem = problem != NULL ? problem : fences_problem(record);
    problem = problem != NULL ? problem : lists_problem(record);
    problem = problem != NULL ? problem : topology_tables_problem(record);
    return problem != NULL ? problem : topology_steps_problem(record);
}
