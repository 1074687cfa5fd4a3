/* A view shares with the last one the parts in which no member has changed. It always shows what
 * the table holds, and an older view stays as it was. */
#include "base/random.h"
#include "core/node/views/view.h"
#include "tests/unit/runtime/gossip_world.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { MEMBERS = 300 };

static void hear(uint32_t number, uint64_t generation, uint32_t version, uint16_t port) {
    char name[16];
    snprintf(name, sizeof(name), "m%u", number);
    const struct record_fields fields = fields_of(name, generation, port);
    hear_member(&fields, version, HENGE_ALIVE);
}

static void hear_all(void) {
    for (uint32_t i = 0; i < MEMBERS; i++) {
        hear(i, GENERATION, 1, OLD_PORT);
    }
    step(1000 * MS);
}

/* All members of the table, by name, each found by its slot. */
static void expect_table(const struct henge_view *shown) {
    uint32_t count = 0;
    for (uint32_t slot = 0; slot < membership_slots(world.node->membership); slot++) {
        const struct member *member = membership_member(world.node->membership, slot);
        struct henge_member seen;
        if (member->record == NULL) {
            continue;
        }
        count++;
        cr_assert_eq(henge_members_find(shown, member->record->name, &seen), HENGE_OK);
        cr_assert_eq(seen.record, member->record);
        cr_assert_eq(seen.generation, member_generation(member));
        cr_assert_eq(henge_members_by_slot(shown, seen.slot, &seen), HENGE_OK);
        cr_assert_eq(seen.record, member->record);
    }
    cr_assert_eq(henge_members_count(shown), count);
}

static uint32_t parts_shared(const struct henge_view *one, const struct henge_view *other) {
    uint32_t shared = 0;
    for (uint32_t i = 0; i * VIEW_PART_MEMBERS < one->count; i++) {
        shared += one->parts[i] == other->parts[i];
    }
    return shared;
}

TestSuite(view_parts, .init = world_begin, .fini = world_end, .timeout = 60);

Test(view_parts, one_change_renews_one_part_and_leaves_the_old_view_alone) {
    const uint32_t parts = (MEMBERS + 1 + VIEW_PART_MEMBERS - 1) / VIEW_PART_MEMBERS;
    struct henge_member old, new;
    hear_all();
    section_begin();
    const struct henge_view *held = view();
    hear(57, GENERATION + 1, 0, NEW_PORT);
    step(1000 * MS);
    cr_assert_neq(view(), held);
    cr_assert_eq(parts_shared(view(), held), parts - 1);
    expect_table(view());
    cr_assert_eq(henge_members_find(held, "m57", &old), HENGE_OK);
    cr_assert_eq(henge_members_find(view(), "m57", &new), HENGE_OK);
    cr_assert_eq(old.address.port, OLD_PORT);
    cr_assert_eq(new.address.port, NEW_PORT);
    epoch_end(world.reader);
}

Test(view_parts, after_any_changes_a_view_shows_the_table) {
    struct random random = random_of_seed(7);
    uint32_t joined = MEMBERS;
    hear_all();
    for (uint32_t round = 0; round < 300; round++) {
        const uint64_t changes = random_below(&random, 2 * VIEW_CHANGES_LISTED);
        for (uint64_t i = 0; i < changes; i++) {
            const uint32_t number = (uint32_t)random_below(&random, MEMBERS);
            hear(number, GENERATION + 1 + round, (uint32_t)i, (uint16_t)(2000 + round));
        }
        if (random_below(&random, 10) == 0) {
            hear(joined++, GENERATION, 1, OLD_PORT);
        }
        step(1000 * MS);
        expect_table(view());
    }
}

Test(view_parts, without_memory_the_last_view_stays) {
    hear_all();
    const struct henge_view *before = view();
    hear(57, GENERATION + 1, 0, NEW_PORT);
    memory_fail_after(&world.memory, 0);
    step(1000 * MS);
    cr_assert_eq(view(), before);
    memory_fail_after(&world.memory, -1);
    step(1000 * MS);
    cr_assert_neq(view(), before);
    expect_table(view());
}
