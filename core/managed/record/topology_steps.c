/* core/managed/record/topology_steps.c - stores a change that runs in steps in the record's queue.
 *
 * Releases without steps read the same format. To them, the current step is the whole change, and
 * the rest is queued. So the encoded queue begins with:
 *
 *     the totals       DRAIN of "*steps", in the batch steps.epoch. new_name has the other fields
 *                      of struct topology_steps in hexadecimal.
 *     each member      JOIN, WEIGHT or DRAIN, in batch 0 and in name order, for every member that
 *                      is in transit. new_name is "joiner" if it is withdrawn.
 *
 * Between changes, only the totals can remain, to say that the table is uneven.
 *
 * A leaving member is encoded with its current weight as its next one, because the step's next ring
 * still has it. A coordinator before 0.3.0 switched the step, dropped the totals because no member
 * has that name, and carried out the drains. Entries that it has left in any other form are
 * ordinary queued changes. A release treats totals with an unknown flag likewise, so a rollback
 * cancels a requested rebalance. */
#include "core/managed/record/topology_record.h"
#include "henge/topology.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TOTALS_NAME "*steps"
#define WITHDRAWN_NAME "joiner"
enum { FLAG_HAS_JOINED = 1, FLAG_IS_PAUSED = 2, FLAG_IS_UNEVEN = 4, FLAG_IS_REQUESTED = 8 };

uint32_t topology_steps_entries(const struct topology_record *record) {
    uint32_t count = record->steps.epoch != 0 || record->steps.is_uneven;
    for (uint32_t i = 0; i < record->members_count; i++) {
        count += record->members[i].transit != TRANSIT_NONE;
    }
    return count;
}

struct topology_queued topology_steps_totals(const struct topology_steps *steps, char *text) {
    const unsigned flags =
        (steps->has_joined ? FLAG_HAS_JOINED : 0u) | (steps->is_paused ? FLAG_IS_PAUSED : 0u) |
        (steps->is_uneven ? FLAG_IS_UNEVEN : 0u) | (steps->is_requested ? FLAG_IS_REQUESTED : 0u);
    (void)snprintf(text, HENGE_NAME_BYTES, "%" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx32 "%s%.0x",
                   steps->begun_ms, steps->copied_bytes, steps->copied, steps->remaining,
                   flags != 0 ? " " : "", flags);
    return (struct topology_queued){
        .batch = steps->epoch, .kind = HENGE_CHANGE_DRAIN, .name = TOTALS_NAME, .new_name = text};
}

struct topology_queued topology_steps_marker(const struct topology_member *member) {
    return (struct topology_queued){
        .kind = member->transit == TRANSIT_JOINING    ? HENGE_CHANGE_JOIN
                : member->transit == TRANSIT_RESIZING ? HENGE_CHANGE_WEIGHT
                                                      : HENGE_CHANGE_DRAIN,
        .weight = member->transit == TRANSIT_RESIZING ? member->next_weight : 0,
        .name = member->name,
        .new_name = member->is_withdrawn ? WITHDRAWN_NAME : ""};
}

static bool entries_are_equal(struct topology_queued one, const struct topology_queued *other) {
    return one.batch == other->batch && one.kind == other->kind && one.weight == other->weight &&
           strcmp(one.name, other->name) == 0 && strcmp(one.new_name, other->new_name) == 0;
}

static bool read_totals(const struct topology_queued *entry, struct topology_steps *steps_out) {
    char *end, text[HENGE_NAME_BYTES];
    steps_out->epoch = entry->batch;
    steps_out->begun_ms = strtoull(entry->new_name, &end, 16);
    steps_out->copied_bytes = strtoull(end, &end, 16);
    steps_out->copied = strtoull(end, &end, 16);
    steps_out->remaining = (uint32_t)strtoul(end, &end, 16);
    const unsigned long flags = strtoul(end, NULL, 16);
    steps_out->has_joined = (flags & FLAG_HAS_JOINED) != 0;
    steps_out->is_paused = (flags & FLAG_IS_PAUSED) != 0;
    steps_out->is_uneven = (flags & FLAG_IS_UNEVEN) != 0;
    steps_out->is_requested = steps_out->is_uneven && (flags & FLAG_IS_REQUESTED) != 0;
    if (entry->batch == 0) {
        *steps_out =
            (struct topology_steps){.is_uneven = true, .is_requested = steps_out->is_requested};
    }
    return entries_are_equal(topology_steps_totals(steps_out, text), entry);
}

static bool transit_fits(const struct topology_member *member) {
    return member->transit == TRANSIT_LEAVING
               ? member->weight != 0 && member->next_weight == 0
               : member->next_weight != 0 &&
                     (member->transit == TRANSIT_JOINING || member->weight != 0);
}

/* Returns false unless the entry is exactly what the encoder writes for the resulting member. */
static bool read_marker(const struct topology_queued *entry, struct topology_member *member) {
    member->transit = entry->kind == HENGE_CHANGE_JOIN     ? TRANSIT_JOINING
                      : entry->kind == HENGE_CHANGE_WEIGHT ? TRANSIT_RESIZING
                                                           : TRANSIT_LEAVING;
    if (member->transit == TRANSIT_LEAVING) {
        if (member->next_weight != member->weight) {
            return false;
        }
        member->next_weight = 0;
        member->is_withdrawn = entry->new_name[0] != '\0';
    }
    return transit_fits(member) && entries_are_equal(topology_steps_marker(member), entry);
}

static bool may_have_steps(const struct topology_record *record,
                           const struct topology_steps *steps) {
    return (record->change_epoch != 0 || steps->epoch == 0) &&
           record->tables[HENGE_RING_CURRENT].width == record->replicas &&
           record->tables[HENGE_RING_NEXT].width == record->replicas;
}

/* Returns how many entries of the queue describe the steps, or 0. */
static uint32_t count_entries(const struct topology_record *record) {
    const struct topology_member *previous = NULL;
    uint32_t count = 1;
    for (; count < record->queue_count && record->queue[count].batch == 0; count++) {
        const struct topology_member *member =
            topology_record_find(record, record->queue[count].name);
        if (member == NULL || (previous != NULL && member <= previous)) {
            return 0;
        }
        struct topology_member copy = *member;
        if (!read_marker(&record->queue[count], &copy)) {
            return 0;
        }
        previous = member;
    }
    return count;
}

bool topology_steps_extract(struct memory *memory, struct topology_record *record) {
    struct topology_steps steps;
    const bool has_totals = record->queue_count > 0 && read_totals(record->queue, &steps) &&
                            may_have_steps(record, &steps);
    const uint32_t count = !has_totals ? 0 : steps.epoch != 0 ? count_entries(record) : 1;
    if (count == 0) {
        return true;
    }
    const uint32_t rest = record->queue_count - count;
    struct topology_queued *queue =
        memory_alloc_array(memory, rest, sizeof(*queue), HENGE_MEMORY_RING);
    if (queue == NULL) {
        return false;
    }
    for (uint32_t i = 1; i < count; i++) {
        (void)read_marker(&record->queue[i], topology_record_find(record, record->queue[i].name));
    }
    memcpy(queue, record->queue + count, rest * sizeof(*queue));
    memory_release(memory, record->queue, record->queue_count * sizeof(*queue), HENGE_MEMORY_RING);
    record->queue = queue;
    record->queue_count = rest;
    record->steps = steps;
    return true;
}

const char *topology_steps_problem(const struct topology_record *record) {
    if (record->steps.epoch > record->epoch ||
        ((record->steps.epoch != 0 || record->steps.is_uneven) &&
         !may_have_steps(record, &record->steps))) {
        return "there are steps, but no change of partitions is in progress";
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        if (member->transit != TRANSIT_NONE &&
            (record->steps.epoch == 0 || !transit_fits(member))) {
            return "a member is in transit, but its weights or the change contradict that";
        }
    }
    return topology_steps_entries(record) + record->queue_count > TOPOLOGY_QUEUE_MAX
               ? "too many members are changing or have queued changes"
               : NULL;
}
