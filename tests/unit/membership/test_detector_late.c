/* tests/unit/membership/test_detector_late.c - round trips that are longer than the timeout, and
 * answers from another address than the pinged one. */
#include "membership/detector/detector_internal.h"
#include "membership/wire/message.h"
#include "tests/unit/membership/detector_world.h"
#include <criterion/criterion.h>

/* Three nodes that are first near to each other and then far apart. */
Test(detector, answer_after_the_timeout_is_measured_and_the_peer_gets_its_time) {
    const uint64_t round_trips_ms[] = {310, 340, 600, 1000};
    for (size_t i = 0; i < sizeof(round_trips_ms) / sizeof(round_trips_ms[0]); i++) {
        world_create(3, 3);
        world_run(20 * PERIOD);
        cr_assert_eq(world_failures(0), 0);
        cr_assert_eq(world.nodes[0].far_ms[2], 0);
        world.latency_ns = round_trips_ms[i] * NS_PER_MS / 2;
        world_run(20 * PERIOD);
        uint32_t failures = world_failures(0);
        world_run(200 * PERIOD);
        cr_assert_eq(world_failures(0), failures, "%d ms", (int)round_trips_ms[i]);
        cr_assert_leq(failures, 4);
        cr_assert_geq(world.nodes[0].rtt_us[2] / 1000 + 1, round_trips_ms[i]);
        cr_assert_geq(world.nodes[0].far_ms[2] + 1, round_trips_ms[i], "for the log");
        world_destroy();
    }
}

Test(detector, far_peer_that_crashes_is_found) {
    world_create(3, 3);
    world.latency_ns = 500 * NS_PER_MS;
    world_run(20 * PERIOD);
    uint32_t failures = world.nodes[0].failed[3];
    world.nodes[2].is_crashed = true;
    world_run(10 * PERIOD);
    cr_assert_gt(world.nodes[0].failed[3], failures);
    world_destroy();
}

/* Node 1's answer to the ping, from an address that no node knows. */
static struct probe_message answer_to(const struct world_sent *ping) {
    return (struct probe_message){.header = world_head(1, MESSAGE_ACK),
                                  .sequence = ping->message.sequence,
                                  .name_hash = world_name(1),
                                  .generation = world.nodes[1].generation};
}

Test(detector, answer_counts_whatever_address_it_comes_from) {
    world_create(2, 2);
    world.nodes[1].is_crashed = true;
    struct henge_address second = world_address(9);
    struct probe_message ack = answer_to(world_run_to_ping(0, 1));
    world.now_ns += 7 * NS_PER_MS;
    world_forge(0, &second, FIRST_GENERATION, &ack);
    cr_assert_eq(world.nodes[0].contacts[2], 1);
    cr_assert_eq(world.nodes[0].rtt_us[2] / 1000, 7);
    cr_assert_eq(world_failures(0), 0);
    /* A repeated answer does not count, and neither does one with an unused number. */
    for (uint32_t i = 0; i < 2; i++) {
        ack.sequence += i * 1000;
        world_forge(0, &second, FIRST_GENERATION, &ack);
    }
    cr_assert_eq(world.nodes[0].contacts[2], 1);
    cr_assert_eq(world_counters(0).answers_late, 2);
    world_destroy();
}

/* A late answer may come from a peer that was stopped for a moment. So another ping measures the
 * round trip. */
Test(detector, late_answer_is_followed_by_a_ping_that_measures) {
    world_create(2, 2);
    world.nodes[1].is_crashed = true;
    struct henge_address second = world_address(9);
    struct probe_message ack = answer_to(world_run_to_ping(0, 1));
    world_run(PERIOD + 100 * NS_PER_MS);
    cr_assert_gt(world_failures(0), 0);
    uint32_t since = world.log_count;
    for (int i = 0; i < 2; i++) {
        world_forge(0, &second, FIRST_GENERATION, &ack);
        cr_assert_eq(world_sent_count(0, MESSAGE_PING, since), 1, "one answer, one ping");
    }
    cr_assert_eq(world.nodes[0].contacts[2], 1);
    cr_assert_eq(world.nodes[0].rtt_us[2], 0);
    ack = answer_to(world_sent_last(0, MESSAGE_PING, since));
    world.now_ns += 7 * NS_PER_MS;
    world_forge(0, &second, FIRST_GENERATION, &ack);
    cr_assert_eq(world.nodes[0].rtt_us[2] / 1000, 7);
    world_destroy();
}

Test(late_answers, the_oldest_ping_makes_room) {
    struct memory memory;
    struct late_answers answers = {.memory = &memory};
    memory_init(&memory, NULL);
    for (uint32_t i = 1; i <= LATE_PINGS_MAX + 3; i++) {
        const struct late_ping sent = {
            .name_hash = 7, .generation = 8, .sent_ns = 100 * i, .sequence = i};
        late_answers_expect(&answers, &sent);
    }
    for (uint32_t i = 1; i <= LATE_PINGS_MAX + 3; i++) {
        struct late_ping ping = {0};
        cr_assert_not(late_answers_take(&answers, i, 7, 9, &ping), "another incarnation");
        cr_assert_eq(late_answers_take(&answers, i, 7, 8, &ping), i > 3);
        cr_assert_eq(ping.sent_ns, i > 3 ? 100 * i : 0);
        cr_assert_not(late_answers_take(&answers, i, 7, 8, &ping), "once");
    }
    late_answers_deinit(&answers);
    answers = (struct late_answers){.memory = &memory};
    memory_fail_after(&memory, 0);
    late_answers_expect(&answers, &(struct late_ping){.sequence = 1});
    cr_assert_eq(answers.count, 0, "no memory");
    late_answers_deinit(&answers);
}
