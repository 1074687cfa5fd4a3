/* ring/zoned_owners.h - derives the first three owners at a point from those at the next point.
 *
 * The point's own member goes first, and displaces the owner in the same zone, or else the last
 * one. A pass from the last point to the first thus finds all owners without a walk. Any thread.
 *
 *     point            ...  b (zone 2)   a (zone 1)   c (zone 3)   b (zone 2)
 *     its 3 owners            b a c        a c b        c b ... */
#ifndef RING_ZONED_OWNERS_H
#define RING_ZONED_OWNERS_H

#include "ring/ring_internal.h"

/* The working form of the first three owners, with each slot's zone number in the upper 16 bits.
 * With a single zone, owners only have to be distinct members, so the slot itself is used there. */
struct zoned_owners {
    uint32_t first, second, third;
};

static inline uint32_t with_zone(const struct henge_ring *ring, uint32_t slot) {
    const bool uses_slot = ring->zones_count == 1 || slot == HENGE_NO_SLOT;
    return slot | (uses_slot ? slot : (uint32_t)ring->zone_of_slot[slot]) << 16;
}

static inline struct zoned_owners with_zones(const struct henge_ring *ring,
                                             struct first_owners owners) {
    return (struct zoned_owners){with_zone(ring, owners.slots[0]), with_zone(ring, owners.slots[1]),
                                 with_zone(ring, owners.slots[2])};
}

/* Returns a mask: all ones or zero. */
static inline uint32_t have_same_zone(uint32_t one, uint32_t other) {
    return 0u - (uint32_t)(one >> 16 == other >> 16);
}

static inline uint32_t select_by_mask(uint32_t mask, uint32_t one, uint32_t other) {
    return (one & mask) | (other & ~mask);
}

/* Derives the owners at a point of `own` from those at the next point. With two zones, the third
 * is wrong. Branchless, because the order of zones is random and unpredictable. */
static inline struct zoned_owners prepend(struct zoned_owners next, uint32_t own) {
    const uint32_t has_first = have_same_zone(next.first, own);
    const uint32_t has_either = has_first | have_same_zone(next.second, own);
    return (struct zoned_owners){.first = own,
                                 .second = select_by_mask(has_first, next.second, next.first),
                                 .third = select_by_mask(has_either, next.third, next.second)};
}

/* Like prepend, for two zones, where the third owner is the next member of either zone. */
static inline struct zoned_owners prepend_of_two_zones(const struct henge_ring *ring, size_t index,
                                                       struct zoned_owners next, uint32_t own) {
    if (own == next.first) {
        return next;
    }
    if (have_same_zone(own, next.first)) {
        return (struct zoned_owners){own, next.second, next.first};
    }
    if (own == next.second) {
        return (struct zoned_owners){own, next.first, next.third};
    }
    if (have_same_zone(next.third, next.second)) {
        return (struct zoned_owners){own, next.first, next.second};
    }
    /* Only the points can determine which of the two comes first. */
    return (struct zoned_owners){own, next.first,
                                 with_zone(ring, ring_exact_owners(ring, index).slots[2])};
}

/* Derives the owners at the point `index` from those at the next point. */
static inline struct zoned_owners step_back(const struct henge_ring *ring, size_t index,
                                            struct zoned_owners next) {
    const uint32_t own = with_zone(ring, point_slot(ring->points[index]));
    return ring->zones_count == 2 ? prepend_of_two_zones(ring, index, next, own)
                                  : prepend(next, own);
}

#endif
