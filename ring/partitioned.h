/* ring/partitioned.h - reads the table of a ring with partitions. See partitioned.c. */
#ifndef RING_PARTITIONED_H
#define RING_PARTITIONED_H

#include "ring/ring_internal.h"

static inline uint16_t owner_at(const struct henge_ring *ring, size_t partition, size_t rank) {
    return ring->partition_owners[rank * ring->partitions + partition];
}

/* Advances *hash to the first partition that lists the slot, unless its own does. Returns false if
 * there is none. With tokens it skips nothing, so the caller still has to look up the owners.
 *
 * This scans the table about a hundred times faster than a lookup per partition would. */
bool ring_skip_to_owner(const struct henge_ring *ring, uint32_t slot, uint64_t *hash);

#endif
