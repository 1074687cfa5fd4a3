/* A message reaches a member that does not own its key, because the sender had another ring. */
#include "base/clock.h"
#include "services/messenger/messenger_internal.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>

enum { NODES = 3, ALL = 7 };

static struct world world;

static void begin(void) {
    const struct world_options options = {.is_encrypted = true};
    world_begin(&world, NODES, &options);
}

static void end(void) {
    world_end(&world);
}

/* A hash that `node` owns in the ring of all three. */
static uint64_t hash_of(uint32_t node) {
    const struct henge_view *view;
    const uint32_t slot = world_slot(&world, 0, node);
    uint64_t hash = 0;
    henge_reader_begin(world.readers[0], &view);
    while (henge_ring_owner_hash(henge_view_ring(view, HENGE_RING_CURRENT), hash) != slot) {
        hash += UINT64_MAX / 1000;
    }
    henge_reader_end(world.readers[0]);
    return hash;
}

/* Sends a request for the hash to the wrong member, as a sender with an old ring does. */
static void misdirect(uint64_t hash, uint32_t to, uint8_t flags) {
    struct henge_messenger *messenger = world.messengers[0];
    struct request *request = request_begin(messenger, UINT64_MAX - 1, NULL);
    const struct henge_message hello = {
        .size_bytes = sizeof(hello), .target = HENGE_TO_MEMBER, .slot = world_slot(&world, 0, to)};
    const struct messenger_header head = {.kind = MESSAGE_PLAIN,
                                          .flags = flags,
                                          .owners = 1,
                                          .hash = hash,
                                          .number = (uint32_t)request->id,
                                          .payload_bytes = 5};
    cr_assert_eq(henge_send(messenger, &hello), HENGE_OK); /* connects */
    struct connection *connection =
        connection_find(messenger, *map_find(&messenger->by_member, hello.slot));
    cr_assert_eq(outbox_add(messenger, connection, &head, NULL, "where"), HENGE_OK);
    request_attach(messenger, request, connection, QUEUE_MAIN, message_bytes(&head));
}

Test(messenger, a_returned_request_goes_to_the_owner, .init = begin, .fini = end,
     .timeout = WORLD_CASE_S) {
    misdirect(hash_of(2), 1, 0);
    const struct henge_message_event event = world_await(&world, 0, ALL);
    cr_assert_eq(event.status, HENGE_OK, "%s", henge_status_text(event.status));
    cr_assert_eq(event.slot, world_slot(&world, 0, 2));
    cr_assert_eq(event.payload_bytes, 5);
    cr_assert_arr_eq(event.payload, "where", 5);
    cr_assert_eq(world.served[1], 0);
    cr_assert_eq(world.served[2], 1);
}

Test(messenger, a_request_is_returned_once_only, .init = begin, .fini = end,
     .timeout = WORLD_CASE_S) {
    misdirect(hash_of(2), 1, MESSAGE_IS_LAST_TRY);
    const struct henge_message_event event = world_await(&world, 0, ALL);
    cr_assert_eq(event.status, HENGE_STALE, "%s", henge_status_text(event.status));
    cr_assert_not(event.in_doubt);
    cr_assert_eq(world.served[1] + world.served[2], 0);
}

static void begin_small_queues(void) {
    const struct world_options options = {
        .transport = HENGE_TRANSPORT_MEMORY, .has_loop = true, .messenger.queue_bytes_max = 16384};
    world_begin(&world, NODES, &options);
}

static void poll_first(int nodes) {
    uint64_t next_ns;
    for (int i = 0; i < nodes; i++) {
        cr_assert_eq(henge_messenger_poll(world.messengers[i], clock_monotonic_ns(), &next_ns),
                     HENGE_OK);
    }
    cr_assert_eq(henge_runtime_poll(world.runtime, clock_monotonic_ns(), &next_ns), HENGE_OK);
}

/* Node 1 returns one-way messages for node 2, whose application is stalled. */
Test(messenger, returned_messages_wait_for_a_full_queue, .init = begin_small_queues, .fini = end,
     .timeout = WORLD_CASE_S) {
    enum { MESSAGES = 100 };
    static const uint8_t payload[1000];
    struct henge_messenger *sender = world.messengers[0];
    const struct henge_message routed = {.size_bytes = sizeof(routed), .hash = hash_of(1)};
    const struct messenger_header head = {
        .kind = MESSAGE_PLAIN, .owners = 1, .hash = hash_of(2), .payload_bytes = sizeof(payload)};
    const uint32_t old_owner = world_slot(&world, 0, 1);
    cr_assert_eq(henge_send(sender, &routed), HENGE_OK);
    struct connection *connection =
        connection_find(sender, *map_find(&sender->by_member, old_owner));
    for (int i = 0; i < MESSAGES; i++) {
        cr_assert_eq(outbox_add(sender, connection, &head, NULL, payload), HENGE_OK);
    }
    const uint64_t until_ns = clock_monotonic_ns() + 30 * NS_PER_S;
    while (connection_has_unsent(connection)) {
        struct henge_message_event event;
        cr_assert_lt(clock_monotonic_ns(), until_ns);
        poll_first(2);
        while (henge_messenger_next(world.messengers[1], &event) == HENGE_OK) {
        }
    }

    /* Requests to the old owner still work. This one's reply follows the last returned message. */
    cr_assert_eq(henge_request(sender, &routed, NULL), HENGE_OK);
    struct henge_message_event event = world_await(&world, 0, 3);
    cr_assert(event.type == HENGE_REQUEST_ENDED && event.status == HENGE_OK);
    cr_assert_eq(henge_send(sender, &routed), HENGE_FULL);

    uint32_t received = 0;
    bool has_room = false;
    while (received < MESSAGES || !has_room) {
        cr_assert_lt(clock_monotonic_ns(), until_ns, "%u messages have arrived", received);
        poll_first(NODES);
        for (int i = 0; i < NODES; i++) {
            while (henge_messenger_next(world.messengers[i], &event) == HENGE_OK) {
                received += i == 2;
                has_room |= event.type == HENGE_MESSAGE_WRITABLE && event.slot == old_owner;
            }
        }
    }
    cr_assert_eq(henge_send(sender, &routed), HENGE_OK);
}

Test(messenger, each_owner_can_be_asked, .init = begin, .fini = end, .timeout = WORLD_CASE_S) {
    const uint64_t hash = hash_of(1);
    uint32_t slots[NODES];
    for (uint32_t owner = 0; owner < NODES; owner++) {
        const struct henge_message message = {.size_bytes = sizeof(message),
                                              .hash = hash,
                                              .owner = owner,
                                              .owners = NODES,
                                              .timeout_ms = 30000};
        cr_assert_eq(henge_request(world.messengers[0], &message, NULL), HENGE_OK);
        struct henge_message_event event = world_await(&world, 0, ALL);
        while (event.type == HENGE_REQUEST_RECEIVED) { /* it is an owner itself */
            world_serve(&world, 0, &event);
            event = world_await(&world, 0, ALL);
        }
        cr_assert_eq(event.status, HENGE_OK, "%s", henge_status_text(event.status));
        slots[owner] = event.slot;
    }
    cr_assert_eq(slots[0], world_slot(&world, 0, 1));
    cr_assert_neq(slots[1], slots[0]);
    cr_assert_neq(slots[2], slots[0]);
    cr_assert_neq(slots[2], slots[1]);
}
