/* tests/unit/ring/test_kernels.c - all kernels give the same owners as the naive version, also in
 * crowded cells, for equal tokens, and for keys that equal a threshold. High slots make a ring that
 * is not narrow. */
#include "tests/unit/ring/world.h"
#include <criterion/criterion.h>
#include <string.h>

static const char *const names[] = {"plain", "sse2", "avx2", "neon"};
enum { KERNELS = sizeof(names) / sizeof(names[0]), HASHES = 257 };

static void check_route(const struct henge_ring *ring, uint64_t hash) {
    for (size_t count = 1; count <= TABLE_OWNERS && ring->points_count > 0; count++) {
        struct henge_route fast, exact;
        memset(&fast, 0, sizeof(fast));
        memset(&exact, 0, sizeof(exact));
        cr_assert(henge_ring_owners(ring, hash, count, &fast) == HENGE_OK);
        ring_exact_route(ring, hash, (uint32_t)count, &exact);
        cr_assert(memcmp(&fast, &exact, sizeof(fast)) == 0, "%s: route of %016lx",
                  ring->kernel->name, (unsigned long)hash);
    }
}

static void check_walk(const struct henge_ring *ring, const struct world *world, uint64_t hash,
                       size_t count) {
    const struct world_owners expected = world_owners(world, hash, count);
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
    bool is_right = henge_ring_walk(ring, hash, count, slots) == expected.count;
    for (size_t i = 0; is_right && i < expected.count; i++) {
        is_right = slots[i] == expected.members[i]->slot;
    }
    cr_assert(is_right, "%s: walk from %016lx", ring->kernel->name, (unsigned long)hash);
}

static void check_owners(const struct henge_ring *ring, const struct world *world,
                         const uint64_t *hashes) {
    uint16_t slots[HASHES];
    henge_ring_owner_many(ring, hashes, HASHES, slots);
    for (size_t i = 0; i < HASHES; i++) {
        const struct ring_member *owner = world_owner(world, hashes[i]);
        const uint32_t expected = owner == NULL ? HENGE_NO_SLOT : owner->slot;
        cr_assert_eq(slots[i], expected);
        cr_assert_eq(henge_ring_owner_hash(ring, hashes[i]), expected);
        check_route(ring, hashes[i]);
        if (i % 7 == 0) {
            check_walk(ring, world, hashes[i], 1 + i % HENGE_ROUTE_OWNERS_MAX);
        }
    }
}

/* Returns whether the ring was narrow. */
static bool check_world(struct random *random, const struct world_limits *limits, bool is_compact) {
    struct memory memory;
    memory_init(&memory, NULL);
    struct world *world = world_random(random, limits);
    world->parameters.is_compact = is_compact;
    struct henge_ring *ring = world_ring(world, &memory);
    const bool is_narrow = ring_is_narrow(ring);
    uint64_t hashes[HASHES];
    for (size_t i = 0; i < HASHES; i++) {
        hashes[i] = world_hash(world, random);
    }
    check_owners(ring, world, hashes);
    for (size_t k = 0; k < KERNELS && !is_narrow; k++) {
        const struct ring_kernel *kernel = ring_kernel_of_name(names[k]);
        if (kernel != NULL) { /* this processor can run it */
            ring->kernel = kernel;
            check_owners(ring, world, hashes);
        }
    }
    ring_destroy(&memory, ring);
    world_free(world);
    return is_narrow;
}

Test(kernels, give_the_same_owners) {
    static const size_t sizes[] = {0, 1, 2, 3, 9, 40, 120, 300};
    struct random random = random_of_seed(21);
    size_t narrow = 0;
    for (size_t i = 0; i < 80; i++) {
        const size_t members = sizes[i % 8];
        narrow += check_world(&random,
                              &(struct world_limits){.members = members,
                                                     .zones = 1 + random_below(&random, 5),
                                                     .vnodes_max = 1 + random_below(&random, 100),
                                                     .weight_max = 2,
                                                     .slots = members + (i < 40 ? 1 : 5000)},
                              i % 3 == 0);
    }
    cr_assert(narrow > 20 && narrow < 50, "%zu", narrow);
}

/* Tokens have only a few random bits. So some cells have hundreds of points, others are empty, and
 * most tokens are equal. */
Test(kernels, give_the_same_owners_in_crowded_cells) {
    static const uint64_t masks[] = {0xf00000000000, 0xffc000000000, 0x00000ff00000, 0x00000000003f,
                                     0x800000000001, 0x0003fffc0000, 0xffff00000000};
    struct random random = random_of_seed(22);
    for (size_t i = 0; i < 84; i++) {
        const size_t members = 1 + random_below(&random, 60);
        check_world(&random,
                    &(struct world_limits){.members = members,
                                           .zones = 1 + random_below(&random, 5),
                                           .vnodes_max = 30,
                                           .weight_max = 2,
                                           .slots = members + (i < 42 ? 3 : 5000),
                                           .token_mask = masks[i % 7]},
                    i % 5 == 0);
    }
}

/* A compact ring of up to 64 points has two cells. So both have a short gap, and in some worlds
 * that of the last cell ends at the ring's first point. */
Test(kernels, give_the_same_owners_in_short_gaps) {
    struct random random = random_of_seed(23);
    struct memory memory;
    memory_init(&memory, NULL);
    size_t wrapping = 0;
    for (size_t i = 0; i < 300; i++) {
        const size_t members = 1 + random_below(&random, 12);
        struct world *world =
            world_regular(members, 1 + i % 4, (uint16_t)((40 + i % 24) / members));
        world->parameters.is_compact = true;
        world->parameters.salt[0] = (uint8_t)i;
        world->members[0].slot = NARROW_SLOTS_MAX;
        world_sort(world);
        struct henge_ring *ring = world_ring(world, &memory);
        wrapping += ring->cells[1].owners[CELL_THRESHOLDS] == SLOT_SEARCH_POINTS;
        uint64_t hashes[HASHES];
        for (size_t j = 0; j < HASHES; j++) {
            hashes[j] = world_hash(world, &random);
        }
        check_owners(ring, world, hashes);
        ring_destroy(&memory, ring);
        world_free(world);
    }
    cr_assert_gt(wrapping, 0);
}

Test(kernels, are_found_by_name) {
    cr_assert_not_null(ring_kernel_best());
    cr_assert_eq(ring_kernel_of_name(ring_kernel_best()->name), ring_kernel_best());
    cr_assert_not_null(ring_kernel_of_name("plain"));
    cr_assert_null(ring_kernel_of_name("nosuch"));
#ifdef __aarch64__
    cr_assert_str_eq(ring_kernel_best()->name, "neon");
#endif
}
