/* The map of moves never hides a change of owners, and spares most keys during one join. */
#include "ring/moves.h"
#include "tests/unit/ring/world.h"
#include <criterion/criterion.h>

static struct memory memory;

static void begin(void) {
    memory_init(&memory, NULL);
}

TestSuite(moves, .init = begin, .timeout = 60);

static bool have_same_owners(const struct henge_ring *one, const struct henge_ring *other,
                             uint64_t hash, size_t count) {
    uint16_t slots[2][HENGE_ROUTE_OWNERS_MAX] = {};
    return henge_ring_walk(one, hash, count, slots[0]) ==
               henge_ring_walk(other, hash, count, slots[1]) &&
           memcmp(slots[0], slots[1], sizeof(slots[0])) == 0;
}

/* Tries both sides of every point, where the owners change. Returns how many hashes are spared. */
static unsigned check_points(const struct henge_ring *of, const struct henge_ring *current,
                             const struct henge_ring *next, unsigned seed) {
    unsigned spared = 0;
    for (size_t i = 0; i < 2 * (size_t)of->points_count; i++) {
        const uint64_t hash = last_hash_of(point_token(of->points[i / 2])) + i % 2;
        const size_t count = 1 + (i / 2 + seed) % 6;
        const bool may_move = ring_may_move(next, hash, count);
        if (!may_move && !have_same_owners(current, next, hash, count)) {
            cr_assert_fail("seed %u, %zu owners of %016lx", seed, count, (unsigned long)hash);
        }
        spared += !may_move;
    }
    return spared;
}

Test(moves, a_clear_bit_proves_that_the_owners_stay) {
    unsigned spared = 0;
    for (unsigned seed = 0; seed < 300; seed++) {
        struct random random = random_of_seed(seed);
        const struct world_limits limits = {.members = 1 + seed % 60,
                                            .zones = 1 + seed % 7,
                                            .vnodes_max = 1 + seed % 19,
                                            .weight_max = 2,
                                            .slots = seed % 2 == 0 ? 100 : 1000};
        struct world *world = world_random(&random, &limits);
        struct ring_moves *list = NULL;
        world->parameters.is_compact = false;
        world->parameters.has_even_zones = seed % 3 == 0;
        struct henge_ring *current = world_ring(world, &memory);
        for (unsigned i = 0; i <= seed % 3 && world->count > 0; i++) {
            struct ring_member *member = &world->members[random_below(&random, world->count)];
            member->weight = member->weight == 0;
        }
        struct henge_ring *next = world_ring(world, &memory);
        ring_moves_attach(&memory, &list, current, next);
        spared += check_points(current, current, next, seed);
        spared += check_points(next, current, next, seed);
        ring_moves_detach(&memory, &list, next);
        cr_assert_null(list);
        ring_destroy(&memory, current);
        ring_destroy(&memory, next);
        world_free(world);
    }
    cr_expect_gt(spared, 10000);
}

/* Of 300 members, the first `joiners` join. */
static void build_pair(size_t joiners, struct henge_ring **current_out,
                       struct henge_ring **next_out) {
    struct world *world = world_regular(300, 3, 100);
    *next_out = world_ring(world, &memory);
    for (size_t i = 0; i < joiners; i++) {
        world->members[i].ring_state = HENGE_RING_JOINING;
    }
    *current_out = world_ring(world, &memory);
    world_free(world);
}

static double marked_share(const struct henge_ring *next, size_t count) {
    unsigned marked = 0;
    for (uint64_t segment = 0; segment < 1 << MOVES_SEGMENT_BITS; segment++) {
        marked += ring_may_move(next, segment << (64 - MOVES_SEGMENT_BITS), count);
    }
    return (double)marked / (1 << MOVES_SEGMENT_BITS);
}

Test(moves, one_join_marks_few_keys_and_equal_pairs_share_the_map) {
    struct henge_ring *current, *table;
    struct ring_moves *list = NULL;
    build_pair(1, &current, &table);
    struct henge_ring *one = ring_share(&memory, table, &(struct ring_parameters){0});
    struct henge_ring *other = ring_share(&memory, table, &(struct ring_parameters){0});
    memory_fail_after(&memory, 0);
    ring_moves_attach(&memory, &list, current, one);
    memory_fail_after(&memory, -1);
    cr_expect(marked_share(one, 3) >= 1, "without a map, any key may move");
    ring_moves_attach(&memory, &list, current, one);
    ring_moves_attach(&memory, &list, current, other);
    cr_expect_eq(one->moves, other->moves);
    ring_moves_detach(&memory, &list, one);
    cr_expect_lt(marked_share(other, 3), 0.02);
    cr_expect_lt(marked_share(other, 5), 0.03);
    ring_moves_detach(&memory, &list, other);
    cr_expect_null(list);
    struct henge_ring *rings[] = {one, other, table, current};
    for (size_t i = 0; i < sizeof(rings) / sizeof(*rings); i++) {
        ring_destroy(&memory, rings[i]);
    }
}

Test(moves, too_many_changes_mark_everything) {
    struct henge_ring *current, *next;
    struct ring_moves *list = NULL;
    build_pair(200, &current, &next);
    ring_moves_attach(&memory, &list, current, next);
    cr_expect(marked_share(next, 1) >= 1 && marked_share(next, 5) >= 1);
    ring_moves_detach(&memory, &list, next);
    ring_destroy(&memory, current);
    ring_destroy(&memory, next);
}
