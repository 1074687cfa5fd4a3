/* replication/lib/topology/coordinator/draft/assignment.c - see assignment.h. */
#include "replication/lib/topology/coordinator/draft/assignment.h"
#include "base/hash.h"
#include "core/managed/record/space_report.h"
#include "ring/partitions.h"
#include "replication/lib/topology/coordinator/draft/space_estimate.h"
#include "replication/lib/topology/coordinator/rings/table_rows.h"
#include <string.h>

enum { IDS_COUNT = UINT16_MAX + 1 };
/* With this many replicas or fewer, a row that spans the zones is also even. */
enum { ALWAYS_EVEN_REPLICAS = 3 };

/* The input of partitions_assign, which names members by their index in the roster. */
struct workspace {
    struct partition_member *members;
    struct partition_layout layout;
    uint16_t *index_of_id;
    uint16_t *rows;
};

static bool is_leaving(const struct topology_member *member) {
    return member->weight != 0 && member->next_weight == 0;
}

const struct topology_member *assignment_successor(const struct topology_record *record,
                                                   const struct topology_member *leaver) {
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (member_is_joining(member) && strcmp(member->token_name, leaver->token_name) == 0 &&
            strcmp(member->zone, leaver->zone) == 0) {
            return member;
        }
    }
    return NULL;
}

/* Maps each ID to the member that keeps or inherits its partitions. Returns true if the change
 * consists of replacements, which leave the table as it is. */
static bool map_ids(const struct topology_record *record, uint16_t *index_of_id) {
    uint32_t changed = 0, replaced = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        const struct topology_member *successor =
            is_leaving(member) ? assignment_successor(record, member) : NULL;
        index_of_id[member->table_id] =
            (uint16_t)(successor != NULL ? successor - record->members : i);
        changed += member_is_changing(member);
        replaced += successor != NULL && successor->next_weight == member->weight;
    }
    return replaced > 0 && changed == 2 * replaced;
}

/* Earlier steps may have given a successor a partition that its predecessor still has. */
static bool is_last_owner_valid(const struct topology_record *record, const uint16_t *row,
                                size_t last) {
    bool is_valid = record->members[row[last]].next_weight != 0;
    for (size_t rank = 0; rank < last; rank++) {
        is_valid &= row[rank] != row[last];
    }
    return is_valid;
}

static enum henge_status fill(struct memory *memory, const struct topology_record *record,
                              struct workspace *work, const struct topology_table *next) {
    const struct topology_table *current = &record->tables[HENGE_RING_CURRENT];
    const size_t replicas = record->replicas;
    bool is_replacement = map_ids(record, work->index_of_id);
    static_assert(PARTITION_NO_OWNER == 0xffff, "can be written with memset");
    memset(work->rows, 0xff, next->partitions * replicas * sizeof(*work->rows));
    for (size_t partition = 0; partition < current->partitions; partition++) {
        for (size_t rank = 0; rank < current->width; rank++) {
            work->rows[partition * replicas + rank] =
                work->index_of_id[current->ids[partition * current->width + rank]];
            is_replacement &= is_last_owner_valid(record, work->rows + partition * replicas, rank);
        }
    }
    if (current->partitions != 0 && current->partitions < next->partitions) {
        partitions_split(work->rows, record->replicas, current->partitions, next->partitions);
    }
    const enum henge_status status = is_replacement && current->partitions != 0
                                         ? HENGE_OK
                                         : partitions_assign(memory, &work->layout, work->rows);
    for (size_t partition = 0; partition < next->partitions && status == HENGE_OK; partition++) {
        for (size_t rank = 0; rank < next->width; rank++) {
            next->ids[partition * next->width + rank] =
                record->members[work->rows[partition * replicas + rank]].table_id;
        }
    }
    return status;
}

static bool has_joiner(const struct topology_record *record) {
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (member_is_joining(&record->members[i])) {
            return true;
        }
    }
    return false;
}

/* A join also rebalances the other members a little. It must not depend on one that may lack the
 * space for that, because joins are how a full cluster grows. */
bool assignment_is_low_on_space(const struct draft *draft, const struct topology_member *member) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    struct space_report report;
    return !member_is_joining(member) && member->next_weight <= member->weight &&
           peer_is_live(peer) && space_report_read(peer->gossip.space, &report) &&
           report.spare_bytes < report.stored_bytes / 2;
}

/* Fills in the layout, and returns a table of the right dimensions without its IDs. */
static struct topology_table lay_out(const struct draft *draft, struct workspace *work) {
    const struct topology_record *record = &draft->record;
    const bool is_join = has_joiner(record);
    struct topology_table next = {0};
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        work->members[i] = (struct partition_member){
            .zone = member->zone,
            .weight = member->next_weight,
            .is_filling = member->transit != TRANSIT_NONE && record->steps.copied != 0,
            .only_fills = is_join && assignment_is_low_on_space(draft, member)};
        next.width += member->next_weight != 0 && next.width < record->replicas;
    }
    work->layout =
        (struct partition_layout){.members = work->members,
                                  .members_count = record->members_count,
                                  .replicas = record->replicas,
                                  .partitions = record->tables[HENGE_RING_CURRENT].partitions};
    next.partitions = partitions_needed(&work->layout);
    if (record->partitions_max != 0 && next.partitions > record->partitions_max) {
        next.partitions = record->partitions_max;
    }
    work->layout.partitions = next.partitions;
    return next;
}

static uint32_t distance_between(const struct topology_table *current,
                                 const struct topology_table *target) {
    if (current->width != target->width) {
        return target->partitions;
    }
    uint32_t distance = 0;
    FOR_EACH_DIFFERENCE(partition, current, target) {
        distance++;
    }
    return distance;
}

static enum henge_status compute(const struct draft *draft, uint64_t digest, bool may_be_uneven,
                                 struct topology_table *table_out) {
    const struct topology_record *record = &draft->record;
    struct memory *memory = draft->situation->survey->memory;
    const size_t members_bytes = record->members_count * sizeof(struct partition_member);
    struct workspace work = {.members = memory_alloc(memory, members_bytes, HENGE_MEMORY_RING)};
    if (work.members == NULL) {
        return HENGE_NO_MEMORY;
    }
    const struct topology_table next = lay_out(draft, &work);
    work.layout.may_be_uneven = may_be_uneven;
    const size_t scratch_bytes =
        (IDS_COUNT + (size_t)next.partitions * record->replicas) * sizeof(uint16_t);
    struct planned_table *planned = planned_table_create(memory, digest, next);
    work.index_of_id = memory_alloc(memory, scratch_bytes, HENGE_MEMORY_RING);
    enum henge_status status = HENGE_NO_MEMORY;
    if (planned != NULL && work.index_of_id != NULL) {
        work.rows = work.index_of_id + IDS_COUNT;
        status = next.width == 0 ? HENGE_INVALID : fill(memory, record, &work, &planned->table);
    }
    memory_release(memory, work.index_of_id, scratch_bytes, HENGE_MEMORY_RING);
    memory_release(memory, work.members, members_bytes, HENGE_MEMORY_RING);
    if (status != HENGE_OK) {
        planned_tables_trim(&planned, memory, 0);
        return status == HENGE_NO_MEMORY
                   ? status
                   : draft_refuse(draft, HENGE_REFUSED,
                                  "the partitions cannot be assigned, because no member would "
                                  "own keys; add a member first");
    }
    planned->rings_epoch = draft->base != NULL ? draft->base->rings_epoch : 0;
    planned->distance = distance_between(&record->tables[HENGE_RING_CURRENT], &planned->table);
    planned->older = *draft->situation->planned;
    *draft->situation->planned = planned;
    *table_out = planned->table;
    return HENGE_OK;
}

static uint64_t goal_digest(const struct draft *draft) {
    const struct topology_record *record = &draft->record;
    uint64_t digest = (uint64_t)record->partitions_max << 8 | record->replicas;
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (member->next_weight != 0) {
            const struct ring_member next = topology_ring_member(member, HENGE_RING_NEXT);
            digest = hash64_pair(hash64_pair(digest, ring_member_hash(&next)),
                                 (uint64_t)assignment_is_low_on_space(draft, member) << 32 |
                                     (uint64_t)member->table_id << 16 | member->next_weight);
        }
    }
    return digest;
}

/* Planning is expensive in a large cluster, and every evaluation and every step asks for the same
 * plan. It is outdated once another coordinator's steps have led away from it. */
static enum henge_status find_plan(const struct draft *draft, bool may_be_uneven,
                                   struct topology_table *table_out) {
    const struct topology_table *current = &draft->record.tables[HENGE_RING_CURRENT];
    const uint64_t digest = hash64_pair(goal_digest(draft), may_be_uneven);
    struct planned_table *planned = *draft->situation->planned;
    while (planned != NULL && planned->digest != digest) {
        planned = planned->older;
    }
    if (planned != NULL && planned->table.partitions >= current->partitions) {
        const uint32_t distance = distance_between(current, &planned->table);
        if (distance <= planned->distance) {
            planned->distance = distance;
            *table_out = planned->table;
            return HENGE_OK;
        }
    }
    return compute(draft, digest, may_be_uneven, table_out);
}

static bool is_requested_rebalance(const struct topology_record *record) {
    bool is_rebalance = record->steps.is_requested;
    for (uint32_t i = 0; is_rebalance && i < record->members_count; i++) {
        is_rebalance = !member_is_changing(&record->members[i]);
    }
    return is_rebalance;
}

/* An even layout leaves fewer members to choose from, and no other change should have to wait until
 * those have the space. */
enum henge_status assignment_target(const struct draft *draft, struct topology_table *table_out) {
    const struct topology_record *record = &draft->record;
    const enum henge_status status = find_plan(draft, false, table_out);
    if (status != HENGE_OK || record->replicas <= ALWAYS_EVEN_REPLICAS ||
        record->tables[HENGE_RING_CURRENT].width != table_out->width ||
        is_requested_rebalance(record)) {
        return status;
    }
    const struct topology_member *overfilled;
    if (!space_find_overfilled(draft, table_out, SPACE_AUTOMATIC, &overfilled)) {
        return HENGE_NO_MEMORY;
    }
    return overfilled == NULL ? HENGE_OK : find_plan(draft, true, table_out);
}

enum henge_status assignment_resolve(const struct draft *draft,
                                     struct topology_record *record_out) {
    const struct topology_record *record = &draft->record;
    *record_out = *record;
    if (!record->is_partitioned || draft->is_forecast) {
        return HENGE_OK;
    }
    if (!draft_has_change(draft)) {
        record_out->tables[HENGE_RING_NEXT] = record->tables[HENGE_RING_CURRENT];
        return HENGE_OK;
    }
    return draft_has_next_table(draft)
               ? HENGE_OK
               : assignment_target(draft, &record_out->tables[HENGE_RING_NEXT]);
}

enum henge_status assignment_settle(struct draft *draft) {
    struct topology_table *tables = draft->record.tables;
    const enum henge_status status = assignment_target(draft, &tables[HENGE_RING_NEXT]);
    tables[HENGE_RING_CURRENT] = tables[HENGE_RING_NEXT];
    return status;
}

enum henge_status assignment_convert(struct draft *draft) {
    struct topology_record *record = &draft->record;
    const struct survey *survey = draft->situation->survey;
    if (record->is_partitioned) {
        return draft_refuse(draft, HENGE_REFUSED,
                            "the topology already has partitions, or is being converted");
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        record->members[i].table_id = (uint16_t)i;
    }
    /* The limit of a key hash applies in addition to this member's. */
    const uint32_t limit = survey->cluster->partitions_max;
    if (record->hash_id == 0 || record->partitions_max == 0 ||
        (limit != 0 && limit < record->partitions_max)) {
        record->partitions_max = limit;
    }
    record->is_partitioned = draft->has_moved = true;
    draft_note(draft, "partition", NULL);
    return HENGE_OK;
}

void assignment_revert(struct draft *draft) {
    draft->record.is_partitioned = false;
    draft->record.tables[HENGE_RING_NEXT] = (struct topology_table){0};
}
