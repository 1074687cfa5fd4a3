/* With `threads = 0`, messengers share the runtime's transport with gossip. */
#include "base/clock.h"
#include "tests/support/nodes.h"
#include "tests/support/tier.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>
#include <stdio.h>

/* Enough to want more than the 32768 streams that messengers may use: two per connection. */
enum { NODES = 17, MESSENGERS = 60, CONNECTIONS_MAX = 32768 / 2 };

static struct henge_runtime *runtime;
static struct henge_node *nodes[NODES];
static struct henge_messenger *messengers[NODES][MESSENGERS];

/* Messenger 0 of each node is its server. Returns how many messages they have received. */
static uint32_t poll_servers(void) {
    struct henge_message_event event;
    uint64_t next_ns;
    uint32_t received = 0;
    cr_assert_eq(henge_runtime_poll(runtime, clock_monotonic_ns(), &next_ns), HENGE_OK);
    for (uint32_t i = 0; i < NODES; i++) {
        cr_assert_eq(henge_messenger_poll(messengers[i][0], clock_monotonic_ns(), &next_ns),
                     HENGE_OK);
        while (henge_messenger_next(messengers[i][0], &event) == HENGE_OK) {
            received++;
        }
    }
    return received;
}

/* Returns how many sends were accepted. */
static uint32_t send_to_all(struct henge_messenger *messenger) {
    struct henge_message message = {.size_bytes = sizeof(message), .target = HENGE_TO_MEMBER};
    uint32_t sent = 0;
    for (message.slot = 0; message.slot < NODES; message.slot++) {
        const enum henge_status status = henge_send(messenger, &message);
        cr_assert(status == HENGE_OK || status == HENGE_FULL, "%s", henge_status_text(status));
        sent += status == HENGE_OK;
    }
    return sent;
}

Test(messenger, messengers_cannot_use_up_the_streams_that_a_join_needs, .timeout = WORLD_CASE_S,
     TIER_CI_SANITIZED_LONG) {
    struct henge_config config = nodes_config("n", 0);
    char name[16];
    uint32_t sent = 0, received = 0;
    config.nodes_max = NODES + 1;
    config.readers_max = NODES * MESSENGERS + 1;
    cr_assert_eq(henge_config_set(&config, "probe.period_ms", "60000", NULL, 0), HENGE_OK);
    runtime = nodes_runtime(&config);
    for (uint32_t i = 0; i < NODES; i++) {
        (void)snprintf(name, sizeof(name), "n%u", i);
        nodes[i] = nodes_start(runtime, &config, name, i > 0 ? nodes[0] : NULL);
        for (uint32_t j = 0; j < MESSENGERS; j++) {
            const struct henge_messenger_options options = {
                .size_bytes = sizeof(options), .is_client = j > 0, .requests_max = 1};
            cr_assert_eq(henge_messenger_create(nodes[i], &options, &messengers[i][j]), HENGE_OK);
        }
    }
    const uint64_t until_ns = clock_monotonic_ns() + 100 * NS_PER_S;
    for (uint32_t i = 0; i < NODES; i++) {
        while (nodes_count(nodes[i], HENGE_ALIVE) < NODES) {
            cr_assert_lt(clock_monotonic_ns(), until_ns);
            (void)poll_servers();
            nodes_sleep_ms(10);
        }
    }
    for (uint32_t i = 0; i < NODES * MESSENGERS; i++) {
        sent += send_to_all(messengers[i % NODES][i / NODES]);
        for (int polls = 0; polls < 4; polls++) {
            received += poll_servers();
        }
    }
    cr_assert_lt(sent, NODES * NODES * MESSENGERS);
    cr_assert_gt(received, CONNECTIONS_MAX - NODES);
    henge_node_destroy(nodes_start(runtime, &config, "late", nodes[0]));
    for (uint32_t i = 0; i < NODES * MESSENGERS; i++) {
        henge_messenger_destroy(messengers[i % NODES][i / NODES]);
    }
    henge_runtime_destroy(runtime);
}
