/* Rings that a program installs on live nodes: henge/installed_ring.h. */
#include "tests/support/nodes.h"
#include "tests/unit/runtime/observe.h"
#include <criterion/criterion.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

TestSuite(installed_ring, .timeout = 120);

static struct henge_ring_member owner(const char *name) {
    return (struct henge_ring_member){.size_bytes = sizeof(struct henge_ring_member),
                                      .name = name,
                                      .vnodes = 10,
                                      .weight = 1,
                                      .ring_state = HENGE_RING_ACTIVE};
}

struct seen {
    uint64_t version, fingerprint;
};

static struct seen look(struct henge_node *node) {
    struct henge_reader *reader;
    const struct henge_view *view;
    cr_assert_eq(henge_reader_create(node, "look", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const struct seen seen = {
        .version = henge_view_installed_version(view),
        .fingerprint = henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT))};
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return seen;
}

Test(installed_ring, every_member_has_it_also_one_that_joins_later) {
    const struct henge_config config = nodes_config("a", 3);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_node *b = nodes_start(runtime, &config, "b", a);
    const struct henge_ring_member members[] = {owner("a"), owner("c")};
    char reason[HENGE_REASON_BYTES];
    cr_assert_eq(henge_node_install_ring(a, 17, members, 2, reason, sizeof(reason)), HENGE_OK, "%s",
                 reason);
    const struct seen seen = look(a);
    cr_expect_eq(seen.version, 17, "the next section has it");
    cr_expect_eq(stats_of(a).ring_installed_version, 17);
    AWAIT(look(b).version == 17);
    cr_expect_eq(look(b).fingerprint, seen.fingerprint);
    struct henge_node *c = nodes_start(runtime, &config, "c", b);
    AWAIT(look(c).version == 17);
    cr_expect_eq(look(c).fingerprint, seen.fingerprint);
    cr_expect_eq(henge_node_install_ring(c, 18, NULL, 0, NULL, 0), HENGE_OK);
    AWAIT(look(a).version == 0 && look(b).version == 0);
    henge_runtime_stop(runtime);
    henge_runtime_destroy(runtime);
}

Test(installed_ring, a_refusal_names_its_reason) {
    const struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    const struct henge_ring_member members[] = {owner("a"), owner("b"), owner("a")};
    char reason[HENGE_REASON_BYTES];
    cr_expect_eq(henge_node_install_ring(node, 0, members, 1, reason, sizeof(reason)),
                 HENGE_INVALID);
    cr_expect_str_eq(reason, "version 0 is invalid: versions start at 1");
    cr_expect_eq(henge_node_install_ring(node, 7, members, 3, reason, sizeof(reason)),
                 HENGE_INVALID);
    cr_expect_str_eq(reason, "two members are named 'a'");
    cr_assert_eq(henge_node_install_ring(node, 7, members, 2, reason, sizeof(reason)), HENGE_OK);
    cr_expect_str_eq(reason, "");
    cr_expect_eq(henge_node_install_ring(node, 7, members, 1, reason, sizeof(reason)),
                 HENGE_REFUSED);
    cr_expect_str_eq(reason, "version 7 is already installed with different members; use a higher "
                             "version");
    cr_expect_eq(henge_node_install_ring(node, 6, members, 2, reason, sizeof(reason)), HENGE_STALE);
    cr_expect_str_eq(reason, "version 6: version 7 is already installed; use a higher version");
    henge_runtime_stop(runtime);
    cr_expect_eq(henge_node_install_ring(node, 8, members, 2, NULL, 0), HENGE_STOPPED);
    henge_runtime_destroy(runtime);
}

static void count_conflicts(void *context, enum henge_log_level level, const char *line) {
    _Atomic unsigned *conflicts = context;
    *conflicts += level == HENGE_LOG_ERROR &&
                  strstr(line, "two different rings were installed as version 3") != NULL;
}

/* Each half of a cluster has been given a ring of its own, then they meet. */
Test(installed_ring, two_rings_of_one_version_are_logged_and_become_one) {
    const struct henge_config config = nodes_config("a", 1);
    _Atomic unsigned conflicts = 0;
    const struct henge_log log = {sizeof(log), &conflicts, HENGE_LOG_INFO, count_conflicts};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .log = &log};
    struct henge_runtime *runtime;
    cr_assert_eq(henge_runtime_create(&config, &options, &runtime, NULL, 0), HENGE_OK);
    cr_assert_eq(henge_runtime_start(runtime), HENGE_OK);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_node *b = nodes_start(runtime, &config, "b", NULL);
    const struct henge_ring_member of_a[] = {owner("a")}, of_b[] = {owner("b")};
    cr_assert_eq(henge_node_install_ring(a, 3, of_a, 1, NULL, 0), HENGE_OK);
    cr_assert_eq(henge_node_install_ring(b, 3, of_b, 1, NULL, 0), HENGE_OK);
    char text[HENGE_ADDRESS_TEXT_BYTES];
    const struct henge_address address = henge_node_address(a);
    const char *seeds[] = {henge_address_format(&address, text)};
    cr_assert_eq(henge_node_join(b, seeds, 1, NODES_WAIT_MS), HENGE_OK);
    AWAIT(look(a).fingerprint == look(b).fingerprint);
    AWAIT(atomic_load(&conflicts) > 0);
    henge_runtime_stop(runtime);
    henge_runtime_destroy(runtime);
}

/* --- data_dir --- */

static struct henge_node *start_in(struct henge_runtime *runtime, const char *directory,
                                   const char *name) {
    struct henge_config config = nodes_config(name, 1);
    snprintf(config.data_dir, sizeof(config.data_dir), "%s", directory);
    return nodes_start(runtime, &config, name, NULL);
}

/* Of the whole cluster: nobody is there who could tell it the ring. */
Test(installed_ring, survives_a_restart_of_all) {
    char directory[] = "/tmp/henge-test-XXXXXX", path[64], command[64];
    const struct henge_config config = nodes_config("a", 1);
    const struct henge_ring_member members[] = {owner("a"), owner("b")};
    cr_assert_not_null(mkdtemp(directory));
    snprintf(path, sizeof(path), "%s/a.installed", directory);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = start_in(runtime, directory, "a");
    cr_assert_eq(henge_node_install_ring(node, 4, members, 2, NULL, 0), HENGE_OK);
    FILE *file = fopen(path, "r+"); /* it is there when the call returns */
    cr_assert_not_null(file);
    const struct seen seen = look(node);
    henge_node_destroy(node);
    node = start_in(runtime, directory, "a");
    cr_expect_eq(look(node).version, 4);
    cr_expect_eq(look(node).fingerprint, seen.fingerprint);
    cr_expect_eq(henge_node_install_ring(node, 3, members, 1, NULL, 0), HENGE_STALE);
    henge_node_destroy(node);

    fseek(file, -2, SEEK_END); /* a damaged one is not used, and kept */
    fputc('7', file);
    fclose(file);
    node = start_in(runtime, directory, "a");
    cr_expect_eq(look(node).version, 0);
    henge_node_destroy(node);
    snprintf(path, sizeof(path), "%s/a.installed.unused", directory);
    cr_expect_eq(remove(path), 0);
    henge_runtime_stop(runtime);
    henge_runtime_destroy(runtime);
    snprintf(command, sizeof(command), "rm -r %s", directory);
    cr_assert_eq(system(command), 0);
}
