/* When a messenger hints at a failure. Time passes when the test polls the client with
 * a time in the future. The runtime is not polled meanwhile, so the hints stay in the node. */
#include "base/hash.h"
#include "core/runtime/runtime_internal.h"
#include "core/service/node_hints.h"
#include "services/messenger/messenger_internal.h"
#include "tests/support/nodes.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>

enum { CLIENT = 0, SERVER = 1, BOTH = 3, PATIENT_MS = 1000000, TICKS_PER_PERIOD = 8 };

static struct world world;
static uint64_t now_ns;

static void begin(void) {
    world_begin(&world, 2,
                &(struct world_options){.transport = HENGE_TRANSPORT_MEMORY, .has_loop = true});
}

static void end(void) {
    world_end(&world);
}

TestSuite(messenger_hints, .init = begin, .fini = end, .timeout = WORLD_CASE_S);

static void request(uint32_t timeout_ms) {
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = world_slot(&world, CLIENT, SERVER),
                                          .timeout_ms = timeout_ms};
    cr_assert_eq(henge_request(world.messengers[CLIENT], &message, NULL), HENGE_OK);
}

static void round_trip(void) {
    request(PATIENT_MS);
    cr_assert_eq(world_await(&world, CLIENT, BOTH).status, HENGE_OK);
    now_ns = clock_monotonic_ns() + 10 * NS_PER_S;
}

static uint32_t hints_in(uint32_t periods) {
    struct henge_node *node = world.nodes[CLIENT];
    uint32_t count = 0;
    for (uint32_t tick = 0; tick < periods * TICKS_PER_PERIOD; tick++) {
        uint64_t next_ns;
        now_ns += node->config.probe_period_ms * NS_PER_MS / TICKS_PER_PERIOD;
        cr_assert_eq(henge_messenger_poll(world.messengers[CLIENT], now_ns, &next_ns), HENGE_OK);
        count += atomic_exchange(&node->hints[0], 0) == hash64_text("n1");
    }
    return count;
}

Test(messenger_hints, an_idle_connection_gives_none_and_needs_no_timer) {
    round_trip();
    cr_expect(hints_in(4) == 0);
    cr_expect(world.messengers[CLIENT]->sampler.sample_ns == 0);
}

Test(messenger_hints, an_unanswered_request_gives_them_at_growing_intervals) {
    round_trip();
    request(PATIENT_MS);
    cr_expect(hints_in(1) == 0);
    cr_expect(hints_in(1) == 1);
    cr_expect(hints_in(6) == 2);
}

Test(messenger_hints, the_first_one_comes_sooner_under_a_managed_topology) {
    round_trip();
    request(PATIENT_MS);
    world.messengers[CLIENT]->is_managed = true;
    cr_expect(hints_in(1) == 1);
}

Test(messenger_hints, timeouts_count_although_no_request_is_left) {
    round_trip();
    request(1);
    request(1);
    cr_expect(hints_in(8) == 1);
    cr_expect(world.messengers[CLIENT]->sampler.sample_ns == 0);
}

Test(messenger_hints, a_closed_connection_makes_the_detector_probe) {
    struct detector_counters counters = {0};
    struct henge_messenger *client = world.messengers[CLIENT];
    round_trip();
    henge_messenger_destroy(world.messengers[SERVER]);
    world.messengers[SERVER] = NULL;
    for (uint32_t i = 0; i < 30000 && counters.hinted_sent == 0; i++) {
        uint64_t next_ns;
        cr_assert_eq(henge_messenger_poll(client, clock_monotonic_ns(), &next_ns), HENGE_OK);
        cr_assert_eq(henge_runtime_poll(world.runtime, clock_monotonic_ns(), &next_ns), HENGE_OK);
        detector_counters_get(world.nodes[CLIENT]->detector->detector, &counters);
        /* The hint is dropped if it coincides with a periodic probe, so provoke another. */
        if (i % 100 == 99) {
            request(1);
        }
        nodes_sleep_ms(1);
    }
    cr_expect(counters.hinted_sent > 0 && counters.hinted_failed == 0);
}
