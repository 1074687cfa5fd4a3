/* ring/partitions.c - assigns partitions to members in proportion to their shares. */
#include "ring/partition_shares.h"
#include <string.h>

static bool fits(const struct partition_shares *shares, const uint16_t *row, uint32_t position,
                 uint16_t member) {
    for (uint32_t i = 0; i < position; i++) {
        if (row[i] == member ||
            (position < shares->spread && shares->of[row[i]].zone == shares->of[member].zone)) {
            return false;
        }
    }
    return true;
}

/* Prefers a previous owner that is below its share, and then the least loaded member. */
static uint16_t choose(const struct partition_shares *shares, const uint32_t *loads,
                       const uint16_t *row, uint32_t position, uint16_t previous) {
    if (previous < shares->members_count && fits(shares, row, position, previous) &&
        (uint64_t)loads[previous] * SHARE_ONE < shares->of[previous].replicas) {
        return previous;
    }
    uint16_t best = PARTITION_NO_OWNER;
    uint64_t best_load = UINT64_MAX;
    for (uint32_t i = 0; i < shares->owners; i++) {
        const struct member_share *share = &shares->by_zone[i];
        const uint64_t load = ((uint64_t)(loads[share->member] + 1) << 32) / share->replicas;
        if (load < best_load && fits(shares, row, position, share->member)) {
            best = share->member;
            best_load = load;
        }
    }
    return best;
}

enum henge_status partitions_assign(struct memory *memory, const struct partition_layout *layout,
                                    uint16_t *table) {
    struct partition_shares shares;
    const enum henge_status status = partition_shares_compute(memory, layout, &shares);
    if (status != HENGE_OK) {
        return status;
    }
    const size_t bytes = layout->members_count * sizeof(uint32_t);
    uint32_t *loads = memory_alloc_zeroed(memory, bytes, HENGE_MEMORY_RING);
    if (loads == NULL) {
        partition_shares_release(memory, &shares);
        return HENGE_NO_MEMORY;
    }
    for (size_t partition = 0; partition < layout->partitions; partition++) {
        uint16_t *row = &table[partition * layout->replicas];
        for (uint32_t i = 0; i < shares.width; i++) {
            row[i] = choose(&shares, loads, row, i, row[i]);
            loads[row[i]]++;
        }
        memset(row + shares.width, 0xff, (layout->replicas - shares.width) * sizeof(*row));
    }
    memory_release(memory, loads, bytes, HENGE_MEMORY_RING);
    partition_shares_release(memory, &shares);
    return HENGE_OK;
}
