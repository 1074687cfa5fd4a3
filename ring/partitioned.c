/* ring/partitioned.c - rings whose owners come from a table of partitions instead of tokens.
 *
 * A lookup indexes the table with the top bits of the hash. The table is stored by rank, so the
 * first owners of all partitions are adjacent and a primary lookup touches nothing else.
 *
 * Such a ring still has points, one at the end of each run of partitions with equal owners, so the
 * functions that enumerate ranges work as they do for tokens. Its cells are unused. */
#include "ring/partitioned.h"

/* After a partition's own owners, the walk continues with those of the following ranges, unless
 * the table is imported. */
size_t partitioned_walk(const struct henge_ring *ring, uint64_t hash, size_t count,
                        uint16_t *slots_out) {
    const size_t wanted = count < ring_owners_max(ring) ? count : ring_owners_max(ring);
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

enum { BLOCK_PARTITIONS = 64 };

/* The inner loop has a constant length and no branch, so that the compiler vectorizes it. */
static bool block_lists(const struct henge_ring *ring, size_t first, uint16_t slot) {
    uint16_t matches = 0;
    for (size_t rank = 0; rank < ring->partition_width; rank++) {
        const uint16_t *owners = &ring->partition_owners[rank * ring->partitions + first];
        for (size_t i = 0; i < BLOCK_PARTITIONS; i++) {
            matches |= owners[i] == slot ? UINT16_MAX : 0;
        }
    }
    return matches != 0;
}

static bool partition_lists(const struct henge_ring *ring, size_t partition, uint32_t slot) {
    bool is_listed = false;
    for (size_t rank = 0; rank < ring->partition_width; rank++) {
        is_listed |= owner_at(ring, partition, rank) == slot;
    }
    return is_listed;
}

bool ring_skip_to_owner(const struct henge_ring *ring, uint32_t slot, uint64_t *hash) {
    if (ring->partitions == 0) {
        return true;
    }
    const size_t first = *hash >> ring->partition_shift;
    for (size_t partition = first; partition < ring->partitions; partition++) {
        if (partition % BLOCK_PARTITIONS == 0 && partition + BLOCK_PARTITIONS <= ring->partitions &&
            !block_lists(ring, partition, (uint16_t)slot)) {
            partition += BLOCK_PARTITIONS - 1;
        } else if (partition_lists(ring, partition, slot)) {
            *hash = partition == first ? *hash : (uint64_t)partition << ring->partition_shift;
            return true;
        }
    }
    return false;
}
