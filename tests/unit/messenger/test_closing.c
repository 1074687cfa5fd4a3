/* Graceful stops: a leave, henge_messenger_finish, and the goodbye of a destroyed messenger. */
#include "base/clock.h"
#include "services/messenger/messenger_internal.h"
#include "tests/support/nodes.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>

enum { STAYER = 0, STOPPER = 1, BOTH = 3, PATIENT_MS = 30000 };

static struct world world;

static void begin(void) {
    world_begin(&world, 2, &(struct world_options){.is_encrypted = true});
}

static void begin_without_threads(void) {
    world_begin(&world, 2,
                &(struct world_options){.transport = HENGE_TRANSPORT_MEMORY, .has_loop = true});
}

static void end(void) {
    world_end(&world);
}

TestSuite(messenger_closing, .init = begin, .fini = end, .timeout = WORLD_CASE_S);
TestSuite(messenger_closing_loop, .init = begin_without_threads, .fini = end,
          .timeout = WORLD_CASE_S);

static struct henge_message message_from(uint32_t sender) {
    return (struct henge_message){.size_bytes = sizeof(struct henge_message),
                                  .target = HENGE_TO_MEMBER,
                                  .slot = world_slot(&world, sender, 1 - sender),
                                  .timeout_ms = PATIENT_MS};
}

static uint64_t request(uint32_t sender) {
    const struct henge_message message = message_from(sender);
    uint64_t id = 0;
    cr_assert_eq(henge_request(world.messengers[sender], &message, &id), HENGE_OK);
    return id;
}

/* Returns the receiver's ID for a request that it has taken. */
static uint64_t deliver(uint32_t sender) {
    request(sender);
    const struct henge_message_event event = world_await(&world, 1 - sender, BOTH);
    cr_assert_eq(event.type, HENGE_REQUEST_RECEIVED);
    return event.id;
}

static void reply(uint32_t node, uint64_t id) {
    cr_assert_eq(henge_reply(world.messengers[node], id, "ok", 2), HENGE_OK);
}

static void poll_after(uint32_t node, uint64_t delay_ns) {
    uint64_t next_ns;
    cr_assert_eq(
        henge_messenger_poll(world.messengers[node], clock_monotonic_ns() + delay_ns, &next_ns),
        HENGE_OK);
}

static uint64_t expect_end(uint32_t node, uint32_t polled, enum henge_status status,
                           bool in_doubt) {
    const struct henge_message_event event = world_await(&world, node, polled);
    cr_assert_eq(event.type, HENGE_REQUEST_ENDED);
    cr_expect_eq(event.status, status, "%s", henge_status_text(event.status));
    cr_expect_eq(event.in_doubt, in_doubt);
    return event.id;
}

static void expect_finished(uint32_t polled, enum henge_status status) {
    const struct henge_message_event event = world_await(&world, STOPPER, polled);
    cr_expect(event.type == HENGE_MESSENGER_FINISHED && event.status == status);
}

static void leave(void) {
    cr_assert_eq(henge_node_leave(world.nodes[STOPPER], NODES_WAIT_MS), HENGE_OK);
    for (uint32_t node = 0; node < 2; node++) {
        world_await_ring(&world, node, 1);
        poll_after(node, 0);
    }
}

static struct connection *only_connection(uint32_t node) {
    cr_assert_eq(world.messengers[node]->live_count, 1);
    return LIST_ITEM(world.messengers[node]->live.next, struct connection, live);
}

Test(messenger_closing, a_leave_lets_the_requests_of_both_ends_complete) {
    const uint64_t received = deliver(STAYER), sent = deliver(STOPPER);
    leave();
    const struct henge_message message = message_from(STAYER);
    cr_expect_eq(henge_request(world.messengers[STAYER], &message, NULL), HENGE_GONE);
    cr_expect_eq(henge_send(world.messengers[STAYER], &message), HENGE_GONE);
    reply(STOPPER, received);
    expect_end(STAYER, BOTH, HENGE_OK, false);
    reply(STAYER, sent);
    expect_end(STOPPER, BOTH, HENGE_OK, false);
}

Test(messenger_closing, a_member_that_has_left_can_connect_but_not_for_long) {
    leave();
    request(STOPPER);
    expect_end(STOPPER, BOTH, HENGE_OK, false);

    poll_after(STAYER, LEAVE_GRACE_NS);
    cr_expect_eq(world.messengers[STAYER]->live_count, 0);
    connection_close(world.messengers[STOPPER], only_connection(STOPPER), HENGE_GONE);
    world.messengers[STOPPER]->left_ns -= LEAVE_GRACE_NS;
    const struct henge_message message = message_from(STOPPER);
    cr_expect_eq(henge_request(world.messengers[STOPPER], &message, NULL), HENGE_GONE);
}

Test(messenger_closing, the_wait_for_a_member_that_has_left_is_bounded) {
    deliver(STAYER);
    leave();
    poll_after(STAYER, LEAVE_GRACE_NS);
    cr_expect_eq(world.messengers[STAYER]->live_count, 0);
    expect_end(STAYER, 1u << STAYER, HENGE_GONE, true);
}

static void finish_with_requests_on_both_ends(void) {
    struct henge_message_event event;
    const uint64_t received = deliver(STAYER), sent = deliver(STOPPER);
    henge_messenger_finish(world.messengers[STOPPER], PATIENT_MS);
    request(STAYER);
    expect_end(STAYER, BOTH, HENGE_REFUSED, false);
    reply(STOPPER, received);
    expect_end(STAYER, BOTH, HENGE_OK, false);
    request(STAYER); /* on the old connection, or a new one that is refused */
    event = world_await(&world, STAYER, BOTH);
    cr_expect(event.status != HENGE_OK && !event.in_doubt);
    cr_expect_eq(world.served[STOPPER], 0);

    cr_expect_eq(world.messengers[STOPPER]->finish.state, FINISH_WAITING);
    reply(STAYER, sent);
    expect_end(STOPPER, BOTH, HENGE_OK, false);
    expect_finished(BOTH, HENGE_OK);
    poll_after(STOPPER, 0);
    cr_expect_eq(henge_messenger_next(world.messengers[STOPPER], &event), HENGE_EMPTY);
}

Test(messenger_closing, finishing_waits_for_both_ends_and_rejects_new_requests) {
    finish_with_requests_on_both_ends();
}

Test(messenger_closing_loop, finishing_waits_for_both_ends_and_rejects_new_requests) {
    finish_with_requests_on_both_ends();
}

Test(messenger_closing, finishing_is_bounded) {
    deliver(STAYER);
    henge_messenger_finish(world.messengers[STOPPER], 10);
    expect_finished(BOTH, HENGE_TIMEOUT);
}

Test(messenger_closing, a_client_that_polls_late_learns_what_was_not_read) {
    reply(STOPPER, deliver(STAYER));
    henge_messenger_finish(world.messengers[STOPPER], PATIENT_MS);
    expect_finished(1u << STOPPER, HENGE_OK);
    world_crash(&world, STOPPER);
    request(STAYER);
    expect_end(STAYER, BOTH, HENGE_OK, false);
    expect_end(STAYER, BOTH, HENGE_GONE, false);
}

Test(messenger_closing, a_client_without_the_feature_gets_rejections_but_no_goodbye) {
    const uint64_t received = deliver(STAYER);
    struct connection *connection = only_connection(STOPPER);
    connection->features &= (uint8_t)~FEATURE_GOODBYE;
    henge_messenger_finish(world.messengers[STOPPER], PATIENT_MS);
    request(STAYER);
    expect_end(STAYER, BOTH, HENGE_REFUSED, false);
    reply(STOPPER, received);
    const uint64_t blocks = connection->blocks_made;
    poll_after(STOPPER, 0);
    cr_expect(connection->has_said_goodbye && connection->blocks_made == blocks);
    expect_end(STAYER, BOTH, HENGE_OK, false);
    expect_finished(BOTH, HENGE_OK);
}

/* A withdrawn request is never sent, so it must not shift the count. */
Test(messenger_closing, destroying_leaves_only_the_delivered_requests_in_doubt) {
    cr_assert(messenger_withdraw(world.messengers[STAYER], request(STAYER)));
    deliver(STAYER);
    const uint64_t unread = request(STAYER);
    poll_after(STAYER, 0);
    cr_assert(request_may_be_delivered(request_find(world.messengers[STAYER], (uint32_t)unread)));
    world_crash(&world, STOPPER);
    cr_expect_eq(expect_end(STAYER, BOTH, HENGE_GONE, false), unread);
    expect_end(STAYER, BOTH, HENGE_GONE, true);
}
