/* A reply that has arrived takes precedence over the deadline of its request. The deadline passes
 * when the test polls the client with a time in the future. */
#include "base/clock.h"
#include "services/messenger/messenger_internal.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>

enum { CLIENT = 0, SERVER = 1, BOTH = 3, TIMEOUT_MS = 1000000, REQUESTS = 10, REPLY_BYTES = 3000 };

static struct world world;
static const uint8_t zeros[REPLY_BYTES];

static void begin_sockets(void) {
    world_begin(&world, 2, &(struct world_options){.is_encrypted = true});
}

static void begin_memory(void) {
    world_begin(&world, 2,
                &(struct world_options){.transport = HENGE_TRANSPORT_MEMORY, .has_loop = true});
}

static void end(void) {
    world_end(&world);
}

static void poll_at(uint32_t node, uint64_t ahead_ms) {
    uint64_t next_ns;
    const uint64_t now_ns = clock_monotonic_ns();
    cr_assert_eq(
        henge_messenger_poll(world.messengers[node], now_ns + ahead_ms * NS_PER_MS, &next_ns),
        HENGE_OK);
    if (world.has_loop) {
        cr_assert_eq(henge_runtime_poll(world.runtime, now_ns, &next_ns), HENGE_OK);
    }
}

/* Returns its id at the server, which has not replied yet. */
static uint64_t deliver_request(void) {
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = world_slot(&world, CLIENT, SERVER),
                                          .timeout_ms = TIMEOUT_MS};
    cr_assert_eq(henge_request(world.messengers[CLIENT], &message, NULL), HENGE_OK);
    return world_await(&world, SERVER, BOTH).id;
}

static void reply(uint64_t id) {
    cr_assert_eq(henge_reply(world.messengers[SERVER], id, zeros, REPLY_BYTES), HENGE_OK);
}

/* Polls only the server, until the client's host has this many replies. */
static void await_arrival(uint64_t received_before, uint64_t replies) {
    struct henge_messenger *client = world.messengers[CLIENT];
    const struct connection *connection = LIST_ITEM(client->live.next, struct connection, live);
    const uint64_t until_ns = clock_monotonic_ns() + 30 * NS_PER_S;
    while (connection->received_bytes + stream_unread_bytes(client->transport, connection->stream) <
           received_before + replies * (MESSENGER_HEADER_BYTES + REPLY_BYTES)) {
        cr_assert_lt(clock_monotonic_ns(), until_ns);
        poll_at(SERVER, 0);
    }
}

static uint64_t received_bytes(void) {
    return LIST_ITEM(world.messengers[CLIENT]->live.next, struct connection, live)->received_bytes;
}

/* The replies exceed the client's receive buffer. The first request gets none. */
static void check_replies_win(void) {
    uint64_t ids[REQUESTS];
    struct henge_message_event event;
    for (uint32_t i = 0; i < REQUESTS; i++) {
        ids[i] = deliver_request();
    }
    const uint64_t before = received_bytes();
    for (uint32_t i = 1; i < REQUESTS; i++) {
        reply(ids[i]);
    }
    await_arrival(before, REQUESTS - 1);
    for (int i = 0; i < 3; i++) { /* without taking events */
        poll_at(CLIENT, TIMEOUT_MS);
    }
    for (uint32_t i = 1; i < REQUESTS; i++) {
        event = world_await(&world, CLIENT, BOTH);
        cr_assert_eq(event.status, HENGE_OK, "%s", henge_status_text(event.status));
    }
    event = world_await(&world, CLIENT, BOTH);
    cr_assert_eq(event.status, HENGE_TIMEOUT);
    cr_assert(event.in_doubt);
    cr_assert_eq(henge_messenger_next(world.messengers[CLIENT], &event), HENGE_EMPTY);
}

Test(messenger, replies_in_the_socket_beat_the_deadline, .init = begin_sockets, .fini = end,
     .timeout = WORLD_CASE_S) {
    check_replies_win();
}

Test(messenger, replies_in_the_memory_transport_beat_the_deadline, .init = begin_memory,
     .fini = end, .timeout = WORLD_CASE_S) {
    check_replies_win();
}

/* The server keeps the connection full of replies to a request that does not exist. */
Test(messenger, a_flood_cannot_postpone_a_timeout, .init = begin_memory, .fini = end,
     .timeout = WORLD_CASE_S) {
    enum { TURNS_MAX = 20 };
    struct henge_message_event event;
    const uint64_t id = deliver_request();
    for (int turn = 0;; turn++) {
        cr_assert_lt(turn, TURNS_MAX);
        while (henge_reply(world.messengers[SERVER], id + 1, zeros, REPLY_BYTES) == HENGE_OK) {
        }
        poll_at(SERVER, 0);
        poll_at(CLIENT, TIMEOUT_MS);
        if (henge_messenger_next(world.messengers[CLIENT], &event) == HENGE_OK) {
            break;
        }
    }
    cr_assert_eq(event.status, HENGE_TIMEOUT);
}
