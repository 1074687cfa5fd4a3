/* One gossip half without threads: the rings that it makes of its members. */
#include "base/random.h"
#include "tests/support/hooked_allocator.h"
#include "tests/unit/runtime/gossip_world.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

TestSuite(gossip_ring, .init = world_begin, .fini = world_end, .timeout = 60);
TestSuite(gossip_ring_apart, .timeout = 60); /* each begins and ends a world of its own */

static const struct henge_ring *ring_now(void) {
    return world.node->rings.current->ring;
}

static void b_comes(uint64_t generation) {
    hear_b(generation, 1, HENGE_ALIVE, OLD_PORT);
    step(3000 * MS);
    step(0);
    cr_assert_eq(henge_ring_members_count(ring_now()), 2);
}

static void b_leaves(uint64_t generation) {
    hear_b(generation, 2, HENGE_LEFT, OLD_PORT);
    step(3000 * MS);
    step(0);
    cr_assert_eq(henge_ring_members_count(ring_now()), 1);
}

static const struct ring_table *table_now(void) {
    return world.node->rings.current->table;
}

/* Two tables take turns, as long as nobody holds on to one. */
Test(gossip_ring, an_unused_ring_is_updated_and_published_again) {
    const struct ring_table *first = table_now();
    const uint64_t alone = henge_ring_fingerprint(ring_now());
    b_comes(GENERATION);
    const struct ring_table *second = table_now();
    cr_assert_neq(second, first);
    cr_assert_eq(world.rings->unused, first);
    b_leaves(GENERATION);
    cr_assert_eq(table_now(), first);
    cr_assert_eq(henge_ring_fingerprint(ring_now()), alone);
    cr_assert_eq(henge_ring_version(ring_now()), 3);
    cr_assert_eq(world.rings->unused, second);
}

Test(gossip_ring, a_ring_in_use_is_not_changed) {
    b_comes(GENERATION);
    b_leaves(GENERATION);
    const struct ring_table *second = world.rings->unused;
    const struct ring_table *held_table = table_now();
    section_begin();
    const struct henge_ring *held = henge_view_ring(view(), HENGE_RING_CURRENT);
    const uint64_t alone = henge_ring_fingerprint(held);
    b_comes(GENERATION + 1);
    cr_assert_eq(table_now(), second);
    cr_assert_null(world.rings->unused);
    b_leaves(GENERATION + 1); /* as before: there it is yet */
    cr_assert_eq(table_now(), held_table);
    cr_assert_eq(henge_ring_fingerprint(held), alone);
    cr_assert_eq(henge_ring_members_count(held), 1);
    cr_assert_eq(henge_ring_version(held), 3, "its head is its own");
    cr_assert_eq(henge_ring_version(ring_now()), 5);
    epoch_end(world.reader);
    step(0);
    cr_assert_not_null(world.rings->unused);
}

/* The node gives it another slot of its own; what views show stays, as long as any view shows it.
 */
Test(gossip_ring, a_member_that_comes_back_is_shown_in_its_old_slot) {
    hear_b(GENERATION, 1, HENGE_ALIVE, OLD_PORT);
    step(3000 * MS);
    const uint32_t old_slot = member_b(view()).slot;
    section_begin();
    for (uint64_t i = 0; i < 4; i++) {
        hear_b(GENERATION + 1 + i, 1, HENGE_ALIVE, OLD_PORT);
        step(3000 * MS);
    }
    hear_b(GENERATION + 9, 1, HENGE_DEAD, OLD_PORT);
    for (int i = 0; i < 200; i++) {
        step(1000 * MS);
    }
    hear_b(GENERATION + 20, 1, HENGE_ALIVE, OLD_PORT);
    step(1 * MS);
    epoch_end(world.reader);
    for (int i = 0; i < 20; i++) {
        step(1000 * MS);
    }
    const struct henge_ring *ring = henge_view_ring(view(), HENGE_RING_CURRENT);
    cr_assert_eq(member_b(view()).slot, old_slot);
    cr_assert_eq(henge_ring_slot_of(ring, "b"), old_slot);
    cr_assert(henge_view_is_up(view(), old_slot));
}

/* Counts what it gave, and refuses once `left` is 0, and what is larger than `largest`. */
static struct purse {
    int64_t left;
    int64_t blocks;
    size_t largest;
} purse;

static bool should_fail(size_t bytes, enum henge_memory_tag tag) {
    (void)tag;
    if (purse.left-- <= 0 || bytes > purse.largest) {
        return true;
    }
    purse.blocks++;
    return false;
}

static void count_release(const void *block, size_t bytes) {
    (void)block, (void)bytes;
    purse.blocks--;
}

static const struct henge_allocator allocator =
    HOOKED_ALLOCATOR(.should_fail = should_fail, .before_release = count_release);

static void begin_with_purse(bool is_unread) {
    const struct record_fields self = fields_of("a", GENERATION, 1000);
    struct gossip_node_settings settings = world_settings(&self);
    settings.is_unread = is_unread;
    purse.left = INT64_MAX;
    purse.largest = SIZE_MAX;
    memory_init(&world.memory, &allocator);
    world_begin_as(&settings);
}

/* Each attempt finds other members than the one before, and each third comes further. */
Test(gossip_ring_apart, a_first_reader_without_memory_changes_nothing) {
    begin_with_purse(true);
    bool is_read = false;
    uint64_t tries = 0;
    for (; !is_read; tries++) {
        cr_assert_lt(tries, 100);
        hear_b(GENERATION + tries, 1, tries % 2 == 0 ? HENGE_ALIVE : HENGE_LEFT, OLD_PORT);
        step(3000 * MS);
        purse.left = (int64_t)(tries / 3) - (int64_t)(tries % 3);
        is_read = gossip_node_read(world.node, world.now_ns);
        purse.left = INT64_MAX;
        cr_assert(is_read || (world.node->rings.current == NULL && world.rings->tables == NULL),
                  "as if nobody had asked");
    }
    cr_assert_geq(tries / 3, 8, "a first view has more allocations than that");
    cr_assert_eq(henge_members_count(view()), 2);
    world_end();
    cr_assert_eq(purse.blocks, 0);
}

/* Nothing else happens to the ring that would let go of it. */
Test(gossip_ring_apart, without_memory_a_forgotten_slot_is_still_freed) {
    begin_with_purse(false);
    b_comes(GENERATION);
    b_leaves(GENERATION);
    purse.left = 0;
    while (!world.node->quarantine.has_unlisted) {
        step(1000 * MS);
        cr_assert_lt(world.now_ns, 1000000 * MS, "b is never forgotten");
    }
    purse.left = INT64_MAX;
    for (int i = 0; i < 10; i++) {
        step(1000 * MS);
    }
    cr_assert(!world.node->quarantine.has_unlisted);
    world_end();
    cr_assert_eq(purse.blocks, 0);
}

static void hear_of(const char *name, uint64_t generation, uint32_t version, uint8_t status) {
    const struct record_fields fields = fields_of(name, generation, OLD_PORT);
    hear_member(&fields, version, status);
    step(3000 * MS);
}

/* What a member said last before it died may be heard after its death; its ranges are its own for a
 * while yet, so they are to be what it said. */
Test(gossip_ring_apart, late_news_of_a_dead_member_that_keeps_its_ranges_reaches_the_ring) {
    const struct record_fields self = fields_of("a", GENERATION, 1000);
    struct gossip_node_settings settings = world_settings(&self);
    settings.ring_removal_delay_ns = 60 * NS_PER_S;
    world_begin_as(&settings);
    hear_of("b", GENERATION, 1, HENGE_ALIVE);
    hear_of("b", GENERATION, 2, HENGE_DEAD);
    const uint64_t version = henge_ring_version(ring_now());
    cr_assert_eq(henge_ring_points_count(ring_now()), 20);

    struct record_fields late = fields_of("b", GENERATION, OLD_PORT);
    const struct record_pair pair = {.key = "k", .value = "v", .key_bytes = 1, .value_bytes = 1};
    late.payload_version = 1;
    late.metadata[0] = pair;
    late.metadata_count = 1;
    hear_member(&late, 2, HENGE_DEAD);
    step(3000 * MS);
    cr_assert_eq(member_b(view()).metadata_count, 1);
    cr_assert_eq(henge_ring_version(ring_now()), version, "metadata is not in the ring");

    late.payload_version = 2;
    late.weight = 3;
    hear_member(&late, 2, HENGE_DEAD);
    step(3000 * MS);
    cr_assert_eq(member_b(view()).status, HENGE_DEAD);
    cr_assert_eq(henge_ring_points_count(ring_now()), 40);
    cr_assert_eq(henge_view_ring(view(), HENGE_RING_CURRENT), ring_now());
    cr_assert_eq(henge_ring_version(ring_now()), version + 1);

    step(50 * NS_PER_S); /* 56 s after its death */
    cr_assert_eq(henge_ring_points_count(ring_now()), 40);
    step(3 * NS_PER_S);
    step(3 * NS_PER_S);
    cr_assert_eq(henge_ring_points_count(ring_now()), 10);
    world_end();
}

/* --- more points than a ring can have: nothing is built of them, so this costs little --- */

enum { GIANTS = 168, GIANT_VNODES = 1000, GIANT_WEIGHT = 100 };

static_assert(GIANTS * GIANT_VNODES * GIANT_WEIGHT > RING_POINTS_MAX &&
                  (GIANTS - 1) * GIANT_VNODES * GIANT_WEIGHT < RING_POINTS_MAX,
              "just too many");

static void hear_giants(uint32_t version, uint8_t status) {
    for (uint16_t i = 0; i < GIANTS; i++) {
        char name[16];
        snprintf(name, sizeof(name), "giant%u", i);
        struct record_fields fields = fields_of(name, GENERATION, (uint16_t)(2000 + i));
        fields.vnodes = GIANT_VNODES;
        fields.weight = GIANT_WEIGHT;
        fields.role = "giant";
        fields.role_bytes = sizeof("giant") - 1;
        hear_member(&fields, version, status);
    }
}

static uint64_t refusals(void) {
    return counter_get(&world.node->counters.rings_refused);
}

static struct henge_member member_of(const char *name) {
    struct henge_member member;
    cr_assert_eq(henge_members_find(view(), name, &member), HENGE_OK);
    return member;
}

Test(gossip_ring, members_with_too_many_points_are_shown_with_the_last_ring) {
    const uint64_t alone = henge_ring_fingerprint(ring_now());
    b_comes(GENERATION);
    const struct ring_table *two = table_now();
    hear_giants(1, HENGE_ALIVE);
    step(3000 * MS);
    cr_assert_eq(henge_members_count(view()), 2 + GIANTS);
    cr_assert_eq(world.event.type, HENGE_MEMBER_JOINED);
    cr_assert_eq(view()->ring->table, two);
    cr_assert_eq(view()->ring_next->table, two);
    cr_assert_eq(refusals(), 1);
    step(3000 * MS);
    cr_assert_eq(refusals(), 1, "not tried again before something changes");

    hear_b(GENERATION, 2, HENGE_LEFT, OLD_PORT);
    step(3000 * MS);
    cr_assert_eq(member_b(view()).status, HENGE_LEFT);
    cr_assert_eq(world.event.type, HENGE_MEMBER_LEFT);
    cr_assert_eq(view()->ring->table, two);
    cr_assert_eq(refusals(), 2);

    hear_giants(2, HENGE_LEFT);
    step(3000 * MS);
    cr_assert_eq(henge_ring_fingerprint(ring_now()), alone);
    cr_assert_eq(henge_ring_version(ring_now()), 3);
    cr_assert_eq(refusals(), 2);
}

/* The ring stays as it is, and names b. Returns the slot that b is shown in. */
static uint32_t forget_b_beside_giants(void) {
    /* As if another node of the thread knew somebody: b is shown in another slot than it has. */
    cr_assert_eq(names_hold(&world.rings->slots, 1), 1);
    b_comes(GENERATION);
    const uint32_t slot = member_b(view()).slot;
    hear_giants(1, HENGE_ALIVE);
    hear_b(GENERATION, 2, HENGE_LEFT, OLD_PORT);
    struct henge_member member;
    while (henge_members_find(view(), "b", &member) == HENGE_OK) {
        step(1000 * MS);
        cr_assert_lt(world.now_ns, 1000000 * MS, "b is never forgotten");
    }
    return slot;
}

/* The ring that stays names b by its slot, so nobody else may have it. */
Test(gossip_ring, a_slot_is_not_freed_while_the_last_ring_names_it) {
    const uint32_t slot = forget_b_beside_giants();
    step(3000 * MS);
    step(3000 * MS);
    struct record_fields fields = fields_of("c", GENERATION, 1003);
    hear_member(&fields, 1, HENGE_ALIVE);
    step(3000 * MS);
    cr_assert_neq(member_of("c").slot, slot);
    cr_assert_str_eq(henge_ring_name(henge_view_ring(view(), HENGE_RING_CURRENT), slot), "b");
    hear_giants(2, HENGE_LEFT);
    step(3000 * MS);
    cr_assert_eq(henge_ring_members_count(ring_now()), 2);
    step(3000 * MS);
    fields = fields_of("d", GENERATION, 1004);
    hear_member(&fields, 1, HENGE_ALIVE);
    step(3000 * MS);
    cr_assert_eq(member_of("d").slot, slot);
}

/* A view of members only, made after b was forgotten, has the ring that names b yet. */
Test(gossip_ring, a_slot_is_not_freed_while_the_ring_of_a_view_names_it) {
    const uint32_t slot = forget_b_beside_giants();
    struct record_fields fields = fields_of("c", GENERATION, 1003);
    hear_member(&fields, 1, HENGE_ALIVE);
    step(3000 * MS);
    section_begin();
    const struct henge_ring *held = henge_view_ring(view(), HENGE_RING_CURRENT);
    hear_giants(2, HENGE_LEFT);
    for (int i = 0; i < 5; i++) {
        step(3000 * MS);
    }
    cr_assert_eq(henge_ring_members_count(ring_now()), 2);
    fields = fields_of("d", GENERATION, 1004);
    hear_member(&fields, 1, HENGE_ALIVE);
    step(3000 * MS);
    cr_assert_neq(member_of("d").slot, slot);
    cr_assert_str_eq(henge_ring_name(held, slot), "b");
    epoch_end(world.reader);
}

static void leave_and_be_forgotten(const struct record_fields *fields) {
    struct henge_member member;
    hear_member(fields, 2, HENGE_LEFT);
    for (int i = 0; henge_members_find(view(), fields->name, &member) == HENGE_OK; i++) {
        cr_assert_lt(i, 1000, "it is never forgotten");
        step(1000 * MS);
    }
    step(3000 * MS);
}

Test(gossip_ring, a_stalled_reader_reserves_only_the_slots_of_its_own_view) {
    b_comes(GENERATION);
    section_begin();
    const struct henge_view *held = view();
    const struct record_fields b = fields_of("b", GENERATION, OLD_PORT);
    leave_and_be_forgotten(&b);
    for (uint16_t i = 1; i <= 10; i++) { /* b returns every other time */
        const char name[] = {(char)(i % 2 == 0 ? 'b' : 'b' + i), '\0'};
        const struct record_fields fields = fields_of(name, GENERATION + i, NEW_PORT);
        hear_member(&fields, 1, HENGE_ALIVE);
        step(3000 * MS);
        cr_assert_eq(member_of(name).slot, member_b(held).slot + i % 2);
        cr_assert_neq(member_b(held).generation, fields.generation);
        leave_and_be_forgotten(&fields);
    }
    cr_assert_eq(membership_slots(world.node->membership), 3);
    epoch_end(world.reader);
}

/* The ring of today with that of tomorrow of yesterday would have members owe what they have. */
Test(gossip_ring_apart, both_rings_of_a_view_are_of_the_same_members) {
    begin_with_purse(false);
    b_comes(GENERATION);
    struct record_fields joining = fields_of("c", GENERATION, 1003);
    joining.ring_state = HENGE_RING_JOINING;
    hear_member(&joining, 1, HENGE_ALIVE);
    step(3000 * MS);
    for (int64_t left = 0; left < 40; left++) {
        const uint64_t generation = GENERATION + 1 + (uint64_t)left;
        hear_b(generation, 1, left % 2 == 0 ? HENGE_LEFT : HENGE_ALIVE, OLD_PORT);
        purse.left = left / 2;
        step(3000 * MS);
        purse.left = INT64_MAX;
        gossip_node_publish_ordered(world.node, world.now_ns);
        const size_t now = henge_ring_members_count(henge_view_ring(view(), HENGE_RING_CURRENT));
        const size_t then = henge_ring_members_count(henge_view_ring(view(), HENGE_RING_NEXT));
        cr_assert_eq(then, now + 1, "%d allocations: %zu own keys, %zu will", (int)left / 2, now,
                     then);
        step(3000 * MS);
    }
    world_end();
    cr_assert_eq(purse.blocks, 0);
}

/* Members are shown beside the rings of before, which belong together. */
Test(gossip_ring_apart, without_memory_for_rings_members_are_still_published) {
    begin_with_purse(false);
    const uint64_t alone = henge_ring_fingerprint(ring_now());
    purse.largest = 4096; /* a view has room in it, a ring of a thousand points has not */
    struct record_fields fields = fields_of("b", GENERATION, OLD_PORT);
    fields.vnodes = 1000;
    hear_member(&fields, 1, HENGE_ALIVE);
    for (int i = 0; i < 10; i++) {
        step(300 * MS);
    }
    cr_assert_eq(henge_members_count(view()), 2);
    cr_assert_eq(henge_ring_fingerprint(ring_now()), alone);
    purse.largest = SIZE_MAX;
    for (int i = 0; i < 10; i++) {
        step(300 * MS);
    }
    cr_assert_neq(henge_ring_fingerprint(ring_now()), alone);
    world_end();
    cr_assert_eq(purse.blocks, 0);
}

/* Without readers the fingerprint comes from sums that follow each change. */
Test(gossip_ring_apart, a_node_that_nobody_reads_has_the_fingerprint_of_the_real_ring) {
    static const char *const names[] = {"b", "c", "d"};
    static const uint8_t states[] = {HENGE_RING_ACTIVE, HENGE_RING_JOINING, HENGE_RING_DRAINING};
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct random random = random_of_seed(seed);
        const struct record_fields self = fields_of("a", GENERATION, 1000);
        struct gossip_node_settings settings = world_settings(&self);
        settings.is_unread = true;
        world_begin_as(&settings);
        for (uint32_t i = 1; i <= 12; i++) {
            struct record_fields fields = fields_of(names[i % 3], GENERATION, OLD_PORT);
            fields.payload_version = (uint32_t)random_below(&random, i);
            fields.weight = (uint16_t)(fields.payload_version % 4);
            fields.ring_state = states[fields.payload_version % 3];
            hear_member(&fields, i,
                        i <= 9 ? (uint8_t)random_below(&random, HENGE_LEFT) : HENGE_ALIVE);
            step(100 * MS);
        }
        step(3000 * MS);
        const uint64_t summed = world.node->rings.fingerprint;
        cr_assert(gossip_node_read(world.node, world.now_ns));
        cr_assert_eq(henge_ring_fingerprint(ring_now()), summed, "seed %d", (int)seed);
        world_end();
    }
}

Test(gossip_ring_apart, a_first_ring_with_too_many_points_is_empty) {
    const struct record_fields self = fields_of("a", GENERATION, 1000);
    struct gossip_node_settings settings = world_settings(&self);
    settings.is_unread = true;
    world_begin_as(&settings);
    const uint64_t alone = world.node->rings.fingerprint;
    hear_giants(1, HENGE_ALIVE);
    step(3000 * MS);
    cr_assert_eq(world.node->rings.fingerprint, alone);
    cr_assert_eq(refusals(), 1);
    cr_assert(gossip_node_read(world.node, world.now_ns));
    cr_assert_eq(henge_members_count(view()), 1 + GIANTS);
    cr_assert_eq(henge_ring_points_count(ring_now()), 0);
    hear_giants(2, HENGE_LEFT);
    step(3000 * MS);
    cr_assert_eq(henge_ring_fingerprint(ring_now()), alone);
    world_end();
}

Test(gossip_ring_apart, one_role_with_too_many_points_does_not_stop_the_ring_of_another) {
    const struct record_fields self = fields_of("a", GENERATION, 1000);
    struct gossip_node_settings settings = world_settings(&self);
    settings.ring_roles = "giant,store";
    world_begin_as(&settings);
    hear_giants(1, HENGE_ALIVE);
    struct record_fields fields = fields_of("b", GENERATION, OLD_PORT);
    fields.role = "store";
    fields.role_bytes = sizeof("store") - 1;
    hear_member(&fields, 1, HENGE_ALIVE);
    step(3000 * MS);
    for (int i = 0; i < 2; i++) {
        const enum henge_ring_which which = i == 0 ? HENGE_RING_CURRENT : HENGE_RING_NEXT;
        const struct henge_ring *giants = henge_view_ring_of_role(view(), "giant", which);
        const struct henge_ring *store = henge_view_ring_of_role(view(), "store", which);
        cr_assert_eq(henge_ring_members_count(giants), 0);
        cr_assert_eq(henge_ring_members_count(store), 1);
    }
    cr_assert_eq(henge_ring_members_count(ring_now()), 1, "a, as before");
    world_end();
}
