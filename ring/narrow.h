/* ring/narrow.h - reads the parts of a narrow ring (ring_internal.h). Any thread. */
#ifndef RING_NARROW_H
#define RING_NARROW_H

#include "ring/ring_internal.h"

/* Finds the part that lists the owners of a hash. Returns false if it needs a search. */
static inline bool narrow_find_part(const struct henge_ring *ring, uint64_t hash,
                                    size_t *part_out) {
    const size_t index = ring_part_index(ring, hash);
    const uint8_t key = (uint8_t)(hash >> ring->header.shift);
    const uint8_t threshold = ring->parts[index].threshold;
    *part_out = index + (threshold < key);
    return __builtin_expect(threshold != key, 1) &&
           __builtin_expect(threshold != PART_SEARCH_POINTS, 1);
}

static inline bool narrow_find_owners(const struct henge_ring *ring, uint64_t hash,
                                      struct three_owners *owners_out) {
    size_t part;
    const bool is_found = narrow_find_part(ring, hash, &part);
    *owners_out = (struct three_owners){ring->parts[part].owner, ring->part_replicas[part].second,
                                        ring->part_replicas[part].third};
    return is_found;
}

#endif
