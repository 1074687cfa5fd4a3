/* tests/unit/ring/test_token_choice.c - members choose tokens that spread keys evenly. The choice
 * moves only their own tokens, and does not depend on slots. */
#include "tests/support/tier.h"
#include "tests/unit/ring/world.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void choose(struct world *world, struct memory *memory, struct ring_member *self,
                   uint32_t candidates, uint32_t kept) {
    struct henge_ring *ring = world_ring(world, memory);
    const struct ring_choice choice = {.parameters = &world->parameters,
                                       .ring = ring,
                                       .members = world->members,
                                       .count = world->count,
                                       .self = self,
                                       .candidates = candidates,
                                       .kept = kept};
    uint8_t *mine = world->choices[self - world->members];
    cr_assert(ring_choose(memory, &choice, mine) == HENGE_OK);
    self->choices = mine;
    self->choices_bytes = RING_CHOICES_BYTES;
    ring_destroy(memory, ring);
}

/* Returns a world whose members have joined, and chosen tokens, one after the other. */
static struct world *joined(size_t members, size_t zones, uint32_t candidates,
                            struct memory *memory) {
    struct world *world = world_regular(members, zones, 100);
    for (world->count = 0; world->count < members; world->count++) {
        choose(world, memory, &world->members[world->count], candidates, 0);
    }
    return world;
}

static double width_of(const struct henge_ring_range *range) {
    return (double)(range->until - range->after) / 0x1p64;
}

/* By slot: the share of the circle that a member owns as first, second or third owner. */
struct shares {
    double primaries[WORLD_MEMBERS_MAX];
    double replicas[WORLD_MEMBERS_MAX];
};

static struct shares shares_of(const struct henge_ring *ring) {
    struct shares shares = {0};
    struct henge_ring_range range;
    for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK; i++) {
        struct henge_route route;
        cr_assert(henge_ring_owners(ring, range.until, 3, &route) == HENGE_OK);
        shares.primaries[range.slot] += width_of(&range);
        for (uint32_t owner = 0; owner < route.owners_count; owner++) {
            shares.replicas[route.owners[owner].slot] += width_of(&range);
        }
    }
    return shares;
}

/* Returns the largest share divided by the mean. Slots are the indexes of members. */
static double peak_of(const double *shares, size_t count) {
    double peak = 0;
    double sum = 0;
    for (size_t i = 0; i < count; i++) {
        peak = shares[i] > peak ? shares[i] : peak;
        sum += shares[i];
    }
    return peak * (double)count / sum;
}

Test(token_choice, spreads_primaries_and_replicas_evenly_in_any_number_of_zones) {
    struct memory memory;
    memory_init(&memory, NULL);
    for (size_t zones = 1; zones <= 5; zones++) {
        struct world *world = joined(60, zones, RING_CANDIDATES, &memory);
        struct henge_ring *ring = world_ring(world, &memory);
        struct shares shares = shares_of(ring);
        cr_assert_lt(peak_of(shares.primaries, 60), 1.04, "%zu zones", zones);
        cr_assert_lt(peak_of(shares.replicas, 60), 1.03, "%zu zones", zones);
        ring_destroy(&memory, ring);
        world_free(world);
    }
}

/* Members join in the order of these patterns, which repeat. */
struct shape {
    const char *zones, *weights;
};

/* Returns the highest ratio of a member's replicas to its weighted share. */
static double weighted_peak(struct shape shape, size_t members, uint8_t salt, bool chooses) {
    struct memory memory;
    memory_init(&memory, NULL);
    struct world *world = world_regular(members, 1, 100);
    world->parameters.salt[0] = salt;
    double total = 0;
    for (world->count = 0; world->count < members; world->count++) {
        const size_t i = world->count;
        snprintf(world->zones[i], WORLD_TEXT_BYTES, "%c", shape.zones[i % strlen(shape.zones)]);
        world->members[i].weight = (uint16_t)(shape.weights[i % strlen(shape.weights)] - '0');
        total += world->members[i].weight;
        if (chooses) {
            choose(world, &memory, &world->members[i], RING_CANDIDATES, 0);
        }
    }
    struct henge_ring *ring = world_ring(world, &memory);
    const struct shares shares = shares_of(ring);
    double peak = 0;
    for (size_t i = 0; i < members; i++) {
        const double load = shares.replicas[i] * total / (3 * world->members[i].weight);
        peak = load > peak ? load : peak;
    }
    ring_destroy(&memory, ring);
    world_free(world);
    return peak;
}

static int compare_peaks(const void *one, const void *other) {
    const double difference = *(const double *)one - *(const double *)other;
    return (difference > 0) - (difference < 0);
}

static double median_peak(struct shape shape, size_t members, bool chooses) {
    enum { SALTS = 20 };
    double peaks[SALTS];
    for (size_t salt = 0; salt < SALTS; salt++) {
        peaks[salt] = weighted_peak(shape, members, (uint8_t)salt, chooses);
    }
    qsort(peaks, SALTS, sizeof(peaks[0]), compare_peaks);
    return (peaks[SALTS / 2 - 1] + peaks[SALTS / 2]) / 2;
}

Test(token_choice, is_no_worse_than_random_with_weights_or_unequal_zones, TIER_CI_SANITIZED_LONG) {
    static const struct shape shapes[] = {
        {"a", "123"}, {"a", "1118"},  {"ab", "124"},     {"abc", "1124"},  {"abcde", "123"},
        {"aab", "1"}, {"aabbc", "1"}, {"aaabbcde", "1"}, {"aabcd", "123"}, {"aaaaaaabbc", "1"}};
    for (size_t i = 0; i < sizeof(shapes) / sizeof(shapes[0]); i++) {
        const double chosen = median_peak(shapes[i], 12, true);
        const double random = median_peak(shapes[i], 12, false);
        cr_expect_leq(chosen, random + 1e-9, "zones %s, weights %s: %.3f, but random tokens %.3f",
                      shapes[i].zones, shapes[i].weights, chosen, random);
    }
}

Test(token_choice, is_available_to_applications) {
    struct memory memory;
    memory_init(&memory, NULL);
    struct world *world = joined(10, 2, RING_CANDIDATES, &memory);
    struct henge_ring_member *members = world_plain(world);
    struct henge_ring_parameters parameters = {.size_bytes = sizeof(parameters)};
    memcpy(parameters.salt, world->parameters.salt, sizeof(parameters.salt));
    uint8_t choices[HENGE_RING_CHOICES_BYTES];
    cr_assert_eq(henge_ring_choose_tokens(&parameters, members, 10, 9, 0, choices), HENGE_OK);
    cr_assert_arr_eq(choices, world->choices[9], sizeof(choices));
    cr_assert_eq(henge_ring_choose_tokens(&parameters, members, 10, 10, 0, choices), HENGE_INVALID);
    members[9].vnodes = members[9].weight = UINT16_MAX;
    members[9].ring_state = HENGE_RING_JOINING;
    cr_assert_eq(henge_ring_choose_tokens(&parameters, members, 10, 9, 0, choices), HENGE_INVALID);
    free(members);
    world_free(world);
}

/* Without choices, the shares are far from even. */
Test(token_choice, with_one_candidate_is_the_first_token) {
    struct memory memory;
    memory_init(&memory, NULL);
    struct world *world = joined(99, 3, 1, &memory);
    struct henge_ring *ring = world_ring(world, &memory);
    struct world *plain = world_regular(99, 3, 100);
    struct henge_ring *other = world_ring(plain, &memory);
    cr_assert_eq(henge_ring_fingerprint(ring), henge_ring_fingerprint(other));
    const struct shares shares = shares_of(ring);
    cr_assert_gt(peak_of(shares.primaries, 99), 1.15);
    cr_assert_gt(peak_of(shares.replicas, 99), 1.15);
    ring_destroy(&memory, other);
    world_free(plain);
    ring_destroy(&memory, ring);
    world_free(world);
}

Test(token_choice, stays_balanced_while_members_are_replaced) {
    struct memory memory;
    memory_init(&memory, NULL);
    struct random random = random_of_seed(51);
    struct world *world = joined(60, 3, RING_CANDIDATES, &memory);
    for (unsigned i = 0; i < 100; i++) {
        const size_t gone = random_below(&random, world->count);
        struct ring_member *member = &world->members[gone];
        snprintf(world->names[gone], WORLD_TEXT_BYTES, "new-%u", i);
        member->ring_state = HENGE_RING_JOINING;
        choose(world, &memory, member, RING_CANDIDATES, 0);
        member->ring_state = HENGE_RING_ACTIVE;
    }
    struct henge_ring *ring = world_ring(world, &memory);
    const struct shares shares = shares_of(ring);
    cr_assert_lt(peak_of(shares.primaries, 60), 1.05);
    cr_assert_lt(peak_of(shares.replicas, 60), 1.05);
    ring_destroy(&memory, ring);
    world_free(world);
}

/* Member 7 grows to 300 points. The first 100 keep their tokens, the next 156 are chosen, and the
 * last 44 have their first token. */
Test(token_choice, is_kept_when_the_weight_rises) {
    struct memory memory;
    memory_init(&memory, NULL);
    struct world *world = joined(30, 3, RING_CANDIDATES, &memory);
    struct ring_member *member = &world->members[7];
    uint8_t before[RING_CHOICES_BYTES];
    memcpy(before, world->choices[7], sizeof(before));
    member->weight = 3;
    choose(world, &memory, member, RING_CANDIDATES, 100);
    cr_assert(memcmp(before, world->choices[7], 50) == 0);
    cr_assert(memcmp(before + 50, world->choices[7] + 50, 78) != 0);
    struct henge_ring *ring = world_ring(world, &memory);
    const struct shares shares = shares_of(ring);
    cr_assert_float_eq(shares.primaries[7] * 32 / 3, 1, 0.03);
    for (size_t i = 0; i < 30; i++) {
        cr_assert(i == 7 || shares.primaries[i] * 32 < 1.05);
    }
    ring_destroy(&memory, ring);
    world_free(world);
}

Test(token_choice, does_not_depend_on_slots_or_order) {
    struct memory memory;
    memory_init(&memory, NULL);
    struct random random = random_of_seed(52);
    struct world *world = joined(40, 4, RING_CANDIDATES, &memory);
    uint8_t before[RING_CHOICES_BYTES];
    const char *name = world->members[39].name;
    memcpy(before, world->choices[39], sizeof(before));
    struct world *there = malloc(sizeof(*there));
    cr_assert(there != NULL);
    *there = *world;
    there->points = NULL;
    world_deal_again(there, &random, 3000);
    struct ring_member *self = there->members;
    while (self->name != name) {
        self++;
    }
    self->ring_state =
        HENGE_RING_JOINING; /* or ACTIVE: the points that it has already do not count */
    choose(there, &memory, self, RING_CANDIDATES, 0);
    cr_assert(memcmp(before, self->choices, sizeof(before)) == 0);
    self->ring_state = HENGE_RING_ACTIVE;
    choose(there, &memory, self, RING_CANDIDATES, 0);
    cr_assert(memcmp(before, self->choices, sizeof(before)) == 0);
    world_free(there);
    world_free(world);
}

/* The member is alone in the ring or in its zone, the ring is empty, or there is nothing to choose.
 * Any choice is good then, and the ring can be built. */
Test(token_choice, works_for_a_member_that_is_alone) {
    struct memory memory;
    memory_init(&memory, NULL);
    for (size_t members = 1; members <= 3; members++) {
        struct world *world = world_regular(members, members, 100);
        struct ring_member *self = &world->members[0];
        choose(world, &memory, self, RING_CANDIDATES, 0);
        self->vnodes = 1;
        choose(world, &memory, self, RING_CANDIDATES, 0);
        self->weight = 0;
        choose(world, &memory, self, RING_CANDIDATES, 3);
        self->weight = 5;
        self->vnodes = 1000; /* most of them have their first token */
        choose(world, &memory, self, 2, 17);
        world_sort(world);
        struct henge_ring *ring = world_ring(world, &memory);
        for (uint64_t hash = 0; hash < UINT64_MAX - (UINT64_C(1) << 58);
             hash += UINT64_C(1) << 58) {
            cr_assert_eq(henge_ring_owner_hash(ring, hash), world_owner(world, hash)->slot);
        }
        ring_destroy(&memory, ring);
        world_free(world);
    }
}

Test(token_choice, frees_everything_when_an_allocation_fails) {
    struct memory memory;
    memory_init(&memory, NULL);
    struct world *world = world_regular(10, 2, 20);
    struct henge_ring *ring = world_ring(world, &memory);
    const uint64_t held = atomic_load(&memory.held_bytes[HENGE_MEMORY_RING]);
    const struct ring_choice choice = {.parameters = &world->parameters,
                                       .ring = ring,
                                       .members = world->members,
                                       .count = world->count,
                                       .self = &world->members[3],
                                       .candidates = RING_CANDIDATES};
    uint8_t choices[RING_CHOICES_BYTES] = {0};
    int64_t failures = 0;
    enum henge_status status = HENGE_NO_MEMORY;
    for (; status == HENGE_NO_MEMORY; failures++) {
        cr_assert_lt(failures, 100);
        memory_fail_after(&memory, failures);
        status = ring_choose(&memory, &choice, choices);
        memory_fail_after(&memory, -1);
        cr_assert((status == HENGE_OK) == (choices[0] != 0));
        cr_assert_eq(atomic_load(&memory.held_bytes[HENGE_MEMORY_RING]), held);
    }
    cr_assert_geq(failures, 2);
    ring_destroy(&memory, ring);
    world_free(world);
}
