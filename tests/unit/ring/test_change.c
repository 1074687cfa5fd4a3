/* tests/unit/ring/test_change.c - a changed ring is byte for byte the ring that a build makes.
 *
 * Members join, leave, and change their weight, zone, state or slot, one or several at a time.
 * After each step, the present ring is changed in a copy, and the previous ring is changed in
 * place, as a node does with a retired ring. Both must equal what ring_build makes of the same
 * members. */
#include "tests/support/cases.h"
#include "tests/support/tier.h"
#include "tests/unit/ring/world.h"
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

static const char *const zone_texts[] = {"", "a", "b", "c", "d", "e", "f"};

static uint64_t held(struct memory *memory) {
    uint64_t sum = 0;
    for (size_t tag = 0; tag < HENGE_MEMORY_TAG_COUNT; tag++) {
        sum += atomic_load(&memory->held_bytes[tag]);
    }
    return sum;
}

static void check_equal(const struct henge_ring *ring, const struct henge_ring *built) {
    cr_assert_eq(ring->cells_count, built->cells_count);
    cr_assert_eq(ring->points_count, built->points_count);
    cr_assert_eq(ring->slots_count, built->slots_count);
    cr_assert_eq(ring->members_count, built->members_count);
    cr_assert_eq(ring->zones_count, built->zones_count);
    cr_assert_eq(ring->fingerprint, built->fingerprint);
    cr_assert_eq(ring->version, built->version);
    cr_assert_eq(ring->up_by_slot, built->up_by_slot);
    const size_t cells = built->cells_count;
    const size_t slots = built->slots_count;
    cr_assert_arr_eq(ring->points, built->points, built->points_count * sizeof(*built->points));
    cr_assert_arr_eq(ring->starts, built->starts, (cells + 1) * sizeof(*built->starts));
    cr_assert_arr_eq(ring->cells, built->cells, cells * sizeof(*built->cells));
    cr_assert_arr_eq(ring->replicas, built->replicas, cells * sizeof(*built->replicas));
    cr_assert_arr_eq(ring->hashes, built->hashes, slots * sizeof(*built->hashes));
    cr_assert_arr_eq(ring->zone_of_slot, built->zone_of_slot, slots * sizeof(uint16_t));
    for (uint32_t slot = 0; slot < slots; slot++) {
        cr_assert_str_eq(ring_name(ring, slot), ring_name(built, slot));
    }
}

/* Random changes to the members of a world. Members after world->count have not joined yet. */
struct history {
    struct world *world;
    struct random random;
    size_t members_max;
    uint64_t slots;
    uint64_t zones;
    uint64_t vnodes_max;
    uint64_t weight_max;
    bool is_compact;
    struct memory memory;
    struct henge_ring *ring;  /* the present ring */
    struct henge_ring *spare; /* the previous ring */
    size_t in_place;          /* how often `spare` could be changed in place */
};

static bool is_taken(const struct world *world, uint64_t slot) {
    for (size_t i = 0; i < world->count; i++) {
        if (world->members[i].slot == slot) {
            return true;
        }
    }
    return false;
}

static uint16_t free_slot(struct history *history) {
    uint64_t slot = random_below(&history->random, history->slots);
    while (is_taken(history->world, slot)) {
        slot = (slot + 1) % history->slots;
    }
    return (uint16_t)slot;
}

static struct ring_member *any_member(struct history *history, size_t from, size_t until) {
    return &history->world->members[from + random_below(&history->random, until - from)];
}

static void swap(struct ring_member *one, struct ring_member *other) {
    const struct ring_member held_one = *one;
    *one = *other;
    *other = held_one;
}

static void join(struct history *history) {
    struct world *world = history->world;
    if (world->count < history->members_max) {
        const uint16_t slot = free_slot(history);
        struct ring_member *joins = &world->members[world->count];
        swap(joins, any_member(history, world->count, history->members_max));
        joins->slot = slot;
        world->count++;
    }
}

static void leave(struct history *history) {
    struct world *world = history->world;
    if (world->count > 0) {
        swap(any_member(history, 0, world->count), &world->members[world->count - 1]);
        world->count--;
    }
}

/* A new member takes the slot of a member that leaves. */
static void replace(struct history *history) {
    struct world *world = history->world;
    if (world->count > 0 && world->count < history->members_max) {
        struct ring_member *leaves = any_member(history, 0, world->count);
        struct ring_member *joins = any_member(history, world->count, history->members_max);
        joins->slot = leaves->slot;
        swap(leaves, joins);
    }
}

static void alter(struct history *history, uint64_t what) {
    if (history->world->count == 0) {
        return;
    }
    struct random *random = &history->random;
    struct ring_member *member = any_member(history, 0, history->world->count);
    switch (what) {
    case 0:
        member->weight = (uint16_t)random_below(random, history->weight_max + 1);
        break;
    case 1:
        member->vnodes = (uint16_t)random_below(random, history->vnodes_max + 1);
        break;
    case 2:
        member->zone = zone_texts[random_below(random, history->zones)];
        break;
    case 3:
        member->ring_state = (uint8_t)random_below(random, HENGE_RING_DRAINING + 1);
        break;
    case 4:
        member->role = zone_texts[random_below(random, 3)];
        break;
    case 5:
        member->choices_bytes /= 2; /* the others then have their first token */
        break;
    default:
        member->slot = free_slot(history);
        break;
    }
}

static void one_change(struct history *history) {
    switch (random_below(&history->random, 4)) {
    case 0:
        join(history);
        break;
    case 1:
        leave(history);
        break;
    case 2:
        replace(history);
        break;
    default:
        alter(history, random_below(&history->random, 7));
        break;
    }
}

static void remember_hashes(struct history *history, bool are_known) {
    for (size_t i = 0; i < history->world->count; i++) {
        struct ring_member *member = &history->world->members[i];
        member->hash = are_known ? ring_member_hash(member) : 0;
    }
}

static enum henge_status apply(struct history *history, struct henge_ring *ring) {
    const struct world *world = history->world;
    return ring_apply(&history->memory, ring, &world->parameters, world->members, world->count);
}

static struct henge_ring *changed_copy(struct history *history) {
    const struct world *world = history->world;
    struct henge_ring *copy = NULL;
    cr_assert(ring_copy_changed(&history->memory, history->ring, &world->parameters, world->members,
                                world->count, &copy) == HENGE_OK);
    return copy;
}

/* Changes a copy and the spare ring, compares both with a build, and keeps the result. */
static void check_step(struct history *history) {
    struct henge_ring *built = world_ring(history->world, &history->memory);
    struct henge_ring *copy = changed_copy(history);
    check_equal(copy, built);
    const enum henge_status status = apply(history, history->spare);
    cr_assert(status == HENGE_OK || status == HENGE_FULL);
    if (status == HENGE_OK) {
        check_equal(history->spare, built);
        history->in_place++;
    }
    ring_destroy(&history->memory, status == HENGE_OK ? copy : history->spare);
    struct henge_ring *next = status == HENGE_OK ? history->spare : copy;
    history->spare = history->ring;
    history->ring = next;
    ring_destroy(&history->memory, built);
}

static void begin(struct history *history, size_t members, uint64_t token_mask) {
    memory_init(&history->memory, NULL);
    history->world =
        world_random(&history->random, &(struct world_limits){.members = history->members_max,
                                                              .zones = 1,
                                                              .vnodes_max = history->vnodes_max,
                                                              .weight_max = history->weight_max,
                                                              .slots = history->slots,
                                                              .token_mask = token_mask});
    for (size_t i = 0; i < history->members_max; i++) {
        history->world->members[i].zone =
            zone_texts[random_below(&history->random, history->zones)];
    }
    history->world->count = members;
    history->world->parameters.is_compact = history->is_compact;
    history->ring = world_ring(history->world, &history->memory);
    history->spare = world_ring(history->world, &history->memory);
}

static void end(struct history *history) {
    ring_destroy(&history->memory, history->ring);
    ring_destroy(&history->memory, history->spare);
    cr_assert_eq(held(&history->memory), 0);
    world_free(history->world);
}

static void run(struct history *history, size_t members, uint64_t token_mask, size_t steps) {
    begin(history, members, token_mask);
    for (size_t step = 0; step < steps; step++) {
        const uint64_t changes =
            random_below(&history->random, 4) > 0 ? 1 : random_below(&history->random, 12);
        for (uint64_t i = 0; i < changes; i++) {
            one_change(history);
        }
        remember_hashes(history, step % 2 == 0);
        history->world->parameters.version++;
        check_step(history);
    }
    end(history);
}

/* Real tokens, or only a few bits of them, so that many are equal. */
static const uint64_t masks[] = {0, 0, 0xff, 0xff00000000ff, 0xfff000000000};

Test(change, equals_a_new_build, TIER_CI) {
    size_t in_place = 0;
    enum { WORLDS = 100, STEPS = CASES(100) };
    for (size_t world = 0; world < WORLDS; world++) {
        struct history history = {.random = random_of_seed(world),
                                  .members_max = 1 + world * 3,
                                  .slots = 2 + world * (world % 3 == 0 ? 4 : 30),
                                  .zones = 1 + world % 7,
                                  .vnodes_max = 1 + world % 20,
                                  .weight_max = 1 + world % 3,
                                  .is_compact = world % 4 == 3};
        run(&history, world % 5 == 0 ? 0 : 1 + world * 2, masks[world % 5], STEPS);
        in_place += history.in_place;
    }
    cr_assert_gt(in_place, WORLDS * STEPS / 2, "%zu", in_place);
}

Test(change, equals_a_new_build_with_thousands_of_members) {
    for (uint64_t zones = 1; zones <= 5; zones++) {
        struct history history = {.random = random_of_seed(zones),
                                  .members_max = WORLD_MEMBERS_MAX,
                                  .slots = WORLD_MEMBERS_MAX + 1000,
                                  .zones = zones,
                                  .vnodes_max = 20,
                                  .weight_max = 2};
        run(&history, WORLD_MEMBERS_MAX - 20, 0, 10);
        cr_assert_geq(history.in_place, 8);
    }
}

/* One member is alone in its zone, so it is an owner of every key. */
Test(change, equals_a_new_build_with_a_rare_zone) {
    struct history history = {.random = random_of_seed(1),
                              .members_max = 200,
                              .slots = 300,
                              .zones = 2,
                              .vnodes_max = 20,
                              .weight_max = 1};
    begin(&history, 190, 0);
    for (size_t step = 0; step < 100; step++) {
        history.world->members[0].zone = "rare";
        one_change(&history);
        check_step(&history);
    }
    end(&history);
}

/* With two zones, the third owner may come before or after the second on the circle. So the owners
 * before a point can change although the three owners at the point stay the same. That happens when
 * members get more or fewer points. */
Test(change, equals_a_new_build_with_two_zones) {
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct history history = {.random = random_of_seed(seed),
                                  .members_max = 4 + seed,
                                  .slots = 40,
                                  .zones = 2,
                                  .vnodes_max = 100,
                                  .weight_max = 1};
        begin(&history, history.members_max, 0);
        for (size_t step = 0; step < 200; step++) {
            alter(&history, step % 2);
            check_step(&history);
        }
        end(&history);
    }
}

/* 100 members in three zones, and two new rings of them. */
static struct history new_history(void) {
    struct history history = {.random = random_of_seed(7),
                              .members_max = 400,
                              .slots = 500,
                              .zones = 3,
                              .vnodes_max = 20,
                              .weight_max = 1};
    begin(&history, 0, 0);
    for (size_t i = 0; i < history.members_max; i++) {
        history.world->members[i].slot = (uint16_t)i;
        history.world->members[i].vnodes = 20;
        history.world->members[i].choices_bytes = 0;
        history.world->members[i].weight = 1;
        history.world->members[i].ring_state = HENGE_RING_ACTIVE;
    }
    history.world->count = 100;
    ring_destroy(&history.memory, history.ring);
    ring_destroy(&history.memory, history.spare);
    history.ring = world_ring(history.world, &history.memory);
    history.spare = world_ring(history.world, &history.memory);
    return history;
}

static void check_full(struct history *history) {
    cr_assert(apply(history, history->spare) == HENGE_FULL);
    check_equal(history->spare, history->ring); /* unchanged */
    struct henge_ring *built = world_ring(history->world, &history->memory);
    struct henge_ring *copy = changed_copy(history);
    check_equal(copy, built);
    ring_destroy(&history->memory, built);
    ring_destroy(&history->memory, copy);
}

Test(change, in_place_fails_if_the_ring_has_no_room) {
    struct history history = new_history();
    struct ring_member *members = history.world->members;
    members[99].slot = 400; /* beyond its room for slots */
    check_full(&history);
    members[99].slot = 99;
    members[99].weight = 16; /* 300 more points: it has room for 1/16 and 128 */
    check_full(&history);
    members[99].weight = 28; /* 2540 points need more cells */
    check_full(&history);
    members[99].weight = 13; /* 240 more points */
    cr_assert(apply(&history, history.spare) == HENGE_OK);
    end(&history);
}

Test(change, in_place_fails_if_too_much_differs) {
    struct history history = new_history();
    for (size_t i = 0; i < 20; i++) {
        history.world->members[i].vnodes = 19;
    }
    cr_assert(apply(&history, history.spare) == HENGE_OK);
    struct henge_ring *built = world_ring(history.world, &history.memory);
    check_equal(history.spare, built);
    ring_destroy(&history.memory, history.ring);
    history.ring = built;
    for (size_t i = 0; i < 21; i++) {
        history.world->members[i].vnodes = 18;
    }
    check_full(&history);
    end(&history);
}

Test(change, without_a_difference_only_sets_the_version) {
    struct history history = new_history();
    history.world->parameters.version = 9;
    check_step(&history);
    cr_assert_eq(henge_ring_version(history.ring), 9);
    cr_assert_eq(history.in_place, 1);
    end(&history);
}

Test(change, leaves_the_ring_alone_when_an_allocation_fails) {
    struct history history = new_history();
    leave(&history);
    join(&history);
    alter(&history, 0);
    const uint64_t before = held(&history.memory);
    enum henge_status status = HENGE_NO_MEMORY;
    int64_t failures = 0;
    for (; status == HENGE_NO_MEMORY; failures++) {
        memory_fail_after(&history.memory, failures);
        status = apply(&history, history.spare);
        memory_fail_after(&history.memory, -1);
        cr_assert_eq(held(&history.memory), before);
        if (status == HENGE_NO_MEMORY) {
            check_equal(history.spare, history.ring);
        }
    }
    cr_assert(status == HENGE_OK);
    cr_assert_eq(failures, 3);
    end(&history);
}

Test(change, of_a_copy_frees_everything_when_an_allocation_fails) {
    struct history history = new_history();
    leave(&history);
    const uint64_t before = held(&history.memory);
    const struct world *world = history.world;
    enum henge_status status = HENGE_NO_MEMORY;
    int64_t failures = 0;
    for (; status == HENGE_NO_MEMORY; failures++) {
        struct henge_ring *copy = NULL;
        memory_fail_after(&history.memory, failures);
        status = ring_copy_changed(&history.memory, history.ring, &world->parameters,
                                   world->members, world->count, &copy);
        memory_fail_after(&history.memory, -1);
        cr_assert((status == HENGE_OK) == (copy != NULL));
        ring_destroy(&history.memory, copy);
        cr_assert_eq(held(&history.memory), before);
    }
    cr_assert(status == HENGE_OK);
    cr_assert_eq(failures, 4);
    end(&history);
}

static void check_refused(struct history *history) {
    const struct world *world = history->world;
    const uint64_t before = held(&history->memory);
    struct henge_ring *copy = NULL;
    cr_assert(ring_copy_changed(&history->memory, history->ring, &world->parameters, world->members,
                                world->count, &copy) == HENGE_INVALID);
    cr_assert(copy == NULL);
    cr_assert_eq(held(&history->memory), before);
}

Test(change, fails_for_the_same_members_as_a_build) {
    struct history history = new_history();
    struct ring_member *member = &history.world->members[99];
    const struct ring_member sound = *member;
    member->slot = 5; /* another member has it */
    check_refused(&history);
    *member = sound;
    member->slot = HENGE_NO_SLOT;
    check_refused(&history);
    *member = sound;
    member->name = "";
    check_refused(&history);
    member->ring_state = HENGE_RING_JOINING;
    check_refused(&history);
    *member = sound;
    member->name =
        history.world->members[5].name; /* two members with one name: one is in the ring, */
    check_refused(&history);
    member->name = "twin";
    history.world->members[98].name = "twin"; /* or both are new */
    check_refused(&history);
    end(&history);
}

Test(change, a_name_longer_than_all_others_needs_a_new_build) {
    struct history history = new_history();
    char name[HENGE_NAME_BYTES] = "";
    history.world->members[0].name = name;
    for (size_t length = 1; length < HENGE_NAME_BYTES; length++) {
        name[length - 1] = 'x';
        const bool fits = length < history.spare->name_bytes;
        cr_assert_eq(apply(&history, history.spare), fits ? HENGE_OK : HENGE_FULL);
        check_step(&history);
        cr_assert_str_eq(henge_ring_name(history.ring, 0), name);
        cr_assert_leq(history.ring->name_bytes, length + 16);
    }
    end(&history);
}
