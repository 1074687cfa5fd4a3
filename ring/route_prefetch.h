/* ring/route_prefetch.h - prefetches the first three owners of hashes. Any thread. */
#ifndef RING_ROUTE_PREFETCH_H
#define RING_ROUTE_PREFETCH_H

#include "ring/ring_internal.h"

/* Always inlined, because gcc removes the calls of a function that only prefetches. */
__attribute__((always_inline)) static inline void
ring_route_prefetch(const struct henge_ring *ring, const uint64_t *hashes, size_t count) {
    if (ring->partitions == 0) {
        for (size_t i = 0; i < count; i++) {
            __builtin_prefetch(&ring->cells[ring_cell_index(ring, hashes[i])]);
            __builtin_prefetch(&ring->replicas[ring_cell_index(ring, hashes[i])]);
        }
        return;
    }
    for (size_t rank = 0; rank < ring->partition_width && rank < TABLE_OWNERS; rank++) {
        const uint16_t *owners = &ring->partition_owners[rank * ring->partitions];
        for (size_t i = 0; i < count; i++) {
            __builtin_prefetch(&owners[hashes[i] >> ring->partition_shift]);
        }
    }
}

/* The same for `replicas` owners. More than three take a walk over the points. */
__attribute__((always_inline)) static inline void ring_walk_prefetch(const struct henge_ring *ring,
                                                                     const uint64_t *hashes,
                                                                     size_t count,
                                                                     size_t replicas) {
    ring_route_prefetch(ring, hashes, count);
    for (size_t i = 0; replicas > TABLE_OWNERS && ring->partitions == 0 && i < count; i++) {
        const uint32_t *starts = &ring->starts[ring_cell_index(ring, hashes[i])];
        __builtin_prefetch(&ring->points[starts[0]]);
        __builtin_prefetch(&ring->points[starts[1]]);
    }
}

/* Like ring_route_prefetch, for the hashes whose bits are set in `chosen`. */
__attribute__((always_inline)) static inline void
ring_route_prefetch_some(const struct henge_ring *ring, const uint64_t *hashes, uint32_t chosen) {
    for (; chosen != 0; chosen &= chosen - 1) {
        ring_route_prefetch(ring, &hashes[__builtin_ctz(chosen)], 1);
    }
}

#endif
