/* One gossip half without threads: the rings of a node while a program has installed one. */
#include "henge/installed_ring.h"
#include "ring/member_list.h"
#include "tests/unit/runtime/gossip_world.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(gossip_installed, .init = world_begin, .fini = world_end, .timeout = 60);
TestSuite(gossip_installed_apart, .timeout = 60); /* each begins and ends a world of its own */

static struct henge_ring_member owner(const char *name, enum henge_ring_state state) {
    return (struct henge_ring_member){.size_bytes = sizeof(struct henge_ring_member),
                                      .name = name,
                                      .vnodes = 10,
                                      .weight = 1,
                                      .ring_state = state};
}

static enum henge_status install(uint64_t version, const struct henge_ring_member *members,
                                 size_t count) {
    uint8_t *bytes;
    size_t size;
    char reason[HENGE_REASON_BYTES] = "";
    cr_assert_eq(
        member_list_write(&world.memory, members, count, &bytes, &size, reason, sizeof(reason)),
        HENGE_OK, "%s", reason);
    step(0); /* old views are given back */
    const enum henge_status status =
        gossip_node_install_ring(world.node, version, bytes, size, world.now_ns);
    memory_release(&world.memory, bytes, size, HENGE_MEMORY_RING);
    gossip_node_publish_ordered(world.node, world.now_ns);
    step(0); /* events are told */
    return status;
}

static const struct henge_ring *current(void) {
    return henge_view_ring(view(), HENGE_RING_CURRENT);
}

static uint64_t fingerprint_of(const struct henge_ring_member *members, size_t count) {
    struct henge_ring *ring;
    cr_assert_eq(henge_ring_build(NULL, members, count, &ring), HENGE_OK);
    const uint64_t fingerprint = henge_ring_fingerprint(ring);
    henge_ring_destroy(ring);
    return fingerprint;
}

Test(gossip_installed, is_the_ring_of_the_view_at_once) {
    const struct henge_ring_member members[] = {owner("x", HENGE_RING_ACTIVE),
                                                owner("a", HENGE_RING_ACTIVE)};
    cr_expect_eq(henge_view_installed_version(view()), 0);
    cr_assert_eq(install(17, members, 2), HENGE_OK);
    cr_expect_eq(henge_view_installed_version(view()), 17);
    cr_expect_eq(henge_ring_fingerprint(current()), fingerprint_of(members, 2));
    cr_expect_eq(world.event.type, HENGE_RING_CHANGED);
    const uint32_t a = henge_view_self(view());
    cr_expect_str_eq(henge_ring_name(current(), a), "a");
    cr_expect(henge_view_is_up(view(), a));
    cr_expect_not(henge_view_is_ring_pending(view()));
}

Test(gossip_installed, members_come_and_go_and_the_ring_stays) {
    const struct henge_ring_member members[] = {owner("a", HENGE_RING_ACTIVE),
                                                owner("b", HENGE_RING_ACTIVE)};
    hear_b(GENERATION, 1, HENGE_ALIVE, OLD_PORT);
    step(3000 * MS);
    cr_assert_eq(install(1, members, 2), HENGE_OK);
    const uint64_t fingerprint = henge_ring_fingerprint(current());
    const uint64_t version = henge_ring_version(current());
    const uint32_t b = henge_ring_slot_of(current(), "b");
    cr_assert(henge_view_is_up(view(), b));
    const struct record_fields c = fields_of("c", GENERATION, NEW_PORT);
    hear_member(&c, 1, HENGE_ALIVE);
    hear_b(GENERATION, 2, HENGE_DEAD, OLD_PORT);
    step(3000 * MS);
    step(3000 * MS);
    cr_expect_eq(henge_ring_fingerprint(current()), fingerprint);
    cr_expect_eq(henge_ring_version(current()), version, "nothing new is published either");
    cr_expect_eq(henge_ring_slot_of(current(), "c"), HENGE_NO_SLOT);
    cr_expect_eq(henge_ring_slot_of(current(), "b"), b);
    cr_expect_not(henge_view_is_up(view(), b));
    cr_expect_not(henge_view_is_ring_pending(view()));
}

/* Its slot is that of the ring, and it stays when the member is forgotten. */
Test(gossip_installed, a_name_that_nobody_bears_waits_for_its_member) {
    const struct henge_ring_member members[] = {owner("a", HENGE_RING_ACTIVE),
                                                owner("b", HENGE_RING_ACTIVE)};
    cr_assert_eq(install(1, members, 2), HENGE_OK);
    const uint32_t b = henge_ring_slot_of(current(), "b");
    struct henge_member member;
    cr_assert_neq(b, HENGE_NO_SLOT);
    cr_expect_not(henge_view_is_up(view(), b));
    cr_expect_eq(henge_members_by_slot(view(), b, &member), HENGE_NOT_FOUND);
    for (uint64_t life = 1; life <= 3; life++) {
        hear_b(GENERATION + life, 1, HENGE_ALIVE, OLD_PORT);
        step(1000 * MS);
        cr_assert_eq(henge_members_by_slot(view(), b, &member), HENGE_OK);
        cr_expect_str_eq(member.name, "b");
        cr_expect(henge_view_is_up(view(), b));
        hear_b(GENERATION + life, 2, HENGE_DEAD, OLD_PORT);
        for (int i = 0; i < 200; i++) { /* until it is forgotten */
            step(60000 * MS);
        }
        cr_expect_eq(henge_members_by_slot(view(), b, &member), HENGE_NOT_FOUND);
        cr_expect_eq(henge_ring_slot_of(current(), "b"), b);
        cr_expect_not(henge_view_is_up(view(), b));
        const char name[] = {'n', (char)('0' + life), '\0'};
        const struct record_fields other = fields_of(name, GENERATION, NEW_PORT);
        hear_member(&other, 1, HENGE_ALIVE);
        step(1000 * MS);
        cr_assert_eq(henge_members_find(view(), name, &member), HENGE_OK);
        cr_expect_neq(member.slot, b, "the slot is taken");
    }
}

Test(gossip_installed, says_who_owns_and_who_will) {
    const struct henge_ring_member members[] = {owner("a", HENGE_RING_ACTIVE),
                                                owner("b", HENGE_RING_JOINING),
                                                owner("c", HENGE_RING_DRAINING)};
    cr_assert_eq(install(1, members, 3), HENGE_OK);
    const struct henge_ring *next = henge_view_ring(view(), HENGE_RING_NEXT);
    cr_expect_eq(henge_ring_slot_of(current(), "b"), HENGE_NO_SLOT);
    cr_expect_neq(henge_ring_slot_of(current(), "c"), HENGE_NO_SLOT);
    cr_expect_neq(henge_ring_slot_of(next, "b"), HENGE_NO_SLOT);
    cr_expect_eq(henge_ring_slot_of(next, "c"), HENGE_NO_SLOT);
    const uint64_t then = henge_ring_fingerprint(next);
    const struct henge_ring_member joined[] = {owner("a", HENGE_RING_ACTIVE),
                                               owner("b", HENGE_RING_ACTIVE)};
    cr_assert_eq(install(2, joined, 2), HENGE_OK);
    cr_expect_eq(henge_ring_fingerprint(current()), then);
    cr_expect_eq(henge_view_ring(view(), HENGE_RING_NEXT), current());
}

Test(gossip_installed, the_same_members_under_a_new_version_are_a_new_ring) {
    const struct henge_ring_member members[] = {owner("a", HENGE_RING_ACTIVE)};
    const uint64_t fingerprint = henge_ring_fingerprint(current());
    const uint64_t version = henge_ring_version(current());
    cr_assert_eq(install(1, members, 1), HENGE_OK);
    cr_expect_eq(henge_view_installed_version(view()), 1);
    cr_assert_eq(install(2, members, 1), HENGE_OK);
    cr_expect_eq(henge_view_installed_version(view()), 2);
    cr_expect_eq(henge_ring_version(current()), version + 2);
    cr_expect_eq(henge_ring_fingerprint(current()), fingerprint);
}

Test(gossip_installed, is_released_by_an_empty_one) {
    const struct henge_ring_member members[] = {owner("x", HENGE_RING_ACTIVE)};
    hear_b(GENERATION, 1, HENGE_ALIVE, OLD_PORT);
    step(3000 * MS);
    const uint64_t before = henge_ring_fingerprint(current());
    cr_assert_eq(install(5, members, 1), HENGE_OK);
    cr_expect_neq(henge_ring_fingerprint(current()), before);
    cr_assert_eq(install(6, NULL, 0), HENGE_OK);
    cr_expect_eq(henge_view_installed_version(view()), 0);
    cr_expect_eq(henge_ring_fingerprint(current()), before);
    cr_expect_eq(install(5, members, 1), HENGE_STALE);
    hear_b(GENERATION, 2, HENGE_LEFT, OLD_PORT);
    step(3000 * MS);
    step(0);
    cr_expect_eq(henge_ring_members_count(current()), 1, "the ring follows the members again");
}

Test(gossip_installed, a_section_keeps_the_ring_that_it_has_seen) {
    const struct henge_ring_member members[] = {owner("x", HENGE_RING_ACTIVE)};
    const struct henge_ring_member others[] = {owner("y", HENGE_RING_ACTIVE)};
    cr_assert_eq(install(1, members, 1), HENGE_OK);
    section_begin();
    const struct henge_ring *held = current();
    const uint32_t x = henge_ring_slot_of(held, "x");
    cr_assert_eq(install(2, others, 1), HENGE_OK);
    cr_expect_neq(henge_ring_slot_of(current(), "y"), x, "the slot is not given away yet");
    cr_expect_str_eq(henge_ring_name(held, x), "x");
    epoch_end(world.reader);
    step(0);
}

/* Numbers and fingerprints are those of a node that is read. */
Test(gossip_installed_apart, a_node_without_readers_counts_the_same) {
    const struct henge_ring_member members[] = {owner("a", HENGE_RING_ACTIVE),
                                                owner("z", HENGE_RING_ACTIVE)};
    uint64_t versions[2], fingerprints[2];
    for (int is_unread = 0; is_unread < 2; is_unread++) {
        const struct record_fields self = fields_of("a", GENERATION, 1000);
        struct gossip_node_settings settings = world_settings(&self);
        settings.is_unread = is_unread != 0;
        world_begin_as(&settings);
        cr_assert_eq(install(3, members, 1), HENGE_OK);
        cr_assert_eq(install(4, members, 2), HENGE_OK);
        cr_assert_eq(install(5, members, 2), HENGE_OK);
        versions[is_unread] = world.node->rings.version;
        fingerprints[is_unread] = world.node->rings.fingerprint;
        cr_expect_eq(world.node->rings.installed_version, 5);
        cr_assert(gossip_node_read(world.node, world.now_ns));
        cr_expect_eq(henge_view_installed_version(view()), 5);
        cr_expect_eq(henge_ring_version(current()), versions[is_unread]);
        world_end();
    }
    cr_expect_eq(versions[0], versions[1]);
    cr_expect_eq(fingerprints[0], fingerprints[1]);
}

Test(gossip_installed_apart, the_first_reader_does_not_build_one_that_is_too_large) {
    const struct record_fields self = fields_of("a", GENERATION, 1000);
    struct gossip_node_settings settings = world_settings(&self);
    const struct henge_ring_member members[] = {owner("x", HENGE_RING_ACTIVE),
                                                owner("y", HENGE_RING_ACTIVE)};
    settings.is_unread = true;
    settings.ring_points_max = 15;
    world_begin_as(&settings);
    cr_assert_eq(install(1, members, 2), HENGE_OK);
    cr_assert(gossip_node_read(world.node, world.now_ns));
    cr_expect(ring_set_is_refused(&world.node->rings));
    cr_expect_eq(henge_ring_points_count(current()), 0);
    cr_expect_eq(henge_ring_fingerprint(current()), world.node->rings.fingerprint);
    cr_expect_eq(henge_view_installed_version(view()), 0);
    cr_assert_eq(install(2, members, 1), HENGE_OK);
    cr_expect_eq(henge_ring_fingerprint(current()), fingerprint_of(members, 1));
    cr_expect_eq(henge_view_installed_version(view()), 2);
    world_end();
}

Test(gossip_installed_apart, the_rings_of_roles_follow_it) {
    const struct record_fields self = fields_of("a", GENERATION, 1000);
    struct gossip_node_settings settings = world_settings(&self);
    struct henge_ring_member members[] = {owner("a", HENGE_RING_ACTIVE),
                                          owner("s", HENGE_RING_ACTIVE)};
    members[1].role = "storage";
    settings.ring_roles = "storage";
    world_begin_as(&settings);
    cr_assert_eq(install(1, members, 2), HENGE_OK);
    const struct henge_ring *ring = henge_view_ring_of_role(view(), "storage", HENGE_RING_CURRENT);
    cr_expect_eq(henge_ring_members_count(ring), 1);
    cr_expect_neq(henge_ring_slot_of(ring, "s"), HENGE_NO_SLOT);
    world_end();
}

/* Whatever allocation fails, the ring is installed or the old one stays. */
Test(gossip_installed_apart, without_memory_nothing_changes) {
    const struct henge_ring_member members[] = {owner("a", HENGE_RING_ACTIVE),
                                                owner("x", HENGE_RING_ACTIVE)};
    uint8_t *bytes;
    size_t size;
    char reason[HENGE_REASON_BYTES];
    world_begin();
    cr_assert_eq(
        member_list_write(&world.memory, members, 2, &bytes, &size, reason, sizeof(reason)),
        HENGE_OK);
    int64_t allocations = 0;
    enum henge_status status = HENGE_NO_MEMORY;
    for (; status != HENGE_OK; allocations++) {
        memory_fail_after(&world.memory, allocations);
        status = gossip_node_install_ring(world.node, 1, bytes, size, world.now_ns);
        memory_fail_after(&world.memory, -1);
        cr_assert(status == HENGE_OK || status == HENGE_NO_MEMORY);
        cr_expect_eq(world.node->installed != NULL, status == HENGE_OK);
    }
    cr_expect_gt(allocations, 2);
    memory_release(&world.memory, bytes, size, HENGE_MEMORY_RING);
    world_end();
    cr_expect_eq(atomic_load(&world.memory.held_bytes[HENGE_MEMORY_RING]), 0);
}
