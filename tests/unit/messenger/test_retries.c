/* Requests with `retries`. */
#include "base/clock.h"
#include "services/messenger/messenger_internal.h"
#include "tests/support/nodes.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>

enum { NODES = 3, ALL = 7, PATIENT_MS = 30000, QUEUE_BYTES = 4096 };

static struct world world;

static void begin(void) {
    const struct world_options options = {.is_storage = true,
                                          .messenger.queue_bytes_max = QUEUE_BYTES};
    world_begin(&world, NODES, &options);
}

static void end(void) {
    world_end(&world);
}

TestSuite(messenger_retries, .init = begin, .fini = end, .timeout = WORLD_CASE_S);

static struct henge_message to_member(uint32_t node) {
    return (struct henge_message){.size_bytes = sizeof(struct henge_message),
                                  .target = HENGE_TO_MEMBER,
                                  .slot = world_slot(&world, 0, node),
                                  .timeout_ms = PATIENT_MS,
                                  .retries = true};
}

static struct henge_message to_owners(uint32_t first, uint32_t second) {
    return (struct henge_message){.size_bytes = sizeof(struct henge_message),
                                  .target = HENGE_TO_LIVE_OWNER,
                                  .hash = world_hash_of(&world, first, second),
                                  .owners = 2,
                                  .timeout_ms = PATIENT_MS,
                                  .retries = true};
}

static uint64_t request(struct henge_message message) {
    uint64_t id = 0;
    cr_assert_eq(henge_request(world.messengers[0], &message, &id), HENGE_OK);
    return id;
}

static struct henge_message_event receive(uint32_t node) {
    const struct henge_message_event event = world_await(&world, node, 1 | 1u << node);
    cr_assert_eq(event.type, HENGE_REQUEST_RECEIVED);
    return event;
}

static void reject(uint32_t node) {
    uint64_t next_ns;
    cr_assert_eq(henge_reject(world.messengers[node], receive(node).id), HENGE_OK);
    cr_assert_eq(henge_messenger_flush(world.messengers[node], clock_monotonic_ns(), &next_ns),
                 HENGE_OK);
}

Test(messenger_retries, a_rejected_request_is_resent_whole_even_to_the_node_itself) {
    static const size_t sizes[] = {0, RETRY_SMALL_BYTES - 1, RETRY_SMALL_BYTES,
                                   (size_t)3 * BLOCK_BYTES};
    static uint8_t payload[3 * BLOCK_BYTES];
    for (uint32_t i = 0; i < 8; i++) {
        const uint32_t node = i % 2;
        struct henge_message message = to_member(node);
        uint64_t id;
        message.payload = memset(payload, 'p', sizeof(payload));
        message.payload_bytes = sizes[i / 2];
        cr_assert_eq(henge_request_with_header(world.messengers[0], &message, "h", 1, &id),
                     HENGE_OK);
        memset(payload, 0, sizeof(payload));
        reject(node);
        reject(node);
        struct henge_message_event event = receive(node);
        const uint8_t *received = event.payload;
        cr_assert_eq(event.payload_bytes, 1 + message.payload_bytes);
        cr_expect_eq(received[0], 'h');
        cr_expect_arr_eq(received + 1, memset(payload, 'p', sizeof(payload)),
                         message.payload_bytes);
        world_serve(&world, node, &event);
        event = world_await(&world, 0, ALL);
        cr_expect(event.type == HENGE_REQUEST_ENDED && event.status == HENGE_OK && event.id == id);
    }
}

Test(messenger_retries, a_rejection_moves_on_to_the_next_live_owner_and_back) {
    request(to_owners(1, 2));
    reject(1);
    reject(2);
    reject(1);
    const struct henge_message_event event = world_await(&world, 0, ALL);
    cr_expect(event.status == HENGE_OK && event.slot == world_slot(&world, 0, 2));
    cr_expect(world.served[1] == 0 && world.served[2] == 1);
}

Test(messenger_retries, a_request_in_doubt_is_not_repeated) {
    request(to_owners(1, 2));
    receive(1);
    world_crash(&world, 1);
    const struct henge_message_event event = world_await(&world, 0, ALL);
    cr_expect(event.status == HENGE_GONE && event.in_doubt);
    cr_expect_eq(world.served[2], 0);
}

Test(messenger_retries, a_refused_connection_is_retried) {
    henge_messenger_destroy(world.messengers[1]);
    world.messengers[1] = NULL;
    request(to_member(1));
    request(to_owners(1, 2));
    cr_expect_eq(world_await(&world, 0, ALL).slot, world_slot(&world, 0, 2));
    cr_assert_eq(henge_messenger_create(world.nodes[1], NULL, &world.messengers[1]), HENGE_OK);
    cr_expect_eq(world_await(&world, 0, ALL).status, HENGE_OK);
    cr_expect(world.served[1] == 1 && world.served[2] == 1);
}

Test(messenger_retries, a_dead_member_ends_a_request_for_it_but_not_one_for_its_key) {
    struct henge_message for_member = to_member(1), for_key = to_owners(1, 2);
    world_crash(&world, 1);
    request(for_member);
    struct henge_message_event event = world_await(&world, 0, ALL);
    cr_expect(event.status == HENGE_GONE && !event.in_doubt);
    cr_expect_eq(henge_request(world.messengers[0], &for_member, NULL), HENGE_GONE);

    for_key.owners = 1;
    for_key.timeout_ms = 100;
    const uint64_t begun_ns = clock_monotonic_ns();
    request(for_key);
    event = world_await(&world, 0, ALL);
    cr_expect(event.status == HENGE_GONE && !event.in_doubt);
    cr_expect_geq(clock_monotonic_ns() - begun_ns, 100 * NS_PER_MS);

    for_key.timeout_ms = PATIENT_MS;
    request(for_key);
    cr_assert_eq(henge_node_evict(world.nodes[0], "n1"), HENGE_OK);
    event = world_await(&world, 0, ALL);
    cr_expect(event.status == HENGE_OK && event.slot == world_slot(&world, 0, 2));
}

/* Processes a rejection, but does not poll afterwards. */
static void await_rejection(void) {
    struct henge_message_event event;
    while (list_is_empty(&world.messengers[0]->unexecuted)) {
        henge_messenger_wait(world.messengers[0], 10);
        cr_assert_eq(henge_messenger_next(world.messengers[0], &event), HENGE_EMPTY);
    }
}

Test(messenger_retries, the_deadline_reports_the_last_cause) {
    uint64_t next_ns;
    request(to_member(1));
    reject(1);
    await_rejection();
    const uint64_t late_ns = clock_monotonic_ns() + PATIENT_MS * NS_PER_MS;
    cr_assert_eq(henge_messenger_poll(world.messengers[0], late_ns, &next_ns), HENGE_OK);
    const struct henge_message_event event = world_await(&world, 0, ALL);
    cr_expect(event.status == HENGE_REFUSED && !event.in_doubt);
}

Test(messenger_retries, a_cancelled_request_is_not_resent) {
    const uint64_t id = request(to_member(1));
    reject(1);
    await_rejection();
    cr_expect_eq(henge_cancel(world.messengers[0], id), HENGE_OK);
    cr_expect_eq(henge_cancel(world.messengers[0], id), HENGE_NOT_FOUND);
    const uint64_t next_id = request(to_member(1));
    cr_expect_eq(world_await(&world, 0, ALL).id, next_id);
    cr_expect_eq(world.served[1], 1);
}

Test(messenger_retries, a_full_queue_is_retried_and_the_copies_are_bounded) {
    static const uint8_t payload[QUEUE_BYTES];
    struct henge_message message = to_member(1);
    message.payload = payload;
    message.payload_bytes = sizeof(payload);
    for (int i = 0; i < 4; i++) {
        request(message);
    }
    cr_expect_eq(henge_request(world.messengers[0], &message, NULL), HENGE_FULL);
    request(to_member(1)); /* small ones are not held up */
    for (int ended = 0; ended < 5;) {
        const struct henge_message_event event = world_await(&world, 0, ALL);
        cr_assert_eq(event.status, HENGE_OK);
        ended += event.type == HENGE_REQUEST_ENDED;
    }
    cr_expect_eq(world.served[1], 5);
    request(message);
}

Test(messenger_retries, a_struct_without_the_field_is_not_retried) {
    struct henge_message message = to_member(1);
    message.size_bytes = offsetof(struct henge_message, retries);
    memset((char *)&message + offsetof(struct henge_message, has_service) + 1, 1, 7);
    request(message);
    reject(1);
    cr_expect_eq(world_await(&world, 0, ALL).status, HENGE_REFUSED);
}
