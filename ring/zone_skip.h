/* ring/zone_skip.h - advances a clockwise walk to a zone that it lacks. Any thread. */
#ifndef RING_ZONE_SKIP_H
#define RING_ZONE_SKIP_H

#include "ring/ring_internal.h"

static inline uint32_t ring_next_point(const struct henge_ring *ring, uint32_t index) {
    return index + 1 == ring->points_count ? 0 : index + 1;
}

/* Returns the first point from `index` on that is in none of these members' zones. One must exist.
 * Only the first HENGE_ROUTE_OWNERS_MAX members are considered.
 *
 * It compares all of their zones in a vector register. A branch for each would be unpredictable,
 * and the way to a rare zone is long. */
static inline uint32_t ring_skip_zones(const struct henge_ring *ring, uint32_t index,
                                       const uint16_t *slots, uint32_t count) {
    typedef uint16_t lanes __attribute__((vector_size(16)));
    typedef uint64_t halves __attribute__((vector_size(16)));
    static_assert(HENGE_ROUTE_OWNERS_MAX == 8, "one lane for each");
    const lanes numbers = {0, 1, 2, 3, 4, 5, 6, 7};
    lanes zones = ~(lanes){0}; /* no zone has this number */
    for (uint16_t i = 0; i < HENGE_ROUTE_OWNERS_MAX && i < count; i++) {
        zones &= (lanes)(numbers != i) | ring->zone_of_slot[slots[i]];
    }
    for (;; index = ring_next_point(ring, index)) {
        const halves matches =
            (halves)(zones == ring->zone_of_slot[point_slot(ring->points[index])]);
        if ((matches[0] | matches[1]) == 0) {
            return index;
        }
    }
}

#endif
