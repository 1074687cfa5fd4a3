/* replication/lib/topology/coordinator/changes/stages.c - the stages of a change that moves data.
 *
 * Publishing the next ring makes quorums joint and starts the fetches. Once every member that gains
 * ranges has reported their arrival, the next ring becomes the current one. Reports name the epoch
 * of publication, so amending or aborting a change discards all progress. With partitions, steps.c
 * therefore takes a change through these stages in small parts. */
#include "replication/lib/topology/coordinator/changes/stages.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/mutant.h"
#include "replication/lib/topology/coordinator/changes/next_ring.h"
#include "replication/lib/topology/coordinator/changes/step_choice.h"
#include "replication/lib/topology/coordinator/changes/steps.h"
#include "replication/lib/topology/coordinator/changes/switching.h"
#include "replication/lib/topology/coordinator/checks/step_support.h"
#include "replication/lib/topology/coordinator/draft/assignment.h"
#include "replication/lib/topology/coordinator/draft/batch.h"
#include "replication/lib/topology/coordinator/rings/table_rows.h"
#include <string.h>

enum henge_status stages_publish(struct draft *draft) {
    struct step_choice choice;
    if (!draft->has_moved) {
        return HENGE_OK;
    }
    steps_supersede_request(&draft->record);
    if (steps_are_used(draft)) {
        return steps_publish(draft, &choice);
    }
    draft->has_moved = false;
    draft->record.change_epoch = draft_has_change(draft) ? draft->record.epoch : 0;
    return HENGE_OK;
}

bool stages_switch(struct draft *draft) {
    struct topology_record *record = &draft->record;
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (stages_awaits(draft, &record->members[i]) && !MUTANT(SWITCHES_BEFORE_ARRIVAL)) {
            return false;
        }
    }
    stages_end(draft);
    return true;
}

static void drop_first_batch(struct draft *draft) {
    struct topology_record *record = &draft->record;
    uint32_t count = 0;
    for (; count < record->queue_count && record->queue[count].batch == record->queue[0].batch;
         count++) {
        draft_note(draft, "abort", queued_label(&record->queue[count]));
    }
    record->queue_count -= count;
    memmove(record->queue, record->queue + count, record->queue_count * sizeof(*record->queue));
}

/* Gives a member its former weight back. If steps have already moved partitions, further ones move
 * them back, except to a member that is down. */
static void revert(struct draft *draft, struct topology_member *member) {
    const bool is_joiner = member_is_joining(member) || member->is_withdrawn;
    const bool keeps_partitions =
        !is_joiner && (member->weight == member->next_weight || member->status == TOPOLOGY_DOWN);
    member_change_role(member, is_joiner && member->run != 0 ? ROLE_EVICT : ROLE_ADMIT,
                       is_joiner ? 0 : member->weight);
    if (draft->record.steps.copied == 0 || keeps_partitions) {
        member_change_role(member, ROLE_SWITCH, 0);
    }
    draft_note(draft, "abort", member->name);
}

/* Ends the aborted change, unless some member has partitions to give or get back. */
static enum henge_status end_aborted(struct draft *draft) {
    struct topology_record *record = &draft->record;
    for (uint32_t i = 0; i < record->members_count; i++) {
        draft->has_moved |= member_is_changing(&record->members[i]);
    }
    if (draft->has_moved && moves_spare_owners(record) < 0) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "the change cannot be aborted, because too few members would remain "
                            "for %u replicas",
                            record->replicas);
    }
    if (!draft_has_notes(draft)) {
        draft_note(draft, "abort", NULL);
    }
    record->change_epoch = 0;
    if (!draft->has_moved) {
        record->steps = (struct topology_steps){.is_uneven = record->steps.is_uneven};
    }
    return stages_publish(draft);
}

/* Returns true if the change only undoes joins that were aborted before. */
static bool is_undoing_joins(const struct topology_record *record) {
    bool has_joiners = false;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (member->is_withdrawn && member_is_excluded(member)) {
            has_joiners = true;
        } else if (member->weight != member->next_weight || member_is_joining(member)) {
            return false;
        }
    }
    return has_joiners;
}

/* An automatic rebalance completes joins that have ended. Success would say that their members can
 * go. */
static bool can_be_undone(const struct topology_record *record) {
    bool is_undoable = !record->steps.is_uneven;
    for (uint32_t i = 0; i < record->members_count; i++) {
        is_undoable |= member_is_changing(&record->members[i]);
    }
    return change_is_in_progress(record) && is_undoable;
}

enum henge_status stages_abort(struct draft *draft) {
    struct topology_record *record = &draft->record;
    /* The partitions that a requested rebalance has moved stay with their new owners. */
    if (record->steps.is_requested) {
        record->steps = (struct topology_steps){0};
        draft_note(draft, "rebalance aborted", NULL);
        return end_aborted(draft);
    }
    if (!can_be_undone(record) && record->queue_count > 0) {
        drop_first_batch(draft);
        return HENGE_OK;
    }
    if (!can_be_undone(record)) {
        return draft_refuse(draft, HENGE_REFUSED, "%s",
                            change_is_in_progress(record)
                                ? "only a rebalance is in progress, which `pause` can stop"
                                : "there is no change in progress to abort");
    }
    if (topology_record_is_converting(record) && record->hash_id != 0) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "the conversion cannot be aborted, because the application's key hash "
                            "needs partitions; keep the members running until it completes");
    }
    record->steps.is_paused = false;
    /* A caller that repeats its request after each timeout must not keep restarting the step. */
    if (is_undoing_joins(record)) {
        draft_note(draft, "abort", NULL);
        return HENGE_OK;
    }
    /* An automatic change must not restart. asked_weight prevents that for drains and weights, an
     * exclusion for joins, and a hold for members that were being taken out. */
    bool must_hold = false;
    for (uint32_t i = 0; i < record->members_count; i++) {
        struct topology_member *member = &record->members[i];
        if (member_is_changing(member)) {
            must_hold |= member_role(member) == TOPOLOGY_ROLE_LEAVING &&
                         member->status == TOPOLOGY_DOWN && !member->is_withdrawn;
            revert(draft, member);
        }
    }
    if (topology_record_is_converting(record)) {
        assignment_revert(draft);
        draft_note(draft, "abort", "partition");
    }
    if (must_hold && !record->is_held) {
        record->is_held = true;
        draft_note(draft, "hold", NULL);
    }
    return end_aborted(draft);
}

/* A step that stayed published would keep its joint quorums, which a failure could make harmful. */
void stages_pause(struct draft *draft) {
    struct topology_record *record = &draft->record;
    struct topology_table *tables = record->tables;
    record->is_held = true;
    draft_note(draft, change_runs_in_steps(record) ? "pause" : "hold", NULL);
    if (change_phase_of(record) != PHASE_STEPPING) {
        return;
    }
    /* Otherwise the empty step could count as the last one. */
    FOR_EACH_DIFFERENCE(partition, &tables[HENGE_RING_CURRENT], &tables[HENGE_RING_NEXT]) {
        record->steps.remaining += TOPOLOGY_COPY_UNITS / tables[HENGE_RING_NEXT].partitions;
    }
    tables[HENGE_RING_NEXT] = tables[HENGE_RING_CURRENT];
    record->change_epoch = record->rings_epoch = record->epoch;
    record->steps.is_paused = true;
}

bool stages_is_stalled(const struct draft *draft) {
    const struct topology_record *record = &draft->record;
    for (uint32_t i = 0; i < record->members_count && change_has_next_ring(record); i++) {
        if (record->members[i].status == TOPOLOGY_DOWN &&
            stages_awaits(draft, &record->members[i])) {
            return true;
        }
    }
    return false;
}

/* Waiting is pointless if the batch removes a member that the change waits for, or if it redirects
 * a join or a removal that is in progress. */
static bool interferes(const struct draft *draft, const struct topology_queued *change) {
    const struct topology_member *member = topology_record_find(&draft->record, change->name);
    if (member != NULL && stages_awaits(draft, member)) {
        return true;
    }
    if (change->kind != HENGE_CHANGE_REPLACE) {
        return false;
    }
    const struct topology_member *joiner = topology_record_find(&draft->record, change->new_name);
    return (member != NULL && member->weight != 0 && member->next_weight == 0) ||
           (joiner != NULL && member_is_joining(joiner));
}

bool stages_is_preempted(const struct draft *draft, struct batch batch) {
    bool is_urgent = false;
    if (change_phase_of(&draft->record) == PHASE_PAUSED) {
        return false;
    }
    for (uint32_t i = 0; i < batch.count; i++) {
        const struct topology_queued *change = &batch.all[i];
        /* Without a spare owner, the member that has stalled the change cannot be taken out. */
        is_urgent |= change->kind == HENGE_CHANGE_JOIN && moves_need_a_joiner(&draft->record);
        if (change->kind == HENGE_CHANGE_OUT || change->kind == HENGE_CHANGE_REPLACE) {
            is_urgent = true;
            if (change_has_next_ring(&draft->record) && interferes(draft, change)) {
                return true;
            }
        }
    }
    return is_urgent && (!change_has_next_ring(&draft->record) || stages_is_stalled(draft));
}
