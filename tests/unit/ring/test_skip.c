/* tests/unit/ring/test_skip.c - skipping to the partitions of one member. */
#include "base/random.h"
#include "ring/partitioned.h"
#include <criterion/criterion.h>

enum { WIDTH = 3, MEMBERS = 200, PARTITIONS_MOST = 1024 };

static uint32_t first_listing(const struct henge_ring *ring, uint32_t slot, uint32_t partition) {
    for (; partition < ring->partitions; partition++) {
        for (size_t rank = 0; rank < WIDTH; rank++) {
            if (owner_at(ring, partition, rank) == slot) {
                return partition;
            }
        }
    }
    return partition;
}

Test(skip, it_stops_at_the_first_partition_that_lists_the_slot) {
    static uint16_t owners[WIDTH * PARTITIONS_MOST];
    struct random random = random_of_seed(1);
    for (uint32_t bits = 1; UINT32_C(1) << bits <= PARTITIONS_MOST; bits++) {
        const struct henge_ring ring = {.partitions = UINT32_C(1) << bits,
                                        .partition_shift = (uint8_t)(64 - bits),
                                        .partition_width = WIDTH,
                                        .partition_owners = owners};
        for (uint32_t i = 0; i < WIDTH * ring.partitions; i++) {
            owners[i] = (uint16_t)random_below(&random, MEMBERS);
        }
        for (uint32_t i = 0; i < 1000; i++) {
            const uint32_t slot = (uint32_t)random_below(&random, MEMBERS + 1);
            const uint64_t from = random_u64(&random);
            const uint64_t own = from >> (64 - bits);
            const uint64_t expected = first_listing(&ring, slot, (uint32_t)own);
            uint64_t hash = from;
            cr_assert_eq(ring_skip_to_owner(&ring, slot, &hash), expected < ring.partitions);
            cr_assert_eq(hash, expected == own || expected == ring.partitions
                                   ? from
                                   : expected << (64 - bits));
        }
    }
}

Test(skip, it_skips_nothing_in_a_ring_of_tokens) {
    const struct henge_ring ring = {.partitions = 0};
    uint64_t hash = 7;
    cr_assert(ring_skip_to_owner(&ring, 1, &hash));
    cr_assert_eq(hash, 7);
}
