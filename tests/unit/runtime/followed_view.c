/* See followed_view.h. */
#include "tests/unit/runtime/followed_view.h"
#include "base/hash.h"
#include "core/view_file/disk.h"
#include "henge/henge.h"
#include "henge/inline.h"
#include "membership/state/record.h"
#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

/* Criterion's assertions are slow even when they pass. */
#define REQUIRE(condition) require(condition, #condition)

struct followed followed;

static void require(bool holds, const char *condition) {
    if (!holds) {
        cr_assert_fail("%s", condition);
    }
}

void followed_begin(void) {
    snprintf(followed.directory, sizeof(followed.directory), "/tmp/henge-view-XXXXXX");
    REQUIRE(mkdtemp(followed.directory) != NULL);
    snprintf(followed.path, sizeof(followed.path), "%s/view", followed.directory);
    memory_init(&followed.memory, NULL);
    view_writer_init(&followed.writer, &followed.memory, followed.path, 1);
    REQUIRE(henge_follower_create(followed.path, NULL, &followed.follower) == HENGE_OK);
}

void followed_end(void) {
    henge_follower_destroy(followed.follower);
    view_writer_deinit(&followed.writer);
    REQUIRE(followed.memory.held_bytes[HENGE_MEMORY_RING] == 0);
    char extension[PATH_MAX];
    REQUIRE(view_disk_extension_path(followed.path, extension));
    (void)unlink(extension);
    (void)unlink(followed.path);
    REQUIRE(rmdir(followed.directory) == 0);
}

/* The file is marked as stopped, so that no result depends on how long the test takes. */
void followed_write(const struct henge_view *view) {
    const struct view_heartbeat heartbeat = {.wall_ms = clock_wall_ms(), .is_stopped = true};
    REQUIRE(view_writer_encode(&followed.writer, view, 0) == VIEW_WRITE_OK);
    REQUIRE(view_writer_write(&followed.writer, heartbeat) == VIEW_WRITE_OK);
}

enum henge_status followed_refresh(void) {
    return henge_follower_refresh(followed.follower, 0, NULL, 0);
}

const struct henge_view *followed_view(void) {
    return henge_follower_view(followed.follower);
}

static void compare_members(const struct henge_view *view, const struct henge_view *copy) {
    struct henge_member one, other;
    REQUIRE(henge_members_count(view) == henge_members_count(copy));
    for (size_t i = 0; henge_members_at(view, i, &one) == HENGE_OK; i++) {
        REQUIRE(henge_members_find(copy, one.name, &other) == HENGE_OK);
        const struct record *record = one.record, *copied = other.record;
        REQUIRE(record->digest == copied->digest && record->endpoint_id == copied->endpoint_id);
        REQUIRE(one.slot == other.slot && one.generation == other.generation && !other.is_self);
        REQUIRE(one.status == other.status && one.version == other.version);
        REQUIRE(henge_view_is_up(view, one.slot) == henge_view_is_up(copy, one.slot));
        REQUIRE(henge_view_is_serving(view, one.slot) == henge_view_is_serving(copy, one.slot));
    }
}

struct answers {
    struct henge_route route, role_route;
    struct henge_endpoint endpoint;
    uint64_t since_epoch;
    uint32_t statuses[3], primary, owner;
};

static void look_up(const struct henge_view *view, uint64_t hash, size_t count,
                    struct answers *out) {
    memset(out, 0, sizeof(*out));
    out->statuses[0] = henge_view_route(view, hash, count, &out->route);
    out->statuses[1] = henge_view_route_of_role(view, "hot", hash, count, &out->role_route);
    out->statuses[2] = henge_view_locate(view, hash, count, &out->endpoint);
    out->primary = henge_view_primary(view, hash, &out->since_epoch);
    out->owner = henge_inline_owner_hash(henge_view_ring(view, HENGE_RING_NEXT), hash);
    out->route.ring_version = out->role_route.ring_version = 0;
}

void followed_assert_equals(const struct henge_view *view) {
    const struct henge_view *copy = followed_view();
    compare_members(view, copy);
    REQUIRE(henge_view_fingerprint(view) == henge_view_fingerprint(copy));
    REQUIRE(henge_view_is_ring_pending(view) == henge_view_is_ring_pending(copy));
    REQUIRE(henge_view_installed_version(view) == henge_view_installed_version(copy));
    REQUIRE(henge_view_epoch(view) == henge_view_epoch(copy));
    for (uint64_t i = 0; i < 400; i++) {
        const uint64_t hash = hash64_pair(i, 0);
        struct answers one, other;
        struct henge_quorum quorum;
        look_up(view, hash, 1 + i % HENGE_ROUTE_OWNERS_MAX, &one);
        look_up(copy, hash, 1 + i % HENGE_ROUTE_OWNERS_MAX, &other);
        REQUIRE(hash64(&one, sizeof(one)) == hash64(&other, sizeof(other)));
        REQUIRE(henge_view_admit(copy, hash, one.primary, henge_view_epoch(copy)) != HENGE_OK);
        REQUIRE(henge_quorum_begin(copy, hash, &quorum) != HENGE_OK);
    }
}

void followed_check(const struct henge_view *view) {
    followed_write(view);
    REQUIRE(followed_refresh() == HENGE_STOPPED);
    followed_assert_equals(view);
}

void followed_flip(uint64_t offset) {
    uint8_t byte = 0;
    const int fd = open(followed.path, O_RDWR | O_CLOEXEC);
    REQUIRE(pread(fd, &byte, 1, (off_t)offset) == 1);
    byte ^= 0xff;
    REQUIRE(pwrite(fd, &byte, 1, (off_t)offset) == 1);
    close(fd);
}
