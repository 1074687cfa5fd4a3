/* tests/unit/ring/test_even_zones.c - token rings that spread owners evenly over the zones. */
#include "ring/zone_risk.h"
#include "tests/unit/ring/world.h"
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

enum { MEMBERS_MAX = 24, SEEDS = 150 };

static struct memory memory;

static struct world *random_world(struct random *random) {
    const struct world_limits limits = {.members = 1 + random_below(random, MEMBERS_MAX),
                                        .zones = 1 + random_below(random, 6),
                                        .vnodes_max = 6,
                                        .weight_max = 3,
                                        .slots = random_below(random, 4) == 0 ? 5000 : 40};
    struct world *world = world_random(random, &limits);
    world->parameters.has_even_zones = true;
    world_sort(world);
    memory_init(&memory, NULL);
    return world;
}

/* Lists all members clockwise, and sorts them by how many of their zone came before. */
static size_t naive_walk(const struct world *world, uint64_t hash, uint16_t *slots_out) {
    const char *zones[MEMBERS_MAX];
    uint16_t slots[MEMBERS_MAX];
    uint32_t earlier[MEMBERS_MAX] = {0};
    size_t first = 0, count = 0, written = 0;
    while (first < world->points_count && world->points[first].token < hash >> 16) {
        first++;
    }
    for (size_t i = 0; i < world->points_count; i++) {
        const struct ring_member *member = world->points[(first + i) % world->points_count].member;
        if (!contains(slots, count, member->slot)) {
            for (size_t k = 0; k < count; k++) {
                earlier[count] += strcmp(zones[k], member->zone) == 0;
            }
            zones[count] = member->zone;
            slots[count++] = member->slot;
        }
    }
    for (uint32_t round = 0; round < ZONE_ROUNDS; round++) {
        for (size_t i = 0; i < count; i++) {
            if (zone_round_of(earlier[i]) == round) {
                slots_out[written++] = slots[i];
            }
        }
    }
    return written;
}

static bool has_naive_owners(const struct world *world, const struct henge_ring *ring,
                             uint64_t hash) {
    uint16_t expected[MEMBERS_MAX], found[MEMBERS_MAX];
    const size_t members = naive_walk(world, hash, expected);
    bool is_same = true;
    for (size_t count = 1; count <= members; count++) {
        is_same &= henge_ring_walk(ring, hash, count, found) == count &&
                   memcmp(found, expected, count * sizeof(*found)) == 0;
        struct henge_route route;
        if (count <= HENGE_ROUTE_OWNERS_MAX) {
            is_same &= henge_ring_owners(ring, hash, count, &route) == HENGE_OK &&
                       route.owners[count - 1].slot == expected[count - 1];
        }
    }
    return is_same;
}

/* Checks both ends of each range. One member's change replaces at most one owner of a key. */
static bool is_diff_right(const struct henge_ring *before, const struct henge_ring *after,
                          size_t count) {
    struct henge_ring_diff_cursor cursor;
    struct henge_ring_move range;
    bool is_right = henge_ring_diff_begin(before, after, count, &cursor) == HENGE_OK;
    while (is_right && ring_diff_next_group(&cursor, &range)) {
        uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
        for (int end = 0; end < 2; end++) {
            const uint64_t hash = end == 0 ? range.after + 1 : range.until;
            is_right &= henge_ring_walk(after, hash, count, slots) == range.new_count &&
                        memcmp(slots, range.new_slots, range.new_count * sizeof(*slots)) == 0;
        }
        uint32_t gained = 0;
        for (uint32_t i = 0; i < range.new_count; i++) {
            gained += !contains(range.old_slots, range.old_count, range.new_slots[i]);
        }
        is_right &= gained <= 1;
    }
    return is_right;
}

Test(even_zones, lookups_and_diffs_follow_joins_removals_and_weights) {
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct random random = random_of_seed(seed);
        struct world *world = random_world(&random);
        struct henge_ring *ring = world_ring(world, &memory);
        for (size_t count = 1; count <= HENGE_ROUTE_OWNERS_MAX; count++) {
            for (int i = 0; i < 4; i++) {
                cr_assert(has_naive_owners(world, ring, world_hash(world, &random)), "%u", seed);
            }
            world->members[random_below(&random, world->count)].weight =
                (uint16_t)random_below(&random, 3);
            world_sort(world);
            struct henge_ring *next;
            cr_assert(ring_copy_changed(&memory, ring, &world->parameters, world->members,
                                        world->count, &next) == HENGE_OK);
            cr_assert(is_diff_right(ring, next, count), "seed %u, %zu owners", seed, count);
            ring_destroy(&memory, ring);
            ring = next;
        }
        ring_destroy(&memory, ring);
        world_free(world);
    }
}

static uint64_t moves_between(const struct henge_ring *one, const struct henge_ring *other,
                              size_t count) {
    struct henge_ring_diff_sum sum;
    cr_assert(henge_ring_diff(one, other, count, NULL, 0, &sum) == HENGE_OK);
    return sum.moves;
}

Test(even_zones, the_option_is_fingerprinted_and_saved_and_keeps_the_first_three_owners) {
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct random random = random_of_seed(seed);
        struct world *world = random_world(&random);
        struct henge_ring *even = world_ring(world, &memory), *loaded;
        world->parameters.has_even_zones = false;
        struct henge_ring *plain = world_ring(world, &memory);
        cr_assert_neq(henge_ring_fingerprint(even), henge_ring_fingerprint(plain));
        cr_assert_eq(moves_between(plain, even, 3), 0);
        const size_t size = henge_ring_saved_bytes(even);
        uint8_t *bytes = malloc(size);
        cr_assert(henge_ring_save(even, NULL, bytes, size) == HENGE_OK);
        cr_assert_eq(bytes[4], 3, "a format that earlier releases reject");
        cr_assert(henge_ring_load(NULL, bytes, size, &loaded) == HENGE_OK);
        cr_assert_eq(moves_between(even, loaded, HENGE_ROUTE_OWNERS_MAX), 0);
        free(bytes);
        henge_ring_destroy(loaded);
        ring_destroy(&memory, even);
        ring_destroy(&memory, plain);
        world_free(world);
    }
}

/* The share of the keys that have three of their five owners in one of three zones. */
static double share_at_risk(const struct henge_ring *ring) {
    double share = 0;
    struct henge_ring_range range;
    for (size_t index = 0; henge_ring_range_at(ring, index, &range) == HENGE_OK; index++) {
        uint16_t slots[5];
        uint32_t in_zone[3] = {0};
        for (size_t i = henge_ring_walk(ring, range.until, 5, slots); i-- > 0;) {
            if (++in_zone[slots[i] % 3] == 3) {
                share += (double)(range.until - range.after) / 0x1p64;
            }
        }
    }
    return share;
}

Test(even_zones, five_replicas_survive_one_of_three_zones) {
    static const size_t sizes[] = {9, 30, 300};
    memory_init(&memory, NULL);
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        struct world *world = world_regular(sizes[i], 3, 100);
        struct henge_ring *plain = world_ring(world, &memory);
        world->parameters.has_even_zones = true;
        struct henge_ring *even = world_ring(world, &memory);
        cr_assert(share_at_risk(even) == 0 && ring_zone_risk(even, 5) == 0);
        cr_assert_gt(share_at_risk(plain), 0.1);
        cr_assert_float_eq(ring_zone_risk(plain, 5), share_at_risk(plain), 1e-9);
        cr_assert(ring_zone_risk(plain, 3) == 0);
        ring_destroy(&memory, even);
        ring_destroy(&memory, plain);
        world_free(world);
    }
}

Test(even_zones, a_risk_that_no_placement_avoids_is_not_reported) {
    memory_init(&memory, NULL);
    struct world *world = world_regular(12, 2, 10);
    struct henge_ring *ring = world_ring(world, &memory);
    cr_assert(ring_zone_risk(ring, 5) == 0);
    ring_destroy(&memory, ring);
    world_free(world);
}
