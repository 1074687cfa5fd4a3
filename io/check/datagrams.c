/* io/check/datagrams.c - conformance tests for datagrams. */
#include "io/check/check.h"
#include <string.h>

CASE(datagrams_arrive_with_the_address_of_their_sender) {
    struct world *world = check_begin(check, &check->settings);
    struct henge_address a_bound, b_bound;
    const uint32_t a = world_endpoint(world, check->address, &a_bound);
    const uint32_t b = world_endpoint(world, check->address, &b_bound);
    EXPECT(check, world_send(world, a, &b_bound, 100, 1));
    UNTIL(check, world->arrivals_count == 1 && world->sends_done == 1);
    EXPECT(check, world->arrivals[0].endpoint == b && world->arrivals[0].bytes == 100);
    EXPECT(check, memcmp(&world->arrivals[0].peer, &a_bound, sizeof(a_bound)) == 0);
    EXPECT(check, world_send(world, b, &world->arrivals[0].peer, 60, 2));
    UNTIL(check, world->arrivals_count == 2 && world->sends_done == 2);
    EXPECT(check, world->arrivals[1].endpoint == a && world->arrivals[1].bytes == 60);
    EXPECT(check, memcmp(&world->arrivals[1].peer, &b_bound, sizeof(b_bound)) == 0);
    EXPECT(check, world->sends_failed == 0);
    check_end(check);
}

CASE(datagrams_of_every_size_arrive) {
    struct world *world = check_begin(check, &check->settings);
    struct henge_address bound, ignored;
    const uint32_t a = world_endpoint(world, check->address, &ignored);
    (void)world_endpoint(world, check->address, &bound);
    for (uint32_t bytes = 0; bytes <= PACKET_BYTES_MAX; bytes++) {
        EXPECT(check, world_send(world, a, &bound, bytes, bytes));
        UNTIL(check, world->arrivals_count == bytes + 1 && world->sends_done == bytes + 1);
        EXPECT(check, world->arrivals[bytes].bytes == bytes);
        EXPECT(check, bytes < 4 || world->arrivals[bytes].tag == bytes);
    }
    check_end(check);
}

CASE(receiving_resumes_when_buffers_are_given_back) {
    enum { BUFFERS = 8, BURST = 40 };
    struct transport_settings settings = check->settings;
    settings.receive_buffers = BUFFERS;
    struct world *world = check_begin(check, &settings);
    struct henge_address a_bound, b_bound;
    const uint32_t a = world_endpoint(world, check->address, &a_bound);
    const uint32_t b = world_endpoint(world, check->address, &b_bound);
    for (uint32_t round = 0; round < 3; round++) {
        const uint32_t before = world->arrivals_count;
        world->holds = true;
        for (uint32_t i = 0; i < BURST; i++) {
            EXPECT(check,
                   world_send(world, i % 2 == 0 ? a : b, i % 2 == 0 ? &b_bound : &a_bound, 50, i));
        }
        UNTIL(check, world->held_count == BUFFERS);
        world_settle(world);
        EXPECT(check, world->held_count == BUFFERS);
        world->holds = false;
        world_recycle_held(world);
        UNTIL(check, world->arrivals_count == before + BURST);
    }
    struct transport_counters counters;
    transport_counters_get(world->transport, &counters);
    EXPECT(check, counters.receive_stalls > 0);
    const uint32_t a_before = world_arrivals_of(world, a), b_before = world_arrivals_of(world, b);
    EXPECT(check, world_send(world, a, &b_bound, 50, 1) && world_send(world, b, &a_bound, 50, 1));
    UNTIL(check, world_arrivals_of(world, a) == a_before + 1 &&
                     world_arrivals_of(world, b) == b_before + 1);
    check_end(check);
}

CASE(sends_to_a_closed_port_do_not_disturb_others) {
    struct world *world = check_begin(check, &check->settings);
    struct henge_address a_bound, b_bound, closed_port;
    const uint32_t a = world_endpoint(world, check->address, &a_bound);
    const uint32_t b = world_endpoint(world, check->address, &b_bound);
    const uint32_t gone = world_endpoint(world, check->address, &closed_port);
    endpoint_close(world->transport, gone);
    UNTIL(check, world->endpoints_closed[gone] == 1);
    for (uint32_t i = 1; i <= 20; i++) {
        EXPECT(check, world_send(world, a, &closed_port, 20, i));
        EXPECT(check, world_send(world, b, &a_bound, 20, i));
        UNTIL(check, world->arrivals_count == i && world->sends_done == 2 * i);
    }
    check_end(check);
}

CASE(many_endpoints_exchange_datagrams) {
    enum { ENDPOINTS = 100, ROUNDS = 20 };
    struct transport_settings settings = check->settings;
    settings.endpoints_max = ENDPOINTS;
    settings.receive_buffers = 256;
    settings.sends_max = 128;
    struct world *world = check_begin(check, &settings);
    struct henge_address bound[ENDPOINTS];
    for (uint32_t i = 0; i < ENDPOINTS; i++) {
        EXPECT(check, world_endpoint(world, check->address, &bound[i]) < ENDPOINTS);
    }
    for (uint32_t round = 1; round <= ROUNDS; round++) {
        for (uint32_t i = 0; i < ENDPOINTS; i++) {
            EXPECT(check, world_send(world, i, &bound[(i + round) % ENDPOINTS], 200, i));
        }
        UNTIL(check,
              world->sends_done == ENDPOINTS * round && world->arrivals_count == ENDPOINTS * round);
        for (uint32_t i = 0; i < ENDPOINTS; i++) {
            const struct arrival *arrival = &world->arrivals[ENDPOINTS * (round - 1) + i];
            EXPECT(check, arrival->endpoint == (arrival->tag + round) % ENDPOINTS);
            EXPECT(check, memcmp(&arrival->peer, &bound[arrival->tag], sizeof(arrival->peer)) == 0);
        }
    }
    EXPECT(check, world->sends_failed == 0);
    check_end(check);
}

CASE(sends_beyond_sends_max_are_refused) {
    struct transport_settings settings = check->settings;
    settings.sends_max = 4;
    struct world *world = check_begin(check, &settings);
    struct henge_address bound;
    const uint32_t a = world_endpoint(world, check->address, &bound);
    for (uint32_t round = 1; round <= 3; round++) {
        for (uint32_t i = 0; i < 4; i++) {
            EXPECT(check, world_send(world, a, &bound, 10, i));
        }
        EXPECT(check, !world_send(world, a, &bound, 10, 4));
        UNTIL(check, world->sends_done == 4 * round);
    }
    UNTIL(check, world->arrivals_count == 12);
    check_end(check);
}

CASE(a_send_without_an_address_fails_alone) {
    struct world *world = check_begin(check, &check->settings);
    struct henge_address bound;
    const uint32_t a = world_endpoint(world, check->address, &bound);
    const struct henge_address none = {0};
    EXPECT(check, world_send(world, a, &none, 10, 0));
    EXPECT(check, world->sends_done == 0);
    UNTIL(check, world->sends_done == 1);
    EXPECT(check, world->sends_failed == 1 && world->last_send_error != 0);
    struct transport_counters counters;
    transport_counters_get(world->transport, &counters);
    EXPECT(check, counters.sends_failed == 1);
    EXPECT(check, world_send(world, a, &bound, 10, 0));
    UNTIL(check, world->arrivals_count == 1);
    check_end(check);
}

const struct check_case check_datagrams[] = {
    CASE_ROW(datagrams_arrive_with_the_address_of_their_sender),
    CASE_ROW(datagrams_of_every_size_arrive),
    CASE_ROW(receiving_resumes_when_buffers_are_given_back),
    CASE_ROW(sends_to_a_closed_port_do_not_disturb_others),
    CASE_ROW(many_endpoints_exchange_datagrams),
    CASE_ROW(sends_beyond_sends_max_are_refused),
    CASE_ROW(a_send_without_an_address_fails_alone),
    {0}};
