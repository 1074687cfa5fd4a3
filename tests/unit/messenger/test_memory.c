/* The bound on a messenger's memory that docs/messaging.md gives. */
#include "base/clock.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>

enum {
    KIB = 1024,
    MIB = KIB * KIB,
    SERVICES = 32,
    MESSAGE_BYTES = 34 * KIB, /* leaves half of each block unused */
    QUEUE_BYTES = 4 * MIB,
    REQUESTS = 4096,
    OVERLOADED = 0,
    PEER = 1
};

static const uint8_t payload[MESSAGE_BYTES];
static struct world world;
static struct henge_messenger *peers[SERVICES];
static uint64_t before_bytes;

static uint64_t held_bytes(void) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    cr_assert_eq(henge_stats_get(world.nodes[OVERLOADED], &stats), HENGE_OK);
    return stats.memory_bytes[HENGE_MEMORY_NET];
}

static void poll_now(struct henge_messenger *messenger) {
    uint64_t next_ns;
    cr_assert_eq(henge_messenger_poll(messenger, clock_monotonic_ns(), &next_ns), HENGE_OK);
}

static void begin(void) {
    world_begin(&world, 2, &(struct world_options){0});
    for (uint32_t i = 0; i < SERVICES; i++) {
        const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                        .service = i + 1};
        cr_assert_eq(henge_messenger_create(world.nodes[PEER], &options, &peers[i]), HENGE_OK);
    }
    before_bytes = held_bytes();
}

static void end(void) {
    for (uint32_t i = 0; i < SERVICES; i++) {
        henge_messenger_destroy(peers[i]);
    }
    world_end(&world);
}

TestSuite(messenger_memory, .init = begin, .fini = end, .timeout = WORLD_CASE_S);

/* The nodes share an allocator, so this counts the peers' ends of the connections too. */
static void expect_within_bound(void) {
    const uint64_t bound_bytes = 8 * MIB + 9 * QUEUE_BYTES + REQUESTS * KIB +
                                 (SERVICES + 1) * (400 * KIB + 2 * MESSAGE_BYTES);
    cr_expect_leq(held_bytes() - before_bytes, bound_bytes);
}

static struct henge_message message_to(uint32_t sender, uint32_t service) {
    return (struct henge_message){.size_bytes = sizeof(struct henge_message),
                                  .target = HENGE_TO_MEMBER,
                                  .slot = world_slot(&world, sender, 1 - sender),
                                  .timeout_ms = 60000,
                                  .has_service = true,
                                  .service = service};
}

Test(messenger_memory, services_that_do_not_read_cannot_exceed_it_or_block_another) {
    for (uint32_t service = 1; service <= SERVICES; service++) {
        struct henge_message message = message_to(OVERLOADED, service);
        message.payload = payload;
        message.payload_bytes = sizeof(payload);
        while (henge_send(world.messengers[OVERLOADED], &message) == HENGE_OK) {
        }
        message.retries = true;
        while (henge_request(world.messengers[OVERLOADED], &message, NULL) == HENGE_OK) {
        }
    }
    cr_expect_geq(held_bytes() - before_bytes, UINT64_C(8) * QUEUE_BYTES);
    expect_within_bound();

    struct henge_message message = message_to(OVERLOADED, 0);
    message.payload = payload;
    message.payload_bytes = sizeof(payload);
    for (int i = 0; i < 10; i++) {
        cr_assert_eq(henge_request(world.messengers[OVERLOADED], &message, NULL), HENGE_OK);
        cr_expect_eq(world_await(&world, OVERLOADED, 3).status, HENGE_OK);
    }
}

Test(messenger_memory, clients_that_do_not_read_their_replies_cannot_exceed_it) {
    enum { REQUESTS_EACH = 400, QUIET_POLLS = 20 };
    struct henge_messenger *server = world.messengers[OVERLOADED];
    const struct henge_message message = message_to(PEER, 0);
    struct henge_message_event event;
    for (uint32_t i = 0; i < SERVICES; i++) {
        cr_assert_eq(henge_send(peers[i], &message), HENGE_OK);
        do { /* until it is connected */
            poll_now(peers[i]);
            poll_now(server);
        } while (henge_messenger_next(server, &event) != HENGE_OK);
    }
    for (uint32_t i = 0; i < SERVICES; i++) {
        for (uint32_t sent = 0; sent < REQUESTS_EACH; sent++) {
            cr_assert_eq(henge_request(peers[i], &message, NULL), HENGE_OK);
        }
        poll_now(peers[i]);
    }
    for (uint32_t quiet = 0; quiet < QUIET_POLLS; quiet++) {
        henge_messenger_wait(server, 5);
        for (; henge_messenger_next(server, &event) == HENGE_OK; quiet = 0) {
            if (event.type == HENGE_REQUEST_RECEIVED) {
                cr_assert_eq(henge_reply(server, event.id, payload, sizeof(payload)), HENGE_OK);
            }
        }
    }
    cr_expect_geq(held_bytes() - before_bytes, UINT64_C(2) * QUEUE_BYTES);
    expect_within_bound();
}
