/* services/topology/coordinator/space.c - checks whether the members have the disk space for the
 * ranges that they gain.
 *
 * Keys are spread evenly over the hashes, so a range's size follows from its share of them and from
 * what the owners report that they store. That is an estimate, and clients keep writing, so a
 * receiver also stops by itself when it runs short (services/replica/space/space.h).
 *
 * A change must leave each receiver two reserves. An automatic one must also leave a tenth of the
 * usable space above that, which is what the member stores plus what is free. If the estimate is
 * too low, the change is suspended and later tried again. Members of older releases, and those with
 * full metadata, count as having unlimited space. */
#include "core/record/space_report.h"
#include "services/topology/coordinator/ring_pair.h"
#include "services/topology/coordinator/transitions.h"

/* Shares of all hashes are fixed-point numbers. */
#define WHOLE (UINT32_C(1) << 31)

static bool report_of(const struct draft *draft, const struct topology_member *member,
                      struct space_report *report_out) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    return peer_is_live(peer) && space_report_read(peer->gossip.space, report_out);
}

/* Returns the size of one copy of all keys, or 0 if no owner reports any. */
static double data_bytes(const struct draft *draft) {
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

/* Returns the share of all hashes that a member can gain. */
static uint32_t allowance_of(const struct draft *draft, const struct topology_member *member,
                             enum space_check check, double total_bytes) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    struct space_report report;
    if (member->next_weight == 0 || !report_of(draft, member, &report)) {
        return WHOLE;
    }
    if (check == SPACE_RUNNING) {
        const bool has_arrived =
            draft_keeps_change(draft) && peer->report.arrived_epoch == draft->record.change_epoch;
        return (peer->faults.flags & FAULT_SPACE_SHORT) != 0 && !has_arrived ? 0 : WHOLE;
    }
    const double spare = (double)report.spare_bytes, stored = (double)report.stored_bytes;
    /* What a joiner stores is either left over or preallocated, so it can be reused. */
    const double bytes = spare + (member->weight == 0 ? stored : 0) -
                         (check == SPACE_AUTOMATIC ? (spare + stored) / 10 : 0);
    return bytes >= total_bytes ? WHOLE : bytes > 0 ? (uint32_t)(bytes / total_bytes * WHOLE) : 0;
}

/* Finds a member that gains more than its allowance. */
static bool find_overfilled(const struct draft *draft, const struct topology_record *record,
                            const void *allowances, uint32_t *member_out) {
    struct memory *memory = draft->situation->survey->memory;
    const size_t bytes = record->members_count * sizeof(uint64_t);
    uint64_t *gains = memory_alloc_zeroed(memory, bytes, HENGE_MEMORY_RING);
    struct ring_pair pair;
    struct henge_ring_move move;
    const bool has_memory = gains != NULL && ring_pair_of(&pair, draft->situation->survey, record);
    *member_out = HENGE_NO_SLOT;
    while (has_memory && henge_ring_diff_next(&pair.moves, &move) == HENGE_OK) {
        for (uint32_t i = 0; i < move.new_count; i++) {
            const uint32_t index = move.new_slots[i];
            const uint32_t allowance = ((const uint32_t *)allowances)[index];
            gains[index] +=
                (move.gained >> i & 1) != 0 ? ((move.until - move.after - 1) >> 33) + 1 : 0;
            *member_out = allowance < WHOLE && gains[index] > allowance ? index : *member_out;
        }
    }
    if (has_memory) {
        ring_pair_release(&pair);
    }
    memory_release(memory, gains, bytes, HENGE_MEMORY_RING);
    return has_memory;
}

enum henge_status space_refuse(const struct draft *draft, const struct topology_member *member) {
    draft->situation->lacks_space = true;
    return draft_refuse(draft, HENGE_BUSY,
                        "%s lacks the disk space for the ranges that it would gain; enlarge its "
                        "disk, delete keys, or add a member first",
                        member->name);
}

enum henge_status space_check_gainers(const struct draft *draft, enum space_check check) {
    const struct topology_record *record = &draft->record;
    struct memory *memory = draft->situation->survey->memory;
    const double total_bytes = data_bytes(draft);
    if (total_bytes <= 0 || !draft_has_change(draft)) {
        return HENGE_OK;
    }
    const size_t bytes = record->members_count * sizeof(uint32_t);
    uint32_t *allowances = memory_alloc(memory, bytes, HENGE_MEMORY_RING);
    if (allowances == NULL) {
        return HENGE_NO_MEMORY;
    }
    bool is_limited = false;
    uint32_t index = HENGE_NO_SLOT;
    for (uint32_t i = 0; i < record->members_count; i++) {
        allowances[i] = allowance_of(draft, &record->members[i], check, total_bytes);
        is_limited |= allowances[i] < WHOLE;
    }
    const bool has_memory =
        !is_limited || ranges_find_cached(draft, allowances, bytes, find_overfilled, &index);
    memory_release(memory, allowances, bytes, HENGE_MEMORY_RING);
    if (!has_memory || index == HENGE_NO_SLOT) {
        return has_memory ? HENGE_OK : HENGE_NO_MEMORY;
    }
    return space_refuse(draft, &record->members[index]);
}
