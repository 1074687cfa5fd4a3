/* replication/lib/topology/coordinator/checks/disk_space.c - checks whether the members have the
 * disk space for the ranges that they gain, according to space_estimate.h. */
#include "replication/lib/topology/coordinator/checks/disk_space.h"
#include "replication/lib/topology/coordinator/checks/quorums.h"
#include "replication/lib/topology/coordinator/draft/space_estimate.h"
#include "replication/lib/topology/coordinator/rings/ring_pair.h"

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
            *member_out = allowance < SPACE_WHOLE && gains[index] > allowance ? index : *member_out;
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
    const double total_bytes = space_data_bytes(draft);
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
        allowances[i] = space_allowance(draft, &record->members[i], check, total_bytes);
        is_limited |= allowances[i] < SPACE_WHOLE;
    }
    const bool has_memory =
        !is_limited || ranges_find_cached(draft, allowances, bytes, find_overfilled, &index);
    memory_release(memory, allowances, bytes, HENGE_MEMORY_RING);
    if (!has_memory || index == HENGE_NO_SLOT) {
        return has_memory ? HENGE_OK : HENGE_NO_MEMORY;
    }
    return space_refuse(draft, &record->members[index]);
}

enum henge_status space_check_target(const struct draft *draft,
                                     const struct topology_table *target) {
    const struct topology_member *overfilled;
    /* A requested rebalance is never urgent, so it keeps the larger margin. Any other completes a
     * change that has already been accepted. */
    const enum space_check check =
        draft->record.steps.is_requested ? SPACE_AUTOMATIC : SPACE_REQUESTED;
    if (!space_find_overfilled(draft, target, check, &overfilled)) {
        return HENGE_NO_MEMORY;
    }
    return overfilled == NULL ? HENGE_OK : space_refuse(draft, overfilled);
}
