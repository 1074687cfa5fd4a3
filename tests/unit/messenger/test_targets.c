/* Messages that name a service, and messages for the first live owner. */
#include "services/messenger/messenger_internal.h"
#include "tests/support/later.h"
#include "tests/support/nodes.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>

enum { NODES = 3, ALL = 7, SERVICE = 7, PATIENT_MS = 30000 };

static struct world world;

static void begin(void) {
    const struct world_options options = {.is_encrypted = true, .is_storage = true};
    world_begin(&world, NODES, &options);
}

static void end(void) {
    world_end(&world);
}

TestSuite(messenger_targets, .init = begin, .fini = end, .timeout = WORLD_CASE_S);

static void set_service(uint32_t node, uint64_t service) {
    const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                    .service = service};
    henge_messenger_destroy(world.messengers[node]);
    cr_assert_eq(henge_messenger_create(world.nodes[node], &options, &world.messengers[node]),
                 HENGE_OK);
}

static struct henge_message message_to(uint32_t node, uint64_t service) {
    return (struct henge_message){.size_bytes = sizeof(struct henge_message),
                                  .target = HENGE_TO_MEMBER,
                                  .slot = world_slot(&world, 0, node),
                                  .timeout_ms = PATIENT_MS,
                                  .has_service = true,
                                  .service = service};
}

static struct henge_message_event ask(struct henge_message message) {
    cr_assert_eq(henge_request(world.messengers[0], &message, NULL), HENGE_OK);
    return world_await(&world, 0, ALL);
}

Test(messenger_targets, a_message_reaches_the_service_that_it_names) {
    set_service(0, 3);
    set_service(1, SERVICE);
    cr_expect_eq(ask(message_to(1, SERVICE)).status, HENGE_OK);
    cr_expect_eq(ask(message_to(2, 0)).status, HENGE_OK);

    /* The previous message's connection leads to the same member, but must not be used. */
    const struct henge_message_event event = ask(message_to(2, SERVICE));
    cr_expect(event.status == HENGE_REFUSED && !event.in_doubt);
    cr_expect(world.served[1] == 1 && world.served[2] == 1);
}

Test(messenger_targets, a_doubtful_service_is_rejected) {
    struct henge_message message = message_to(1, 0);
    for (int i = 0; i < 2; i++) { /* so that the fast path is tried below */
        cr_assert_eq(henge_send(world.messengers[0], &message), HENGE_OK);
    }
    const uint64_t services[] = {HENGE_SERVICE_DAEMON, 65536, UINT64_C(1) << 32};
    for (size_t i = 0; i < sizeof(services) / sizeof(services[0]); i++) {
        message.service = services[i];
        cr_expect_eq(henge_send(world.messengers[0], &message), HENGE_INVALID);
        cr_expect_eq(henge_request(world.messengers[0], &message, NULL), HENGE_INVALID);
    }
    message.has_service = false;
    message.service = SERVICE;
    cr_expect_eq(henge_send(world.messengers[0], &message), HENGE_INVALID);
}

Test(messenger_targets, a_struct_without_the_field_goes_to_the_own_service) {
    struct henge_message message = message_to(1, SERVICE);
    message.size_bytes = offsetof(struct henge_message, service);
    cr_expect_eq(ask(message).status, HENGE_OK);
}

Test(messenger_targets, a_struct_that_ends_with_the_field_goes_to_that_service) {
    struct henge_message message = message_to(1, SERVICE);
    message.size_bytes = offsetof(struct henge_message, retries);
    set_service(1, SERVICE);
    cr_expect_eq(ask(message).status, HENGE_OK);
}

Test(messenger_targets, fields_of_a_later_release_must_be_zero) {
    struct henge_messenger *messenger = world.messengers[0];
    const struct henge_message message = message_to(1, 0);
    const struct henge_message *used = LATER(message, 1);
    cr_expect_eq(henge_send(messenger, used), HENGE_INVALID);
    cr_expect_eq(henge_request(messenger, used, NULL), HENGE_INVALID);
    cr_expect_eq(henge_send_with_header(messenger, used, "h", 1), HENGE_INVALID);
    cr_expect_eq(henge_request_with_header(messenger, used, "h", 1, NULL), HENGE_INVALID);

    struct henge_message *unused = LATER(message, 0);
    const size_t padding = offsetof(struct henge_message, has_service) + 1;
    memset((char *)unused + padding, 0xa5, offsetof(struct henge_message, retries) - padding);
    cr_expect_eq(henge_send(messenger, unused), HENGE_OK);
    unused->size_bytes = sizeof(message);
    cr_expect_eq(henge_send(messenger, unused), HENGE_OK);
}

/* Sends a request to the wrong member, as a sender with an old ring does. */
static struct henge_message_event misdirect(struct messenger_header header, uint32_t to,
                                            uint16_t service) {
    struct henge_messenger *messenger = world.messengers[0];
    const struct henge_message opener = message_to(to, service);
    cr_assert_eq(henge_send(messenger, &opener), HENGE_OK);
    struct connection *connection = connection_find(
        messenger, *map_find(&messenger->by_member, target_key(opener.slot, service)));
    struct request *request = request_begin(messenger, UINT64_MAX - 1, NULL);
    header.kind = MESSAGE_PLAIN;
    header.number = (uint32_t)request->id;
    cr_assert_eq(outbox_add(messenger, connection, &header, NULL, NULL), HENGE_OK);
    request_attach(messenger, request, connection, QUEUE_MAIN, message_bytes(&header));
    return world_await(&world, 0, ALL);
}

Test(messenger_targets, a_redirect_keeps_the_service) {
    set_service(1, SERVICE);
    set_service(2, SERVICE);
    const struct messenger_header header = {.owners = 1, .hash = world_hash_of(&world, 2, 1)};
    cr_expect_eq(misdirect(header, 1, SERVICE).status, HENGE_OK);
    cr_expect_eq(world.served[2], 1);
}

Test(messenger_targets, the_live_owner_takes_over_from_a_dead_one) {
    struct henge_message get = {.size_bytes = sizeof(get),
                                .target = HENGE_TO_LIVE_OWNER,
                                .hash = world_hash_of(&world, 1, 2),
                                .owners = 2,
                                .timeout_ms = PATIENT_MS};
    cr_expect_eq(ask(get).slot, world_slot(&world, 0, 1));

    /* The first owner takes a request, and crashes before it replies. */
    cr_assert_eq(henge_request(world.messengers[0], &get, NULL), HENGE_OK);
    cr_assert_eq(world_await(&world, 1, ALL).type, HENGE_REQUEST_RECEIVED);
    world_crash(&world, 1);
    struct henge_message_event event = world_await(&world, 0, ALL);
    cr_expect(event.status == HENGE_GONE && event.in_doubt);
    cr_assert(nodes_wait_count(world.nodes[0], HENGE_DEAD, 1));

    get.owners = 2 | HENGE_LOCATE_NEARBY;
    event = ask(get);
    cr_expect(event.status == HENGE_OK && event.slot == world_slot(&world, 0, 2));
    cr_expect_eq(world.served[2], 1, "the request in doubt was resent");

    get.owners = 1;
    cr_expect_eq(henge_request(world.messengers[0], &get, NULL), HENGE_GONE);
    get.target = HENGE_TO_OWNER;
    get.owners = 2;
    cr_expect_eq(henge_request(world.messengers[0], &get, NULL), HENGE_GONE);
}

Test(messenger_targets, a_redirect_skips_a_dead_owner) {
    const struct messenger_header header = {
        .flags = MESSAGE_IS_FOR_LIVE_OWNER, .owners = 2, .hash = world_hash_of(&world, 1, 0)};
    world_crash(&world, 1);
    cr_assert(nodes_wait_count(world.nodes[2], HENGE_DEAD, 1));
    cr_expect_eq(misdirect(header, 2, 0).type, HENGE_REQUEST_RECEIVED);
}

Test(messenger_targets, the_live_owner_needs_a_number_of_owners) {
    const uint32_t invalid[][2] = {
        {0, 0}, {0, HENGE_LOCATE_NEARBY}, {0, HENGE_ROUTE_OWNERS_MAX + 1}, {1, 3}};
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        const struct henge_message get = {.size_bytes = sizeof(get),
                                          .target = HENGE_TO_LIVE_OWNER,
                                          .owner = invalid[i][0],
                                          .owners = invalid[i][1]};
        cr_expect_eq(henge_request(world.messengers[0], &get, NULL), HENGE_INVALID);
    }
}
