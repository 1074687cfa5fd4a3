/* tests/unit/ring/test_diff_skips.c - a diff skips what two rings have in common, and still finds
 * exactly the moves of a walk over every range. test_diff.c compares moves with the naive
 * version. */
#include "ring/zone_risk.h"
#include "tests/support/cases.h"
#include "tests/unit/ring/world.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const zones[] = {"z0", "z1", "z2", "z3", "z4", "z5"};
static struct memory memory;

static void begin(void) {
    memory_init(&memory, NULL);
}

TestSuite(diff_skips, .init = begin);

static bool has_other_owners(const struct henge_ring *old, const struct henge_ring *new,
                             const struct henge_ring_move *group) {
    bool differs = group->old_count != group->new_count;
    for (uint32_t i = 0; !differs && i < group->old_count; i++) {
        differs =
            strcmp(ring_name(old, group->old_slots[i]), ring_name(new, group->new_slots[i])) != 0;
    }
    return differs;
}

static bool equals_full_walk(const struct henge_ring *old, const struct henge_ring *new,
                             uint32_t count) {
    struct henge_ring_diff_cursor diff;
    struct henge_ring_move group, move;
    bool is_equal = henge_ring_diff_begin(old, new, count, &diff) == HENGE_OK;
    struct henge_ring_diff_cursor walk = diff;
    while (is_equal && ring_diff_next_group(&walk, &group)) {
        if (has_other_owners(old, new, &group)) {
            is_equal = henge_ring_diff_next(&diff, &move) == HENGE_OK;
            move.lost = move.gained = 0;
            is_equal = is_equal && memcmp(&move, &group, sizeof(move)) == 0;
        }
    }
    return is_equal && henge_ring_diff_next(&diff, &move) == HENGE_NOT_FOUND;
}

static struct henge_ring *reloaded(const struct henge_ring *ring) {
    const size_t size = henge_ring_saved_bytes(ring);
    void *bytes = malloc(size);
    struct henge_ring *copy = NULL;
    cr_assert(bytes != NULL && henge_ring_save(ring, NULL, bytes, size) == HENGE_OK &&
              henge_ring_load(NULL, bytes, size, &copy) == HENGE_OK);
    free(bytes);
    return copy;
}

static void check_pair(const struct henge_ring *old, const struct henge_ring *new, uint32_t count,
                       size_t seed) {
    struct henge_ring *loaded[] = {reloaded(old), reloaded(new)};
    cr_assert(equals_full_walk(old, new, count) && equals_full_walk(loaded[0], loaded[1], count) &&
                  equals_full_walk(new, loaded[0], count),
              "seed %zu", seed);
    cr_assert(ring_zone_risk_update(old, ring_zone_risk(old, count), new, count) ==
                  ring_zone_risk(new, count),
              "seed %zu", seed);
    henge_ring_destroy(loaded[0]);
    henge_ring_destroy(loaded[1]);
}

/* A member may move to a new zone, which is then rare. */
static void change(struct world *world, struct random *random, size_t zones_count, size_t round) {
    struct ring_member *member = &world->members[random_below(random, world->count)];
    const uint64_t kind = random_below(random, 7);
    if (kind < 2) {
        member->weight = (uint16_t)random_below(random, 3);
    } else if (kind < 4) {
        member->zone = zones[random_below(random, zones_count + 1)];
    } else if (kind == 4) { /* another member takes the slot, and perhaps the tokens */
        char *name = world->names[world->count + round];
        snprintf(name, WORLD_TEXT_BYTES, "new-%zu", round);
        member->token_name = random_below(random, 2) == 0 ? member->name : NULL;
        member->name = name;
    } else if (kind == 5) {
        world_deal_again(world, random, 100 + random_below(random, 2) * 400);
    } else {
        world->parameters.has_even_zones = !world->parameters.has_even_zones;
    }
}

Test(diff_skips, lose_no_move_of_tokens) {
    static const uint64_t masks[] = {0, 0, 0xff0000000000, 0x1f};
    for (size_t seed = 0; seed < CASES(120); seed++) {
        struct random random = random_of_seed(seed);
        const struct world_limits limits = {.members = 9 + random_below(&random, 70),
                                            .zones = 1,
                                            .vnodes_max = 8,
                                            .weight_max = 1,
                                            .slots = 100,
                                            .token_mask = masks[seed % 4]};
        const size_t zones_count = 1 + seed % 5;
        struct world *world = world_random(&random, &limits);
        for (size_t i = 0; i < world->count; i++) {
            world->members[i].zone = zones[random_below(&random, zones_count)];
            world->members[i].weight = 1;
            world->members[i].ring_state = HENGE_RING_ACTIVE;
        }
        struct henge_ring *old = world_ring(world, &memory);
        for (size_t round = 0; round < 8; round++) {
            change(world, &random, zones_count, round);
            struct henge_ring *new = world_ring(world, &memory);
            check_pair(old, new, 1 + (uint32_t)random_below(&random, HENGE_ROUTE_OWNERS_MAX), seed);
            ring_destroy(&memory, old);
            old = new;
        }
        ring_destroy(&memory, old);
        world_free(world);
    }
}

Test(diff_skips, lose_no_move_of_partitions) {
    enum { PARTITIONS = 128, WIDTH = 5, CHOICES = 2 };
    uint16_t slots[PARTITIONS * WIDTH];
    const struct ring_partitions table = {.slots = slots, .count = PARTITIONS, .width = WIDTH};
    struct random random = random_of_seed(1);
    struct world *world = world_regular((size_t)WIDTH * CHOICES, 3, 1);
    world->parameters.partitions = &table;
    struct henge_ring *old = NULL;
    for (uint32_t round = 0; round < 64; round++) {
        for (size_t i = 0; i < (size_t)PARTITIONS * WIDTH; i++) {
            if (round == 0 || random_below(&random, 50) == 0) {
                slots[i] = (uint16_t)(i % WIDTH * CHOICES + random_below(&random, CHOICES));
            }
        }
        struct henge_ring *new = world_ring(world, &memory);
        check_pair(old != NULL ? old : new, new, 1 + round % HENGE_ROUTE_OWNERS_MAX, round);
        ring_destroy(&memory, old);
        old = new;
    }
    ring_destroy(&memory, old);
    world_free(world);
}

Test(diff_skips, leave_a_small_part_of_the_ring_after_one_join) {
    for (uint32_t variant = 0; variant < 8; variant++) {
        const bool has_rare_zone = (variant & 1) != 0;
        struct world *world = world_regular(500, has_rare_zone ? 2 : 3, 10);
        world->members[0].zone = zones[2];
        world->parameters.has_even_zones = (variant & 2) != 0;
        struct henge_ring *new = world_ring(world, &memory);
        world->count--;
        struct henge_ring *old = world_ring(world, &memory);
        struct henge_ring_diff_cursor cursor;
        struct henge_ring_move group;
        size_t visited = 0;
        cr_assert_eq(henge_ring_diff_begin(old, new, variant < 4 ? 3 : 5, &cursor), HENGE_OK);
        while (ring_diff_next_candidate(&cursor, &group)) {
            visited++;
        }
        cr_expect_lt(visited, new->points_count / 25, "variant %u: %zu", variant, visited);
        ring_destroy(&memory, old);
        ring_destroy(&memory, new);
        world_free(world);
    }
}

/* The members follow each other in slot order, except that 21 and 22 may be swapped. */
static void fill_in_order(const void *is_swapped, const struct ring_member *member,
                          uint64_t *tokens_out, size_t count) {
    const uint64_t slot = member->slot;
    const uint64_t place =
        *(const bool *)is_swapped && (slot == 21 || slot == 22) ? 43 - slot : slot;
    for (size_t i = 0; i < count; i++) {
        tokens_out[i] = (place * count + i) << 32;
    }
}

/* With two zones, the ranges of member 20 keep their owners, but those of member 19 do not. */
Test(diff_skips, notice_equal_owners_in_another_order_of_the_walk) {
    struct world *world = world_regular(30, 2, 5);
    bool is_swapped = false;
    const struct token_source tokens = {&is_swapped, fill_in_order};
    world->parameters.tokens = &tokens;
    struct henge_ring *rings[2];
    for (int i = 0; i < 2; i++) {
        is_swapped = i == 1;
        cr_assert_eq(
            ring_build(&memory, &world->parameters, world->members, world->count, &rings[i]),
            HENGE_OK);
    }
    check_pair(rings[0], rings[1], 3, 0);
    ring_destroy(&memory, rings[0]);
    ring_destroy(&memory, rings[1]);
    world_free(world);
}
