/* tools/sim/impact/copies.c - see copies.h. */
#include "tools/sim/impact/copies.h"
#include "base/assert.h"
#include "base/min_max.h"

/* A range that ends where it starts is the whole circle if it is the first, and otherwise empty. */
static double share_of_range(uint64_t after, uint64_t until, size_t index) {
    return after == until && index == 0 ? 1 : (double)(until - after) / 0x1p64;
}

void copies_add_loads(const struct henge_ring *ring, uint32_t replicas, double *loads) {
    struct henge_ring_range range;
    for (size_t index = 0; henge_ring_range_at(ring, index, &range) == HENGE_OK; index++) {
        uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
        const size_t count = henge_ring_walk(ring, range.until, replicas, slots);
        for (size_t i = 0; i < count; i++) {
            loads[slots[i]] += share_of_range(range.after, range.until, index);
        }
    }
}

/* Counts the slots that `selected` has a bit for, and that own keys in `ring`. */
static int count_owners(const struct henge_ring *ring, const uint16_t *slots, uint32_t selected) {
    int count = 0;
    for (; selected != 0; selected &= selected - 1) {
        count += henge_ring_name(ring, slots[__builtin_ctz(selected)]) != NULL;
    }
    return count;
}

struct copies_moved copies_moved_between(const struct henge_ring *before,
                                         const struct henge_ring *after, uint32_t replicas) {
    struct copies_moved moved = {0};
    struct henge_ring_diff_cursor cursor;
    struct henge_ring_move move;
    const enum henge_status status = henge_ring_diff_begin(before, after, replicas, &cursor);
    ASSERT(status == HENGE_OK);
    for (size_t index = 0; henge_ring_diff_next(&cursor, &move) == HENGE_OK; index++) {
        const double share = share_of_range(move.after, move.until, index);
        const int lost_by_old = count_owners(after, move.old_slots, move.lost);
        const int gained_by_old = count_owners(before, move.new_slots, move.gained);
        moved.all += share * __builtin_popcount(move.gained);
        moved.reshuffled += share * min_of(lost_by_old, gained_by_old);
    }
    return moved;
}
