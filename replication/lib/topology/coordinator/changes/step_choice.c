/* replication/lib/topology/coordinator/changes/step_choice.c - see step_choice.h. */
#include "replication/lib/topology/coordinator/changes/step_choice.h"
#include "base/hash.h"
#include "replication/lib/topology/coordinator/checks/step_support.h"
#include "replication/lib/topology/coordinator/draft/assignment.h"

enum { STAND_IN_ATTEMPTS = 16 };

struct chooser {
    struct step_rows *rows;
    const struct topology_record *record;
    const struct topology_table *current, *target;
    struct step_choice *choice;
};

static void describe_parties(const struct chooser *chooser) {
    const struct draft *draft = chooser->rows->draft;
    const struct topology_record *record = chooser->record;
    /* A coordinator without steps would end a join after the step that it finds. */
    const bool must_hurry = !steps_are_understood(draft);
    const uint32_t partitions = chooser->target->partitions;
    double weights = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        weights += record->members[i].next_weight;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        const struct peer *peer = survey_find(draft->situation->survey, member->name);
        struct party *party = &chooser->rows->parties[i];
        const double quota =
            partitions * pace_quota(party->watch != NULL ? &party->watch->pace : NULL,
                                    record->replicas * member->next_weight / weights);
        const bool is_unlimited =
            must_hurry || quota >= partitions || (peer != NULL && peer->report.has_no_data);
        party->quota = is_unlimited ? partitions : (uint32_t)quota + 1;
        party->may_stand_in = member->transit == TRANSIT_NONE && member->next_weight != 0 &&
                              party->can_receive && !party->is_full &&
                              !assignment_is_low_on_space(draft, member);
    }
}

static void count_moves(const struct chooser *chooser) {
    struct party *parties = chooser->rows->parties;
    FOR_EACH_DIFFERENCE(partition, chooser->current, chooser->target) {
        const struct row_move move = step_rows_move(chooser->rows, chooser->target, partition);
        chooser->choice->is_at_target = false;
        chooser->choice->remaining += move.gainers.count;
        for (uint32_t i = 0; i < move.gainers.count; i++) {
            parties[move.gainers.indexes[i]].gains++;
        }
        for (uint32_t i = 0; i < chooser->target->width; i++) {
            const uint16_t owner = move.owners[HENGE_RING_CURRENT].indexes[i];
            parties[owner].losses +=
                owner_list_find(&move.owners[HENGE_RING_NEXT], owner) == chooser->target->width;
        }
    }
}

/* Returns the owner from which a receiver will copy the values, as member/fetches.c ranks them. It
 * only compares its copy with the others. */
static struct party *source_of(const struct chooser *chooser, const struct row_move *move,
                               uint16_t receiver) {
    const struct topology_member *members = chooser->record->members;
    const struct owner_list *owners = &move->owners[HENGE_RING_CURRENT];
    uint32_t best = 0, best_rank = UINT32_MAX;
    for (uint32_t i = 0; i < owners->count; i++) {
        const struct topology_member *owner = &members[owners->indexes[i]];
        const uint32_t rank =
            2u * owner->status + (strcmp(owner->zone, members[receiver].zone) != 0);
        best = rank < best_rank ? owners->indexes[i] : best;
        best_rank = rank < best_rank ? rank : best_rank;
    }
    return &chooser->rows->parties[best];
}

/* Adds the move to the step, unless a receiver or its source has enough to do, or the outlook is
 * worse. A source sends no faster than a receiver copies, so the same quota applies to it. */
static bool take(const struct chooser *chooser, uint32_t partition, const struct row_move *move,
                 enum row_outlook worst) {
    struct party *parties = chooser->rows->parties;
    for (uint32_t i = 0; i < move->gainers.count; i++) {
        const uint16_t index = move->gainers.indexes[i];
        if (parties[index].taken >= parties[index].quota ||
            source_of(chooser, move, index)->served >= parties[index].quota) {
            return false;
        }
    }
    if (step_rows_outlook(chooser->rows, move) > worst) {
        return false;
    }
    for (uint32_t i = 0; i < move->gainers.count; i++) {
        struct party *party = &parties[move->gainers.indexes[i]];
        party->taken++;
        source_of(chooser, move, move->gainers.indexes[i])->served++;
        chooser->choice->has_new_receiver |= party->watch == NULL || !party->watch->is_gainer;
    }
    uint16_t *row = table_row(chooser->choice->table, partition, chooser->target->partitions);
    for (uint32_t i = 0; i < chooser->target->width; i++) {
        row[i] = chooser->record->members[move->owners[HENGE_RING_NEXT].indexes[i]].table_id;
    }
    chooser->choice->has_moves = true;
    return true;
}

/* Takes either the moves that copy data, or those that only reorder owners. */
static void take_moves(const struct chooser *chooser, bool copies) {
    FOR_EACH_DIFFERENCE(partition, chooser->current, chooser->target) {
        const struct row_move move = step_rows_move(chooser->rows, chooser->target, partition);
        if ((move.gainers.count > 0) == copies && take(chooser, partition, &move, ROW_READY)) {
            chooser->choice->remaining -= move.gainers.count;
        }
    }
}

/* Returns true if the move involves a member that is down or a receiver that is full, and no
 * member's change depends on it. */
static bool may_postpone(const struct chooser *chooser, const struct row_move *move) {
    bool has_absent = false;
    for (int which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
        const struct owner_list *other = &move->owners[which == HENGE_RING_CURRENT];
        for (uint32_t i = 0; i < move->owners[which].count; i++) {
            const uint16_t index = move->owners[which].indexes[i];
            if (chooser->record->members[index].transit != TRANSIT_NONE &&
                owner_list_find(other, index) == other->count) {
                return false;
            }
            has_absent |= chooser->rows->voting[index] == OWNER_ABSENT;
        }
    }
    bool has_full = false;
    for (uint32_t i = 0; i < move->gainers.count; i++) {
        has_full |= chooser->rows->parties[move->gainers.indexes[i]].is_full;
    }
    return has_absent || has_full;
}

static void take_blocked_moves(const struct chooser *chooser) {
    const bool has_copies = chooser->choice->remaining > 0;
    chooser->choice->is_postponed = !chooser->choice->is_at_target;
    FOR_EACH_DIFFERENCE(partition, chooser->current, chooser->target) {
        const struct row_move move = step_rows_move(chooser->rows, chooser->target, partition);
        if ((has_copies && move.gainers.count == 0) || may_postpone(chooser, &move)) {
            continue;
        }
        chooser->choice->is_postponed = false;
        if (take(chooser, partition, &move, ROW_BLOCKED)) {
            chooser->choice->remaining -= move.gainers.count;
        }
    }
}

/* --- Repairs and detours ---
 *
 * The target gives most of a failed member's partitions to a joiner if there is one, but that would
 * take as long as the join. It may also give some to a member that is down. So established members
 * stand in for those, and later steps move the partitions on. */

/* Returns true if the member can take that place without reducing the number of zones. */
static bool fits(const struct chooser *chooser, const struct owner_list *owners, uint32_t place,
                 uint32_t index) {
    const struct topology_member *members = chooser->record->members;
    const bool keeps_zone = strcmp(members[index].zone, members[owners->indexes[place]].zone) == 0;
    for (uint32_t i = 0; i < owners->count; i++) {
        if (owners->indexes[i] == index ||
            (!keeps_zone && strcmp(members[index].zone, members[owners->indexes[i]].zone) == 0)) {
            return false;
        }
    }
    return true;
}

/* Partitions with the same owners try the same members, which limits the number of new peers. */
static uint32_t find_stand_in(const struct chooser *chooser, const struct owner_list *owners,
                              uint32_t place) {
    const uint32_t count = chooser->record->members_count;
    uint64_t group = 0;
    for (uint32_t i = 0; i < owners->count; i++) {
        group += hash64_pair(chooser->record->members[owners->indexes[i]].table_id, 0);
    }
    for (uint32_t i = 0, attempts = 0; i < count && attempts < STAND_IN_ATTEMPTS; i++) {
        const uint32_t index = (uint32_t)((group % count + i) % count);
        const struct party *party = &chooser->rows->parties[index];
        if (party->may_stand_in && fits(chooser, owners, place, index)) {
            if (party->taken < party->quota) {
                return index;
            }
            attempts++;
        }
    }
    return HENGE_NO_SLOT;
}

static void vacate(const struct chooser *chooser, uint32_t partition, struct row_move move,
                   uint32_t vacated) {
    const struct party *parties = chooser->rows->parties;
    bool is_direct = move.gainers.count == vacated;
    for (uint32_t i = 0; i < move.gainers.count; i++) {
        const uint16_t index = move.gainers.indexes[i];
        is_direct &=
            parties[index].can_receive && chooser->record->members[index].transit == TRANSIT_NONE;
    }
    if (is_direct) {
        chooser->choice->remaining -= take(chooser, partition, &move, ROW_READY) ? vacated : 0;
        return;
    }
    struct owner_list *next = &move.owners[HENGE_RING_NEXT];
    *next = move.owners[HENGE_RING_CURRENT];
    move.gainers.count = 0;
    for (uint32_t place = 0; place < next->count; place++) {
        const uint32_t index = parties[next->indexes[place]].is_vacating
                                   ? find_stand_in(chooser, next, place)
                                   : HENGE_NO_SLOT;
        if (index != HENGE_NO_SLOT) {
            next->indexes[place] = move.gainers.indexes[move.gainers.count++] = (uint16_t)index;
        }
    }
    if (move.gainers.count > 0) {
        (void)take(chooser, partition, &move, ROW_READY);
    }
}

static void vacate_all(const struct chooser *chooser, uint32_t live_copies) {
    FOR_EACH_DIFFERENCE(partition, chooser->current, chooser->target) {
        const uint16_t *row = table_row(chooser->current, partition, chooser->target->partitions);
        uint32_t vacated = 0, live = 0;
        for (uint32_t i = 0; i < chooser->current->width; i++) {
            const uint16_t owner = chooser->rows->index_of_id[row[i]];
            vacated += chooser->rows->parties[owner].is_vacating;
            live += chooser->rows->voting[owner] != OWNER_ABSENT;
        }
        if (vacated > 0 && live == live_copies) {
            vacate(chooser, partition, step_rows_move(chooser->rows, chooser->target, partition),
                   vacated);
        }
    }
}

/* A member that is being replaced hands its partitions only to its successor. */
static void take_from_leavers(const struct chooser *chooser, bool only_failed) {
    bool has_leavers = false;
    for (uint32_t i = 0; i < chooser->record->members_count; i++) {
        const struct topology_member *member = &chooser->record->members[i];
        struct party *party = &chooser->rows->parties[i];
        party->is_vacating =
            member->transit == TRANSIT_LEAVING &&
            (!only_failed || member->status == TOPOLOGY_DOWN || member_is_empty(member)) &&
            assignment_successor(chooser->record, member) == NULL;
        has_leavers |= party->is_vacating;
    }
    for (uint32_t live = 0; has_leavers && live <= chooser->target->width; live++) {
        vacate_all(chooser, live);
    }
}

/* Where only some of a partition's receivers are available, moves it to those first. */
static void take_partial_moves(const struct chooser *chooser) {
    FOR_EACH_DIFFERENCE(partition, chooser->current, chooser->target) {
        const struct row_move whole = step_rows_move(chooser->rows, chooser->target, partition);
        const struct owner_list *goal = &whole.owners[HENGE_RING_NEXT];
        struct row_move part = {
            .owners = {whole.owners[HENGE_RING_CURRENT], whole.owners[HENGE_RING_CURRENT]}};
        struct owner_list *next = &part.owners[HENGE_RING_NEXT];
        for (uint32_t i = 0; i < whole.gainers.count && whole.gainers.count > 1; i++) {
            const uint16_t index = whole.gainers.indexes[i];
            for (uint32_t place = 0; place < next->count; place++) {
                if (chooser->rows->parties[index].can_receive &&
                    owner_list_find(goal, next->indexes[place]) == goal->count &&
                    fits(chooser, next, place, index)) {
                    next->indexes[place] = part.gainers.indexes[part.gainers.count++] = index;
                }
            }
        }
        if (part.gainers.count > 0) {
            (void)take(chooser, partition, &part, ROW_READY);
        }
    }
}

bool step_choose(struct step_rows *rows, const struct topology_table *target,
                 struct step_choice *choice_out) {
    const struct topology_record *record = &rows->draft->record;
    const struct chooser chooser = {.rows = rows,
                                    .record = record,
                                    .current = &record->tables[HENGE_RING_CURRENT],
                                    .target = target,
                                    .choice = choice_out};
    *choice_out = (struct step_choice){
        .table = step_table_copy(rows->draft, HENGE_RING_NEXT, target), .is_at_target = true};
    if (choice_out->table == NULL) {
        return false;
    }
    describe_parties(&chooser);
    count_moves(&chooser);
    take_from_leavers(&chooser, true);
    const bool is_repair = choice_out->has_moves;
    if (!is_repair) {
        take_moves(&chooser, true);
    }
    /* Only the last step may consist of reordering. Each coordinator's target has its own order,
     * so they would keep undoing each other's steps while the copies are blocked. */
    /* cppcheck-suppress incorrectLogicOperator ; take_moves may have set has_moves */
    if (choice_out->remaining == 0 || (choice_out->has_moves && !is_repair)) {
        take_moves(&chooser, false);
    }
    if (!choice_out->has_moves) {
        take_from_leavers(&chooser, false);
    }
    if (!choice_out->has_moves) {
        take_partial_moves(&chooser);
    }
    choice_out->can_proceed = choice_out->has_moves;
    if (!choice_out->has_moves) {
        take_blocked_moves(&chooser);
    }
    return true;
}
