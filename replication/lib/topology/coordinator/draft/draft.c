/* replication/lib/topology/coordinator/draft/draft.c - copies and annotates the next epoch. */
#include "replication/lib/topology/coordinator/draft/draft.h"
#include "base/assert.h"
#include "base/clock.h"
#include "core/managed/record/change_phase.h"
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* Enough for the alternatives that one evaluation of the policy tries, with two plans each. */
enum { PLANNED_TABLES_KEPT = 24 };

/* Gives the draft its own copies of the roster and the queue. */
static bool copy_arrays(struct draft *draft) {
    struct memory *memory = draft->situation->survey->memory;
    struct topology_record *record = &draft->record;
    const struct topology_record from = *record;
    record->members = memory_alloc_array(memory, draft->members_capacity, sizeof(*from.members),
                                         HENGE_MEMORY_RING);
    record->queue =
        memory_alloc_array(memory, draft->queue_capacity, sizeof(*from.queue), HENGE_MEMORY_RING);
    if (record->members == NULL || record->queue == NULL) {
        draft_release(draft);
        return false;
    }
    for (uint32_t i = 0; i < from.members_count; i++) {
        record->members[i] = from.members[i];
    }
    for (uint32_t i = 0; i < from.queue_count; i++) {
        record->queue[i] = from.queue[i];
    }
    return true;
}

bool draft_begin(struct draft *draft, struct situation *situation,
                 const struct topology_record *base, size_t changes_count) {
    *draft = (struct draft){.situation = situation, .base = base};
    if (base != NULL) {
        draft->record = *base;
    }
    /* A target remains valid from one step to the next. */
    const bool are_plans_stale = *situation->planned != NULL &&
                                 !change_runs_in_steps(&draft->record) &&
                                 (*situation->planned)->rings_epoch != draft->record.rings_epoch;
    planned_tables_trim(situation->planned, situation->survey->memory,
                        are_plans_stale ? 0 : PLANNED_TABLES_KEPT);
    draft->record.epoch++;
    draft->queue_capacity = draft->record.queue_count + (uint32_t)changes_count + 1;
    draft->members_capacity =
        draft->record.members_count + (uint32_t)situation->survey->count + draft->queue_capacity;
    return copy_arrays(draft);
}

bool draft_fork(const struct draft *draft, struct draft *fork_out) {
    *fork_out = *draft;
    return copy_arrays(fork_out);
}

void draft_conclude(struct draft *draft, struct draft *fork, bool is_accepted) {
    draft_release(is_accepted ? draft : fork);
    if (is_accepted) {
        *draft = *fork;
    }
}

void draft_release(struct draft *draft) {
    struct memory *memory = draft->situation->survey->memory;
    const struct topology_record *record = &draft->record;
    memory_release(memory, record->members, draft->members_capacity * sizeof(*record->members),
                   HENGE_MEMORY_RING);
    memory_release(memory, record->queue, draft->queue_capacity * sizeof(*record->queue),
                   HENGE_MEMORY_RING);
}

/* One of the first members_count + 1 IDs is unused. */
static uint16_t unused_table_id(const struct topology_record *record) {
    uint64_t used[(UINT16_MAX + 1) / 64] = {0};
    for (uint32_t i = 0; i < record->members_count; i++) {
        used[record->members[i].table_id / 64] |= UINT64_C(1) << record->members[i].table_id % 64;
    }
    uint16_t id = 0;
    while (id < UINT16_MAX && (used[id / 64] >> id % 64 & 1) != 0) {
        id++;
    }
    return id;
}

struct topology_member *draft_add(struct draft *draft, const char *name) {
    struct topology_record *record = &draft->record;
    ASSERT(record->members_count < draft->members_capacity);
    const uint16_t table_id = record->is_partitioned ? unused_table_id(record) : 0;
    uint32_t at = record->members_count++;
    for (; at > 0 && strcmp(record->members[at - 1].name, name) > 0; at--) {
        record->members[at] = record->members[at - 1];
    }
    record->members[at] = (struct topology_member){.name = name,
                                                   .token_name = name,
                                                   .table_id = table_id,
                                                   .up_epoch = record->epoch,
                                                   .status_epoch = record->epoch,
                                                   .disk_epoch = record->epoch};
    record->rings_epoch = record->epoch;
    return &record->members[at];
}

void draft_remove(struct draft *draft, struct topology_member *member) {
    struct topology_record *record = &draft->record;
    const struct topology_member *last = &record->members[--record->members_count];
    memmove(member, member + 1, (size_t)(last - member) * sizeof(*member));
    record->rings_epoch = record->epoch;
}

bool draft_has_change(const struct draft *draft) {
    const struct topology_record *record = &draft->record;
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (member_is_changing(&record->members[i])) {
            return true;
        }
    }
    return topology_record_is_converting(record) || change_runs_in_steps(record);
}

void draft_note(struct draft *draft, const char *topic, const char *name) {
    const size_t used = strlen(draft->summary);
    char *end = draft->summary + used;
    const size_t left = sizeof(draft->summary) - used;
    const bool continues = name != NULL && draft->topic != NULL && strcmp(draft->topic, topic) == 0;
    const int size = continues ? snprintf(end, left, ", %s", name)
                               : snprintf(end, left, "%s%s%s%s", used == 0 ? "" : "; ", topic,
                                          name == NULL ? "" : ": ", name == NULL ? "" : name);
    if (draft->omitted > 0 || (size_t)size >= left) {
        *end = '\0';
        draft->omitted++;
    }
    draft->topic = topic;
}

enum henge_status draft_refuse(const struct draft *draft, enum henge_status status,
                               const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(draft->situation->reason, HENGE_REASON_BYTES, format, arguments);
    va_end(arguments);
    return status;
}

bool draft_is_due(const struct draft *draft, uint64_t at_ns) {
    struct situation *situation = draft->situation;
    if (at_ns > situation->now_ns) {
        situation->next_ns = time_earlier(situation->next_ns, at_ns);
    }
    return at_ns <= situation->now_ns;
}
