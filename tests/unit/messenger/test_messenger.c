/* Messages between members, over real sockets. */
#include "base/clock.h"
#include "tests/support/nodes.h"
#include "tests/support/tier.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { ALL = 3, ONE_WAY_MESSAGES = 20000, MIB = 1 << 20 };

static struct world world;

static void begin_two(void) {
    const struct world_options options = {.is_encrypted = true};
    world_begin(&world, 2, &options);
}

static void end(void) {
    world_end(&world);
}

static struct henge_message message_to(uint32_t node, const void *payload, size_t bytes) {
    return (struct henge_message){.size_bytes = sizeof(struct henge_message),
                                  .target = HENGE_TO_MEMBER,
                                  .slot = world_slot(&world, 0, node),
                                  .payload = payload,
                                  .payload_bytes = bytes,
                                  .timeout_ms = 30000};
}

/* Bytes that differ at every place and for every message. */
static uint8_t *payload_of(uint32_t message, size_t bytes) {
    uint8_t *payload = malloc(bytes + 1);
    cr_assert_not_null(payload);
    for (size_t i = 0; i < bytes; i++) {
        payload[i] = (uint8_t)(i * 31 + i / 251 + message);
    }
    return payload;
}

static void echo(size_t bytes) {
    int context;
    uint64_t id;
    uint8_t *payload = payload_of(1, bytes);
    struct henge_message message = message_to(1, payload, bytes);
    message.context = &context;
    cr_assert_eq(henge_request(world.messengers[0], &message, &id), HENGE_OK);
    const struct henge_message_event event = world_await(&world, 0, ALL);
    cr_assert_eq(event.type, HENGE_REQUEST_ENDED);
    cr_assert_eq(event.status, HENGE_OK, "%s", henge_status_text(event.status));
    cr_assert_eq(event.id, id);
    cr_assert_eq(event.context, &context);
    cr_assert_eq(event.slot, message.slot);
    cr_assert_eq(event.payload_bytes, bytes);
    cr_assert_eq((uintptr_t)event.payload % 8, 0);
    cr_assert(bytes == 0 || memcmp(event.payload, payload, bytes) == 0, "%zu bytes", bytes);
    free(payload);
}

ParameterizedTestParameters(messenger, a_request_is_answered) {
    static struct world_options all[] = {
        {.transport = HENGE_TRANSPORT_AUTO, .is_encrypted = true},
        {.transport = HENGE_TRANSPORT_AUTO, .is_encrypted = false},
        {.transport = HENGE_TRANSPORT_EPOLL, .is_encrypted = true},
        {.transport = HENGE_TRANSPORT_EPOLL, .is_encrypted = false},
        {.transport = HENGE_TRANSPORT_AUTO, .has_loop = true, .is_encrypted = true},
        {.transport = HENGE_TRANSPORT_EPOLL, .has_loop = true, .is_encrypted = true},
        {.transport = HENGE_TRANSPORT_MEMORY, .has_loop = true, .is_encrypted = true},
    };
    return cr_make_param_array(struct world_options, all, sizeof(all) / sizeof(all[0]));
}

ParameterizedTest(struct world_options *options, messenger, a_request_is_answered,
                  .timeout = WORLD_CASE_S) {
    static const size_t sizes[] = {0,      1,          7,       64,      1000,   65536,
                                   131000, 131000 + 8, 2 * MIB, 9 * MIB, 100000, 3};
    world_begin(&world, 2, options);
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        echo(sizes[i]);
    }
    world_end(&world);
}

/* Of every size up to some records, so that messages end anywhere in them. */
Test(messenger, messages_arrive_once_and_in_order, .init = begin_two, .fini = end,
     .timeout = WORLD_CASE_S, TIER_CI) {
    uint32_t sent = 0;
    uint32_t received = 0;
    while (received < ONE_WAY_MESSAGES) {
        const size_t bytes = sent % 97 == 0 ? 150000 + sent : sent % 700;
        uint8_t *payload = payload_of(sent, bytes);
        const struct henge_message message = message_to(1, payload, bytes);
        const enum henge_status status =
            sent < ONE_WAY_MESSAGES ? henge_send(world.messengers[0], &message) : HENGE_FULL;
        free(payload);
        sent += status == HENGE_OK;
        if (status == HENGE_OK) {
            continue;
        }
        cr_assert_eq(status, HENGE_FULL);
        const struct henge_message_event event = world_await(&world, 1, ALL);
        cr_assert_eq(event.type, HENGE_MESSAGE_RECEIVED);
        uint8_t *wanted = payload_of(received, event.payload_bytes);
        cr_assert_eq(event.payload_bytes, received % 97 == 0 ? 150000 + received : received % 700,
                     "message %u", received);
        cr_assert(event.payload_bytes == 0 ||
                      memcmp(event.payload, wanted, event.payload_bytes) == 0,
                  "message %u", received);
        free(wanted);
        received++;
    }
}

/* The time to connect begins with the message, and not with the last poll. */
Test(messenger, a_messenger_may_have_been_idle, .init = begin_two, .fini = end,
     .timeout = WORLD_CASE_S) {
    uint64_t next_ns;
    const struct henge_message message = message_to(1, "x", 1);
    cr_assert_eq(henge_messenger_poll(world.messengers[0], clock_monotonic_ns(), &next_ns),
                 HENGE_OK);
    nodes_sleep_ms(2500);
    cr_assert_eq(henge_send(world.messengers[0], &message), HENGE_OK);
    cr_assert_eq(world_await(&world, 1, ALL).type, HENGE_MESSAGE_RECEIVED);
}

Test(messenger, a_request_ends_at_its_deadline, .init = begin_two, .fini = end,
     .timeout = WORLD_CASE_S) {
    struct henge_message message = message_to(1, "x", 1);
    message.timeout_ms = 50;
    cr_assert_eq(henge_request(world.messengers[0], &message, NULL), HENGE_OK);
    /* The other side is there, but does not poll. */
    const struct henge_message_event event = world_await(&world, 0, 1);
    cr_assert_eq(event.type, HENGE_REQUEST_ENDED);
    cr_assert_eq(event.status, HENGE_TIMEOUT);
    cr_assert_not(event.in_doubt, "the connection was not open yet");
    echo(10);
    cr_assert_eq(henge_request(world.messengers[0], &message, NULL), HENGE_OK);
    cr_assert(world_await(&world, 0, 1).in_doubt, "it has left");
}

Test(messenger, each_request_ends_at_its_own_deadline, .init = begin_two, .fini = end,
     .timeout = WORLD_CASE_S) {
    static const uint32_t timeouts_ms[] = {600, 90000, 200, 800, 50};
    static const uint32_t order[] = {4, 2, 0, 3};
    uint64_t ids[5];
    struct henge_message message = message_to(1, "x", 1);
    for (int i = 0; i < 5; i++) {
        message.timeout_ms = timeouts_ms[i];
        cr_assert_eq(henge_request(world.messengers[0], &message, &ids[i]), HENGE_OK);
    }
    for (int i = 0; i < 4; i++) {
        const struct henge_message_event event = world_await(&world, 0, 1);
        cr_assert_eq(event.status, HENGE_TIMEOUT);
        cr_assert_eq(event.id, ids[order[i]], "event %d", i);
    }
    cr_assert_eq(henge_cancel(world.messengers[0], ids[1]), HENGE_OK);
}

Test(messenger, a_request_can_be_refused_and_cancelled, .init = begin_two, .fini = end,
     .timeout = WORLD_CASE_S) {
    uint64_t id;
    const struct henge_message message = message_to(1, "x", 1);
    cr_assert_eq(henge_request(world.messengers[0], &message, &id), HENGE_OK);
    cr_assert_eq(henge_cancel(world.messengers[0], id), HENGE_OK);
    cr_assert_eq(henge_cancel(world.messengers[0], id), HENGE_NOT_FOUND);
    cr_assert_eq(henge_request(world.messengers[0], &message, NULL), HENGE_OK);
    for (int request = 0; request < 2; request++) { /* the cancelled one arrives, too */
        const struct henge_message_event asked = world_await(&world, 1, ALL);
        cr_assert_eq(asked.type, HENGE_REQUEST_RECEIVED);
        cr_assert_eq(asked.slot, world_slot(&world, 1, 0));
        cr_assert_eq(henge_reject(world.messengers[1], asked.id), HENGE_OK);
    }
    const struct henge_message_event event = world_await(&world, 0, ALL);
    cr_assert_eq(event.status, HENGE_REFUSED);
    cr_assert_neq(event.id, id);
    cr_assert_not(event.in_doubt);
}

Test(messenger, a_member_without_messenger_refuses, .init = begin_two, .fini = end,
     .timeout = WORLD_CASE_S) {
    const struct henge_message message = message_to(1, "x", 1);
    henge_messenger_destroy(world.messengers[1]);
    world.messengers[1] = NULL;
    cr_assert_eq(henge_request(world.messengers[0], &message, NULL), HENGE_OK);
    const struct henge_message_event event = world_await(&world, 0, 1);
    cr_assert_eq(event.status, HENGE_REFUSED, "%s", henge_status_text(event.status));
    cr_assert_not(event.in_doubt);
}

Test(messenger, requests_to_a_member_that_dies_end_at_once, .init = begin_two, .fini = end,
     .timeout = WORLD_CASE_S) {
    const struct henge_message message = message_to(1, "x", 1);
    echo(10);
    cr_assert_eq(henge_request(world.messengers[0], &message, NULL), HENGE_OK);
    cr_assert_eq(world_await(&world, 1, ALL).type, HENGE_REQUEST_RECEIVED);
    const uint64_t begun_ns = clock_monotonic_ns();
    henge_messenger_destroy(world.messengers[1]);
    henge_reader_destroy(world.readers[1]);
    henge_node_destroy(world.nodes[1]);
    world.messengers[1] = NULL;
    world.nodes[1] = NULL;
    const struct henge_message_event event = world_await(&world, 0, 1);
    cr_assert_eq(event.status, HENGE_GONE);
    cr_assert(event.in_doubt);
    cr_assert_lt(clock_monotonic_ns() - begun_ns, 25 * NS_PER_S, "not at its deadline");
}

Test(messenger, a_forked_child_leaves_the_connections_alone, .init = begin_two, .fini = end,
     .timeout = WORLD_CASE_S) {
    uint64_t next_ns;
    int status = -1;
    struct henge_message_event event;
    uint8_t *payload = payload_of(2, MIB); /* so much leaves before the next poll */
    echo(10);
    const struct henge_message message = message_to(1, payload, MIB);
    const pid_t child = fork();
    if (child == 0) {
        const bool is_stopped =
            henge_send(world.messengers[0], &message) == HENGE_STOPPED &&
            henge_send(world.messengers[0], &message) == HENGE_STOPPED &&
            henge_messenger_next(world.messengers[0], &event) == HENGE_STOPPED &&
            henge_messenger_wait(world.messengers[0], 1000) == HENGE_STOPPED &&
            henge_messenger_poll(world.messengers[0], clock_monotonic_ns(), &next_ns) ==
                HENGE_STOPPED;
        henge_messenger_destroy(world.messengers[0]);
        henge_messenger_destroy(world.messengers[1]);
        _exit(is_stopped ? 0 : 1);
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(status, 0);
    free(payload);
    echo(1000);
}

/* In the middle of a large message. */
static void stop_early(bool has_loop) {
    const struct world_options options = {.has_loop = has_loop, .is_encrypted = true};
    uint64_t next_ns;
    uint8_t *payload = payload_of(0, 3 * MIB);
    world_begin(&world, 2, &options);
    echo(10);
    const struct henge_message message = message_to(1, payload, 3 * MIB);
    cr_assert_eq(henge_send(world.messengers[0], &message), HENGE_OK);
    cr_assert_eq(henge_messenger_poll(world.messengers[0], clock_monotonic_ns(), &next_ns),
                 HENGE_OK);
    henge_runtime_stop(world.runtime);
    free(payload);
    world_end(&world);
}

Test(messenger, a_messenger_may_end_after_its_runtime_has_stopped, .timeout = WORLD_CASE_S) {
    stop_early(false);
    stop_early(true);
}

/* A reader that does not keep up costs its senders a bounded queue, and loses nothing. */
Test(messenger, a_full_queue_is_told_and_empties, .init = begin_two, .fini = end,
     .timeout = WORLD_CASE_S) {
    uint64_t next_ns;
    uint32_t sent = 0;
    uint8_t *payload = payload_of(0, 100000);
    const struct henge_message message = message_to(1, payload, 100000);
    enum henge_status status = HENGE_OK;
    while (status == HENGE_OK) {
        status = henge_send(world.messengers[0], &message);
        sent += status == HENGE_OK;
        cr_assert_lt(sent, 10000);
        cr_assert_eq(henge_messenger_poll(world.messengers[0], clock_monotonic_ns(), &next_ns),
                     HENGE_OK);
    }
    cr_assert_eq(status, HENGE_FULL);
    for (uint32_t received = 0; received < sent; received++) {
        const struct henge_message_event event = world_await(&world, 1, ALL);
        cr_assert_eq(event.payload_bytes, 100000);
    }
    cr_assert_eq(henge_send(world.messengers[0], &message), HENGE_OK);
    free(payload);
}

static uint64_t memory_held(void) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    cr_assert_eq(henge_stats_get(world.nodes[0], &stats), HENGE_OK);
    return stats.memory_bytes[HENGE_MEMORY_NET];
}

/* The same messenger sends to both. */
Test(messenger, a_member_that_takes_nothing_holds_up_no_other, .timeout = WORLD_CASE_S) {
    enum { ASLEEP = 1, AWAKE = 2, WITHOUT_ASLEEP = 5, REQUESTS = 200, BYTES = 100000 };
    const struct world_options options = {0};
    uint64_t next_ns;
    uint32_t sent = 0;
    uint8_t *payload = payload_of(0, BYTES);
    world_begin(&world, 3, &options);
    const struct henge_message message = message_to(ASLEEP, payload, BYTES);
    const uint64_t before = memory_held();
    while (henge_send(world.messengers[0], &message) == HENGE_OK) {
        sent++;
        cr_assert_eq(henge_messenger_poll(world.messengers[0], clock_monotonic_ns(), &next_ns),
                     HENGE_OK);
    }
    for (int i = 0; i < REQUESTS; i++) {
        const struct henge_message request = message_to(AWAKE, payload, BYTES);
        cr_assert_eq(henge_request(world.messengers[0], &request, NULL), HENGE_OK);
        cr_assert_eq(world_await(&world, 0, WITHOUT_ASLEEP).status, HENGE_OK);
        cr_assert_eq(henge_send(world.messengers[0], &message), HENGE_FULL);
    }
    /* queue_bytes_max in blocks that are not quite full, and the connections. */
    cr_assert_lt(memory_held(), before + 8 * MIB);
    for (uint32_t received = 0; received < sent; received++) {
        cr_assert_eq(world_await(&world, ASLEEP, ALL).payload_bytes, BYTES);
    }
    free(payload);
    world_end(&world);
}

/* It takes no events, so it never hears that there is room for the members that have died. */
Test(messenger, a_program_that_only_sends_keeps_one_queue, .timeout = WORLD_CASE_S) {
    const struct world_options options = {0};
    const uint64_t until_ns = clock_monotonic_ns() + 60 * NS_PER_S;
    uint64_t next_ns;
    uint8_t *payload = payload_of(0, MIB);
    world_begin(&world, 4, &options);
    const uint64_t before = memory_held();
    for (uint32_t i = 1; i < 4; i++) {
        const struct henge_message message = message_to(i, payload, MIB);
        while (henge_send(world.messengers[0], &message) == HENGE_OK) {
        }
    }
    for (uint32_t i = 1; i < 4; i++) {
        henge_messenger_destroy(world.messengers[i]);
        henge_reader_destroy(world.readers[i]);
        henge_node_destroy(world.nodes[i]);
        world.messengers[i] = NULL;
        world.nodes[i] = NULL;
    }
    while (memory_held() > before + 6 * MIB) {
        cr_assert_lt(clock_monotonic_ns(), until_ns);
        cr_assert_eq(henge_messenger_poll(world.messengers[0], clock_monotonic_ns(), &next_ns),
                     HENGE_OK);
    }
    free(payload);
    world_end(&world);
}

Test(messenger, room_is_told, .init = begin_two, .fini = end, .timeout = WORLD_CASE_S) {
    uint8_t *payload = payload_of(0, MIB);
    const struct henge_message message = message_to(1, payload, MIB);
    while (henge_send(world.messengers[0], &message) == HENGE_OK) {
    }
    const struct henge_message_event event = world_await(&world, 0, ALL);
    cr_assert_eq(event.type, HENGE_MESSAGE_WRITABLE);
    cr_assert_eq(event.slot, message.slot);
    cr_assert_eq(henge_send(world.messengers[0], &message), HENGE_OK);
    free(payload);
}

/* A program may send on without taking its events. */
Test(messenger, room_is_told_once, .init = begin_two, .fini = end, .timeout = WORLD_CASE_S) {
    uint64_t next_ns;
    uint32_t times_full = 0;
    struct henge_message_event event;
    uint8_t *payload = payload_of(0, MIB);
    const struct henge_message message = message_to(1, payload, MIB);
    while (times_full < 3) {
        times_full += henge_send(world.messengers[0], &message) == HENGE_FULL;
        while (henge_send(world.messengers[0], &message) == HENGE_FULL) {
            cr_assert_eq(henge_messenger_poll(world.messengers[0], clock_monotonic_ns(), &next_ns),
                         HENGE_OK);
            cr_assert_eq(henge_messenger_poll(world.messengers[1], clock_monotonic_ns(), &next_ns),
                         HENGE_OK);
            while (henge_messenger_next(world.messengers[1], &event) == HENGE_OK) {
            }
        }
    }
    cr_assert_eq(henge_messenger_next(world.messengers[0], &event), HENGE_OK);
    cr_assert_eq(event.type, HENGE_MESSAGE_WRITABLE);
    cr_assert_eq(henge_messenger_next(world.messengers[0], &event), HENGE_EMPTY);
    free(payload);
}

Test(messenger, wrong_messages_are_refused, .init = begin_two, .fini = end,
     .timeout = WORLD_CASE_S) {
    struct henge_message message = message_to(1, "x", 1);
    message.slot = 60000;
    cr_assert_eq(henge_send(world.messengers[0], &message), HENGE_NOT_FOUND);
    message = message_to(1, "x", 1);
    message.generation = 1;
    cr_assert_eq(henge_send(world.messengers[0], &message), HENGE_NOT_FOUND);
    message = message_to(1, "x", (size_t)65 * MIB);
    cr_assert_eq(henge_send(world.messengers[0], &message), HENGE_INVALID);
    message = message_to(1, NULL, 1);
    cr_assert_eq(henge_send(world.messengers[0], &message), HENGE_INVALID);
    message = (struct henge_message){.size_bytes = sizeof(message), .owner = 8};
    cr_assert_eq(henge_send(world.messengers[0], &message), HENGE_INVALID);
    message.size_bytes = 0;
    cr_assert_eq(henge_send(world.messengers[0], &message), HENGE_INVALID);
    cr_assert_eq(henge_reply(world.messengers[0], 77, NULL, 0), HENGE_NOT_FOUND);
    cr_assert_eq(henge_reply(world.messengers[0], 77, NULL, 1), HENGE_INVALID);
    cr_assert_eq(henge_cancel(world.messengers[0], 77), HENGE_NOT_FOUND);
}

Test(messenger, an_idle_member_gets_the_first_requests_before_their_sender_polls, .init = begin_two,
     .fini = end, .timeout = WORLD_CASE_S) {
    const struct henge_message message = message_to(1, "early", 5);
    echo(1); /* opens the connection */
    for (int i = 0; i < 32; i++) {
        cr_assert_eq(henge_request(world.messengers[0], &message, NULL), HENGE_OK);
    }
    for (int i = 0; i < 32; i++) {
        cr_assert_eq(world_await(&world, 1, 1u << 1).type, HENGE_REQUEST_RECEIVED);
    }
}

static void messenger_replace(uint32_t node, uint64_t service) {
    const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                    .service = service};
    henge_messenger_destroy(world.messengers[node]);
    cr_assert_eq(henge_messenger_create(world.nodes[node], &options, &world.messengers[node]),
                 HENGE_OK);
}

Test(messenger, only_those_of_one_service_talk_to_each_other, .init = begin_two, .fini = end,
     .timeout = WORLD_CASE_S) {
    const struct henge_message message = message_to(1, "x", 1);
    struct henge_messenger *other;
    messenger_replace(0, 7);
    cr_assert_eq(henge_request(world.messengers[0], &message, NULL), HENGE_OK);
    cr_assert_eq(world_await(&world, 0, ALL).status, HENGE_REFUSED);
    messenger_replace(1, 7);
    cr_assert_eq(henge_messenger_create(world.nodes[1], NULL, &other), HENGE_OK);
    for (int i = 0; i < 3; i++) { /* no connection goes to the other one */
        messenger_replace(0, 7);
        echo(8);
    }
    henge_messenger_destroy(other);
}
