/* Each allocation of a node's life fails in turn, once and from then on: start, join, metadata, an
 * installed ring, a broadcast, a request, the crash of another member, leave, end. Nothing may
 * crash, hang or leak, and after a single failure the node comes to see what the others see. */
#include "tests/support/hooked_allocator.h"
#include "tests/support/hosts.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

static struct {
    uint64_t calls, fail_at;
    bool stays_short;
    size_t bytes;
} heap;

static bool should_fail(size_t bytes, enum henge_memory_tag tag) {
    (void)tag;
    if (++heap.calls == heap.fail_at || (heap.stays_short && heap.calls > heap.fail_at)) {
        return true;
    }
    heap.bytes += bytes;
    return false;
}

static void count_release(const void *block, size_t bytes) {
    (void)block;
    heap.bytes -= bytes;
}

static const struct henge_allocator allocator =
    HOOKED_ALLOCATOR(.should_fail = should_fail, .before_release = count_release);

static void talk(struct henge_node *node) {
    static const uint8_t large[100000];
    const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                    .broadcasts_max = 4};
    const struct henge_message to_itself = {.size_bytes = sizeof(to_itself),
                                            .target = HENGE_TO_MEMBER,
                                            .payload = large,
                                            .payload_bytes = sizeof(large)};
    struct henge_messenger *messenger;
    struct henge_message_event event;
    if (henge_messenger_create(node, &options, &messenger) != HENGE_OK) {
        return;
    }
    (void)!henge_broadcast(messenger, "all", 3);
    int open = henge_request(messenger, &to_itself, NULL) == HENGE_OK;
    for (int turn = 0; turn < 200 && open > 0; turn++) {
        (void)henge_messenger_wait(messenger, 10);
        while (henge_messenger_next(messenger, &event) == HENGE_OK) {
            open -= event.type == HENGE_REQUEST_ENDED;
            if (event.type == HENGE_REQUEST_RECEIVED) {
                (void)!henge_reply(messenger, event.id, "ok", 2);
            }
        }
    }
    cr_assert_eq(open, 0, "allocation %d: a request has no end", (int)heap.fail_at);
    henge_messenger_destroy(messenger);
}

static void live(struct henge_node *node) {
    const struct henge_ring_member owner = {
        .size_bytes = sizeof(owner), .name = "h1", .vnodes = 4, .weight = 1};
    struct henge_reader *reader = NULL;
    struct henge_events *events = NULL;
    (void)!henge_reader_create(node, "test", &reader);
    (void)!henge_events_subscribe(node, HENGE_EVENTS_ALL, 16, &events);
    if (host_join(0, 1, 3000) == HENGE_NO_MEMORY) {
        (void)host_join(0, 1, 3000);
    }
    (void)!henge_node_set_metadata(node, "rack", "7");
    talk(node);
    host_stop(2);
    cr_assert_eq(henge_node_install_ring(hosts[1].node, 1, &owner, 1, NULL, 0), HENGE_OK);
    hosts_run(12000);
    cr_assert(heap.stays_short || hosts_settle(), "allocation %d: no agreement", (int)heap.fail_at);
    (void)!henge_node_leave(node, 1000);
    if (events != NULL) {
        henge_events_unsubscribe(events);
    }
    if (reader != NULL) {
        henge_reader_destroy(reader);
    }
}

static void fail_each(bool stays_short) {
    heap.stays_short = stays_short;
    do {
        heap.calls = 0;
        heap.fail_at++;
        hosts_begin(1);
        hosts[0].allocator = &allocator;
        const enum henge_status status = host_start(0);
        if (status == HENGE_OK) {
            cr_assert(host_start(1) == HENGE_OK && host_start(2) == HENGE_OK &&
                      host_join(2, 1, 1000) == HENGE_OK);
            live(hosts[0].node);
        } else {
            cr_assert_eq(status, HENGE_NO_MEMORY, "allocation %d: %s", (int)heap.fail_at,
                         henge_status_text(status));
        }
        hosts_end();
        cr_assert_eq(heap.bytes, 0, "allocation %d: %zu bytes leak", (int)heap.fail_at, heap.bytes);
    } while (heap.calls >= heap.fail_at);
    cr_assert_gt(heap.calls, 100);
    cr_log_info("%d allocations", (int)heap.calls);
}

Test(no_memory, once, .timeout = 280, TIER_CI) {
    fail_each(false);
}

Test(no_memory, from_then_on, .timeout = 280, TIER_CI) {
    fail_each(true);
}

Test(no_memory, a_node_and_its_subscription_are_created_together_or_not_at_all, .timeout = 280) {
    enum henge_status status = HENGE_NO_MEMORY;
    uint64_t allocation = 0;
    while (status != HENGE_OK) {
        struct henge_events *events = NULL;
        cr_assert_lt(++allocation, 1000);
        heap.fail_at = 0;
        hosts_begin(1);
        hosts[0].allocator = &allocator;
        cr_assert_eq(host_start(0), HENGE_OK);
        henge_node_destroy(hosts[0].node);
        hosts[0].node = NULL;
        heap.fail_at = heap.calls + allocation;
        status = henge_node_create_subscribed(hosts[0].runtime, &hosts[0].config, HENGE_EVENTS_ALL,
                                              16, &hosts[0].node, &events, NULL, 0);
        if (status == HENGE_OK) {
            henge_events_unsubscribe(events);
        } else {
            cr_assert_eq(status, HENGE_NO_MEMORY, "allocation %d", (int)allocation);
            cr_assert(hosts[0].node == NULL && events == NULL);
            cr_assert_eq(
                henge_node_create(hosts[0].runtime, &hosts[0].config, &hosts[0].node, NULL, 0),
                HENGE_OK, "allocation %d: the port is still bound", (int)allocation);
        }
        hosts_end();
        cr_assert_eq(heap.bytes, 0, "allocation %d: %zu bytes leak", (int)allocation, heap.bytes);
    }
    cr_assert_gt(allocation, 10);
}
