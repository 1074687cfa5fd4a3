/* ring/allocate.c - sizes a ring, and lays it out in one block of memory. */
#include "ring/ring_internal.h"
#include "base/memory_huge.h"
#include <string.h>

/* Spare capacity, so that change.c can add members in place. */
enum { SPARE_PART = 16, SPARE_POINTS = 128, SPARE_SLOTS = 4 };

static_assert(RING_POINTS_MAX < INT32_MAX, "indexes of points are 32 bits wide");

/* The maximum mean number of points per cell. */
static size_t cell_points_for(size_t points_count, bool is_compact) {
    if (is_compact) {
        return COMPACT_POINTS_MEAN;
    }
    return points_count <= SMALL_POINTS_MAX ? SMALL_POINTS_MEAN : CELL_POINTS_MEAN;
}

/* A narrow ring needs a power of two. A large one takes the next eighth between two powers: with
 * fuller cells too many keys fall in gaps, and with emptier ones they miss the cache. A different
 * number of cells needs a rebuild, so the steps are no smaller than that. */
size_t cells_count_for(size_t points_count, bool is_compact) {
    const size_t mean = cell_points_for(points_count, is_compact);
    size_t count = CELLS_MIN;
    while (mean * count < points_count) {
        count *= 2;
    }
    const size_t step = count / 16;
    while (mean == CELL_POINTS_MEAN && mean * (count - step) >= points_count) {
        count -= step;
    }
    return count;
}

/* Capacity beyond what the cells are sized for is useless, since that many points need more
 * cells. */
static size_t points_capacity_for(size_t points_count, size_t cells_count, bool is_compact) {
    const size_t wanted = points_count + points_count / SPARE_PART + SPARE_POINTS;
    const size_t most = cell_points_for(points_count, is_compact) * cells_count;
    return wanted < most ? wanted : most;
}

/* The offsets of the arrays in the block. They are in decreasing order of alignment, so no padding
 * is needed. */
struct layout {
    size_t cells, replicas, points, hashes, starts, zones, names, end;
};

static struct layout layout_of(size_t cells_count, size_t points_capacity, size_t slots_capacity,
                               size_t name_bytes) {
    struct layout at;
    at.cells = (sizeof(struct henge_ring) + RING_ALIGNMENT - 1) / RING_ALIGNMENT * RING_ALIGNMENT;
    at.replicas = at.cells + cells_count * sizeof(struct ring_cell);
    at.points = at.replicas + cells_count * sizeof(struct ring_replica_line);
    at.hashes = at.points + points_capacity * sizeof(uint64_t);
    at.starts = at.hashes + slots_capacity * sizeof(uint64_t);
    at.zones = at.starts + (cells_count + 1) * sizeof(uint32_t);
    at.names = at.zones + slots_capacity * sizeof(uint16_t);
    at.end = at.names + slots_capacity * name_bytes;
    return at;
}

struct henge_ring *ring_allocate(struct memory *memory, size_t slots_count, size_t points_count,
                                 size_t name_bytes, bool is_compact) {
    return ring_allocate_extended(memory, slots_count, points_count, name_bytes, is_compact, 0);
}

struct henge_ring *ring_allocate_extended(struct memory *memory, size_t slots_count,
                                          size_t points_count, size_t name_bytes, bool is_compact,
                                          size_t extra_bytes) {
    const size_t cells_count = cells_count_for(points_count, is_compact);
    const size_t points_capacity = points_capacity_for(points_count, cells_count, is_compact);
    const size_t slots_capacity = slots_count + slots_count / SPARE_PART + SPARE_SLOTS;
    const struct layout at = layout_of(cells_count, points_capacity, slots_capacity, name_bytes);
    /* Without huge pages, nearly every lookup in a large ring would miss the TLB. */
    const size_t block_bytes = at.end + extra_bytes;
    char *block = memory_alloc_huge(memory, block_bytes, RING_ALIGNMENT, HENGE_MEMORY_RING);
    if (block == NULL) {
        return NULL;
    }
    struct henge_ring *ring = (struct henge_ring *)(void *)block;
    const bool is_narrow = is_narrow_for(slots_count, points_count);
    *ring = (struct henge_ring){.kernel = is_narrow ? &kernel_narrow : ring_kernel_best(),
                                .cells = (void *)(block + at.cells),
                                .replicas = (void *)(block + at.replicas),
                                .cells_count = (uint32_t)cells_count,
                                .points_count = (uint32_t)points_count,
                                .points = (void *)(block + at.points),
                                .starts = (void *)(block + at.starts),
                                .zone_of_slot = (void *)(block + at.zones),
                                .block_bytes = block_bytes,
                                .names = block + at.names,
                                .hashes = (void *)(block + at.hashes),
                                .slots_count = (uint32_t)slots_count,
                                .slots_capacity = (uint32_t)slots_capacity,
                                .points_capacity = (uint32_t)points_capacity,
                                .name_bytes = (uint16_t)name_bytes,
                                .is_compact = is_compact};
    if (is_narrow) {
        const unsigned bits = (unsigned)__builtin_ctzll(cells_count);
        ring->header =
            (struct henge_inline_ring){.layout = HENGE_INLINE_LAYOUT,
                                       .shift = 64 - bits - CELL_PART_BITS - PART_KEY_BITS,
                                       .parts = ring->parts};
    }
    memset(ring->hashes, 0, slots_capacity * sizeof(*ring->hashes));
    memset(ring->zone_of_slot, 0, slots_capacity * sizeof(*ring->zone_of_slot));
    memset(ring->names, 0, slots_capacity * name_bytes);
    return ring;
}
