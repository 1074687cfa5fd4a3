/* The log and the stats say which limit a messenger has reached, and that one is not polled. */
#include "base/clock.h"
#include "core/queues/inbox.h"
#include "tests/support/nodes.h"
#include "tests/support/tier.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>
#include <sys/resource.h>

enum { CLIENT, SERVER, BOTH = 3, PATIENT_MS = 30000, MIB = 1 << 20 };

static struct world world;

static void begin(void) {
    const struct world_options options = {
        .messenger = {.name = "shard", .connections_max = 2, .requests_max = 64}};
    world_begin(&world, 2, &options);
}

static void end(void) {
    world_end(&world);
}

TestSuite(messenger_limits, .init = begin, .fini = end, .timeout = WORLD_CASE_S);

static enum henge_status request(uint64_t service) {
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = world_slot(&world, CLIENT, SERVER),
                                          .timeout_ms = PATIENT_MS,
                                          .has_service = true,
                                          .service = service};
    return henge_request(world.messengers[CLIENT], &message, NULL);
}

/* Returns how many more messengers the node could create. */
static size_t create_until_full(uint32_t node, struct henge_messenger *created[INBOXES_MAX]) {
    size_t count = 0;
    enum henge_status status;
    while ((status = henge_messenger_create(world.nodes[node], NULL, &created[count])) ==
           HENGE_OK) {
        count++;
    }
    cr_assert_eq(status, HENGE_FULL);
    return count;
}

static struct rlimit set_descriptor_limit(rlim_t count) {
    struct rlimit before;
    cr_assert_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    const struct rlimit limit = {count < before.rlim_max ? count : before.rlim_max,
                                 before.rlim_max};
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    return before;
}

Test(messenger_limits, of_messengers_and_readers) {
    struct henge_messenger *created[2 * INBOXES_MAX];
    (void)set_descriptor_limit(2048);
    size_t count = create_until_full(CLIENT, created);
    cr_expect_eq(count, INBOXES_MAX - 1);
    cr_expect_eq(world_logged("a node can have at most 192"), 1);
    count += create_until_full(SERVER, &created[count]);
    cr_expect_eq(world_logged("raise the setting readers_max"), 1);
    while (count > 0) {
        henge_messenger_destroy(created[--count]);
    }
}

Test(messenger_limits, of_connections_and_requests) {
    cr_assert(request(0) == HENGE_OK && request(1) == HENGE_OK);
    cr_assert(request(2) == HENGE_FULL && request(3) == HENGE_FULL);
    cr_expect_eq(world_logged("n0: messenger \"shard\" of service 0 cannot open or accept a "
                              "connection, because it has reached connections_max"),
                 1);
    while (request(0) == HENGE_OK) {
    }
    cr_expect_eq(world_logged("requests_max are in flight"), 1);
}

Test(messenger_limits, of_descriptors) {
    struct henge_messenger *other;
    const struct rlimit before = set_descriptor_limit(3);
    const enum henge_status status = henge_messenger_create(world.nodes[CLIENT], NULL, &other);
    cr_assert_eq(request(0), HENGE_OK);
    const struct henge_message_event event = world_await(&world, CLIENT, BOTH);
    (void)set_descriptor_limit(before.rlim_cur);
    cr_expect_eq(status, HENGE_SYSTEM);
    cr_expect_eq(world_logged("it needs three file descriptors (RLIMIT_NOFILE)"), 1);
    cr_expect(event.status == HENGE_GONE && !event.in_doubt);
    cr_expect_eq(world_logged("raise RLIMIT_NOFILE"), 1);
}

Test(messenger_limits, refused_replies_are_counted_and_succeed_on_retry) {
    enum { REQUESTS = 32 };
    static const uint8_t value[MIB];
    struct henge_messenger *server = world.messengers[SERVER];
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    struct henge_message_event event;
    uint64_t ids[REQUESTS], refused = 0, next_ns;
    for (size_t i = 0; i < REQUESTS; i++) {
        cr_assert_eq(request(0), HENGE_OK);
        ids[i] = world_await(&world, SERVER, BOTH).id;
    }
    size_t replied = 0, completed = 0;
    for (bool is_writable = true; completed < REQUESTS;) {
        while (is_writable && replied < REQUESTS) {
            is_writable = henge_reply(server, ids[replied], value, sizeof(value)) != HENGE_FULL;
            replied += is_writable;
            refused += !is_writable;
        }
        for (uint32_t i = CLIENT; i <= SERVER; i++) {
            cr_assert_eq(henge_messenger_poll(world.messengers[i], clock_monotonic_ns(), &next_ns),
                         HENGE_OK);
            while (henge_messenger_next(world.messengers[i], &event) == HENGE_OK) {
                cr_assert_eq(event.status, HENGE_OK);
                is_writable |= event.type == HENGE_MESSAGE_WRITABLE;
                completed += event.type == HENGE_REQUEST_ENDED;
            }
        }
    }
    cr_assert_eq(henge_stats_get(world.nodes[SERVER], &stats), HENGE_OK);
    cr_expect(refused > 0 && stats.replies_refused == refused);
}

/* The client is not polled either, but it has no incoming connection. */
static void expect_one_warning(void) {
    for (unsigned ms = 0; world_logged("has not been polled") == 0; ms += 10) {
        cr_assert_lt(ms, NODES_WAIT_MS);
        nodes_sleep_ms(10);
    }
    nodes_sleep_ms(1500);
    cr_expect_eq(world_logged("has not been polled"), 1);
    cr_expect_eq(world_logged("n1: messenger \"shard\" of service 0 has incoming connections"), 1);
}

Test(messenger_limits, a_messenger_that_was_never_polled_is_logged, TIER_CI) {
    cr_assert_eq(request(0), HENGE_OK);
    cr_assert_eq(henge_messenger_wait(world.messengers[CLIENT], 500), HENGE_OK);
    expect_one_warning();
}

Test(messenger_limits, a_messenger_is_logged_only_once_its_polls_stop, TIER_CI) {
    cr_assert_eq(request(0), HENGE_OK);
    cr_assert_eq(world_await(&world, CLIENT, BOTH).status, HENGE_OK);
    cr_assert_eq(henge_messenger_wait(world.messengers[SERVER], 7000), HENGE_OK);
    cr_expect_eq(world_logged("has not been polled"), 0);
    expect_one_warning();
}
