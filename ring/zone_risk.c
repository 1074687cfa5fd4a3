/* ring/zone_risk.c - see zone_risk.h. */
#include "ring/zone_risk.h"
#include "ring/ring_internal.h"

static bool keeps_majority(uint32_t owners, uint32_t lost) {
    return 2 * lost < owners;
}

static bool survives_any_zone(const struct henge_ring *ring, const uint16_t *slots,
                              uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        if (!keeps_majority(count, ring_count_in_zone(ring, slots, count, slots[i]))) {
            return false;
        }
    }
    return true;
}

double ring_zone_risk(const struct henge_ring *ring, uint32_t replicas) {
    const uint32_t owners = replicas < ring->members_count ? replicas : ring->members_count;
    /* Either order of tokens is even up to the first owner that repeats a zone. */
    if (ring->has_even_zones || (ring->partitions == 0 && owners <= ring->zones_count + 1)) {
        return 0;
    }
    static const struct henge_ring empty;
    const struct zone_rounds rounds = ring_zone_rounds(ring);
    struct henge_ring_diff_cursor cursor;
    if (!keeps_majority(owners, zone_quota_of(&rounds, owners).depth) ||
        henge_ring_diff_begin(&empty, ring, owners, &cursor) != HENGE_OK) {
        return 0;
    }
    double share = 0;
    struct henge_ring_move range;
    while (ring_diff_next_group(&cursor, &range)) {
        if (!survives_any_zone(ring, range.new_slots, range.new_count)) {
            share += range.after == range.until ? 1 : (double)(range.until - range.after) / 0x1p64;
        }
    }
    return share;
}
