/* Which slot a member is shown in, and when a slot is reused. */
#include "base/hash.h"
#include "tests/unit/node/parts.h"
#include <criterion/criterion.h>
#include <signal.h>

TestSuite(slot_map, .init = parts_init, .fini = parts_deinit);
TestSuite(slot_quarantine, .init = parts_init, .fini = parts_deinit);

/* Frees all views and slots that can be freed, and returns whether this slot is among them. */
static bool try_release(uint32_t slot) {
    epoch_poll(parts.epochs);
    slot_quarantine_release(&parts.quarantine, &parts.views, &parts.slots, parts.membership);
    return parts.source.table->slots[slot].member == MEMBER_ID_NONE;
}

Test(slot_map, a_name_has_the_same_shown_slot_on_every_node) {
    const uint32_t b = add_member("b");
    cr_assert_eq(slot_map_shown(&parts.slots, b), HENGE_NO_SLOT);
    assign_slots();
    struct slot_map other;
    slot_map_init(&other, &parts.memory, parts.slots.names, MEMBERS_MAX);
    cr_assert(slot_map_reserve(&other, 10));
    cr_assert(slot_map_assign(&other, 9, hash64_text("b")));
    cr_assert_eq(slot_map_shown(&other, 9), slot_map_shown(&parts.slots, b));

    slot_map_release(&other, 9);
    cr_assert(slot_map_assign(&other, 9, hash64_text("c")));
    cr_assert_neq(slot_map_shown(&other, 9), slot_map_shown(&parts.slots, b),
                  "one node still has b");
    slot_map_clear(&other);
}

Test(slot_quarantine, a_node_without_views_reuses_a_slot_immediately) {
    const uint32_t b = add_member("b");
    forget_member("b");
    cr_assert(try_release(b));
    cr_assert_eq(add_member("c"), b);
}

Test(slot_quarantine, a_slot_waits_for_the_current_view) {
    publish_with_ring();
    const uint32_t b = add_member("b");
    publish_members();
    forget_member("b");
    cr_assert_not(try_release(b));
    cr_assert_neq(add_member("c"), b);
    publish_members();
    cr_assert(try_release(b));
    cr_assert_eq(slot_map_shown(&parts.slots, b), HENGE_NO_SLOT);
    cr_assert_eq(add_member("d"), b);
}

Test(slot_quarantine, a_slot_waits_for_a_reader_of_a_retired_view) {
    const uint32_t b = add_member("b");
    publish_with_ring();
    begin_section(0);
    forget_member("b");
    publish_with_ring();
    cr_expect_not(try_release(b));
    end_section(0);
    cr_assert(try_release(b));
}

static void check_wait_for_ring(uint32_t b) {
    publish_with_ring();
    forget_member("b");
    publish_members();
    cr_expect_not(try_release(b), "the current ring has b");
    begin_section(0);
    publish_with_ring();
    cr_expect_not(try_release(b), "the reader's ring has b");
    end_section(0);
    cr_assert(try_release(b));
}

Test(slot_quarantine, a_slot_waits_for_views_that_have_it_only_in_their_ring) {
    check_wait_for_ring(add_member("b"));
}

Test(slot_quarantine, a_slot_waits_for_views_that_have_it_only_in_their_next_ring) {
    ring_set_deinit(&parts.rings);
    cr_assert(ring_set_init(&parts.rings, &parts.memory, parts.pools.ring_cache, NULL));
    check_wait_for_ring(set_member("b", HENGE_ALIVE, HENGE_RING_JOINING));
}

Test(slot_quarantine, a_slot_that_could_not_be_listed_waits_just_as_long) {
    slot_quarantine_init(&parts.quarantine, &parts.memory, 0);
    check_wait_for_ring(add_member("b"));
}

Test(slot_quarantine, a_stalled_reader_does_not_hold_the_slots_of_later_members) {
    publish_with_ring();
    begin_section(0);
    const uint32_t b = add_member("b");
    publish_with_ring();
    forget_member("b");
    publish_with_ring();
    cr_expect(try_release(b));
    end_section(0);
}

Test(slot_quarantine, a_stalled_reader_holds_one_slot_of_a_member_that_keeps_returning) {
    const uint32_t first = add_member("b");
    publish_with_ring();
    begin_section(0);
    forget_member("b");
    const uint32_t second = add_member("b");
    publish_with_ring();
    cr_expect_eq(slot_map_shown(&parts.slots, second), slot_map_shown(&parts.slots, first));
    forget_member("b");
    publish_with_ring();
    cr_expect(try_release(second));
    cr_expect_not(try_release(first));
    end_section(0);
}

Test(slot_quarantine, verify_detects_a_slot_that_was_released_early, .signal = SIGABRT) {
    const uint32_t b = add_member("b");
    publish_with_ring();
    slot_map_release(&parts.slots, b);
    slot_quarantine_verify(&parts.quarantine, &parts.views, &parts.slots, parts.source.table);
}
