/* The descriptor of a subscription and its queue: whoever sleeps on one misses nothing in the
 * other, and does not wake for nothing. */
#include "base/clock.h"
#include "core/runtime/runtime_internal.h"
#include "core/events/subscriptions.h"
#include <criterion/criterion.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { CASE_LIMIT_S = 120, WAIT_MS = 30000, EVENTS = 200000, CAPACITY = 64 };

static struct memory memory;
static struct henge_node node; /* it has one: nothing else is asked of it */
static struct henge_events events;
static struct subscriptions subscriptions;

static void begin(void) {
    memory_init(&memory, NULL);
    events = (struct henge_events){
        .node = &node,
        .mask = HENGE_EVENTS_ALL,
        .fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC),
        .queue = queue_create(&memory, CAPACITY, (uint32_t)sizeof(struct henge_event))};
    cr_assert_geq(events.fd, 0);
    cr_assert_eq(subscriptions_add(&subscriptions, &events), HENGE_OK);
}

static void end(void) {
    close(events.fd);
    queue_destroy(events.queue);
}

static bool is_readable(int wait_ms) {
    struct pollfd descriptor = {.fd = events.fd, .events = POLLIN};
    return poll(&descriptor, 1, wait_ms) == 1;
}

/* The gossip thread is held up between raising the flag and writing the descriptor, and the event
 * is taken meanwhile. */
Test(subscriptions, a_late_signal_is_read_by_the_next_call, .init = begin, .fini = end) {
    const struct henge_event event = {.type = HENGE_MEMBER_JOINED};
    const uint64_t one = 1;
    struct henge_event got;
    cr_assert(queue_push(events.queue, &event));
    cr_assert_eq(henge_events_next(&events, &got), HENGE_OK);
    atomic_store(&events.is_signalled, 1);
    cr_assert_eq(henge_events_next(&events, &got), HENGE_EMPTY);
    cr_assert_eq(write(events.fd, &one, sizeof(one)), sizeof(one));
    cr_assert(is_readable(0));
    cr_assert_eq(henge_events_next(&events, &got), HENGE_EMPTY);
    cr_assert_not(is_readable(0), "poll would return at once for ever");
    subscriptions_publish(&subscriptions, &event);
    cr_assert(is_readable(0));
}

static void *publish(void *unused) {
    struct henge_event event = {.type = HENGE_MEMBER_JOINED};
    for (uint32_t i = 0; i < EVENTS; i++) {
        event.time_ms = i;
        subscriptions_publish(&subscriptions, &event);
    }
    return unused;
}

/* One event each time that the descriptor is readable, as a program with an event loop may do. */
Test(subscriptions, taking_one_event_per_wake_up_gets_all, .init = begin, .fini = end,
     .timeout = CASE_LIMIT_S) {
    pthread_t publisher;
    struct henge_event got;
    uint64_t seen = 0;
    cr_assert_eq(pthread_create(&publisher, NULL, publish, NULL), 0);
    while (seen < EVENTS) {
        cr_assert(is_readable(WAIT_MS), "deaf after %lu events", (unsigned long)seen);
        enum henge_status status = henge_events_next(&events, &got);
        seen += status == HENGE_OK ? (got.type == HENGE_RESYNC ? got.lost : 1) : 0;
    }
    pthread_join(publisher, NULL);
    cr_assert_eq(seen, EVENTS);
    while (henge_events_next(&events, &got) != HENGE_EMPTY) {
    }
    cr_assert_not(is_readable(0));
}

Test(subscriptions, a_sleeping_subscriber_wakes_when_the_node_is_destroyed, .init = begin,
     .fini = end) {
    struct henge_event got;
    cr_assert_not(is_readable(0));
    subscriptions_orphan(&subscriptions);
    for (int i = 0; i < 2; i++) { /* and who does not end the subscription is told again */
        cr_assert(is_readable(0));
        cr_assert_eq(henge_events_next(&events, &got), HENGE_STOPPED);
    }
}

/* The rounds are a race: most of them are over within a few seconds, also on a busy machine. */
enum { ROUNDS_MAX = 50000, ROUNDS_STOP = ROUNDS_MAX + 1 };
#define ROUNDS_NS (3 * NS_PER_S)

static _Atomic uint32_t round_begun;

/* In each round the node has one event, which comes just before its end. */
static void *publish_and_end(void *unused) {
    const struct henge_event event = {.type = HENGE_MEMBER_LEFT};
    for (uint32_t round = 1;; round++) {
        uint32_t begun;
        while ((begun = atomic_load(&round_begun)) != round) {
            if (begun == ROUNDS_STOP) {
                return unused;
            }
        }
        cr_assert_eq(subscriptions_add(&subscriptions, &events), HENGE_OK);
        subscriptions_publish(&subscriptions, &event);
        subscriptions_orphan(&subscriptions);
    }
}

Test(subscriptions, the_last_event_comes_before_the_end, .init = begin, .fini = end,
     .timeout = CASE_LIMIT_S) {
    pthread_t publisher;
    struct henge_event got;
    uint32_t missed = 0;
    subscriptions.count = 0;
    cr_assert_eq(pthread_create(&publisher, NULL, publish_and_end, NULL), 0);
    const uint64_t end_ns = clock_monotonic_ns() + ROUNDS_NS;
    uint32_t round = 0;
    while (round == 0 || (round < ROUNDS_MAX && clock_monotonic_ns() < end_ns)) {
        round++;
        uint32_t seen = 0;
        enum henge_status status;
        atomic_store(&events.node, &node);
        atomic_store(&events.has_ended, false);
        atomic_store(&round_begun, round);
        while ((status = henge_events_next(&events, &got)) != HENGE_STOPPED) {
            seen += status == HENGE_OK;
        }
        missed += seen == 0;
        while (atomic_load(&events.node) != NULL) {
        }
    }
    atomic_store(&round_begun, ROUNDS_STOP);
    pthread_join(publisher, NULL);
    cr_expect_eq(missed, 0, "%u of %u", missed, round);
}
