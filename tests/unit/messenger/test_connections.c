/* Connections over real sockets: bursts, late polling, wake-ups, idleness and silent drops. The
 * oracle in tests/oracle/messenger covers what does not need a kernel. */
#include "base/clock.h"
#include "core/runtime/runtime_internal.h"
#include "services/messenger/messenger_internal.h"
#include "io/transport/proactor.h"
#include "tests/support/nodes.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

enum { CLIENT = 0, SERVER = 1, BOTH = 3, PATIENT_MS = 100000 };

static struct world world;

static void begin(void) {
    const struct world_options options = {.is_encrypted = true};
    world_begin(&world, 2, &options);
}

static void end(void) {
    world_end(&world);
}

static struct henge_message message_of(const void *payload, size_t bytes) {
    return (struct henge_message){.size_bytes = sizeof(struct henge_message),
                                  .target = HENGE_TO_MEMBER,
                                  .slot = world_slot(&world, CLIENT, SERVER),
                                  .timeout_ms = PATIENT_MS,
                                  .payload = payload,
                                  .payload_bytes = bytes};
}

static uint64_t request(struct henge_messenger *messenger, const char *text) {
    const struct henge_message message = message_of(text, strlen(text) + 1);
    uint64_t id;
    cr_assert_eq(henge_request(messenger, &message, &id), HENGE_OK);
    return id;
}

static void expect_reply(const char *text) {
    const struct henge_message_event event = world_await(&world, CLIENT, BOTH);
    cr_assert_eq(event.status, HENGE_OK, "%s", henge_status_text(event.status));
    cr_assert_str_eq(event.payload, text);
}

static void echo(void) {
    request(world.messengers[CLIENT], "echo");
    expect_reply("echo");
}

static uint64_t poll_at(struct henge_messenger *messenger, uint64_t now_ns) {
    uint64_t next_ns;
    cr_assert_eq(henge_messenger_poll(messenger, now_ns, &next_ns), HENGE_OK);
    return next_ns;
}

static struct henge_messenger *client_create(void) {
    const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                    .is_client = true};
    struct henge_messenger *client;
    cr_assert_eq(henge_messenger_create(world.nodes[CLIENT], &options, &client), HENGE_OK);
    return client;
}

/* Polls the client until this many connections wait for the server. */
static void await_pending(struct henge_messenger *client, uint32_t count) {
    const uint64_t until_ns = clock_monotonic_ns() + 60 * NS_PER_S;
    const struct inbox *inbox = world.messengers[SERVER]->inbox;
    while (inbox->pending_count < count || inbox->pending == NULL) {
        cr_assert_lt(clock_monotonic_ns(), until_ns, "connection %u is not pending", count);
        henge_messenger_wait(client, 1);
    }
}

Test(messenger, a_full_messenger_is_passed_over, .init = begin, .fini = end,
     .timeout = WORLD_CASE_S) {
    enum { CLIENTS = 4 };
    const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                    .connections_max = 1};
    struct henge_messenger *small, *clients[CLIENTS];
    struct henge_message_event event;
    cr_assert_eq(henge_messenger_create(world.nodes[SERVER], &options, &small), HENGE_OK);
    struct henge_messenger *servers[] = {world.messengers[SERVER], small};
    const uint64_t until_ns = clock_monotonic_ns() + 60 * NS_PER_S;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        clients[i] = client_create();
        request(clients[i], "hello");
        for (uint32_t turn = 0; henge_messenger_next(clients[i], &event) != HENGE_OK; turn++) {
            struct henge_messenger *server = servers[turn % 2];
            cr_assert_lt(clock_monotonic_ns(), until_ns);
            henge_messenger_wait(clients[i], 1);
            poll_at(server, clock_monotonic_ns());
            if (henge_messenger_next(server, &event) == HENGE_OK) {
                cr_assert_eq(henge_reply(server, event.id, NULL, 0), HENGE_OK);
            }
        }
        cr_expect_eq(event.status, HENGE_OK, "client %u: %s", i, henge_status_text(event.status));
    }
    for (uint32_t i = 0; i < CLIENTS; i++) {
        henge_messenger_destroy(clients[i]);
    }
    henge_messenger_destroy(small);
}

Test(messenger, a_burst_of_connections_waits_for_a_busy_server, .init = begin, .fini = end,
     .timeout = WORLD_CASE_S) {
    enum { CLIENTS = 40 };
    struct henge_messenger *clients[CLIENTS], *first = world.messengers[CLIENT];
    for (uint32_t i = 0; i < CLIENTS; i++) {
        clients[i] = client_create();
        request(clients[i], "burst");
        await_pending(clients[i], i + 1);
    }
    for (uint32_t i = 0; i < CLIENTS; i++) {
        world.messengers[CLIENT] = clients[i];
        expect_reply("burst");
        henge_messenger_destroy(clients[i]);
    }
    world.messengers[CLIENT] = first;
}

/* Each step of the handshake is later than the 2 s that the server's I/O thread allows. As in older
 * versions, the server's kernel does not hold the connection back until the greeting. */
Test(messenger, applications_that_always_poll_late_still_connect, .init = begin, .fini = end,
     .timeout = WORLD_CASE_S) {
    const struct henge_message message = message_of("late", 5);
    struct henge_message_event event;
    const int listener =
        world.runtime->transport->endpoints[world.nodes[SERVER]->endpoint].listener;
    const int off = 0;
    cr_assert_eq(setsockopt(listener, IPPROTO_TCP, TCP_DEFER_ACCEPT, &off, sizeof(off)), 0);
    cr_assert_eq(henge_send(world.messengers[CLIENT], &message), HENGE_OK);
    for (int polls = 0; henge_messenger_next(world.messengers[SERVER], &event) != HENGE_OK;
         polls++) {
        cr_assert_lt(polls, 20);
        nodes_sleep_ms(2200);
        poll_at(world.messengers[CLIENT], clock_monotonic_ns());
        nodes_sleep_ms(20);
        poll_at(world.messengers[SERVER], clock_monotonic_ns());
    }
    cr_assert_str_eq(event.payload, "late");
}

/* An allocator that makes a second client connect in the middle of the server's poll. */
static struct {
    struct memory memory;
    struct henge_allocator original;
    struct henge_messenger *client;
} race;

static void *connect_and_alloc(void *context, size_t bytes, size_t alignment,
                               enum henge_memory_tag tag) {
    race.memory.allocator = race.original;
    await_pending(race.client, 2);
    nodes_sleep_ms(20); /* The I/O thread signals the descriptor after it has pushed. */
    return race.original.alloc(context, bytes, alignment, tag);
}

Test(messenger, a_connection_that_arrives_during_a_poll_is_not_slept_over, .init = begin,
     .fini = end, .timeout = WORLD_CASE_S) {
    struct henge_messenger *server = world.messengers[SERVER];
    struct pollfd descriptor = {.fd = henge_messenger_fd(server), .events = POLLIN};
    struct memory *memory = server->memory;
    request(world.messengers[CLIENT], "first");
    await_pending(world.messengers[CLIENT], 1);
    race.client = client_create();
    request(race.client, "second");
    memory_init(&race.memory, NULL);
    race.original = race.memory.allocator;
    race.memory.allocator.alloc = connect_and_alloc;
    server->memory = &race.memory;
    const uint64_t now_ns = clock_monotonic_ns();
    const uint64_t next_ns = poll_at(server, now_ns);
    server->memory = memory;
    memory->held_bytes[HENGE_MEMORY_NET] += race.memory.held_bytes[HENGE_MEMORY_NET];
    cr_assert(server->live_count == 2 || next_ns == now_ns || poll(&descriptor, 1, 0) == 1);
    henge_messenger_destroy(race.client);
}

/* The client's clock runs fast. It takes no events after the first reply. */
Test(messenger, an_idle_connection_closes_only_when_its_messages_are_taken, .init = begin,
     .fini = end, .timeout = WORLD_CASE_S) {
    struct henge_messenger *client = world.messengers[CLIENT], *server = world.messengers[SERVER];
    const struct henge_message message = message_of("unread", 7);
    struct henge_message_event event;
    uint64_t now_ns = clock_monotonic_ns();
    echo();
    cr_assert_eq(henge_messenger_next(client, &event), HENGE_EMPTY);
    cr_assert_eq(henge_send(client, &message), HENGE_OK);
    for (int second = 0; second < 100; second++) {
        poll_at(client, now_ns += NS_PER_S);
        henge_messenger_wait(server, 1);
    }
    cr_assert_eq(client->live_count, 1);
    cr_assert_str_eq(world_await(&world, SERVER, 1 << SERVER).payload, "unread");
    for (int second = 0; client->live_count + server->live_count > 0; second++) {
        cr_assert_lt(second, 30000);
        poll_at(client, now_ns += NS_PER_S);
        henge_messenger_wait(server, 1);
        cr_assert_eq(henge_messenger_next(server, &event), HENGE_EMPTY);
    }
    echo();
}

/* Both sockets of the only connection discard every packet from now on, like a firewall. */
static void drop_connection(void) {
    struct sock_filter drop_all = BPF_STMT(BPF_RET | BPF_K, 0);
    const struct sock_fprog filter = {.len = 1, .filter = &drop_all};
    for (uint32_t side = CLIENT; side <= SERVER; side++) {
        const struct henge_messenger *messenger = world.messengers[side];
        cr_assert_eq(messenger->live_count, 1);
        const struct connection *connection =
            LIST_ITEM(messenger->live.next, struct connection, live);
        const int descriptor =
            proactor_stream_find(messenger->transport, connection->stream)->descriptor;
        if (setsockopt(descriptor, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) != 0) {
            cr_skip_test("needs CAP_NET_ADMIN"); /* on some kernels */
        }
    }
}

/* Polls only the client, sleeping in between, until it has an event or the time is up. */
static bool client_waits(unsigned ms, struct henge_message_event *event_out) {
    const uint64_t until_ns = clock_monotonic_ns() + ms * NS_PER_MS;
    while (clock_monotonic_ns() < until_ns) {
        henge_messenger_wait(world.messengers[CLIENT], 100);
        if (henge_messenger_next(world.messengers[CLIENT], event_out) == HENGE_OK) {
            return true;
        }
    }
    return false;
}

static void expect_connection_lost(void) {
    struct henge_message_event event;
    cr_assert(client_waits(60000, &event));
    cr_assert_eq(event.status, HENGE_GONE);
    cr_assert(event.in_doubt);
}

/* The server has a second messenger, which must not get the new connection. */
Test(messenger, a_dropped_connection_is_replaced_without_reordering, .init = begin, .fini = end,
     .timeout = WORLD_CASE_S) {
    const struct henge_message stale = message_of("stale", 6);
    struct henge_messenger *sibling;
    echo();
    cr_assert_eq(henge_messenger_create(world.nodes[SERVER], NULL, &sibling), HENGE_OK);
    cr_assert_eq(henge_send(world.messengers[CLIENT], &stale), HENGE_OK);
    poll_at(world.messengers[CLIENT], clock_monotonic_ns());
    drop_connection();
    request(world.messengers[CLIENT], "dropped");
    expect_connection_lost();
    request(world.messengers[CLIENT], "fresh");
    await_pending(world.messengers[CLIENT], 1);
    poll_at(world.messengers[SERVER], clock_monotonic_ns());
    const struct henge_message_event event = world_await(&world, SERVER, BOTH);
    cr_assert_str_eq(event.payload, "fresh");
    world_serve(&world, SERVER, &event);
    expect_reply("fresh");
    henge_messenger_destroy(sibling);
}

/* The client has nothing left to send, so only keepalives can notice. */
Test(messenger, a_connection_dropped_while_awaiting_a_reply_is_noticed, .init = begin, .fini = end,
     .timeout = WORLD_CASE_S) {
    struct henge_message_event event;
    request(world.messengers[CLIENT], "held");
    cr_assert_eq(world_await(&world, SERVER, BOTH).type, HENGE_REQUEST_RECEIVED);
    cr_assert_not(client_waits(300, &event)); /* until the delayed acknowledgment */
    drop_connection();
    expect_connection_lost();
    echo();
}

/* The stall is longer than it takes to notice a dropped connection. */
Test(messenger, backpressure_keeps_a_connection_open_until_it_is_dropped, .init = begin,
     .fini = end, .timeout = WORLD_CASE_S) {
    static const uint8_t payload[32 << 20];
    const struct henge_message message = message_of(payload, sizeof(payload));
    struct henge_message_event event = {};
    echo();
    cr_assert_eq(henge_request(world.messengers[CLIENT], &message, NULL), HENGE_OK);
    cr_assert_not(client_waits(8000, &event), "%s", henge_status_text(event.status));
    drop_connection();
    expect_connection_lost();
}

Test(messenger, a_late_reply_cannot_complete_a_request_after_the_numbers_wrap, .init = begin,
     .fini = end, .timeout = WORLD_CASE_S) {
    struct henge_messenger *client = world.messengers[CLIENT];
    const uint64_t old_id = request(client, "old");
    const uint64_t held_id = world_await(&world, SERVER, BOTH).id;
    cr_assert_eq(henge_cancel(client, old_id), HENGE_OK);
    client->last_id = old_id + UINT32_MAX;
    cr_assert_eq(request(client, "new"), old_id + (UINT64_C(1) << 32));
    cr_assert_eq(henge_cancel(client, old_id), HENGE_NOT_FOUND);
    const struct henge_message_event event = world_await(&world, SERVER, BOTH);
    (void)!henge_reply(world.messengers[SERVER], held_id, "old", 4);
    cr_assert_eq(henge_reply(world.messengers[SERVER], event.id, "new", 4), HENGE_OK);
    expect_reply("new");
}

Test(messenger, a_connection_that_is_owed_no_reply_survives_the_wrap, .init = begin, .fini = end,
     .timeout = WORLD_CASE_S) {
    struct henge_messenger *client = world.messengers[CLIENT];
    cr_assert_eq(henge_cancel(client, request(client, "answered late")), HENGE_OK);
    echo();
    client->last_id = UINT32_MAX - 1;
    for (int i = 0; i < 4; i++) {
        echo();
    }
    cr_assert_eq(world.messengers[SERVER]->last_serial, 1);
}
