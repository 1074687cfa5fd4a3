/* henge_ring_pick with any count: it chooses among the owners of henge_ring_walk, and bounds the
 * loads even if a key is hot. */
#include "tests/unit/ring/world.h"
#include <criterion/criterion.h>

enum { SLOTS = 1000, PARTITIONS = 64, WIDTH = 3 };

static _Atomic uint8_t up[SLOTS];
static uint32_t loads[SLOTS];

/* The first state that any of the owners has decides who is eligible. */
static uint32_t reference(const struct henge_ring *ring, uint64_t hash, size_t count,
                          uint32_t load_max) {
    static const enum slot_state order[] = {SLOT_SERVING, SLOT_SERVING | SLOT_UNREACHABLE,
                                            SLOT_NOT_SERVING, SLOT_NOT_SERVING | SLOT_UNREACHABLE};
    static uint16_t slots[SLOTS];
    const size_t found = henge_ring_walk(ring, hash, count, slots);
    uint32_t idlest = HENGE_NO_SLOT;
    for (size_t k = 0; k < 4 && idlest == HENGE_NO_SLOT; k++) {
        for (size_t i = 0; i < found; i++) {
            if (ring_slot_state(up, slots[i]) != order[k]) {
                continue;
            }
            if (loads[slots[i]] < load_max) {
                return slots[i];
            }
            idlest = idlest == HENGE_NO_SLOT || loads[slots[i]] < loads[idlest] ? slots[i] : idlest;
        }
    }
    return idlest;
}

static void draw_members(struct random *random) {
    static const enum slot_state states[] = {SLOT_DOWN,
                                             SLOT_ONLY_SUSPECTED,
                                             SLOT_NOT_SERVING | SLOT_UNREACHABLE,
                                             SLOT_NOT_SERVING,
                                             SLOT_SERVING | SLOT_UNREACHABLE,
                                             SLOT_SERVING,
                                             SLOT_SERVING,
                                             SLOT_SERVING};
    const uint64_t kinds = 1 + random_below(random, 8);
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        ring_slot_set_state(up, slot, states[random_below(random, kinds)]);
        loads[slot] = (uint32_t)random_below(random, 40);
    }
}

static void use_partitions(struct world *world, struct random *random) {
    static uint16_t slots[PARTITIONS * WIDTH];
    static const struct ring_partitions table = {
        .slots = slots, .count = PARTITIONS, .width = WIDTH};
    for (size_t partition = 0; partition < PARTITIONS; partition++) {
        const size_t first = random_below(random, world->count);
        for (size_t rank = 0; rank < WIDTH; rank++) {
            slots[partition * WIDTH + rank] = world->members[(first + rank) % world->count].slot;
        }
    }
    world->parameters.partitions = &table;
}

static void check_picks(const struct henge_ring *ring, const struct world *world,
                        struct random *random) {
    for (size_t i = 0; i < 60; i++) {
        const uint64_t hash = world_hash(world, random);
        const size_t count = i % 10 == 0 ? SIZE_MAX : 1 + random_below(random, world->count + 9);
        const uint32_t load_max = (uint32_t)random_below(random, 5);
        draw_members(random);
        if (henge_ring_pick(ring, hash, count, loads, load_max) !=
            reference(ring, hash, count, load_max)) {
            cr_assert_fail("%zu of %zu members from %016lx", count, world->count,
                           (unsigned long)hash);
        }
    }
}

Test(pick, follows_the_walk_for_any_count_and_kind_of_ring) {
    struct random random = random_of_seed(41);
    struct memory memory;
    memory_init(&memory, NULL);
    for (size_t i = 0; i < 60; i++) {
        const struct world_limits limits = {.members = WIDTH + random_below(&random, 80),
                                            .zones = 1 + random_below(&random, 14),
                                            .vnodes_max = 8,
                                            .weight_max = 2,
                                            .slots = i % 2 == 0 ? 100 : SLOTS};
        struct world *world = i % 3 == 2 ? world_regular(limits.members, limits.zones, 1)
                                         : world_random(&random, &limits);
        world->parameters.up_by_slot = up;
        world->parameters.has_even_zones = i % 3 == 1;
        world->parameters.is_compact = i % 5 == 0;
        if (i % 3 == 2) {
            use_partitions(world, &random);
        }
        world_sort(world);
        struct henge_ring *ring = world_ring(world, &memory);
        check_picks(ring, world, &random);
        ring_destroy(&memory, ring);
        world_free(world);
    }
}

/* One key gets a tenth of the requests, and the loads are scaled as docs/ring.md describes. Returns
 * the highest load per weight, relative to the mean. */
static double peak_with_hot_key(size_t count, uint16_t weights) {
    enum { REQUESTS = 100000, SCALE = 256 };
    struct memory memory;
    memory_init(&memory, NULL);
    struct world *world = world_regular(SLOTS, 3, 20);
    uint64_t total_weight = 0;
    for (size_t i = 0; i < SLOTS; i++) {
        world->members[i].weight = (uint16_t)(1 + i % weights);
        total_weight += world->members[i].weight;
    }
    world_sort(world);
    struct henge_ring *ring = world_ring(world, &memory);
    struct random random = random_of_seed(42);
    uint32_t requests[SLOTS] = {0}, scaled[SLOTS] = {0};
    double peak = 0;
    for (uint64_t total = 0; total < REQUESTS; total++) {
        const uint64_t hash = total % 10 == 0 ? henge_ring_hash("hot", 3) : random_u64(&random);
        const uint32_t load_max = (uint32_t)(total * SCALE * 5 / (4 * total_weight) + 1);
        const uint32_t slot = henge_ring_pick(ring, hash, count, scaled, load_max);
        const uint32_t weight = world->members[slot].weight;
        scaled[slot] = ++requests[slot] * SCALE / weight;
        const double share = (double)requests[slot] * (double)total_weight / weight / REQUESTS;
        peak = share > peak ? share : peak;
    }
    ring_destroy(&memory, ring);
    world_free(world);
    cr_log_info("count %zu, weights 1 to %u: %.3f times the mean", count, weights, peak);
    return peak;
}

Test(pick, bounds_the_load_of_a_hot_key_if_the_count_is_large) {
    cr_expect_gt(peak_with_hot_key(HENGE_ROUTE_OWNERS_MAX, 1), 12);
    cr_expect_leq(peak_with_hot_key(128, 1), 1.3);
    cr_expect_leq(peak_with_hot_key(SIZE_MAX, 1), 1.3);
    cr_expect_leq(peak_with_hot_key(SIZE_MAX, 4), 1.3);
}
