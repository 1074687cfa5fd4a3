/* How lookups treat owners that the detector cannot reach, on a node and on its follower. */
#include "base/hash.h"
#include "core/view_file/disk.h"
#include "core/view_file/extension.h"
#include "henge/henge.h"
#include "ring/owner_choice.h"
#include "tests/unit/runtime/followed_view.h"
#include "tests/unit/runtime/gossip_world.h"
#include <criterion/criterion.h>
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

enum { B = 1, C = 2 }; /* node-local slots */

static char extension[PATH_MAX];
static uint64_t hash; /* its first two owners are b and c */
static struct henge_route route;

static const struct henge_ring *ring(void) {
    return henge_view_ring(view(), HENGE_RING_CURRENT);
}

static void hear_c(uint8_t status) {
    const struct record_fields fields = fields_of("c", GENERATION, 1003);
    hear_member(&fields, 0, status);
}

static void begin(void) {
    world_begin();
    followed_begin();
    ASSERT(view_disk_extension_path(followed.path, extension));
    hear_b(GENERATION, 0, HENGE_ALIVE, OLD_PORT);
    hear_c(HENGE_ALIVE);
    ASSERT(gossip_node_publish(world.node, world.now_ns));
    for (uint64_t key = 0; key < 1000; key++) {
        hash = hash64_pair(key, 0);
        ASSERT(henge_view_route(view(), hash, 2, &route) == HENGE_OK);
        if (route.owners[0].slot == henge_ring_slot_of(ring(), "b") &&
            route.owners[1].slot == henge_ring_slot_of(ring(), "c")) {
            return;
        }
    }
    ASSERT(false);
}

static void end(void) {
    (void)unlink(followed.path);
    (void)unlink(extension);
    followed_end();
    world_end();
}

TestSuite(unreachable, .init = begin, .fini = end, .timeout = 120);

static void report(uint32_t slot, uint32_t flags) {
    const struct role_message message = {
        .kind = ROLE_REPORT,
        .as.report = {
            .kind = REPORT_PATH, .slot = slot, .number = flags, .generation = GENERATION}};
    (void)gossip_node_message(world.node, &message, world.now_ns);
}

static char chosen_in(const struct henge_view *of) {
    struct henge_endpoint one, batched;
    ASSERT(henge_view_locate(of, hash, 2, &one) == HENGE_OK);
    ASSERT(henge_view_locate_many(of, &hash, 1, 2, &batched) == HENGE_OK && one.id == batched.id);
    return henge_ring_name(ring(), one.slot)[0];
}

/* Also checks that the follower agrees. */
static char chosen(void) {
    (void)usleep(2000); /* as the publisher does, so that each heartbeat differs */
    followed_check(view());
    return chosen_in(view());
}

static char picked(void) {
    static const uint32_t loads[8];
    return henge_ring_name(ring(), henge_ring_pick(ring(), hash, 2, loads, 1))[0];
}

Test(unreachable, owner_is_skipped_but_stays_up) {
    const uint32_t slot = route.owners[0].slot;
    report(B, PATH_UNREACHABLE);
    cr_assert(chosen() == 'c' && picked() == 'c');
    cr_assert_eq(henge_view_route(view(), hash, 2, &route), HENGE_OK);
    cr_assert_eq(route.owners[0].flags, HENGE_OWNER_UP | HENGE_OWNER_UNREACHABLE);
    cr_assert(henge_view_is_up(view(), slot) && henge_view_is_serving(view(), slot));
    cr_assert(henge_view_is_unreachable(followed_view(), slot));
    cr_assert_not(henge_view_is_unreachable(view(), HENGE_NO_SLOT));
    report(B, 0);
    cr_assert_eq(chosen(), 'b');
    cr_assert_neq(access(extension, F_OK), 0);
}

Test(unreachable, owners_are_used_if_there_is_no_other) {
    report(B, PATH_UNREACHABLE);
    report(C, PATH_UNREACHABLE);
    cr_assert(chosen() == 'b' && picked() == 'b');
}

Test(unreachable, owner_ranks_below_a_suspect_that_may_answer) {
    struct henge_endpoint none;
    report(B, PATH_UNREACHABLE);
    hear_c(HENGE_SUSPECT);
    cr_assert_eq(chosen(), 'c');
    cr_assert_not(henge_view_is_up(view(), route.owners[1].slot));
    report(C, PATH_UNREACHABLE);
    cr_assert_eq(chosen(), 'b');
    report(C, 0);
    hear_b(GENERATION, 0, HENGE_SUSPECT, OLD_PORT);
    cr_assert_eq(henge_view_locate(view(), hash, 2, &none), HENGE_GONE);
}

Test(unreachable, owner_ranks_above_one_that_is_not_serving) {
    const enum slot_state states[] = {SLOT_NOT_SERVING | SLOT_UNREACHABLE, SLOT_NOT_SERVING,
                                      SLOT_SERVING | SLOT_UNREACHABLE, SLOT_SERVING};
    for (uint32_t count = 1; count <= 4; count++) {
        cr_assert_eq(owner_choose(states, count), count - 1);
    }
}

Test(unreachable, applies_to_one_generation) {
    report(B, PATH_UNREACHABLE | PATH_BROKEN);
    cr_assert(gossip_node_has_broken_paths(world.node));
    hear_b(GENERATION + 1, 0, HENGE_ALIVE, NEW_PORT);
    cr_assert(gossip_node_publish(world.node, world.now_ns));
    cr_assert_not(gossip_node_has_broken_paths(world.node));
    report(B, PATH_UNREACHABLE);
    cr_assert_eq(chosen(), 'b');
}

Test(unreachable, a_member_that_stays_suspected_raises_no_warning) {
    report(B, PATH_UNREACHABLE | PATH_BROKEN);
    hear_b(GENERATION, 0, HENGE_SUSPECT, OLD_PORT);
    cr_assert(gossip_node_has_broken_paths(world.node));
    world.now_ns += 5 * NS_PER_S;
    report(B, PATH_UNREACHABLE | PATH_BROKEN);
    cr_assert_not(gossip_node_has_broken_paths(world.node));
    hear_b(GENERATION, 1, HENGE_ALIVE, OLD_PORT);
    cr_assert(gossip_node_has_broken_paths(world.node));
}

/* Writes a new state but not its extension, as an earlier release does, and follows it. */
static char chosen_at(uint64_t wall_ms) {
    struct view_image *image = &followed.writer.image;
    view_state_seal(&image->header, (struct view_heartbeat){wall_ms, true}, image->state.bytes);
    ASSERT(view_disk_update(followed.path, image, 0) && followed_refresh() == HENGE_STOPPED);
    return chosen_in(followed_view());
}

Test(unreachable, extension_is_ignored_if_left_over_or_damaged) {
    struct view_image *image = &followed.writer.image;
    uint64_t wall_ms = 100000;
    report(B, PATH_UNREACHABLE);
    followed_write(view());
    cr_assert_eq(view_writer_write(&followed.writer, (struct view_heartbeat){wall_ms, true}), 0);
    cr_assert_eq(chosen_at(wall_ms + 1), 'b');
    cr_assert_eq(chosen_at(wall_ms - 60000), 'b');
    for (size_t i = 0; i < image->extension_size; i++) {
        for (const char *expected = "bc"; *expected != '\0'; expected++) {
            image->extension.bytes[i] ^= 0xff;
            ASSERT(view_disk_replace_extension(followed.path, image));
            cr_assert_eq(chosen_at(wall_ms--), *expected);
        }
        ASSERT(truncate(extension, (off_t)i) == 0);
        cr_assert_eq(chosen_at(wall_ms--), 'b');
    }
    ASSERT(unlink(extension) == 0 && mkfifo(extension, 0600) == 0);
    cr_assert_eq(chosen_at(wall_ms), 'b');
}

Test(unreachable, extension_may_have_unknown_records_but_no_partial_ones) {
    static const uint8_t unknown[] = {99, 0, 1, 0, 0, 0, 7};
    const struct view_heartbeat heartbeat = {.wall_ms = 1};
    uint8_t bytes[256];
    report(B, PATH_UNREACHABLE);
    const size_t known = view_extension_encode(view(), NULL, bytes), all = known + sizeof(unknown);
    memcpy(bytes + known, unknown, sizeof(unknown));
    for (size_t size = VIEW_EXTENSION_HEADER_BYTES; size <= all; size++) {
        report(B, 0);
        view_extension_seal(1, heartbeat, bytes, size);
        view_extension_apply(view_extension_open(2, heartbeat, bytes, size), view(),
                             &world.live_status);
        cr_assert_eq(chosen_in(view()), 'b', "it is another publisher's");
        view_extension_apply(view_extension_open(1, heartbeat, bytes, size), view(),
                             &world.live_status);
        cr_assert_eq(chosen_in(view()), size == known || size == all ? 'c' : 'b');
    }
}

Test(unreachable, extension_that_cannot_be_written_does_not_hold_up_the_view) {
    report(B, PATH_UNREACHABLE);
    cr_assert_eq(mkdir(extension, 0700), 0);
    cr_assert_eq(view_writer_encode(&followed.writer, view(), 0), VIEW_WRITE_OK);
    cr_assert_eq(view_writer_write(&followed.writer, (struct view_heartbeat){1, true}), EISDIR);
    cr_assert_eq(followed_refresh(), HENGE_STOPPED);
    cr_assert_eq(rmdir(extension), 0);
}
