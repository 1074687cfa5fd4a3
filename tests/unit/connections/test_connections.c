/* The connections of a program to the members of a real cluster in this process, and the functions
 * of henge/connections.h, henge/address.h and henge/config.h around them. */
#include "tests/support/hooked_allocator.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

static struct henge_config config;
static struct henge_runtime *runtime;
static struct henge_node *self, *peer;
static struct henge_reader *reader;
static struct henge_connections *connections;

static void begin(void) {
    config = nodes_config("self", 1);
    runtime = nodes_runtime(&config);
    self = nodes_start(runtime, &config, "self", NULL);
    peer = nodes_start(runtime, &config, "peer", self);
    cr_assert_eq(henge_reader_create(self, "test", &reader), HENGE_OK);
    cr_assert_eq(henge_connections_create(self, NULL, &connections), HENGE_OK);
    cr_assert(nodes_wait_count(self, HENGE_ALIVE, 2));
}

static void end(void) {
    henge_connections_destroy(connections);
    henge_reader_destroy(reader);
    henge_runtime_destroy(runtime);
}

TestSuite(connections, .timeout = 120);

static struct henge_member peer_member(void) {
    const struct henge_view *view;
    struct henge_member member;
    henge_reader_begin(reader, &view);
    cr_assert_eq(henge_members_find(view, "peer", &member), HENGE_OK);
    henge_reader_end(reader);
    return member; /* its texts are not used */
}

static void attach(void *context) {
    const struct henge_member member = peer_member();
    cr_assert_eq(henge_connections_attach(connections, member.slot, member.generation, context),
                 HENGE_OK);
}

/* Sleeps until the descriptor is readable. A program also wakes up at next_ns, but that must not be
 * needed here. */
static struct henge_connection_event wait_event(void) {
    struct henge_connection_event event;
    struct pollfd wait = {.fd = henge_connections_fd(connections), .events = POLLIN};
    while (henge_connections_next(connections, &event) != HENGE_OK) {
        uint64_t next_ns = 0;
        cr_assert_eq(poll(&wait, 1, NODES_WAIT_MS), 1, "no event");
        cr_assert_eq(henge_connections_poll(connections, 1, &next_ns), HENGE_OK);
        cr_assert_gt(next_ns, 1);
    }
    return event;
}

static size_t count_of(const char *text) {
    struct henge_selection selection;
    cr_assert_eq(henge_selection_parse(text, &selection, NULL, 0), HENGE_OK);
    return henge_connections_find(connections, &selection, NULL, 0);
}

Test(connections, follow_the_member_until_it_is_gone, .init = begin, .fini = end) {
    int first, second;
    attach(&first);
    attach(&second);
    cr_expect_eq(count_of("disk=ssd"), 0);
    cr_assert_eq(henge_node_set_metadata(peer, "disk", "ssd"), HENGE_OK);
    struct henge_connection_event event = wait_event();
    cr_expect_eq(event.type, HENGE_CONNECTION_CHANGED);
    cr_expect_eq(event.context, &first);
    cr_expect_eq(event.slot, peer_member().slot);
    cr_expect_eq(wait_event().context, &second);
    cr_expect_eq(count_of("disk=ssd"), 2);
    cr_expect_eq(count_of("disk!=ssd"), 0);

    henge_connections_detach(connections, &second);
    cr_assert_eq(henge_node_leave(peer, NODES_WAIT_MS), HENGE_OK);
    event = wait_event();
    cr_expect_eq(event.type, HENGE_CONNECTION_GONE);
    cr_expect_eq(event.context, &first);
    cr_expect_eq(count_of(""), 0);
}

Test(connections, to_a_restarted_member_end, .init = begin, .fini = end) {
    int old, new;
    attach(&old);
    const struct henge_member before = peer_member();
    henge_node_destroy(peer);
    peer = nodes_start(runtime, &config, "peer", self);
    const struct henge_connection_event event = wait_event();
    /* It is gone if its death was noticed before its return. */
    cr_expect_neq(event.type, HENGE_CONNECTION_CHANGED);
    cr_expect_eq(event.context, &old);
    cr_expect_eq(henge_connections_attach(connections, before.slot, before.generation, &new),
                 HENGE_NOT_FOUND);
    cr_assert(nodes_wait_count(self, HENGE_ALIVE, 2));
    attach(&new);
    cr_expect_eq(count_of(""), 1);
}

Test(connections, are_limited_by_the_options, .init = begin, .fini = end) {
    const struct henge_member member = peer_member();
    struct henge_connections_options options = {.size_bytes = sizeof(options),
                                                .connections_max = HENGE_CONNECTIONS_MAX + 1};
    struct henge_connections *small;
    int contexts[2];
    cr_expect_eq(henge_connections_create(self, &options, &small), HENGE_INVALID);
    options.connections_max = 1;
    cr_assert_eq(henge_connections_create(self, &options, &small), HENGE_OK);
    cr_expect_eq(henge_connections_attach(small, member.slot, member.generation, &contexts[0]),
                 HENGE_OK);
    cr_expect_eq(henge_connections_attach(small, member.slot, member.generation, &contexts[1]),
                 HENGE_FULL);
    henge_connections_destroy(small);
}

/* A program should destroy the table first. If it does not, the table must not read the node. */
Test(connections, are_told_that_the_node_is_gone, .init = begin, .fini = end) {
    uint64_t next_ns;
    henge_node_destroy(self);
    cr_expect_eq(henge_connections_poll(connections, 1, &next_ns), HENGE_STOPPED);
}

/* ---- memory ---- */

static thread_local int allocations_left = -1; /* then one fails; -1: none does */

static bool should_fail(size_t bytes, enum henge_memory_tag tag) {
    (void)bytes, (void)tag;
    if (allocations_left == 0) {
        return true;
    }
    allocations_left -= allocations_left > 0;
    return false;
}

static const struct henge_allocator allocator = HOOKED_ALLOCATOR(.should_fail = should_fail);

/* Each allocation of henge_connections_create fails once. The sanitizer builds see what is left. */
Test(connections, without_memory_are_not_created) {
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .allocator = &allocator};
    int failures = -1;
    enum henge_status status;
    config = nodes_config("self", 1);
    cr_assert_eq(henge_runtime_create(&config, &options, &runtime, NULL, 0), HENGE_OK);
    cr_assert_eq(henge_runtime_start(runtime), HENGE_OK);
    self = nodes_start(runtime, &config, "self", NULL);
    do {
        allocations_left = ++failures;
        status = henge_connections_create(self, NULL, &connections);
        cr_assert(status == HENGE_OK || status == HENGE_NO_MEMORY, "%s", henge_status_text(status));
    } while (status != HENGE_OK);
    allocations_left = -1;
    cr_expect_gt(failures, 3);
    henge_connections_destroy(connections);
    henge_runtime_destroy(runtime);
}

/* ---- addresses ---- */

TestSuite(socket_address, .timeout = 60);

static struct henge_address address_of(const char *text) {
    struct henge_address address;
    cr_assert_eq(henge_address_parse(text, &address), HENGE_OK, "%s", text);
    return address;
}

Test(socket_address, goes_to_the_kernel_and_comes_back) {
    static const char *const texts[] = {"127.0.0.1:0", "[::1]:0"};
    for (size_t i = 0; i < 2; i++) {
        struct sockaddr_storage storage;
        struct henge_address address = address_of(texts[i]), bound;
        socklen_t bytes = henge_address_to_sockaddr(&address, &storage);
        const int fd = socket(storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        cr_assert_eq(bind(fd, (const struct sockaddr *)&storage, bytes), 0, "%s", texts[i]);
        cr_assert_eq(getsockname(fd, (struct sockaddr *)&storage, &bytes), 0);
        cr_assert_eq(henge_address_from_sockaddr((const struct sockaddr *)&storage, &bound),
                     HENGE_OK);
        cr_expect_neq(bound.port, 0);
        address.port = bound.port;
        cr_expect_eq(memcmp(&address, &bound, sizeof(bound)), 0, "%s", texts[i]);
        close(fd);
    }
}

Test(socket_address, in_ipv6_form_becomes_ipv4) {
    const struct henge_address mapped = address_of("[::ffff:10.0.0.5]:7946");
    const struct henge_address plain = address_of("10.0.0.5:7946");
    struct sockaddr_storage storage;
    struct henge_address address;
    cr_assert_eq(henge_address_to_sockaddr(&mapped, &storage), sizeof(struct sockaddr_in6));
    cr_assert_eq(henge_address_from_sockaddr((const struct sockaddr *)&storage, &address),
                 HENGE_OK);
    cr_expect_eq(memcmp(&address, &plain, sizeof(plain)), 0);
}

Test(socket_address, of_another_family_is_refused) {
    const struct sockaddr_un local = {.sun_family = AF_UNIX};
    const struct henge_address none = {.port = 7};
    struct henge_address address = {.port = 42};
    struct sockaddr_storage storage;
    cr_expect_eq(henge_address_from_sockaddr((const struct sockaddr *)&local, &address),
                 HENGE_INVALID);
    cr_expect_eq(address.port, 42);
    cr_expect_eq(henge_address_to_sockaddr(&none, &storage), 0);
}

Test(socket_address, for_a_second_port_is_that_of_bind) {
    struct henge_config own = nodes_config("a", 1);
    struct henge_address address;
    const struct henge_address expected = address_of("[::1]:80");
    snprintf(own.bind, sizeof(own.bind), "[::1]:7946");
    cr_assert_eq(henge_config_address(&own, 80, &address), HENGE_OK);
    cr_expect_eq(memcmp(&address, &expected, sizeof(expected)), 0);
    snprintf(own.bind, sizeof(own.bind), "lo");
    const struct henge_address loopback = address_of("127.0.0.1:80");
    cr_assert_eq(henge_config_address(&own, 80, &address), HENGE_OK);
    cr_expect_eq(memcmp(&address, &loopback, sizeof(loopback)), 0);
    snprintf(own.bind, sizeof(own.bind), "1.2.3");
    cr_expect_eq(henge_config_address(&own, 80, &address), HENGE_INVALID);
}
