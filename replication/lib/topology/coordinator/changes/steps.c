/* replication/lib/topology/coordinator/changes/steps.c - carries out a change of partitions in
 * small steps.
 *
 * The next weights are the goal, from which assignment.c derives a target table. Each step
 * publishes a next table that moves a few partitions toward it, and is fenced, fetched and switched
 * like any change. One epoch ends a step and publishes the following one.
 *
 * Invariant: a partition switches only if all of its new owners have arrived in this step. The
 * others keep their owners, which is an abort of their move.
 *
 * A move is dropped and retried later if it would cost a partition its quorum, or if its receiver
 * is out of space, so neither suspends the change. A change runs as a single step if it converts a
 * ring, if the cluster has fewer owners than replicas, or if it involves more than 1,023 members.
 * If a member without steps appears during a change, the next step takes all remaining moves.
 * Should it coordinate before that, it ignores a pause, and completes any drain but ends a join
 * early, even in an abort. The next change then evens out the load. */
#include "replication/lib/topology/coordinator/changes/steps.h"
#include "core/managed/record/change_phase.h"
#include "core/managed/record/quorum.h"
#include "replication/lib/mutant.h"
#include "replication/lib/topology/coordinator/changes/step_choice.h"
#include "replication/lib/topology/coordinator/changes/switching.h"
#include "replication/lib/topology/coordinator/draft/assignment.h"

/* Returns true if any member is in transit. */
static bool begin_transits(struct topology_record *record) {
    bool has_transits = false;
    for (uint32_t i = 0; i < record->members_count; i++) {
        member_change_role(&record->members[i], ROLE_BEGIN_STEPS, 0);
        has_transits |= record->members[i].transit != TRANSIT_NONE;
    }
    return has_transits;
}

static uint32_t in_copy_units(uint32_t partitions, const struct topology_table *table) {
    return partitions * (TOPOLOGY_COPY_UNITS / table->partitions);
}

/* --- The step in progress --- */

static void observe_receivers(const struct step_rows *rows, struct step_state *state) {
    const struct draft *draft = rows->draft;
    const struct topology_record *record = &draft->record;
    struct watches *watches = draft->situation->watches;
    const uint64_t now_ns = draft->situation->now_ns;
    if (step_clock_follow(&watches->step_clock, record->steps.epoch, record->change_epoch,
                          now_ns)) {
        for (uint32_t i = 0; i < watches->count; i++) {
            watches->all[i].pace = (struct pace){0};
        }
    }
    /* Arrivals extend the deadline, so they are observed first. */
    for (int has_arrived = 1; has_arrived >= 0; has_arrived--) {
        for (uint32_t i = 0; i < record->members_count; i++) {
            const struct party *party = &rows->parties[i];
            if (party->gains == 0 || party->has_arrived != has_arrived) {
                continue;
            }
            struct pace *pace = &party->watch->pace;
            pace_observe(pace, &watches->step_clock,
                         (double)party->gains / record->tables[HENGE_RING_NEXT].partitions,
                         record->members[i].run, party->has_arrived, now_ns);
            /* One that has restarted has begun again, and would double the step. */
            state->is_running |=
                !party->has_arrived && !party->is_blocked && pace->run == record->members[i].run;
        }
    }
    state->is_running &= !draft_is_due(draft, step_clock_deadline_ns(&watches->step_clock));
}

static bool open_step(struct step_rows *rows, const struct draft *draft) {
    if (!step_rows_open(rows, draft, false)) {
        return false;
    }
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        struct party *party = &rows->parties[i];
        party->has_arrived = !stages_awaits(draft, &draft->record.members[i]);
    }
    return true;
}

bool steps_examine(const struct draft *draft, struct step_state *state_out) {
    const struct topology_table *tables = draft->record.tables;
    struct step_rows rows;
    *state_out = (struct step_state){0};
    if (!open_step(&rows, draft)) {
        return false;
    }
    FOR_EACH_DIFFERENCE(partition, &tables[HENGE_RING_CURRENT], &tables[HENGE_RING_NEXT]) {
        const struct row_move move = step_rows_move(&rows, &tables[HENGE_RING_NEXT], partition);
        const enum row_outlook outlook = step_rows_outlook(&rows, &move);
        const bool lacks_sources =
            outlook != ROW_READY &&
            quorum_evaluate(&draft->record, rows.running, move.owners).loss != LOSS_NONE;
        for (uint32_t i = 0; i < move.gainers.count; i++) {
            const uint16_t index = move.gainers.indexes[i];
            rows.parties[index].gains++;
            rows.parties[index].is_blocked |= lacks_sources || rows.voting[index] != OWNER_SERVING;
        }
        state_out->has_moves = true;
        state_out->is_blocked |= outlook != ROW_READY;
        state_out->is_harmful |= outlook == ROW_HARMFUL;
    }
    observe_receivers(&rows, state_out);
    step_rows_close(&rows);
    return true;
}

/* --- Switching --- */

static bool has_arrived(const struct step_rows *rows, const struct row_move *move) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < move->gainers.count; i++) {
        count += rows->parties[move->gainers.indexes[i]].has_arrived;
    }
    return count == move->gainers.count || MUTANT(STRAGGLERS_SWITCH);
}

static void credit_receivers(struct draft *draft, const struct step_rows *rows) {
    struct topology_record *record = &draft->record;
    for (uint32_t i = 0; i < record->members_count; i++) {
        struct topology_member *member = &record->members[i];
        if (rows->parties[i].gains == 0) {
            continue;
        }
        const struct peer *peer = survey_find(draft->situation->survey, member->name);
        record->steps.copied_bytes += peer != NULL ? peer->report.gained_bytes : 0;
        record->steps.copied +=
            in_copy_units(rows->parties[i].gains, &record->tables[HENGE_RING_NEXT]);
        member_change_role(member, ROLE_SWITCH_STEP, 0);
    }
}

bool steps_switch(struct draft *draft, struct step_result *result_out) {
    struct topology_record *record = &draft->record;
    struct topology_table *tables = record->tables;
    const struct topology_table *next = &tables[HENGE_RING_NEXT];
    const struct topology_table *switched = step_table_copy(draft, HENGE_RING_CURRENT, next);
    struct step_rows rows;
    if (switched == NULL || !open_step(&rows, draft)) {
        return false;
    }
    *result_out = (struct step_result){.is_last = record->steps.remaining == 0};
    FOR_EACH_DIFFERENCE(partition, &tables[HENGE_RING_CURRENT], next) {
        const struct row_move move = step_rows_move(&rows, next, partition);
        if (!has_arrived(&rows, &move)) {
            result_out->is_last = false;
            continue;
        }
        for (uint32_t i = 0; i < move.gainers.count; i++) {
            rows.parties[move.gainers.indexes[i]].gains++;
        }
        row_copy(switched, partition, table_row(next, partition, next->partitions));
        result_out->has_switched = true;
    }
    (void)begin_transits(record); /* a coordinator without steps may have amended it */
    credit_receivers(draft, &rows);
    step_rows_close(&rows);
    tables[HENGE_RING_CURRENT] = tables[HENGE_RING_NEXT] = *switched;
    record->change_epoch = 0;
    return true;
}

/* --- Publishing --- */

/* A member's change ends as soon as its own partitions have moved, because in a large cluster the
 * next change may begin before the others have ended. */
static void end_transits(struct draft *draft, const struct step_rows *rows) {
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        struct topology_member *member = &draft->record.members[i];
        const struct party *party = &rows->parties[i];
        if (member->transit != TRANSIT_NONE &&
            (member->next_weight < member->weight ? party->losses : party->gains) == 0) {
            stages_switch_member(draft, member);
        }
    }
}

void steps_supersede_request(struct topology_record *record) {
    for (uint32_t i = 0; record->steps.is_requested && i < record->members_count; i++) {
        if (member_is_changing(&record->members[i])) {
            record->steps.is_uneven = record->steps.is_requested = false;
        }
    }
}

enum henge_status steps_publish(struct draft *draft, struct step_choice *choice_out) {
    struct topology_record *record = &draft->record;
    struct topology_table target;
    struct step_rows rows;
    *choice_out = (struct step_choice){0};
    draft->has_moved = false;
    steps_supersede_request(record);
    const bool is_requested = record->steps.is_requested;
    if (!begin_transits(record) && record->steps.copied == 0 && !record->steps.is_uneven) {
        record->steps = (struct topology_steps){0};
        record->change_epoch = 0;
        return HENGE_OK;
    }
    const enum henge_status status = assignment_target(draft, &target);
    if (status != HENGE_OK || !step_rows_open(&rows, draft, true)) {
        return status != HENGE_OK ? status : HENGE_NO_MEMORY;
    }
    const bool has_memory = step_choose(&rows, &target, choice_out);
    if (has_memory && !choice_out->is_at_target && !choice_out->is_postponed) {
        end_transits(draft, &rows);
    }
    step_rows_close(&rows);
    if (!has_memory) {
        return HENGE_NO_MEMORY;
    }
    record->tables[HENGE_RING_NEXT] = *choice_out->table;
    record->change_epoch = record->rings_epoch = record->epoch;
    if (!change_runs_in_steps(record)) {
        record->steps = (struct topology_steps){.epoch = record->epoch,
                                                .begun_ms = draft->situation->wall_ms,
                                                .is_uneven = record->steps.is_uneven,
                                                .is_requested = is_requested};
    }
    record->steps.remaining = in_copy_units(choice_out->remaining, &target);
    if (choice_out->is_at_target || choice_out->is_postponed) {
        stages_end(draft);
        record->steps.is_uneven = choice_out->is_postponed;
        record->steps.is_requested = choice_out->is_postponed && is_requested;
    }
    return HENGE_OK;
}
