/* ring/partitioned.h - reads the table of a ring with partitions. See partitioned.c. */
#ifndef RING_PARTITIONED_H
#define RING_PARTITIONED_H

#include "ring/ring_internal.h"

static inline uint16_t owner_at(const struct henge_ring *ring, size_t partition, size_t rank) {
    return ring->partition_owners[rank * ring->partitions + partition];
}

#endif
