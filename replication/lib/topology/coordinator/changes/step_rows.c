/* replication/lib/topology/coordinator/changes/step_rows.c - see step_rows.h. */
#include "replication/lib/topology/coordinator/changes/step_rows.h"
#include "core/managed/record/quorum.h"
#include "ring/partitions.h"
#include "replication/lib/topology/coordinator/changes/switching.h"
#include "replication/lib/topology/coordinator/checks/disk_space.h"
#include "replication/lib/topology/coordinator/checks/quorums.h"

static void describe(struct step_rows *rows, uint32_t index) {
    const struct situation *situation = rows->draft->situation;
    const struct topology_member *member = &rows->draft->record.members[index];
    const struct peer *peer = survey_find(situation->survey, member->name);
    struct party *party = &rows->parties[index];
    rows->index_of_id[member->table_id] = (uint16_t)index;
    /* A member that has only been set aside is still a source. */
    rows->running[index] = peer_is_live(peer) ? OWNER_SERVING : OWNER_ABSENT;
    party->watch = watches_find(situation->watches, member->name);
    party->is_full = peer_is_live(peer) && (peer->faults.flags & FAULT_SPACE_SHORT) != 0;
    party->can_receive = rows->voting[index] == OWNER_SERVING &&
                         !member_is_in_other_zone(member, peer) &&
                         (party->watch == NULL || !party->watch->pace.is_late);
}

bool step_rows_open(struct step_rows *rows, const struct draft *draft, bool is_cautious) {
    const size_t count = draft->record.members_count;
    size_t ids = 0;
    for (size_t i = 0; i < count; i++) {
        const size_t id = draft->record.members[i].table_id;
        ids = id < ids ? ids : id + 1;
    }
    *rows = (struct step_rows){
        .draft = draft, .bytes = count * (sizeof(struct party) + 3) + ids * sizeof(uint16_t)};
    rows->parties =
        memory_alloc_zeroed(draft->situation->survey->memory, rows->bytes, HENGE_MEMORY_RING);
    if (rows->parties == NULL) {
        return false;
    }
    rows->index_of_id = (uint16_t *)(void *)(rows->parties + count);
    rows->voting = (uint8_t *)(rows->index_of_id + ids);
    rows->reliable = rows->voting + count;
    rows->running = rows->reliable + count;
    quorums_member_states(draft, is_cautious, rows->voting, rows->reliable);
    for (uint32_t i = 0; i < count; i++) {
        describe(rows, i);
    }
    return true;
}

void step_rows_close(struct step_rows *rows) {
    memory_release(rows->draft->situation->survey->memory, rows->parties, rows->bytes,
                   HENGE_MEMORY_RING);
}

const struct topology_table *step_table_copy(const struct draft *draft, enum henge_ring_which which,
                                             const struct topology_table *like) {
    const struct topology_table *current = &draft->record.tables[HENGE_RING_CURRENT];
    struct memory *memory = draft->situation->survey->memory;
    struct planned_table **buffer = &draft->situation->watches->step_tables[which];
    planned_tables_trim(buffer, memory, 0);
    *buffer = planned_table_create(memory, 0, *like);
    if (*buffer == NULL) {
        return NULL;
    }
    const struct topology_table *copy = &(*buffer)->table;
    memcpy(copy->ids, current->ids,
           (size_t)current->partitions * current->width * sizeof(*copy->ids));
    if (current->partitions < copy->partitions) {
        partitions_split(copy->ids, copy->width, current->partitions, copy->partitions);
    }
    return copy;
}

struct row_move step_rows_move(const struct step_rows *rows, const struct topology_table *to,
                               uint32_t partition) {
    const uint16_t *before =
        table_row(&rows->draft->record.tables[HENGE_RING_CURRENT], partition, to->partitions);
    const uint16_t *after = table_row(to, partition, to->partitions);
    struct row_move move = {.owners = {{.count = to->width}, {.count = to->width}}};
    for (uint32_t rank = 0; rank < to->width; rank++) {
        move.owners[HENGE_RING_CURRENT].indexes[rank] = rows->index_of_id[before[rank]];
    }
    for (uint32_t rank = 0; rank < to->width; rank++) {
        const uint16_t index = rows->index_of_id[after[rank]];
        move.owners[HENGE_RING_NEXT].indexes[rank] = index;
        if (owner_list_find(&move.owners[HENGE_RING_CURRENT], index) == to->width) {
            move.gainers.indexes[move.gainers.count++] = index;
        }
    }
    return move;
}

enum row_outlook step_rows_outlook(const struct step_rows *rows, const struct row_move *move) {
    const struct topology_record *record = &rows->draft->record;
    bool is_blocked = move->gainers.count > 0 &&
                      quorum_evaluate(record, rows->running, move->owners).loss != LOSS_NONE;
    for (uint32_t i = 0; i < move->gainers.count; i++) {
        const struct party *party = &rows->parties[move->gainers.indexes[i]];
        if (party->is_full && !party->has_arrived) {
            (void)space_refuse(rows->draft, &record->members[move->gainers.indexes[i]]);
            return ROW_HARMFUL;
        }
        is_blocked |= !party->can_receive;
    }
    if (quorums_find_blocker(record, rows->voting, rows->reliable, move->owners) != HENGE_NO_SLOT) {
        return ROW_HARMFUL;
    }
    return is_blocked ? ROW_BLOCKED : ROW_READY;
}
