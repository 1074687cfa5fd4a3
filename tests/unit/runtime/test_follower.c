/* A follower, and the rule for taking over its file, against a node without threads. */
#include "core/view_file/disk.h"
#include "core/view_file/heartbeat_age.h"
#include "henge/henge.h"
#include "tests/support/hooked_allocator.h"
#include "tests/unit/runtime/followed_view.h"
#include "tests/unit/runtime/topology_world.h"
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static void begin(void) {
    topology_world_begin();
    followed_begin();
}

static void end(void) {
    followed_end();
    topology_world_end();
}

TestSuite(follower, .init = begin, .fini = end, .timeout = 120);

static int64_t allocations_left = -1, held_bytes;
static size_t largest_bytes;

static bool should_fail(size_t bytes, enum henge_memory_tag tag) {
    (void)tag;
    const bool fails = allocations_left-- == 0;
    held_bytes += fails ? 0 : (int64_t)bytes;
    largest_bytes = bytes > largest_bytes ? bytes : largest_bytes;
    return fails;
}

static void before_release(const void *block, size_t bytes) {
    (void)block;
    held_bytes -= (int64_t)bytes;
}

static const struct henge_allocator allocator = HOOKED_ALLOCATOR(should_fail, before_release);

static void restart_follower(const char *path) {
    henge_follower_destroy(followed.follower);
    ASSERT(held_bytes == 0);
    ASSERT(henge_follower_create(path, &allocator, &followed.follower) == HENGE_OK);
}

static void publish(void) {
    cr_assert(gossip_node_publish(world.node, world.now_ns));
}

static void add_member(const char *name, uint16_t vnodes) {
    struct record_fields fields = fields_of(name, GENERATION, (uint16_t)name[0]);
    fields.role = "hot";
    fields.role_bytes = 3;
    fields.vnodes = vnodes;
    hear_member(&fields, 0, HENGE_ALIVE);
    publish();
}

static void add_topology(void) {
    const struct topology_record record = sample_record(3, 2);
    follow_record(&record);
}

static void restart_as(const char *name, uint16_t weight) {
    struct record_fields self = fields_of(name, GENERATION + 1, 1000);
    self.weight = weight;
    const struct gossip_node_settings settings = world_settings(&self);
    world_end();
    world_begin_as(&settings);
    view_writer_deinit(&followed.writer);
    view_writer_init(&followed.writer, &followed.memory, followed.path, 1);
}

static void restart_node(void) {
    restart_as("m0000", 1);
}

static uint64_t offset_of(size_t section) {
    return view_file_offset(&followed.writer.image.header, section);
}

static uint64_t ring_version(void) {
    return henge_ring_version(henge_view_ring(followed_view(), HENGE_RING_CURRENT));
}

Test(follower, has_an_empty_view_until_the_file_exists) {
    char reason[HENGE_REASON_BYTES];
    struct henge_endpoint owner;
    struct henge_follower *none;
    cr_assert_eq(henge_follower_create("", NULL, &none), HENGE_INVALID);
    cr_assert_eq(henge_follower_refresh(followed.follower, UINT32_MAX, reason, sizeof(reason)),
                 HENGE_NOT_FOUND);
    cr_assert(strstr(reason, followed.path) != NULL);
    cr_assert_eq(henge_view_locate(followed_view(), 1, 3, &owner), HENGE_EMPTY);
    cr_assert_eq(henge_follower_age_ms(followed.follower), UINT64_MAX);
    followed_write(view());
    cr_assert_eq(henge_follower_refresh(followed.follower, UINT32_MAX, NULL, 0), HENGE_NOT_FOUND);
    followed_check(view());
}

Test(follower, reports_a_heartbeat_that_is_old_or_in_the_future) {
    followed_check(view());
    for (int64_t skew_ms = -600000; skew_ms <= 600000; skew_ms += 1200000) {
        const struct view_heartbeat heartbeat = {.wall_ms = clock_wall_ms() + (uint64_t)skew_ms};
        cr_assert_eq(view_writer_write(&followed.writer, heartbeat), VIEW_WRITE_OK);
        cr_assert_eq(followed_refresh(), HENGE_STALE);
        cr_assert_gt(henge_follower_age_ms(followed.follower), 400000);
        cr_assert_eq(henge_view_number(followed_view()), 1);
    }
}

Test(follower, ages_a_heartbeat_regardless_of_clock_steps) {
    const uint64_t start_ms = 1000000;
    for (uint64_t stepped_ms = 880000; stepped_ms <= 1120000; stepped_ms += 240000) {
        struct heartbeat_age age = {0};
        heartbeat_age_load(&age, start_ms, start_ms + 10, 10);
        heartbeat_age_load(&age, start_ms + 500, stepped_ms + 600, 600);
        cr_assert_eq(heartbeat_age_at(&age, 700), 200, "written before the step");
        heartbeat_age_load(&age, stepped_ms + 1000, stepped_ms + 1010, 1010);
        cr_assert_eq(heartbeat_age_at(&age, 1010), 10);
        heartbeat_age_load(&age, stepped_ms + 1000, stepped_ms + 1000, 9000);
        cr_assert_eq(heartbeat_age_at(&age, 9000), 8000, "setting the clock back hides no crash");
    }
}

static int write_running(const char *fault) {
    static uint64_t writes; /* each heartbeat must differ */
    const struct view_heartbeat heartbeat = {.wall_ms = clock_wall_ms() + writes++};
    followed.writer.image.fault = fault;
    cr_assert_eq(view_writer_encode(&followed.writer, view(), 0), VIEW_WRITE_OK);
    return view_writer_write(&followed.writer, heartbeat);
}

static void expect_unhealthy(enum henge_status status, const char *cause) {
    char reason[HENGE_REASON_BYTES];
    cr_assert_eq(followed_refresh(), status);
    cr_assert_not(henge_follower_is_healthy(followed.follower, reason, sizeof(reason)));
    cr_assert_not_null(strstr(reason, cause), "%s", reason);
}

Test(follower, is_not_healthy_if_the_publishers_condition_cannot_be_written_or_read) {
    char extension[PATH_MAX];
    cr_assert_not(henge_follower_is_healthy(followed.follower, NULL, 0));
    cr_assert(view_disk_extension_path(followed.path, extension) && mkdir(extension, 0700) == 0);
    cr_assert_eq(write_running("isolated"), EISDIR);
    expect_unhealthy(HENGE_NOT_FOUND, "no such file");
    cr_assert(rmdir(extension) == 0 && write_running("un\nknown") == 0);
    expect_unhealthy(HENGE_OK, "reports un?known");
    for (off_t size = 0; size < (off_t)followed.writer.image.extension_size; size++) {
        cr_assert(write_running("isolated") == 0 && truncate(extension, size) == 0);
        expect_unhealthy(HENGE_OK, "health is unknown");
    }
    cr_assert(write_running(NULL) == 0 && followed_refresh() == HENGE_OK);
    cr_assert(henge_follower_is_healthy(followed.follower, NULL, 0));
}

static void link_to(const char *target, const char *name, char path_out[PATH_MAX]) {
    (void)snprintf(path_out, PATH_MAX, "%s/%s", followed.directory, name);
    (void)unlink(path_out);
    cr_assert_eq(symlink(target, path_out), 0);
}

Test(follower, learns_the_publishers_condition_through_symbolic_links) {
    char inner[PATH_MAX], outer[PATH_MAX], through_proc[PATH_MAX];
    (void)snprintf(through_proc, sizeof(through_proc), "/proc/self/root%s", followed.path);
    const char *targets[] = {followed.path, strrchr(followed.path, '/') + 1, through_proc};
    link_to("./inner", "outer", outer);
    restart_follower(outer); /* the link dangles, and later changes its target */
    for (size_t i = 0; i < sizeof(targets) / sizeof(*targets); i++) {
        link_to(targets[i], "inner", inner);
        cr_assert_eq(write_running("isolated"), 0);
        expect_unhealthy(HENGE_OK, "reports isolated");
        cr_assert(write_running(NULL) == 0 && followed_refresh() == HENGE_OK);
        cr_assert(henge_follower_is_healthy(followed.follower, NULL, 0));
    }
    cr_assert(unlink(inner) == 0 && unlink(outer) == 0);
}

Test(follower, loads_no_ring_for_a_change_of_liveness_or_of_a_record) {
    struct stat before, after;
    restart_follower(followed.path);
    /* The ring has to be larger than a view's table of states. */
    for (char name[] = "c"; name[0] < 'm'; name[0]++) {
        add_member(name, 1000);
    }
    followed_check(view());
    cr_assert_eq(stat(followed.path, &before), 0);
    largest_bytes = 0;
    hear_b(GENERATION, 0, HENGE_SUSPECT, OLD_PORT);
    followed_check(view());
    cr_assert(stat(followed.path, &after) == 0 && after.st_ino == before.st_ino);
    hear_b(GENERATION + 1, 0, HENGE_ALIVE, NEW_PORT);
    followed_check(view());
    cr_assert_not(henge_view_is_up(followed_view(), member_b(view()).slot), "at its old address");
    publish();
    followed_check(view());
    cr_assert_lt(largest_bytes, followed.writer.image.sections[SECTION_RINGS].size);
    cr_assert_eq(ring_version(), 1);
}

Test(follower, keeps_a_pinned_view_when_a_restart_changes_the_slots) {
    add_member("c", 10);
    followed_check(view());
    const struct henge_view *old = followed_view();
    henge_view_pin(old);
    restart_node();
    add_member("c", 10);
    hear_b(GENERATION, 0, HENGE_ALIVE, OLD_PORT);
    publish();
    hear_b(GENERATION, 0, HENGE_SUSPECT, OLD_PORT);
    followed_check(view());
    cr_assert_neq(member_b(old).slot, member_b(followed_view()).slot);
    cr_assert(henge_view_is_up(old, member_b(old).slot));
    cr_assert_eq(ring_version(), 2);
    henge_view_unpin(old);
}

Test(follower, keeps_its_view_if_the_file_has_any_other_size) {
    followed_check(view());
    const off_t size = (off_t)offset_of(VIEW_FILE_SECTIONS);
    cr_assert_eq(truncate(followed.path, HENGE_VIEW_FILE_BYTES_MAX + 1), 0);
    cr_assert_eq(followed_refresh(), HENGE_FULL);
    for (off_t length = size + 1; length >= 0; length--) {
        ASSERT(truncate(followed.path, length) == 0);
        ASSERT(followed_refresh() == (length == size ? HENGE_STOPPED : HENGE_CORRUPT));
    }
    cr_assert(unlink(followed.path) == 0 && mkfifo(followed.path, 0600) == 0);
    cr_assert_eq(followed_refresh(), HENGE_CORRUPT);
    followed_assert_equals(view());
    followed_check(view());
}

Test(follower, detects_any_damaged_byte_and_needs_one_copy_of_the_state) {
    add_topology();
    followed_write(view());
    for (uint64_t at = 0; at < offset_of(VIEW_FILE_SECTIONS); at++) {
        const bool is_state = at >= VIEW_FILE_HEADER_BYTES && at < offset_of(0);
        const enum henge_status error = at / 4 == 1 ? HENGE_UNSUPPORTED : HENGE_CORRUPT;
        restart_follower(followed.path);
        followed_flip(at);
        ASSERT(followed_refresh() == (is_state ? HENGE_STOPPED : error));
        if (is_state) {
            followed_assert_equals(view());
        }
        ASSERT(henge_view_number(followed_view()) == is_state);
        followed_flip(at);
    }
    followed_flip(VIEW_FILE_HEADER_BYTES);
    followed_flip(offset_of(0) - 1);
    cr_assert_eq(followed_refresh(), HENGE_CORRUPT);
}

Test(follower, gets_a_repaired_file_after_damage_deep_in_a_ring) {
    for (char name[] = "c"; name[0] < 'h'; name[0]++) {
        add_member(name, 1000);
    }
    followed_write(view());
    followed_flip(offset_of(VIEW_FILE_SECTIONS) - 1);
    cr_assert_eq(followed_refresh(), HENGE_CORRUPT);
    followed_write(view());
    followed_write(view());
    followed_check(view());
}

Test(follower, recovers_from_every_failed_allocation) {
    add_topology();
    followed_write(view());
    for (int64_t successes = 0; allocations_left < 0; successes++) {
        henge_follower_destroy(followed.follower);
        followed.follower = NULL;
        cr_assert_eq(held_bytes, 0);
        allocations_left = successes;
        if (henge_follower_create(followed.path, &allocator, &followed.follower) == HENGE_OK &&
            followed_refresh() != HENGE_STOPPED) {
            cr_assert_eq(henge_follower_refresh(followed.follower, UINT32_MAX, NULL, 0),
                         HENGE_NO_MEMORY);
            followed_check(view());
        }
    }
}

Test(follower, survives_a_failed_allocation_for_the_extension) {
    cr_assert_eq(write_running("isolated"), 0);
    for (int64_t successes = 0; allocations_left < 0; successes++) {
        henge_follower_destroy(followed.follower);
        cr_assert_eq(henge_follower_create(followed.path, &allocator, &followed.follower),
                     HENGE_OK);
        allocations_left = successes;
        const enum henge_status status = followed_refresh();
        cr_assert_eq(status == HENGE_NO_MEMORY, allocations_left < 0);
    }
}

Test(follower, has_a_writer_that_recovers_from_every_failed_allocation) {
    int result = ENOMEM;
    for (char name[] = "c"; result == ENOMEM; name[0]++) {
        add_member(name, 10);
        memory_fail_after(&followed.memory, name[0] - 'c');
        result = view_writer_encode(&followed.writer, view(), 0);
        followed_check(view());
    }
    cr_assert_eq(result, VIEW_WRITE_OK);
}

static bool takes_over(uint64_t now_ns) {
    cr_assert_eq(view_writer_inspect(&followed.writer), VIEW_WRITE_OK);
    return view_writer_encode(&followed.writer, view(), now_ns) == VIEW_WRITE_OK;
}

Test(follower, is_taken_over_once_the_node_knows_all_live_members) {
    add_member("c", 10);
    followed_write(view());
    restart_node();
    cr_assert_not(takes_over(0));
    cr_assert_not(takes_over(100 * TAKEOVER_WAIT_NS), "a node that is alone keeps waiting");
    add_member("c", 10);
    cr_assert_not(takes_over(200 * TAKEOVER_WAIT_NS));
    add_member("b", 10);
    cr_assert(takes_over(200 * TAKEOVER_WAIT_NS));
}

Test(follower, is_taken_over_once_the_node_has_the_epoch) {
    add_topology();
    followed_write(view());
    restart_node();
    add_member("b", 10);
    cr_assert_not(takes_over(0));
    add_topology();
    cr_assert(takes_over(0));
}

Test(follower, is_taken_over_after_a_while_if_members_are_gone) {
    followed_write(view());
    restart_node();
    add_member("c", 10);
    cr_assert_not(takes_over(0));
    cr_assert_not(takes_over(TAKEOVER_WAIT_NS - 1));
    cr_assert(takes_over(TAKEOVER_WAIT_NS));
}

static void add_router(void) {
    struct record_fields fields = fields_of("router", GENERATION, 2000);
    fields.weight = 0;
    hear_member(&fields, 0, HENGE_ALIVE);
    publish();
}

Test(follower, is_not_taken_over_by_routers_that_know_only_each_other) {
    followed_write(view());
    restart_as("m0000", 0);
    add_router();
    cr_assert_not(takes_over(0));
    cr_assert_not(takes_over(100 * TAKEOVER_WAIT_NS));
    add_member("b", 10);
    cr_assert(takes_over(100 * TAKEOVER_WAIT_NS));
}

Test(follower, is_taken_over_by_the_only_owner_if_its_routers_are_gone) {
    restart_node();
    add_router();
    followed_write(view());
    restart_node();
    cr_assert_not(takes_over(0));
    cr_assert(takes_over(TAKEOVER_WAIT_NS));
}

Test(follower, is_taken_over_immediately_if_only_a_router_is_gone) {
    add_router();
    followed_write(view());
    restart_node();
    add_member("b", 10);
    cr_assert(takes_over(0));
}

Test(follower, is_taken_over_by_a_single_node_with_a_new_name) {
    restart_node();
    followed_write(view());
    restart_as("renamed", 1);
    cr_assert(takes_over(0));
}

/* Prints a line of tests/vectors/view_file/routes.txt. */
static void print_route(FILE *out, const struct henge_view *of, const char *file, const char *key,
                        size_t count) {
    const uint64_t hash = henge_ring_hash(key, strlen(key));
    const struct henge_ring *ring = henge_view_ring(of, HENGE_RING_CURRENT);
    struct henge_route route;
    struct henge_endpoint owner = {0};
    char text[HENGE_ADDRESS_TEXT_BYTES];
    ASSERT(henge_view_route(of, hash, count, &route) == HENGE_OK);
    fprintf(out, "%s %s %zu %016llx", file, key, count, (unsigned long long)hash);
    for (uint32_t i = 0; i < route.owners_count; i++) {
        fprintf(out, "%c%s", i == 0 ? ' ' : ',', henge_ring_name(ring, route.owners[i].slot));
    }
    const bool is_found = henge_view_locate(of, hash, count, &owner) == HENGE_OK;
    fprintf(out, " %s\n", is_found ? henge_address_format(&owner.address, text) : "none");
}

Test(follower, matches_the_test_vectors) {
    char expected[256], actual[256], file[32], key[32], count[2];
    size_t checked = 0;
    cr_assert_eq(chdir(VIEW_FILE_VECTORS), 0);
    FILE *routes = fopen("routes.txt", "r");
    while (fgets(expected, sizeof(expected), routes) != NULL) {
        if (expected[0] == '#') {
            continue;
        }
        cr_assert_eq(sscanf(expected, "%31s %31s %1s", file, key, count), 3);
        restart_follower(file);
        cr_assert_eq(followed_refresh(), HENGE_STOPPED);
        FILE *out = fmemopen(actual, sizeof(actual), "w");
        print_route(out, followed_view(), file, key, (size_t)(count[0] - '0'));
        fclose(out);
        cr_assert_str_eq(actual, expected);
        checked++;
    }
    fclose(routes);
    cr_assert_geq(checked, 100);
}
