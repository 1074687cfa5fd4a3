/* tests/unit/io/test_transport_check.c - every transport keeps the rules, and an adapter that
 * breaks one is found out. */
#include "henge/transport_check.h"
#include "tests/unit/io/socket_adapter.h"
#include "tests/unit/io/transport_cases.h"
#include <errno.h>
#include <string.h>

enum { CHECK_LIMIT_S = 400 };

static void report(void *context, const char *rule, const char *problem) {
    (*(unsigned *)context)++;
    cr_expect_null(problem, "%s: %s", rule, problem);
}

static void check_keeps_rules(enum henge_transport transport, const char *address) {
    unsigned rules = 0;
    const struct henge_transport_check check = {.size_bytes = sizeof(check),
                                                .transport = transport,
                                                .address = address,
                                                .context = &rules,
                                                .report = report};
    cr_expect_eq(henge_transport_check(&check), 0);
    cr_expect_gt(rules, 20);
}

Test(transport_check, io_uring_keeps_the_rules, .timeout = CHECK_LIMIT_S) {
    needs_io_uring();
    check_keeps_rules(HENGE_TRANSPORT_IO_URING, world_loopback());
}

Test(transport_check, io_uring_keeps_the_rules_on_ipv6, .timeout = CHECK_LIMIT_S) {
    needs_io_uring();
    check_keeps_rules(HENGE_TRANSPORT_IO_URING, "[::1]:0");
}

Test(transport_check, epoll_keeps_the_rules, .timeout = CHECK_LIMIT_S) {
    check_keeps_rules(HENGE_TRANSPORT_EPOLL, world_loopback());
}

Test(transport_check, epoll_keeps_the_rules_on_ipv6, .timeout = CHECK_LIMIT_S) {
    check_keeps_rules(HENGE_TRANSPORT_EPOLL, "[::1]:0");
}

Test(transport_check, memory_keeps_the_rules, .timeout = CHECK_LIMIT_S) {
    check_keeps_rules(HENGE_TRANSPORT_MEMORY, NULL);
}

Test(transport_check, tcp_keeps_the_rules, .timeout = CHECK_LIMIT_S) {
    check_keeps_rules(HENGE_TRANSPORT_TCP, world_loopback());
}

static void check_adapter_keeps_rules(bool has_datagrams) {
    unsigned rules = 0;
    struct henge_transport_adapter adapter = socket_adapter_create();
    if (!has_datagrams) {
        adapter.send = NULL;
        adapter.receive = NULL;
    }
    const struct henge_transport_check check = {.size_bytes = sizeof(check),
                                                .adapter = &adapter,
                                                .address = world_loopback(),
                                                .context = &rules,
                                                .report = report};
    cr_expect_eq(henge_transport_check(&check), 0);
    cr_expect_gt(rules, 20);
    socket_adapter_destroy(&adapter);
}

Test(transport_check, an_adapter_keeps_the_rules, .timeout = CHECK_LIMIT_S) {
    check_adapter_keeps_rules(true);
}

Test(transport_check, an_adapter_without_datagrams_keeps_the_rules, .timeout = CHECK_LIMIT_S) {
    check_adapter_keeps_rules(false);
}

static const char *broken_rule;

static void remember(void *context, const char *rule, const char *problem) {
    (void)context;
    if (problem != NULL) {
        broken_rule = rule;
    }
}

static int connected_too_early(void *context, int stream) {
    (void)context;
    (void)stream;
    return 0;
}

Test(transport_check, an_adapter_that_breaks_a_rule_is_found_out, .timeout = CHECK_LIMIT_S) {
    struct henge_transport_adapter adapter = socket_adapter_create();
    adapter.connected = connected_too_early;
    const struct henge_transport_check check = {.size_bytes = sizeof(check),
                                                .adapter = &adapter,
                                                .address = world_loopback(),
                                                .report = remember};
    cr_expect_gt(henge_transport_check(&check), 0);
    cr_assert_not_null(broken_rule);
    socket_adapter_destroy(&adapter);
}

Test(transport_check, an_incomplete_adapter_is_refused, .timeout = CASE_LIMIT_S) {
    struct henge_transport_adapter adapter = socket_adapter_create();
    struct transport_settings settings = world_settings(HENGE_TRANSPORT_AUTO);
    struct transport *transport = NULL;
    struct memory memory;
    char reason[200];
    memory_init(&memory, NULL);
    adapter.accept = NULL;
    settings.adapter = &adapter;
    cr_expect_eq(transport_create(&settings, &memory, &transport, reason, sizeof(reason)),
                 HENGE_INVALID);
    cr_expect_str_eq(reason, "sockets: the function 'accept' is missing");
    socket_adapter_destroy(&adapter);
}
