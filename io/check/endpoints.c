/* io/check/endpoints.c - conformance tests for opening and closing endpoints, and for sleeping and
 * waking in transport_poll. */
#include "io/check/check.h"
#include <errno.h>
#include <string.h>
#include <unistd.h>

CASE(a_datagram_sent_before_the_close_arrives) {
    struct world *world = check_begin(check, &check->settings);
    struct henge_address a_bound, b_bound;
    const uint32_t a = world_endpoint(world, check->address, &a_bound);
    (void)world_endpoint(world, check->address, &b_bound);
    /* The first datagram sets up the path, on networks that need that. */
    EXPECT(check, world_send(world, a, &b_bound, 10, 0));
    UNTIL(check, world->arrivals_count == 1);
    world_settle(world);
    EXPECT(check, world_send(world, a, &b_bound, 10, 1));
    endpoint_close(world->transport, a);
    EXPECT(check, world_send(world, a, &b_bound, 10, 2));
    UNTIL(check,
          world->endpoints_closed[a] == 1 && world->sends_done == 3 && world->arrivals_count == 2);
    EXPECT(check, world->arrivals[1].tag == 1);
    EXPECT(check, world->sends_failed == 1 && world->last_send_error == ECANCELED);
    world_settle(world);
    EXPECT(check, world->endpoints_closed[a] == 1 && world->arrivals_count == 2);
    /* A send from an endpoint that is already closed also completes. */
    EXPECT(check, world_send(world, a, &b_bound, 10, 3));
    UNTIL(check, world->sends_done == 4);
    EXPECT(check, world->sends_failed == 2);
    check_end(check);
}

CASE(an_endpoint_id_is_used_again_after_its_end) {
    struct transport_settings settings = check->settings;
    settings.endpoints_max = 2;
    struct world *world = check_begin(check, &settings);
    const struct henge_address any = world_address(check->address);
    struct henge_address bound, ignored;
    uint32_t first = 0, second = 0, third = 0;
    char reason[200] = "";
    EXPECT(check, endpoint_open(world->transport, &any, 0, &first, &bound, NULL, 0) == HENGE_OK);
    EXPECT(check, endpoint_open(world->transport, &any, 0, &second, &ignored, NULL, 0) == HENGE_OK);
    EXPECT(check, first != second);
    EXPECT(check, endpoint_open(world->transport, &any, 0, &third, &ignored, reason,
                                sizeof(reason)) == HENGE_FULL);
    EXPECT(check, strlen(reason) > 0);
    /* The address is reusable as soon as the endpoint is discarded or reported closed. */
    endpoint_discard(world->transport, first);
    for (uint32_t i = 1; i <= 20; i++) {
        EXPECT(check, endpoint_open(world->transport, &bound, 0, &first, &ignored, reason,
                                    sizeof(reason)) == HENGE_OK);
        EXPECT(check, memcmp(&ignored, &bound, sizeof(bound)) == 0);
        endpoint_attach(world->transport, first);
        if (i % 2 == 0) {
            EXPECT(check, world_send(world, first, &bound, 30, i));
            UNTIL(check, world->arrivals_count == i / 2);
        }
        const uint32_t before = world->endpoints_closed[first];
        endpoint_close(world->transport, first);
        UNTIL(check, world->endpoints_closed[first] == before + 1);
    }
    endpoint_discard(world->transport, second);
    check_end(check);
}

CASE(an_address_in_use_is_refused) {
    struct transport_settings settings = check->settings;
    settings.endpoints_max = 2;
    struct world *world = check_begin(check, &settings);
    struct henge_address bound, ignored;
    (void)world_endpoint(world, check->address, &bound);
    uint32_t endpoint = 0;
    for (int i = 0; i < 3; i++) { /* more attempts than endpoints, to detect a leak */
        char reason[200] = "";
        EXPECT(check, endpoint_open(world->transport, &bound, 0, &endpoint, &ignored, reason,
                                    sizeof(reason)) != HENGE_OK);
        EXPECT(check, strlen(reason) > 0);
    }
    (void)world_endpoint(world, check->address, &ignored);
    check_end(check);
}

static void *open_and_discard(void *argument) {
    const struct check *check = argument;
    struct transport *transport = check->world->transport;
    const struct henge_address any = world_address(check->address);
    for (int i = 0; i < 200; i++) {
        uint32_t endpoint = 0;
        struct henge_address bound;
        if (endpoint_open(transport, &any, 0, &endpoint, &bound, NULL, 0) == HENGE_OK) {
            endpoint_discard(transport, endpoint);
        }
    }
    return NULL;
}

/* endpoint_open and endpoint_discard run concurrently with each other and with the I/O thread. */
CASE(other_threads_open_and_discard_endpoints) {
    struct world *world = check_begin(check, &check->settings);
    struct henge_address bound;
    const uint32_t a = world_endpoint(world, check->address, &bound);
    check_thread(check, open_and_discard);
    check_thread(check, open_and_discard);
    for (uint32_t i = 1; i <= 500; i++) {
        EXPECT(check, world_send(world, a, &bound, 40, i));
        UNTIL(check, world->arrivals_count == i);
    }
    check_join(check);
    check_end(check);
}

static void *wake_later(void *argument) {
    const struct check *check = argument;
    (void)usleep(50 * 1000);
    transport_wake(check->world->transport);
    return NULL;
}

CASE(wake_ends_a_turn) {
    struct world *world = check_begin(check, &check->settings);
    for (int i = 0; i < 5; i++) {
        check_thread(check, wake_later);
        (void)world_poll(world, TIME_NEVER);
        check_join(check);
        /* A wake from another thread may be delivered twice, so drain it first. */
        (void)world_poll(world, 0);
        transport_wake(world->transport);
        (void)world_poll(world, TIME_NEVER);
    }
    check_end(check);
}

/* A poll must sleep, so 100 ms cannot contain hundreds of them, and it must also return. */
CASE(a_turn_sleeps_until_its_timeout) {
    struct world *world = check_begin(check, &check->settings);
    struct henge_address bound;
    (void)world_endpoint(world, check->address, &bound);
    world_settle(world);
    for (int i = 0; i < 100; i++) {
        EXPECT(check, world_poll(world, 0) == 0);
    }
    transport_wake(world->transport);
    const uint64_t end = clock_monotonic_ns() + 100 * NS_PER_MS;
    uint32_t polls = 0;
    while (clock_monotonic_ns() < end) {
        EXPECT(check, world_poll(world, 10 * NS_PER_MS) == 0);
        polls++;
    }
    EXPECT(check, polls <= 20);
    check_end(check);
}

const struct check_case check_endpoints[] = {CASE_ROW(a_datagram_sent_before_the_close_arrives),
                                             CASE_ROW(an_endpoint_id_is_used_again_after_its_end),
                                             CASE_ROW(an_address_in_use_is_refused),
                                             CASE_ROW(other_threads_open_and_discard_endpoints),
                                             CASE_ROW(wake_ends_a_turn),
                                             CASE_ROW(a_turn_sleeps_until_its_timeout),
                                             {0}};
