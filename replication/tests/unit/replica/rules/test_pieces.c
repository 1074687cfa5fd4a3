/* Pieces and lanes must cover the hashes exactly once. */
#include "replication/lib/replica/rules/pieces.h"
#include "core/managed/record/topology_record.h"
#include <criterion/criterion.h>

enum { VNODES = 8 };

static struct henge_ring *ring_of(size_t count) {
    static const char *const names[] = {"a", "b", "c"};
    const struct henge_ring_parameters parameters = {.size_bytes = sizeof(parameters)};
    struct henge_ring_member members[3];
    struct henge_ring *ring = NULL;
    for (size_t i = 0; i < 3; i++) {
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(members[i]),
                                                .name = names[i],
                                                .vnodes = VNODES,
                                                .weight = 1,
                                                .ring_state = HENGE_RING_ACTIVE};
    }
    cr_assert_eq(henge_ring_build(&parameters, members, count, &ring), HENGE_OK);
    return ring;
}

static bool is_in_one_range(const struct henge_ring *ring, uint64_t first, uint64_t last) {
    return ring == NULL || henge_ring_range_of(ring, first) == henge_ring_range_of(ring, last);
}

static uint32_t count_pieces(struct pieces pieces) {
    uint32_t count = 0;
    uint64_t first = 0;
    do {
        const uint64_t last = pieces_last(pieces, first);
        cr_assert(last >= first && pieces_last(pieces, last) == last);
        cr_assert(is_in_one_range(pieces.ring, first, last));
        cr_assert(is_in_one_range(pieces.next_ring, first, last));
        cr_assert_eq(pieces_skip_others(pieces, henge_ring_owner_hash(pieces.ring, first), first),
                     first);
        first = last + 1;
    } while (++count < 1000 && first != 0);
    return count;
}

/* The range that wraps around makes two pieces. */
Test(pieces, they_end_at_each_token_and_fence_that_the_caller_chooses) {
    struct henge_ring *small = ring_of(2), *large = ring_of(3);
    struct topology_fence fences[] = {{.until = 1000}, {.until = 2000}};
    const struct topology_record record = {.fences = fences, .fences_count = 2};
    cr_expect_eq(count_pieces((struct pieces){small, NULL, NULL}), 2 * VNODES + 1);
    cr_expect_eq(count_pieces((struct pieces){small, large, NULL}), 3 * VNODES + 1);
    cr_expect_eq(count_pieces((struct pieces){large, small, NULL}), 3 * VNODES + 1);
    cr_expect_eq(count_pieces((struct pieces){small, large, &record}), 3 * VNODES + 3);
    cr_expect_eq(pieces_last((struct pieces){small, large, &record}, 1001), 2000);
    henge_ring_destroy(small);
    henge_ring_destroy(large);
}

static bool is_covered_by_its_parts(struct lane lane, uint32_t shards) {
    const struct shard_span span = lane_span(lane, shards);
    uint64_t next = lane.first;
    for (uint32_t i = span.first; i <= span.last; i++) {
        const struct lane part = lane_part(lane, i, shards);
        if (part.first != next || lane_index(part.first, shards) != i ||
            lane_index(part.last, shards) != i) {
            return false;
        }
        next = (uint64_t)part.last + 1;
    }
    return next == (uint64_t)lane.last + 1;
}

Test(pieces, the_shards_of_a_peer_divide_each_lane_among_them) {
    for (uint32_t shards = 1; shards <= 17; shards++) {
        bool is_covered = is_covered_by_its_parts(LANE_ALL, shards);
        for (uint32_t own_shards = 1; own_shards <= 17; own_shards++) {
            for (uint32_t i = 0; i < own_shards; i++) {
                is_covered &= is_covered_by_its_parts(lane_of(i, own_shards), shards);
            }
        }
        cr_expect(is_covered, "%u shards", shards);
    }
}
