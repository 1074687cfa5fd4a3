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

/* False if the ring's order spreads the owners evenly anyway, or if even that would not help. */
static bool may_be_at_risk(const struct henge_ring *ring, uint32_t replicas) {
    const uint32_t owners = replicas < ring->members_count ? replicas : ring->members_count;
    /* Either order of tokens is even up to the first owner that repeats a zone. */
    if (ring->has_even_zones || (ring->partitions == 0 && owners <= ring->zones_count + 1)) {
        return false;
    }
    const struct zone_rounds rounds = ring_zone_rounds(ring);
    return keeps_majority(owners, zone_quota_of(&rounds, owners).depth);
}

/* Shares are multiples of 2^-48, so their sums are exact and repeated updates do not drift. */
static double risk_difference(const struct henge_ring *old, const struct henge_ring *ring,
                              uint32_t replicas) {
    struct henge_ring_diff_cursor cursor;
    if (henge_ring_diff_begin(old, ring, replicas, &cursor) != HENGE_OK) {
        return 0;
    }
    double difference = 0;
    struct henge_ring_move range;
    while (ring_diff_next_candidate(&cursor, &range)) {
        const double share =
            range.after == range.until ? 1 : (double)(range.until - range.after) / 0x1p64;
        difference -= survives_any_zone(old, range.old_slots, range.old_count) ? 0 : share;
        difference += survives_any_zone(ring, range.new_slots, range.new_count) ? 0 : share;
    }
    return difference;
}

double ring_zone_risk(const struct henge_ring *ring, uint32_t replicas) {
    static const struct henge_ring empty;
    return may_be_at_risk(ring, replicas) ? risk_difference(&empty, ring, replicas) : 0;
}

double ring_zone_risk_update(const struct henge_ring *old, double old_risk,
                             const struct henge_ring *ring, uint32_t replicas) {
    /* After a large change, little can be skipped, and walking one ring is faster than two. */
    const uint32_t slack = ring->members_count / 32 + 1;
    const bool is_small = old != NULL && old->members_count <= ring->members_count + slack &&
                          ring->members_count <= old->members_count + slack;
    if (is_small && may_be_at_risk(old, replicas) && may_be_at_risk(ring, replicas)) {
        return old_risk + risk_difference(old, ring, replicas);
    }
    return ring_zone_risk(ring, replicas);
}

bool ring_separates_owners(const struct henge_ring *ring, uint32_t owners) {
    return ring->partitions == 0 && owners <= ring->zones_count;
}
