/* Running nodes with a view_file, and the faults of its disk. */
#include "tests/support/nodes.h"
#include "tests/unit/runtime/followed_view.h"
#include <criterion/criterion.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define EVENTUALLY(condition)                                                                      \
    for (unsigned waited_ms = 0; !(condition); waited_ms += 10, nodes_sleep_ms(10))                \
    cr_assert_lt(waited_ms, NODES_WAIT_MS, "%s", #condition)

static struct henge_config config;
static struct henge_runtime *runtime;
static struct henge_node *server;
static _Atomic bool is_disk_hung;

/* Replaces the C library's. */
int rename(const char *old, const char *new) {
    for (unsigned waited_ms = 0; is_disk_hung && waited_ms < 2 * NODES_WAIT_MS; waited_ms += 10) {
        nodes_sleep_ms(10);
    }
    return renameat(AT_FDCWD, old, AT_FDCWD, new);
}

static void set(const char *key, const char *value) {
    cr_assert_eq(henge_config_set(&config, key, value, NULL, 0), HENGE_OK);
}

static void begin(void) {
    followed_begin();
    config = nodes_config("server", 1);
    config.nodes_max = 4;
    runtime = nodes_runtime(&config);
    server = nodes_start(runtime, &config, "server", NULL);
    set("view_file", followed.path);
}

static void end(void) {
    henge_runtime_destroy(runtime);
    followed_end();
}

TestSuite(view_publisher, .init = begin, .fini = end, .timeout = 180);

static bool shows_members(size_t count) {
    return followed_refresh() == HENGE_OK && henge_members_count(followed_view()) == count;
}

static bool shows_serving(const char *name, bool is_serving) {
    struct henge_member member;
    return followed_refresh() == HENGE_OK &&
           henge_members_find(followed_view(), name, &member) == HENGE_OK &&
           henge_view_is_serving(followed_view(), member.slot) == is_serving;
}

static bool reports(struct henge_node *node, const char *cause) {
    struct henge_condition_state states[HENGE_CONDITIONS_MAX] = {{.size_bytes = sizeof(*states)}};
    size_t count;
    cr_assert_eq(henge_conditions_get(node, states, HENGE_CONDITIONS_MAX, &count), HENGE_OK);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(states[i].name, "view_file_stale") == 0) {
            return strstr(states[i].cause, cause) != NULL;
        }
    }
    return false;
}

static struct henge_node *start_publisher(void) {
    struct henge_node *node = nodes_start(runtime, &config, "router", server);
    EVENTUALLY(shows_members(2));
    return node;
}

static void join(struct henge_node *node) {
    char text[HENGE_ADDRESS_TEXT_BYTES];
    const struct henge_address address = henge_node_address(server);
    const char *seed = henge_address_format(&address, text);
    cr_assert_eq(henge_node_join(node, &seed, 1, NODES_WAIT_MS), HENGE_OK);
}

static void overwrite(const char *text) {
    FILE *file = fopen(followed.path, "w");
    cr_assert(fputs(text, file) >= 0 && fclose(file) == 0);
}

Test(view_publisher, needs_an_existing_directory) {
    char reason[HENGE_REASON_BYTES], path[HENGE_PATH_BYTES];
    struct henge_node *node;
    snprintf(path, sizeof(path), "%s/missing/view", followed.directory);
    set("view_file", path);
    cr_assert_eq(henge_node_create(runtime, &config, &node, reason, sizeof(reason)), HENGE_INVALID);
    cr_assert(strstr(reason, "view_file") != NULL && strstr(reason, "does not exist") != NULL);
}

Test(view_publisher, writes_nothing_before_it_has_joined) {
    set("join", "127.0.0.1:9"); /* on the in-memory transport */
    struct henge_node *node = nodes_start(runtime, &config, "router", NULL);
    EVENTUALLY(reports(node, "member list"));
    cr_assert_eq(followed_refresh(), HENGE_NOT_FOUND);
    join(node);
    EVENTUALLY(followed_refresh() == HENGE_OK);
    cr_assert_eq(henge_ring_members_count(henge_view_ring(followed_view(), HENGE_RING_CURRENT)), 2);
}

Test(view_publisher, keeps_the_old_view_after_a_restart_without_seeds) {
    struct henge_node *node = start_publisher();
    cr_assert_eq(henge_node_leave(node, NODES_WAIT_MS), HENGE_OK);
    EVENTUALLY(followed_refresh() == HENGE_STOPPED);
    henge_node_destroy(node);
    set("bind", "127.0.0.2:7946");
    node = nodes_start(runtime, &config, "router", NULL);
    EVENTUALLY(reports(node, "does not know yet"));
    cr_assert_eq(followed_refresh(), HENGE_STOPPED);
    cr_assert_eq(henge_members_count(followed_view()), 2);
    join(node);
    EVENTUALLY(shows_members(2) && !reports(node, ""));
    henge_node_destroy(node);
    cr_assert_eq(followed_refresh(), HENGE_STOPPED);
}

static int remove_entry(const char *path, const struct stat *file, int type, struct FTW *walk) {
    (void)file;
    (void)type;
    return walk->level > 0 ? remove(path) : 0;
}

Test(view_publisher, waits_for_its_saved_peers_after_a_reboot_but_not_forever) {
    set("data_dir", followed.directory);
    henge_node_destroy(start_publisher());
    henge_node_destroy(server);
    cr_assert_eq(unlink(followed.path), 0);
    const uint64_t started_ns = clock_monotonic_ns();
    set("bind", "127.0.0.2:7946");
    struct henge_node *node = nodes_start(runtime, &config, "router", NULL);
    EVENTUALLY(shows_members(1));
    cr_assert_geq(clock_monotonic_ns() - started_ns, TAKEOVER_WAIT_NS);
    henge_node_destroy(node);
    cr_assert_eq(nftw(followed.directory, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
}

Test(view_publisher, keeps_a_relative_path_when_the_host_changes_its_directory) {
    cr_assert(chdir(followed.directory) == 0 && mkdir("elsewhere", 0700) == 0);
    henge_follower_destroy(followed.follower);
    cr_assert_eq(henge_follower_create("view", NULL, &followed.follower), HENGE_OK);
    set("view_file", "view");
    (void)start_publisher();
    cr_assert_eq(chdir("elsewhere"), 0);
    cr_assert_eq(henge_node_set_serving(server, false), HENGE_OK);
    EVENTUALLY(shows_serving("server", false));
    cr_assert(chdir("..") == 0 && rmdir("elsewhere") == 0);
}

Test(view_publisher, makes_its_followers_unhealthy_while_it_has_no_majority) {
    char reason[HENGE_REASON_BYTES];
    struct henge_node *node = start_publisher();
    cr_assert_eq(henge_node_set_serving(server, false), HENGE_OK);
    EVENTUALLY(shows_serving("server", false) &&
               henge_follower_is_healthy(followed.follower, NULL, 0));
    henge_node_destroy(server);
    EVENTUALLY(followed_refresh() == HENGE_OK &&
               !henge_follower_is_healthy(followed.follower, reason, sizeof(reason)));
    cr_assert_not_null(strstr(reason, "reports no_majority"), "%s", reason);
    cr_assert_eq(henge_node_evict(node, "server"), HENGE_OK);
    EVENTUALLY(followed_refresh() == HENGE_OK &&
               henge_follower_is_healthy(followed.follower, NULL, 0));
}

Test(view_publisher, is_unhealthy_while_it_awaits_its_majority_after_a_restart) {
    const struct henge_down_member saved = {
        .size_bytes = sizeof(saved), .name = "absent", .cause = HENGE_CAUSE_MISSING};
    set("join", "127.0.0.1:9"); /* on the in-memory transport */
    set("weight", "0");
    struct henge_node *node = nodes_start(runtime, &config, "router", NULL);
    cr_assert_eq(henge_down_members_restore(node, &saved, 1), HENGE_OK);
    join(node);
    cr_assert_eq(henge_node_set_serving(server, false), HENGE_OK);
    EVENTUALLY(shows_serving("server", false));
    cr_assert_not(henge_follower_is_healthy(followed.follower, NULL, 0));
    set("view_file", "");
    set("weight", "1");
    (void)nodes_start(runtime, &config, "absent", server);
    EVENTUALLY(shows_members(3) && henge_follower_is_healthy(followed.follower, NULL, 0));
}

Test(view_publisher, goes_stale_when_it_is_evicted) {
    (void)start_publisher();
    cr_assert_eq(henge_node_evict(server, "router"), HENGE_OK);
    EVENTUALLY(followed_refresh() == HENGE_STALE);
}

Test(view_publisher, keeps_gossiping_and_holds_no_view_while_the_disk_hangs) {
    struct henge_node *node = start_publisher();
    struct henge_reader *reader;
    const struct henge_view *view;
    is_disk_hung = true;
    cr_assert_eq(henge_node_set_serving(server, false), HENGE_OK);
    EVENTUALLY(reports(node, "stalled") && followed_refresh() == HENGE_STALE);
    config.view_file[0] = '\0';
    (void)nodes_start(runtime, &config, "joiner", node);
    cr_assert(nodes_wait_count(node, HENGE_ALIVE, 3));
    cr_assert_eq(henge_reader_create(node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const uint64_t number = henge_view_number(view);
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    cr_assert_eq(henge_node_await_readers(node, number, NODES_WAIT_MS), HENGE_OK);
    is_disk_hung = false;
    EVENTUALLY(shows_members(3) && shows_serving("server", false) && !reports(node, ""));
}

Test(view_publisher, reports_writes_that_end_within_the_first_state) {
    struct henge_node *node = start_publisher();
    struct rlimit usual;
    cr_assert_eq(getrlimit(RLIMIT_FSIZE, &usual), 0);
    const struct rlimit full = {VIEW_FILE_HEADER_BYTES + 4, usual.rlim_max};
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &full), 0);
    EVENTUALLY(reports(node, "too large") && followed_refresh() == HENGE_STALE);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &usual), 0);
    EVENTUALLY(shows_members(2) && !reports(node, ""));
}

Test(view_publisher, spares_an_unrelated_file_but_repairs_its_own) {
    struct stat file;
    overwrite("precious");
    struct henge_node *node = nodes_start(runtime, &config, "router", server);
    EVENTUALLY(reports(node, "not a readable view file"));
    cr_assert(stat(followed.path, &file) == 0 && file.st_size == 8);
    overwrite("");
    EVENTUALLY(shows_members(2));
    overwrite("garbage");
    EVENTUALLY(shows_members(2));
    cr_assert_eq(unlink(followed.path), 0);
    EVENTUALLY(shows_members(2));
}

Test(view_publisher, waits_for_another_publisher_to_stop) {
    struct henge_node *first = start_publisher();
    struct henge_node *second = nodes_start(runtime, &config, "second", server);
    EVENTUALLY(reports(second, "another node"));
    henge_node_destroy(first);
    EVENTUALLY(shows_members(3) && !reports(second, ""));
}

Test(view_publisher, is_followed_by_a_child_that_closes_the_inherited_node) {
    struct henge_node *node = start_publisher();
    EVENTUALLY(shows_serving("server", true));
    const pid_t child = fork();
    if (child == 0) {
        henge_close(node, 0);
        _exit(followed_refresh() == HENGE_STOPPED || henge_members_count(followed_view()) != 2);
    }
    int status;
    cr_assert(waitpid(child, &status, 0) == child && status == 0);
    cr_assert_eq(henge_node_set_serving(server, false), HENGE_OK);
    EVENTUALLY(shows_serving("server", false));
}

Test(view_publisher, runs_in_the_applications_loop) {
    struct henge_node *node;
    uint64_t next_ns;
    config.threads = 0;
    struct henge_runtime *loop = nodes_runtime(&config);
    node = nodes_start(loop, &config, "router", NULL);
    cr_assert_eq(henge_node_set_serving(node, false), HENGE_OK);
    EVENTUALLY(henge_runtime_poll(loop, clock_monotonic_ns(), &next_ns) == HENGE_OK &&
               shows_serving("router", false));
    henge_runtime_destroy(loop);
    cr_assert_eq(followed_refresh(), HENGE_STOPPED);
}
