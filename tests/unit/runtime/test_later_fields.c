/* Each input struct of the runtime and its services, with a field that this library does not know.
 * It is accepted while that field is zero, and rejected otherwise. */
#include "henge/henge.h"
#include "henge/maintenance.h"
#include "henge/transport_check.h"
#include "tests/support/later.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

static char reason[HENGE_REASON_BYTES];
static struct henge_config config;
static struct henge_node *node;

static void begin(void) {
    config = nodes_config("a", 1);
    config.transport = HENGE_TRANSPORT_EPOLL; /* a messenger needs sockets */
    cr_assert_eq(henge_open(&config, nullptr, NODES_WAIT_MS, &node, nullptr, 0), HENGE_OK);
}

static void end(void) {
    henge_close(node, 0);
}

TestSuite(later_fields, .init = begin, .fini = end);

static void expect_named(enum henge_status status, const char *name) {
    cr_expect_eq(status, HENGE_INVALID, "%s", name);
    cr_expect_not_null(strstr(reason, name), "%s, not: %s", name, reason);
}

static void expect_runtime_rejects(const struct henge_runtime_options *options, const char *name) {
    struct henge_runtime *runtime;
    expect_named(henge_runtime_create(&config, options, &runtime, reason, sizeof(reason)), name);
}

/* The hooks have no functions, so none may be called before the check. */
Test(later_fields, runtime_options) {
    const struct henge_runtime_options each[] = {
        {sizeof(each[0]), .allocator = LATER((struct henge_allocator){}, 1)},
        {sizeof(each[0]), .log = LATER((struct henge_log){}, 1)},
        {sizeof(each[0]), .clock = LATER((struct henge_clock){}, 1)},
        {sizeof(each[0]), .thread_hooks = LATER((struct henge_thread_hooks){}, 1)},
        {sizeof(each[0]), .transport = LATER((struct henge_transport_adapter){}, 1)}};
    const char *const names[] = {"henge_allocator", "henge_log", "henge_clock",
                                 "henge_thread_hooks", "henge_transport_adapter"};
    for (size_t i = 0; i < sizeof(each) / sizeof(each[0]); i++) {
        expect_runtime_rejects(&each[i], names[i]);
    }
    expect_runtime_rejects(LATER((struct henge_runtime_options){}, 1), "henge_runtime_options");
}

Test(later_fields, allocators_outside_a_runtime) {
    const struct henge_allocator *allocator = LATER((struct henge_allocator){}, 1);
    const struct henge_ring_parameters parameters = {sizeof(parameters), .allocator = allocator};
    const struct henge_ring_member member = {sizeof(member), .name = "a", .vnodes = 1, .weight = 1};
    struct henge_follower *follower;
    struct henge_ring *ring, *other;
    char saved[4096];
    cr_expect_eq(henge_follower_create("view", allocator, &follower), HENGE_INVALID);
    cr_expect_eq(henge_ring_build(&parameters, &member, 1, &ring), HENGE_INVALID);
    cr_expect_eq(henge_ring_build(LATER((struct henge_ring_parameters){}, 1), &member, 1, &ring),
                 HENGE_INVALID);
    cr_assert_eq(henge_ring_build(nullptr, &member, 1, &ring), HENGE_OK);
    cr_expect_eq(henge_ring_save(ring, allocator, saved, sizeof(saved)), HENGE_INVALID);
    cr_assert_eq(henge_ring_save(ring, nullptr, saved, sizeof(saved)), HENGE_OK);
    cr_expect_eq(henge_ring_load(allocator, saved, henge_ring_saved_bytes(ring), &other),
                 HENGE_INVALID);
    henge_ring_destroy(ring);
}

Test(later_fields, services) {
    const struct henge_transfers_options empty = {.is_empty = true};
    struct henge_connections *connections;
    struct henge_messenger *messenger;
    struct henge_sessions *sessions;
    struct henge_transfers *transfers;
    for (size_t added = 2; added-- > 0;) { /* the objects of the last round remain */
        const enum henge_status status = added != 0 ? HENGE_INVALID : HENGE_OK;
        cr_assert_eq(henge_connections_create(
                         node, LATER((struct henge_connections_options){}, added), &connections),
                     status);
        cr_assert_eq(henge_messenger_create(node, LATER((struct henge_messenger_options){}, added),
                                            &messenger),
                     status);
        cr_assert_eq(
            henge_sessions_create(node, LATER((struct henge_sessions_options){}, added), &sessions),
            status);
        cr_assert_eq(henge_transfers_create(node, LATER(empty, added), &transfers), status);
    }
    henge_transfers_destroy(transfers);
    henge_sessions_destroy(sessions);
    henge_messenger_destroy(messenger);
    henge_connections_destroy(connections);
}

Test(later_fields, the_config_of_an_address) {
    struct henge_address address;
    cr_expect_eq(henge_config_address(LATER(config, 0), 80, &address), HENGE_OK);
    cr_expect_eq(henge_config_address(LATER(config, 1), 80, &address), HENGE_INVALID);
}

Test(later_fields, a_stop_query_but_not_its_report) {
    const struct henge_stop_query query = {.batch_max = 1};
    struct henge_stop_report *report = LATER((struct henge_stop_report){}, 1);
    struct henge_stop_check *check;
    cr_assert_eq(henge_stop_check_create(node, &check), HENGE_OK);
    expect_named(henge_stop_check_run(check, LATER(query, 1), report, reason, sizeof(reason)),
                 "henge_stop_query");
    cr_expect_neq(henge_stop_check_run(check, LATER(query, 0), report, reason, sizeof(reason)),
                  HENGE_INVALID, "%s", reason);
    henge_stop_check_destroy(check);
}

static void note_problem(void *, const char *, const char *problem) {
    snprintf(reason, sizeof(reason), "%s", problem != nullptr ? problem : "");
}

Test(later_fields, a_transport_check) {
    const struct henge_transport_check check = {.report = note_problem};
    cr_expect_eq(henge_transport_check(LATER(check, 1)), 1);
    cr_expect_not_null(strstr(reason, "henge_transport_check"), "%s", reason);
}
