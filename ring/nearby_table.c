/* ring/nearby_table.c - see nearby_table.h. */
#include "ring/nearby_table.h"
#include "base/hash.h"
#include "base/memory_huge.h"
#include "ring/zoned_owners.h"

/* Fewer than one key in a hundred then falls in the gap of an overfull cell. */
enum { NEARBY_POINTS_MEAN = 10 };

static inline bool is_listed(const struct endpoint_lookup *lookup, uint16_t slot) {
    return lookup->entries[slot].id != 0;
}

static inline bool is_nearby(const struct endpoint_lookup *lookup, uint16_t slot) {
    return is_listed(lookup, slot) && lookup->entries[slot].zone == lookup->zone;
}

uint64_t nearby_table_digest(const struct endpoint_lookup *lookup) {
    uint64_t digest = 0;
    /* A ring has fewer than 2^16 slots. NOLINTNEXTLINE(bugprone-too-small-loop-variable) */
    for (uint16_t slot = 0; slot < lookup->ring->slots_count; slot++) {
        digest += is_listed(lookup, slot) ? hash64_pair(slot, is_nearby(lookup, slot)) : 0;
    }
    return digest;
}

/* Branchless, because the order of zones is random. */
static inline uint16_t preferred_owner(const struct endpoint_lookup *lookup,
                                       struct zoned_owners owners) {
    const uint16_t first = (uint16_t)owners.first, second = (uint16_t)owners.second;
    const uint16_t third = (uint16_t)owners.third;
    uint32_t slot = is_listed(lookup, first) ? first : SLOT_SEARCH_POINTS;
    slot = select_by_mask(0u - is_nearby(lookup, third), third, slot);
    slot = select_by_mask(0u - is_nearby(lookup, second), second, slot);
    return (uint16_t)select_by_mask(0u - is_nearby(lookup, first), first, slot);
}

/* Writes the last point of each run with one preferred owner, with that owner as its slot. They end
 * up at the end of `points`, which is as long as the ring's. Returns the index of the first. */
static size_t merge_points(const struct endpoint_lookup *lookup, uint64_t *points) {
    const struct henge_ring *ring = lookup->ring;
    struct zoned_owners owners = with_zones(ring, ring_exact_owners(ring, 0));
    size_t first = ring->points_count;
    uint32_t following = HENGE_NO_SLOT;
    for (size_t i = ring->points_count; i-- > 0;) {
        owners = step_back(ring, i, owners);
        const uint32_t slot = preferred_owner(lookup, owners);
        points[first - 1] = (ring->points[i] & POINT_TOKEN_MASK) | slot;
        first -= slot != following;
        following = slot;
    }
    return first;
}

/* `following` is the owner of the keys after the cell's last point. */
static void cell_fill(struct nearby_table *table, size_t number, const uint64_t *points,
                      size_t count, uint32_t following) {
    struct ring_cell *cell = &table->cells[number];
    const struct gap gap = gap_find(points, count, number, table->cells_count);
    for (size_t entry = 0; entry < CELL_ENTRIES; entry++) {
        const size_t i = entry < gap.first ? entry : entry + (gap.end - gap.first);
        cell->thresholds[entry] =
            (int16_t)(i < count ? nearby_position(table, points[i]).key : INT16_MAX);
        cell->owners[entry] = (uint16_t)(i < count ? point_slot(points[i]) : following);
    }
    if (gap.first < gap.end) {
        cell->owners[gap.first] = SLOT_SEARCH_POINTS;
    }
}

static void table_fill(struct nearby_table *table, const uint64_t *points, size_t count) {
    size_t end = 0;
    for (size_t cell = 0; cell < table->cells_count; cell++) {
        const size_t start = end;
        while (end < count && nearby_position(table, points[end]).cell == cell) {
            end++;
        }
        cell_fill(table, cell, &points[start], end - start,
                  point_slot(points[end < count ? end : 0]));
    }
}

/* The header takes a cache line, so that the cells are aligned. */
static size_t table_bytes(size_t cells_count) {
    return RING_ALIGNMENT + cells_count * sizeof(struct ring_cell);
}

struct nearby_table *nearby_table_build(struct memory *memory,
                                        const struct endpoint_lookup *lookup) {
    const size_t capacity = lookup->ring->points_count;
    uint64_t *points = memory_alloc(memory, capacity * sizeof(*points), HENGE_MEMORY_RING);
    if (points == NULL) {
        return NULL;
    }
    const size_t first = merge_points(lookup, points), count = capacity - first;
    const size_t cells_count = count / NEARBY_POINTS_MEAN + 1;
    struct nearby_table *table =
        memory_alloc_huge(memory, table_bytes(cells_count), RING_ALIGNMENT, HENGE_MEMORY_RING);
    if (table != NULL) {
        *table = (struct nearby_table){cells_count, (void *)((char *)table + RING_ALIGNMENT)};
        table_fill(table, &points[first], count);
    }
    memory_release(memory, points, capacity * sizeof(*points), HENGE_MEMORY_RING);
    return table;
}

void nearby_table_destroy(struct memory *memory, struct nearby_table *table) {
    memory_release_huge(memory, table, table_bytes(table->cells_count), HENGE_MEMORY_RING);
}
