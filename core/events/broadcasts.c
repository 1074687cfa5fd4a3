/* core/events/broadcasts.c - see broadcasts.h. */
#include "core/events/broadcasts.h"
#include "core/runtime/runtime_internal.h"
#include "membership/rules/limits.h"
#include "membership/rules/token_bucket.h"
#include "membership/wire/wire.h"
#include <string.h>

static_assert((int)BROADCAST_BYTES_MAX == (int)HENGE_BROADCAST_BYTES_MAX, "one limit");

void broadcast_subscriber_add(struct henge_node *node, struct broadcast_subscriber *subscriber) {
    subscriber->next = node->broadcast_subscribers;
    node->broadcast_subscribers = subscriber;
}

void broadcast_subscriber_remove(struct henge_node *node,
                                 const struct broadcast_subscriber *subscriber) {
    struct broadcast_subscriber **link = &node->broadcast_subscribers;
    while (*link != NULL && *link != subscriber) {
        link = &(*link)->next;
    }
    if (*link != NULL) {
        *link = subscriber->next;
    }
}

/* Only this thread increments `missed`, and only the messenger resets it. Release and acquire pair
 * with broadcast_take, which then sees everything pushed before the loss. */
static void offer(struct broadcast_subscriber *subscriber, const struct broadcast_item *item) {
    if (atomic_load_explicit(&subscriber->missed, memory_order_acquire) > 0 ||
        queue_count(subscriber->queue) >= subscriber->waiting_max ||
        !queue_push(subscriber->queue, item)) {
        atomic_fetch_add_explicit(&subscriber->missed, 1, memory_order_release);
    }
    inbox_notify(subscriber->inbox);
}

void broadcasts_publish(void *context, const struct broadcast_message *message) {
    const struct henge_node *node = context;
    struct broadcast_item item = {.slot = message->slot,
                                  .payload_bytes = (uint32_t)message->payload_bytes};
    if (message->payload_bytes > 0) {
        memcpy(item.payload, message->payload, message->payload_bytes);
    }
    for (struct broadcast_subscriber *subscriber = node->broadcast_subscribers; subscriber != NULL;
         subscriber = subscriber->next) {
        offer(subscriber, &item);
    }
}

bool broadcast_take(struct broadcast_subscriber *subscriber, struct broadcast_item *item_out,
                    uint64_t *missed_out) {
    /* Must be read before the queue: see offer. */
    const bool has_missed = atomic_load_explicit(&subscriber->missed, memory_order_acquire) > 0;
    *missed_out = 0;
    if (queue_pop(subscriber->queue, item_out)) {
        return true;
    }
    if (has_missed) {
        *missed_out = atomic_exchange_explicit(&subscriber->missed, 0, memory_order_acq_rel);
    }
    return has_missed;
}

bool broadcast_is_waiting(const struct broadcast_subscriber *subscriber) {
    return queue_count(subscriber->queue) > 0 ||
           atomic_load_explicit(&subscriber->missed, memory_order_relaxed) > 0;
}

/* A token bucket's only state is its timestamp, so threads can share it by compare-and-swap. */
bool broadcast_rate_take(struct henge_node *node, uint64_t now_ns) {
    struct token_bucket bucket = token_bucket_of(BROADCASTS_PER_S, BROADCASTS_BURST);
    uint64_t full_ns = atomic_load_explicit(&node->broadcasts_full_ns, memory_order_relaxed);
    do {
        bucket.full_ns = full_ns;
        if (!token_bucket_take(&bucket, now_ns)) {
            return false;
        }
    } while (!atomic_compare_exchange_weak_explicit(&node->broadcasts_full_ns, &full_ns,
                                                    bucket.full_ns, memory_order_relaxed,
                                                    memory_order_relaxed));
    return true;
}

size_t broadcast_payload_max(const struct henge_node *node) {
    const size_t others = SEAL_OVERHEAD_BYTES + MESSAGE_HEADER_BYTES + WIRE_COUNT_BYTES +
                          (size_t)WIRE_BROADCAST_BYTES;
    const size_t available = node->config.datagram_bytes - others;
    return available < BROADCAST_BYTES_MAX ? available : BROADCAST_BYTES_MAX;
}
