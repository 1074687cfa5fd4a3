/* With the storage policy, a restart moves no key, whatever has become of the settings
 * (docs/lifecycle.md). Whole nodes, in simulated time. */
#include "tests/support/hosts.h"
#include <criterion/criterion.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SECOND UINT64_C(1000)

enum { MEMBERS = 4, LAST = MEMBERS - 1 };

static char directory[] = "/tmp/henge-placement-XXXXXX";

static void set(int host, const char *key, const char *value) {
    cr_assert_eq(henge_config_set(&hosts[host].config, key, value, NULL, 0), HENGE_OK, "%s", key);
}

static void set_all(const char *key, const char *value) {
    for (int i = 0; i < MEMBERS; i++) {
        set(i, key, value);
    }
}

static void delete_files(const char *pattern) {
    char path[128];
    glob_t found = {0};
    (void)snprintf(path, sizeof(path), "%s/%s", directory, pattern);
    (void)glob(path, 0, NULL, &found); /* NOLINT(concurrency-mt-unsafe): there is one thread */
    for (size_t i = 0; i < found.gl_pathc; i++) {
        cr_assert_eq(unlink(found.gl_pathv[i]), 0);
    }
    globfree(&found);
}

static void init(void) {
    hosts_begin(1);
    cr_assert_not_null(mkdtemp(directory));
    set_all("data_dir", directory);
    set_all("ring.policy", "storage");
    set_all("vnodes", "16");
}

static void fini(void) {
    hosts_end();
    delete_files("*");
    (void)rmdir(directory);
}

TestSuite(kept_placement, .init = init, .fini = fini, .timeout = 240);

static uint64_t ring_of(int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const uint64_t fingerprint = henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT));
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return fingerprint;
}

/* Returns the ring on which all members agree. */
static uint64_t settle(void) {
    hosts_run(20 * SECOND);
    for (int i = 1; i < MEMBERS; i++) {
        cr_assert_eq(ring_of(i), ring_of(0), "h%d", i);
    }
    return ring_of(0);
}

static void boot(int host) {
    cr_assert_eq(host_start(host), HENGE_OK);
    cr_assert(host == 0 || host_join(host, 0, HOSTS_WAIT_MS) == HENGE_OK);
}

static uint64_t start_all(void) {
    for (int i = 0; i < MEMBERS; i++) {
        boot(i);
    }
    return settle();
}

static void stop_all(void) {
    for (int i = 0; i < MEMBERS; i++) {
        host_stop(i);
    }
}

/* Returns "" if the condition is not active. */
static const char *warning_of(int host) {
    static struct henge_condition_state conditions[8];
    size_t count;
    conditions[0].size_bytes = sizeof(conditions[0]);
    cr_assert_eq(henge_conditions_get(hosts[host].node, conditions, 8, &count), HENGE_OK);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(conditions[i].name, "placement_kept") == 0) {
            return conditions[i].cause;
        }
    }
    return "";
}

/* Restarts the last member without the files that match, and expects no ring in between. */
static void restart_in_place(const char *lost_files) {
    const uint64_t ring = ring_of(0), version = host_stats(0).ring_version;
    host_stop(LAST);
    delete_files(lost_files);
    boot(LAST);
    cr_assert_eq(settle(), ring);
    cr_assert_eq(host_stats(0).ring_version, version);
}

static void keep_each_setting(const char *lost_files) {
    static const char *const changes[][3] = {
        {"zone", "a", ""}, {"region", "west", ""}, {"role", "db", ""}, {"vnodes", "32", "16"}};
    set_all("ring.roles", "db");
    (void)start_all();
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
        char expected[64];
        (void)snprintf(expected, sizeof(expected), "%s \"%s\" instead of \"%s\"", changes[i][0],
                       changes[i][2], changes[i][1]);
        set(LAST, changes[i][0], changes[i][1]);
        restart_in_place(lost_files);
        cr_assert_not_null(strstr(warning_of(LAST), expected), "%s", warning_of(LAST));
        set(LAST, changes[i][0], changes[i][2]);
    }
    restart_in_place(lost_files);
    cr_assert_str_empty(warning_of(LAST));
}

Test(kept_placement, comes_from_the_disk) {
    keep_each_setting("none");
}

Test(kept_placement, comes_from_the_predecessor_without_a_disk) {
    keep_each_setting("h3.*");
}

Test(kept_placement, comes_from_the_predecessor_with_the_files_of_an_older_release) {
    keep_each_setting("h3.placement");
}

Test(kept_placement, includes_the_chosen_tokens) {
    set_all("ring.token_choices", "16");
    (void)start_all();
    set(LAST, "ring.token_choices", "1");
    restart_in_place("none");
    restart_in_place("h3.*");
    restart_in_place("none");
}

Test(kept_placement, survives_a_restart_of_all_members) {
    const uint64_t ring = start_all();
    set_all("zone", "a");
    set_all("vnodes", "32");
    set_all("ring.token_choices", "16");
    set_all("ring.even_zones", "yes");
    for (int restart = 0; restart < 2; restart++) {
        stop_all();
        cr_assert_eq(start_all(), ring);
        cr_assert_not_null(strstr(warning_of(0), "ring.even_zones \"no\" instead of \"yes\""));
    }
}

Test(kept_placement, is_replaced_once_for_each_higher_version) {
    const uint64_t before = start_all();
    stop_all();
    set_all("zone", "a");
    set_all("ring.placement_version", "1");
    const uint64_t after = start_all();
    cr_assert_neq(after, before);
    cr_assert_str_empty(warning_of(LAST));
    set(LAST, "zone", "b");
    restart_in_place("none");
    set(LAST, "ring.placement_version", "0");
    restart_in_place("none");
    set(LAST, "ring.placement_version", "1");
    restart_in_place("none");
    host_stop(LAST);
    set(LAST, "ring.placement_version", "2");
    set(LAST, "ring.await_data", "yes");
    boot(LAST);
    cr_assert_neq(settle(), after);
    cr_assert_str_empty(warning_of(LAST));
}

Test(kept_placement, another_salt_is_refused_until_the_version_is_raised) {
    const uint64_t before = start_all();
    stop_all();
    delete_files("h3.placement");
    for (int i = 0; i < MEMBERS; i++) {
        hosts[i].config.ring_salt[0] ^= 1;
        cr_assert_eq(host_start(i), HENGE_INVALID);
    }
    set_all("ring.placement_version", "1");
    cr_assert_neq(start_all(), before);
    restart_in_place("none");
}

Test(kept_placement, a_command_applies_and_is_then_kept) {
    const uint64_t before = start_all();
    cr_assert_eq(henge_node_set_metadata(hosts[LAST].node, "zone", "a"), HENGE_OK);
    cr_assert_neq(settle(), before);
    cr_assert_str_empty(warning_of(LAST));
    restart_in_place("none");
    cr_assert_str_not_empty(warning_of(LAST));
    cr_assert_eq(henge_node_set_metadata(hosts[LAST].node, "zone", "a"), HENGE_OK);
    (void)settle();
    cr_assert_str_empty(warning_of(LAST));
}

static void expect_change(const char *key, const char *value) {
    const uint64_t before = ring_of(0);
    host_stop(LAST);
    set(LAST, key, value);
    boot(LAST);
    cr_assert_neq(settle(), before);
    cr_assert_str_empty(warning_of(LAST));
}

Test(kept_placement, does_not_include_the_weight) {
    (void)start_all();
    expect_change("weight", "2");
}

Test(kept_placement, ends_with_a_leave) {
    (void)start_all();
    const uint64_t before = ring_of(0);
    cr_assert_eq(henge_node_leave(hosts[LAST].node, 5 * SECOND), HENGE_OK);
    expect_change("zone", "a");
    cr_assert_neq(ring_of(0), before);
}

Test(kept_placement, does_not_apply_to_a_cache) {
    set_all("ring.policy", "cache");
    (void)start_all();
    expect_change("zone", "a");
}

Test(kept_placement, a_damaged_file_is_set_aside) {
    char path[128];
    (void)start_all();
    host_stop(LAST);
    (void)snprintf(path, sizeof(path), "%s/h3.placement", directory);
    cr_assert_eq(truncate(path, 50), 0);
    boot(LAST);
    (void)snprintf(path, sizeof(path), "%s/h3.placement.unused", directory);
    cr_assert_eq(access(path, F_OK), 0);
}
