/* Calls of several threads at once: none hangs, none waits for another's timeout, and a join in
 * progress hinders nobody. A call that would wait has ten minutes; each case has two. */
#include "tests/support/nodes.h"
#include "tests/support/fake_resolver.h"
#include "tests/support/view_budget.h"
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

enum { CASE_LIMIT_S = 120, LONG_MS = 600000 };

static const char *const silent[] = {"127.0.0.1:9"}; /* no such endpoint in this transport */

struct joiner {
    pthread_t thread;
    struct henge_node *node;
    const char *seed;
    _Atomic bool is_over;
    enum henge_status status;
};

static void *join(void *context) {
    struct joiner *joiner = context;
    joiner->status = henge_node_join(joiner->node, &joiner->seed, 1, LONG_MS);
    atomic_store(&joiner->is_over, true);
    return NULL;
}

static void joiner_start(struct joiner *joiner, struct henge_node *node, const char *seed) {
    *joiner = (struct joiner){.node = node, .seed = seed};
    cr_assert_eq(pthread_create(&joiner->thread, NULL, join, joiner), 0);
    nodes_sleep_ms(100); /* mostly enough for it to be waiting; the result is the same if not */
}

static enum henge_status joiner_end(struct joiner *joiner) {
    pthread_join(joiner->thread, NULL);
    return joiner->status;
}

static void *stop(void *runtime) {
    henge_runtime_stop(runtime);
    return NULL;
}

Test(calls, several_threads_may_stop_one_runtime, .timeout = CASE_LIMIT_S) {
    enum { STOPPERS = 4, ROUNDS = 50 };
    for (unsigned round = 0; round < ROUNDS; round++) {
        pthread_t threads[STOPPERS];
        struct henge_config config = nodes_config("a", 1 + round % 3);
        struct henge_runtime *runtime = nodes_runtime(&config);
        nodes_start(runtime, &config, "a", NULL);
        for (int i = 0; i < STOPPERS; i++) {
            cr_assert_eq(pthread_create(&threads[i], NULL, stop, runtime), 0);
        }
        for (int i = 0; i < STOPPERS; i++) {
            pthread_join(threads[i], NULL);
        }
        henge_runtime_destroy(runtime);
    }
}

Test(calls, a_join_returns_when_its_node_is_destroyed, .timeout = CASE_LIMIT_S) {
    struct henge_config config = nodes_config("a", 3);
    struct joiner joiner;
    for (int close = 0; close < 2; close++) {
        struct henge_runtime *runtime = nodes_runtime(&config);
        struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
        joiner_start(&joiner, node, silent[0]);
        if (close == 0) {
            henge_node_destroy(node);
            cr_assert_eq(joiner_end(&joiner), HENGE_STOPPED);
            henge_runtime_destroy(runtime);
        } else {
            henge_close(node, 500);
            cr_assert_eq(joiner_end(&joiner), HENGE_STOPPED);
        }
    }
}

Test(calls, a_join_returns_when_its_runtime_stops, .timeout = CASE_LIMIT_S) {
    struct henge_config config = nodes_config("a", 3);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct joiner joiner;
    joiner_start(&joiner, nodes_start(runtime, &config, "a", NULL), silent[0]);
    henge_runtime_stop(runtime);
    cr_assert_eq(joiner_end(&joiner), HENGE_STOPPED);
    henge_runtime_destroy(runtime);
}

Test(calls, a_waiting_join_does_not_delay_other_calls, .timeout = CASE_LIMIT_S) {
    struct henge_config config = nodes_config("a", 3);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *seed = nodes_start(runtime, &config, "b", NULL);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_events *events;
    struct joiner joiner;
    joiner_start(&joiner, node, silent[0]);
    cr_assert_eq(henge_node_set_metadata(node, "shard", "1"), HENGE_OK);
    cr_assert_eq(henge_node_set_weight(node, 2), HENGE_OK);
    cr_assert_eq(henge_node_set_ring_state(node, HENGE_RING_ACTIVE), HENGE_OK);
    cr_assert_eq(henge_events_subscribe(node, HENGE_EVENTS_ALL, 16, &events), HENGE_OK);
    henge_events_unsubscribe(events);
    cr_assert_eq(henge_node_maintain(node), HENGE_OK);
    cr_assert_not(atomic_load(&joiner.is_over));
    cr_assert_eq(henge_node_leave(node, LONG_MS), HENGE_OK);
    cr_assert_eq(joiner_end(&joiner), HENGE_STOPPED, "a leave ends the join");

    char text[HENGE_ADDRESS_TEXT_BYTES];
    const struct henge_address address = henge_node_address(seed);
    joiner_start(&joiner, node, silent[0]);
    const char *seeds[] = {henge_address_format(&address, text)};
    cr_assert_eq(henge_node_join(node, seeds, 1, LONG_MS), HENGE_OK, "it can join again");
    cr_assert_eq(joiner_end(&joiner), HENGE_OK, "and that is what the other thread waits for");
    henge_runtime_destroy(runtime);
}

/* Views that the program holds: no further one can be published. */
Test(calls, a_join_succeeds_while_the_program_holds_all_views, .timeout = CASE_LIMIT_S) {
    struct henge_config config = nodes_config("a", 3);
    config.live_views_max = 2;
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *seed = nodes_start(runtime, &config, "b", NULL);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_reader *reader;
    const struct henge_view *views[2];
    view_budget_exhaust(node->gossip);
    cr_assert_eq(henge_reader_create(node, "holder", &reader), HENGE_OK);
    for (int i = 0; i < 2; i++) {
        henge_reader_begin(reader, &views[i]);
        henge_view_pin(views[i]);
        henge_reader_end(reader);
        cr_assert_eq(henge_node_set_metadata(node, "step", i == 0 ? "1" : "2"), HENGE_OK);
    }
    char text[HENGE_ADDRESS_TEXT_BYTES];
    const struct henge_address address = henge_node_address(seed);
    const char *seeds[] = {henge_address_format(&address, text)};
    cr_assert_eq(henge_node_join(node, seeds, 1, NODES_WAIT_MS), HENGE_OK);
    for (int i = 0; i < 2; i++) {
        henge_view_unpin(views[i]);
    }
    henge_reader_destroy(reader);
    cr_assert(nodes_wait_count(node, HENGE_ALIVE, 2), "shown as soon as there is room");
    henge_runtime_destroy(runtime);
}

Test(calls, a_resolver_that_hangs_does_not_delay_other_calls, .timeout = CASE_LIMIT_S) {
    struct henge_config config = nodes_config("a", 3);
    struct joiner joiner;
    fake_resolver_hang(true);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    const char *seeds[] = {"seed.test:7946"};
    cr_assert_eq(henge_node_join(node, seeds, 1, 300), HENGE_TIMEOUT);
    joiner_start(&joiner, node, seeds[0]);
    cr_assert_eq(henge_node_set_weight(node, 2), HENGE_OK);
    henge_close(node, 500);
    cr_assert_eq(joiner_end(&joiner), HENGE_STOPPED);
    fake_resolver_hang(false);
    while (fake_resolver_answers() == 0) {
        nodes_sleep_ms(1);
    }
    nodes_sleep_ms(50); /* whatever it touches now it has to own */
}
