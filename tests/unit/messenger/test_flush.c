/* An event loop that flushes before it sleeps, and polls only when it is told to. */
#include "base/clock.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>
#include <poll.h>

enum { CLIENT, SERVER, BOTH = 3, PATIENT_MS = 30000, MIB = 1 << 20 };

static struct world world;
static const uint8_t zeros[9 * MIB];

static void begin(void) {
    const struct world_options options = {.is_encrypted = true};
    world_begin(&world, 2, &options);
}

static void end(void) {
    world_end(&world);
}

TestSuite(messenger_flush, .init = begin, .fini = end, .timeout = WORLD_CASE_S);

static void request(size_t bytes, uint32_t timeout_ms) {
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = world_slot(&world, CLIENT, SERVER),
                                          .payload = zeros,
                                          .payload_bytes = bytes,
                                          .timeout_ms = timeout_ms};
    cr_assert_eq(henge_request(world.messengers[CLIENT], &message, NULL), HENGE_OK);
}

/* The clock is frozen, so no timer can make up for a lost wake-up. */
static struct henge_message_event run_loops(uint64_t now_ns) {
    for (;;) {
        struct pollfd descriptors[2];
        uint64_t next_ns[2];
        struct henge_message_event event;
        for (uint32_t i = CLIENT; i <= SERVER; i++) {
            cr_assert_eq(henge_messenger_flush(world.messengers[i], now_ns, &next_ns[i]), HENGE_OK);
            descriptors[i] = (struct pollfd){henge_messenger_fd(world.messengers[i]), POLLIN, 0};
        }
        const bool is_due = next_ns[CLIENT] == now_ns || next_ns[SERVER] == now_ns;
        cr_assert(poll(descriptors, 2, is_due ? 0 : PATIENT_MS) > 0 || is_due, "lost a wake-up");
        for (uint32_t i = CLIENT; i <= SERVER; i++) {
            if (descriptors[i].revents == 0 && next_ns[i] > now_ns) {
                continue;
            }
            cr_assert_eq(henge_messenger_poll(world.messengers[i], now_ns, &next_ns[i]), HENGE_OK);
            while (henge_messenger_next(world.messengers[i], &event) == HENGE_OK) {
                if (i == CLIENT) {
                    return event;
                }
                world_serve(&world, SERVER, &event);
            }
        }
    }
}

Test(messenger_flush, the_loop_connects_and_carries_messages_of_any_size) {
    const size_t sizes[] = {64, 0, 100000, sizeof(zeros), 64};
    const uint64_t now_ns = clock_monotonic_ns();
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        request(sizes[i], PATIENT_MS);
        const struct henge_message_event event = run_loops(now_ns);
        cr_assert(event.status == HENGE_OK && event.payload_bytes == sizes[i]);
    }
}

Test(messenger_flush, requests_for_several_members_wait_for_it) {
    const struct henge_message to_self = {.size_bytes = sizeof(to_self),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = world_slot(&world, CLIENT, CLIENT)};
    struct henge_message_event event;
    request(1, PATIENT_MS);
    cr_assert_eq(run_loops(clock_monotonic_ns()).status, HENGE_OK);
    cr_assert_eq(henge_send(world.messengers[CLIENT], &to_self), HENGE_OK);
    for (int i = 0; i < 40; i++) {
        request(1, PATIENT_MS);
    }
    cr_assert_eq(henge_messenger_wait(world.messengers[SERVER], 20), HENGE_OK);
    cr_expect_eq(henge_messenger_next(world.messengers[SERVER], &event), HENGE_EMPTY);
}

Test(messenger_flush, it_reads_nothing_and_reports_the_deadline) {
    struct henge_messenger *server = world.messengers[SERVER];
    struct pollfd descriptor = {henge_messenger_fd(server), POLLIN, 0};
    struct henge_message_event event;
    uint64_t next_ns;
    request(1, PATIENT_MS);
    cr_assert_eq(run_loops(clock_monotonic_ns()).status, HENGE_OK);

    const uint64_t before_ns = clock_monotonic_ns();
    request(1, 1);
    const uint64_t deadline_ns = clock_monotonic_ns() + NS_PER_MS;
    cr_assert_eq(henge_messenger_flush(world.messengers[CLIENT], before_ns, &next_ns), HENGE_OK);
    cr_expect_leq(next_ns, deadline_ns);

    cr_assert_eq(poll(&descriptor, 1, PATIENT_MS), 1);
    cr_assert_eq(henge_messenger_flush(server, before_ns, &next_ns), HENGE_OK);
    cr_expect_eq(henge_messenger_next(server, &event), HENGE_EMPTY);
    cr_expect_eq(world_await(&world, SERVER, 1u << SERVER).type, HENGE_REQUEST_RECEIVED);
}
