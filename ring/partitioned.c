/* ring/partitioned.c - rings whose owners come from a table of partitions instead of tokens.
 *
 * A lookup indexes the table with the top bits of the hash. The table is stored by rank, so the
 * first owners of all partitions are adjacent and a primary lookup touches nothing else.
 *
 * Such a ring still has points, one at the end of each run of partitions with equal owners, so the
 * functions that enumerate ranges work as they do for tokens. Its cells are unused. */
#include "ring/partitioned.h"

/* After a partition's own owners, the walk continues with those of the following ranges. */
size_t partitioned_walk(const struct henge_ring *ring, uint64_t hash, size_t count,
                        uint16_t *slots_out) {
    const size_t wanted = count < ring->members_count ? count : ring->members_count;
    size_t found = 0;
    for (; found < wanted && found < ring->partition_width; found++) {
        slots_out[found] = owner_at(ring, hash >> ring->partition_shift, found);
    }
    size_t index = found < wanted ? ring_point_index(ring, hash) : 0;
    for (size_t left = ring->points_count; found < wanted && left > 0; left--) {
        index = index + 1 == ring->points_count ? 0 : index + 1;
        for (size_t rank = 0; rank < ring->partition_width && found < wanted; rank++) {
            const uint16_t slot =
                owner_at(ring, ring->points[index] >> ring->partition_shift, rank);
            if (!contains(slots_out, found, slot)) {
                slots_out[found++] = slot;
            }
        }
    }
    return found;
}
