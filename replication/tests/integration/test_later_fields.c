/* The input structs of the layer and of libhenge-admin, with a field that this library does not
 * know. The error names the struct, and a store that the call takes over is closed. */
#include "tests/support/later.h"
#include <criterion/criterion.h>
#include <henge/henge.h>
#include <henge/server.h>
#include <henge/storage_check.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define REASON reason, sizeof(reason)

static char reason[HENGE_REASON_BYTES];
static struct henge_config config;
static struct henge_node *node;
static unsigned closed_stores;

static void begin(void) {
    henge_config_init(&config, HENGE_PRESET_LOCAL);
    config.insecure = 1;
    cr_assert_eq(henge_config_set(&config, "name", "a", REASON), HENGE_OK);
    cr_assert_eq(henge_config_set(&config, "bind", "127.0.0.1:0", REASON), HENGE_OK);
    cr_assert_eq(henge_open(&config, nullptr, 0, &node, REASON), HENGE_OK, "%s", reason);
}

static void end(void) {
    henge_close(node, 0);
}

TestSuite(later_fields, .init = begin, .fini = end);

static void expect_in_reason(const char *name) {
    cr_expect_not_null(strstr(reason, name), "%s, not: %s", name, reason);
}

static void expect_named(enum henge_status status, const char *name) {
    cr_expect_eq(status, HENGE_INVALID, "%s", name);
    expect_in_reason(name);
}

static void count_close(void *) {
    closed_stores++;
}

static const struct henge_topology_store store = {sizeof(store), .close = count_close};
static const struct henge_topology_options with_store = {sizeof(with_store), .store = &store};
static const struct henge_replica_options replica_options = {sizeof(replica_options),
                                                             .topology = &with_store};

Test(later_fields, topology) {
    const struct henge_topology_options options = {sizeof(options), .store = LATER(store, 1)};
    struct henge_topology *topology;
    expect_named(henge_topology_create(node, &options, &topology, REASON), "henge_topology_store");
    expect_named(henge_topology_create(node, LATER(with_store, 1), &topology, REASON),
                 "henge_topology_options");
    cr_expect_eq(closed_stores, 2);

    const LATER_TYPE(struct henge_change) changes[] = {{{.size_bytes = sizeof(changes[0])}, 0},
                                                       {{.size_bytes = sizeof(changes[0])}, 1}};
    struct henge_topology_plan plan = {.size_bytes = sizeof(plan)};
    cr_assert_eq(
        henge_topology_create(node, LATER((struct henge_topology_options){}, 0), &topology, REASON),
        HENGE_OK, "%s", reason);
    expect_named(henge_topology_plan(topology, &changes[0].known, 2, &plan, REASON),
                 "henge_change");
    henge_topology_destroy(topology);
}

Test(later_fields, stores_and_backups) {
    struct henge_topology_options *options = LATER((struct henge_topology_options){}, 1);
    struct henge_topology_store opened;
    const enum henge_status status = henge_store_open(
        "etcd://127.0.0.1:1", LATER((struct henge_store_credentials){}, 1), &opened, REASON);
    if (status != HENGE_UNSUPPORTED) { /* as in a build without libcurl */
        expect_named(status, "henge_store_credentials");
    }
    expect_named(henge_store_validate(LATER(config, 1), REASON), "henge_config");
    expect_named(henge_topology_configure(LATER(config, 1), options, &opened, REASON),
                 "henge_config");
    /* Here the options are an output. */
    cr_expect_eq(henge_topology_configure(LATER(config, 0), options, &opened, REASON), HENGE_OK);
    expect_named(henge_topology_import(LATER(config, 1), "", 0, "", 0, REASON), "henge_config");
}

Test(later_fields, replica) {
    struct henge_replica_options options = replica_options;
    struct henge_replica *replica;
    expect_named(henge_replica_create(node, LATER(options, 1), &replica, REASON),
                 "henge_replica_options");
    options.storages = LATER((struct henge_storage){}, 1);
    expect_named(henge_replica_create(node, &options, &replica, REASON), "henge_storage");
    options.topology = LATER(with_store, 1);
    expect_named(henge_replica_create(node, &options, &replica, REASON), "henge_topology_options");
    cr_expect_eq(closed_stores, 3);
}

static void expect_server_rejects(const struct henge_server_options *options, const char *name) {
    struct henge_server *server;
    closed_stores = 0;
    expect_named(henge_server_open(options, &server, REASON), name);
    cr_expect_eq(closed_stores, 1, "%s", name);
}

Test(later_fields, server) {
    const struct henge_server_options plain = {sizeof(plain), .replica = &replica_options};
    struct henge_server_options each[] = {plain, plain, plain, plain};
    const char *const names[] = {"henge_config", "henge_runtime_options", "henge_replica_options",
                                 "henge_admin_options"};
    each[0].config = LATER(config, 1);
    each[1].runtime = LATER((struct henge_runtime_options){}, 1);
    each[2].replica = LATER(replica_options, 1);
    each[3].admin = LATER((struct henge_admin_options){}, 1);
    for (size_t i = 0; i < sizeof(each) / sizeof(each[0]); i++) {
        expect_server_rejects(&each[i], names[i]);
    }
    expect_server_rejects(LATER(plain, 1), "henge_server_options");
}

Test(later_fields, admin) {
    const struct henge_admin_options options = {sizeof(options),
                                                .log = LATER((struct henge_log){}, 1)};
    struct henge_admin *admin;
    expect_named(henge_admin_open(node, LATER(config, 1), nullptr, &admin, REASON), "henge_config");
    expect_named(henge_admin_open(node, &config, LATER(options, 1), &admin, REASON),
                 "henge_admin_options");
    expect_named(henge_admin_open(node, &config, &options, &admin, REASON), "henge_log");
}

/* Sets the further field in its first call only. */
static enum henge_status reload(void *calls, struct henge_config *wanted, char *, size_t) {
    if ((*(unsigned *)calls)++ == 0) {
        ((char *)wanted)[sizeof(*wanted)] = 1;
    }
    return HENGE_OK;
}

/* Leaves the reply in `reason`. */
static void ask_to_reload(const struct sockaddr_un *address) {
    const int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    cr_assert_eq(connect(fd, (const struct sockaddr *)address, sizeof(*address)), 0);
    cr_assert_gt(dprintf(fd, "{\"verb\":\"reload\"}\n"), 0);
    FILE *replies = fdopen(fd, "r");
    cr_assert(replies != nullptr && fgets(reason, sizeof(reason), replies) != nullptr);
    cr_assert_eq(fclose(replies), 0);
}

Test(later_fields, a_reloaded_config) {
    char directory[] = "/tmp/henge-later.XXXXXX";
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    unsigned calls = 0;
    const struct henge_admin_options options = {sizeof(options), .control = address.sun_path,
                                                .context = &calls, .reload = reload};
    struct henge_admin *admin;
    cr_assert_not_null(mkdtemp(directory));
    snprintf(address.sun_path, sizeof(address.sun_path), "%s/control", directory);
    cr_assert_eq(henge_admin_open(node, LATER(config, 0), LATER(options, 0), &admin, REASON),
                 HENGE_OK, "%s", reason);
    ask_to_reload(&address);
    expect_in_reason("henge_config");
    ask_to_reload(&address);
    cr_expect_null(strstr(reason, "error"), "%s", reason);
    henge_admin_close(admin);
    cr_expect_eq(rmdir(directory), 0);
}

static void note_problem(void *, const char *, const char *problem) {
    snprintf(reason, sizeof(reason), "%s", problem != nullptr ? problem : "");
}

static enum henge_status open_nothing(void *, const char *, struct henge_storage *) {
    return HENGE_SYSTEM;
}

Test(later_fields, storage_checks) {
    const struct henge_storage_check check = {sizeof(check), .open = open_nothing,
                                              .close = count_close, .report = note_problem};
    const struct henge_simulation simulation = {sizeof(simulation),
                                                .log = LATER((struct henge_log){}, 1)};
    cr_expect_eq(henge_storage_check(LATER(check, 1)), 1);
    expect_in_reason("henge_storage_check");
    cr_expect_eq(henge_storage_simulate(&check, LATER(simulation, 1), nullptr), 1);
    expect_in_reason("henge_simulation");
    cr_expect_eq(henge_storage_simulate(&check, &simulation, nullptr), 1);
    expect_in_reason("henge_log");
}
