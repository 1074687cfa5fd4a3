/* core/events/subscriptions.c - see subscriptions.h; and the public functions of henge/events.h.
 */
#include "core/events/subscriptions.h"
#include "core/runtime/registry.h"
#include <sys/eventfd.h>
#include <unistd.h>

enum henge_status subscriptions_add(struct subscriptions *subscriptions,
                                    struct henge_events *events) {
    if (subscriptions->count == SUBSCRIPTIONS_MAX) {
        return HENGE_FULL;
    }
    subscriptions->all[subscriptions->count++] = events;
    return HENGE_OK;
}

void subscriptions_remove(struct subscriptions *subscriptions, struct henge_events *events) {
    for (uint32_t index = 0; index < subscriptions->count; index++) {
        if (subscriptions->all[index] == events) {
            subscriptions->all[index] = subscriptions->all[--subscriptions->count];
            return;
        }
    }
}

/* The thread that sets `is_signalled` writes the descriptor, and the flag is cleared only after
 * that has been read. At most one write is therefore in flight, and a readable descriptor will be
 * read. Acquire and release: pairs with the exchange in signal_read. Either this exchange finds 0
 * and writes, or that one comes later and sees what was pushed. With weaker ordering, an event
 * could be left without a signal. */
void subscription_signal(struct henge_events *events) {
    if (atomic_exchange_explicit(&events->is_signalled, 1, memory_order_acq_rel) == 0) {
        uint64_t one = 1;
        ssize_t written = write(events->fd, &one, sizeof(one));
        (void)written; /* cannot fail: the eventfd's count is at most 1 */
    }
}

void subscriptions_orphan(struct subscriptions *subscriptions) {
    for (uint32_t index = 0; index < subscriptions->count; index++) {
        struct henge_events *events = subscriptions->all[index];
        /* Release: pairs with henge_events_next, which then finds the last event too. */
        atomic_store_explicit(&events->has_ended, true, memory_order_release);
        if (events->forks == registry_forks()) { /* a child shares the descriptor with its parent */
            subscription_signal(events);
        }
        /* Release: this is the node's last access. Pairs with henge_events_unsubscribe. */
        atomic_store_explicit(&events->node, NULL, memory_order_release);
    }
    subscriptions->count = 0;
}

/* Only this thread increments `lost`, and only the subscriber resets it, when its queue is empty.
 * Release and acquire pair with henge_events_next and resync_next: a subscriber that sees a loss
 * also sees every event that was pushed before it, so the RESYNC comes after them. */
static void offer(struct subscriptions *subscriptions, struct henge_events *events,
                  const struct henge_event *event) {
    if (atomic_load_explicit(&events->lost, memory_order_acquire) > 0 ||
        !queue_push(events->queue, event)) {
        atomic_fetch_add_explicit(&events->lost, 1, memory_order_release);
        counter_add(&subscriptions->lost, 1);
    }
    subscription_signal(events);
}

void subscriptions_publish(struct subscriptions *subscriptions, const struct henge_event *event) {
    for (uint32_t index = 0; index < subscriptions->count; index++) {
        struct henge_events *events = subscriptions->all[index];
        if (events->mask & (1u << event->type)) {
            offer(subscriptions, events, event);
        }
    }
}

void subscriptions_publish_firm_suspicion(struct subscriptions *subscriptions) {
    const struct henge_event event = {.type = HENGE_MEMBER_SUSPECTED, .slot = HENGE_NO_SLOT};
    for (uint32_t index = 0; index < subscriptions->count; index++) {
        struct henge_events *events = subscriptions->all[index];
        if (atomic_load_explicit(&events->wants_firm_suspicions, memory_order_relaxed)) {
            offer(subscriptions, events, &event);
        }
    }
}

void subscriptions_trim(struct subscriptions *subscriptions) {
    for (uint32_t index = 0; index < subscriptions->count; index++) {
        queue_trim(subscriptions->all[index]->queue);
    }
}

const char *henge_event_type_text(enum henge_event_type type) {
    static const char *const texts[HENGE_EVENT_TYPE_COUNT] = {
        "member-joined",    "member-updated", "member-suspected",
        "member-recovered", "member-left",    "member-failed",
        "topology-changed", "member-evicted", "partitioned",
        "name-conflict",    "resync",         "join-ended",
        "leave-ended",      "keys-changed",   "conditions-changed",
        "member-removed",   "epoch-changed"};
    return (unsigned)type < HENGE_EVENT_TYPE_COUNT ? texts[type] : "unknown";
}

static void events_free(struct henge_events *events) {
    if (events->fd >= 0) {
        close(events->fd);
    }
    if (events->queue != NULL) {
        queue_destroy(events->queue);
    }
    struct memory last;
    memory_init(&last, &events->memory.allocator);
    memory_release(&last, events, sizeof(*events), HENGE_MEMORY_EVENT);
}

static uint32_t capacity_of(size_t wanted) {
    uint32_t capacity = SUBSCRIPTION_CAPACITY_MIN;
    while (capacity < wanted && capacity < SUBSCRIPTION_CAPACITY_MAX) {
        capacity *= 2;
    }
    return capacity;
}

/* A queue's usable capacity is one less than its size. */
struct henge_events *subscription_create(struct henge_node *node, uint32_t mask, size_t capacity) {
    const struct memory *runtime_memory = &node->runtime->memory;
    struct memory first;
    memory_init(&first, &runtime_memory->allocator);
    struct henge_events *events = memory_alloc_zeroed(&first, sizeof(*events), HENGE_MEMORY_EVENT);
    if (events == NULL) {
        return NULL;
    }
    memory_init(&events->memory, &runtime_memory->allocator);
    atomic_init(&events->node, node);
    events->clock = node->runtime->clock;
    events->forks = registry_forks();
    events->mask = mask | 1u << HENGE_RESYNC;
    events->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    events->queue = queue_create(&events->memory, 2 * capacity_of(capacity),
                                 (uint32_t)sizeof(struct henge_event));
    if (events->fd < 0 || events->queue == NULL) {
        events_free(events);
        return NULL;
    }
    return events;
}

bool subscription_is_valid(uint32_t mask, size_t capacity) {
    return (mask & HENGE_EVENTS_ALL) != 0 && capacity <= SUBSCRIPTION_CAPACITY_MAX;
}

enum henge_status henge_events_subscribe(struct henge_node *node, uint32_t mask, size_t capacity,
                                         struct henge_events **events_out) {
    if (!subscription_is_valid(mask, capacity)) {
        return HENGE_INVALID;
    }
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    struct control control = {.kind = CONTROL_SUBSCRIBE,
                              .events = subscription_create(node, mask, capacity)};
    const enum henge_status status =
        control.events != NULL ? node_control(node, &control) : HENGE_NO_MEMORY;
    if (status == HENGE_OK) {
        *events_out = control.events;
    } else if (control.events != NULL) {
        events_free(control.events);
    }
    node_exit(node);
    return status;
}

int henge_events_fd(const struct henge_events *events) {
    return events->fd;
}

static enum henge_status resync_next(struct henge_events *events, struct henge_event *event_out) {
    uint64_t lost = atomic_exchange_explicit(&events->lost, 0, memory_order_acq_rel);
    *event_out = (struct henge_event){
        .type = HENGE_RESYNC, .time_ms = wall_ms_of(&events->clock), .lost = lost};
    return HENGE_OK;
}

/* If there is nothing to read yet, the write is in flight and a later call will read it. The
 * exchange pairs with the one in subscription_signal. */
static void signal_read(struct henge_events *events) {
    uint64_t count;
    if (atomic_load_explicit(&events->is_signalled, memory_order_relaxed) != 0 &&
        read(events->fd, &count, sizeof(count)) == (ssize_t)sizeof(count)) {
        (void)atomic_exchange_explicit(&events->is_signalled, 0, memory_order_acq_rel);
    }
}

enum henge_status henge_events_next(struct henge_events *events, struct henge_event *event_out) {
    if (queue_pop(events->queue, event_out)) {
        return HENGE_OK;
    }
    if (events->forks != registry_forks()) {
        return HENGE_STOPPED; /* the descriptor is shared with the parent */
    }
    signal_read(events);
    /* Read before the queue, with acquire: pairs with subscriptions_orphan and offer. The end then
     * follows all events, and the events lost so far follow all those in the queue. */
    const bool has_ended = atomic_load_explicit(&events->has_ended, memory_order_acquire);
    const bool has_lost = atomic_load_explicit(&events->lost, memory_order_acquire) > 0;
    if (queue_pop(events->queue, event_out)) {
        subscription_signal(events); /* more events may have arrived before the signal was read */
        return HENGE_OK;
    }
    if (has_ended) {
        subscription_signal(events); /* it stays readable */
    }
    return has_lost ? resync_next(events, event_out) : has_ended ? HENGE_STOPPED : HENGE_EMPTY;
}

/* For use once the runtime's threads have exited. */
static void remove_alone(struct henge_events *events, struct henge_node *node) {
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    subscriptions_remove(node->subscriptions, events);
    pthread_mutex_unlock(&lock);
}

void henge_events_unsubscribe(struct henge_events *events) {
    struct henge_node *node;
    /* Acquire: pairs with the last store of subscriptions_orphan, after which the memory can be
     * freed. */
    while ((node = atomic_load_explicit(&events->node, memory_order_acquire)) != NULL) {
        if (node_enter(node)) {
            struct control control = {.kind = CONTROL_UNSUBSCRIBE, .events = events};
            if (node_control(node, &control) != HENGE_OK) {
                remove_alone(events, node);
            }
            node_exit(node);
            break;
        }
        app_loop_pause(
            NS_PER_MS); /* another thread is destroying the node, and will soon clear the pointer */
    }
    events_free(events);
}
