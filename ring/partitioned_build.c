/* ring/partitioned_build.c - builds a ring from a table of partitions. See partitioned.c. */
#include "ring/ring_internal.h"
#include <string.h>

static bool ends_run(const struct ring_partitions *table, size_t partition) {
    const uint16_t *row = table->slots + partition * table->width;
    return partition + 1 == table->count ||
           memcmp(row, row + table->width, table->width * sizeof(*row)) != 0;
}

struct henge_ring *partitioned_allocate(struct memory *memory, const struct ring_partitions *table,
                                        size_t slots_count, size_t name_bytes) {
    size_t runs = 0;
    for (size_t partition = 0; partition < table->count; partition++) {
        runs += ends_run(table, partition);
    }
    /* henge/inline.h also loads the part after the one that it uses. */
    const size_t parts_count = slots_count <= NARROW_SLOTS_MAX ? table->count + 1 : 0;
    const size_t owners_count = (size_t)table->count * table->width;
    const size_t extra_bytes =
        owners_count * sizeof(uint16_t) + parts_count * sizeof(struct henge_inline_part);
    struct henge_ring *ring =
        ring_allocate_extended(memory, slots_count, runs, name_bytes, true, extra_bytes);
    if (ring == NULL) {
        return NULL;
    }
    ring->kernel = &kernel_partitioned;
    ring->partition_owners = (void *)((char *)ring + ring->block_bytes - extra_bytes);
    ring->partitions = table->count;
    ring->partition_shift = 64 - (uint32_t)__builtin_ctz(table->count);
    ring->partition_width = table->width;
    ring->header = (struct henge_inline_ring){0};
    if (parts_count > 0) {
        ring->parts = (void *)(ring->partition_owners + owners_count);
        ring->parts[table->count] = (struct henge_inline_part){PART_WHOLE, 0};
        ring->header = (struct henge_inline_ring){.layout = HENGE_INLINE_LAYOUT,
                                                  .shift = ring->partition_shift - PART_KEY_BITS,
                                                  .parts = ring->parts};
    }
    return ring;
}

/* Returns for how many of a row's first `count` owners ring_put_route has the right zones. */
static uint8_t spread_of(const struct henge_ring *ring, const uint16_t *row, uint8_t count) {
    uint8_t rank = 1;
    while (rank < count &&
           (rank >= ring->zones_count || ring_count_in_zone(ring, row, rank, row[rank]) == 0)) {
        rank++;
    }
    return rank;
}

void partitioned_fill(struct henge_ring *ring, const struct ring_partitions *table) {
    uint64_t *point = ring->points;
    ring->spread_owners = table->width < TABLE_OWNERS ? (uint8_t)table->width : TABLE_OWNERS;
    for (size_t partition = 0; partition < table->count; partition++) {
        const uint16_t *row = table->slots + partition * table->width;
        for (size_t rank = 0; rank < table->width; rank++) {
            ring->partition_owners[rank * table->count + partition] = row[rank];
        }
        ring->spread_owners = spread_of(ring, row, ring->spread_owners);
        if (ring_is_narrow(ring)) {
            ring->parts[partition] = (struct henge_inline_part){PART_WHOLE, (uint8_t)row[0]};
        }
        if (ends_run(table, partition)) {
            const uint64_t last = (((uint64_t)partition + 1) << ring->partition_shift) - 1;
            *point++ = (last & POINT_TOKEN_MASK) | row[0];
        }
    }
    starts_fill(ring);
}

void ring_partitions_release(struct memory *memory, struct ring_partitions *partitions) {
    memory_release(memory, partitions->slots,
                   (size_t)partitions->count * partitions->width * sizeof(*partitions->slots),
                   HENGE_MEMORY_RING);
}
