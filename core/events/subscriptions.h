/* core/events/subscriptions.h - the application's event queues: one SPSC queue per subscription,
 * with a pollable descriptor. The gossip thread pushes, and one application thread pops.
 *
 * Once a queue is full, further events are only counted, in `lost`, until the subscriber has
 * emptied it. The subscriber then gets the count as a single RESYNC event, before any newer
 * event. */
#ifndef CORE_EVENTS_SUBSCRIPTIONS_H
#define CORE_EVENTS_SUBSCRIPTIONS_H

#include "base/memory.h"
#include "base/queue.h"
#include "core/node/counters.h"
#include "henge/events.h"

enum { SUBSCRIPTIONS_MAX = 64, SUBSCRIPTION_CAPACITY_MIN = 16, SUBSCRIPTION_CAPACITY_MAX = 65536 };

/* Has a separate allocator, because it may outlive its node until henge_events_unsubscribe. */
struct henge_events {
    struct memory memory;
    struct henge_clock clock;
    uint32_t forks; /* registry_forks of its process */
    _Atomic(struct henge_node *)
        node;               /* NULL: the node is gone, and no longer accesses this struct */
    _Atomic bool has_ended; /* no more events will arrive */
    _Atomic bool wants_firm_suspicions; /* relaxed; only the topology service sets it */
    struct queue *queue;
    uint32_t mask;
    int fd;                        /* eventfd */
    _Atomic uint32_t is_signalled; /* the descriptor has been made readable and not yet read */
    _Atomic uint64_t lost;         /* dropped since the last RESYNC */
};

/* Gossip thread, or any thread before the node is attached or once that thread has exited. */
struct subscriptions {
    struct henge_events *all[SUBSCRIPTIONS_MAX];
    uint32_t count;
    counter lost; /* in total */
};

bool subscription_is_valid(uint32_t mask, size_t capacity);
/* Any thread. The subscription gets no events until subscriptions_add. NULL if out of memory or
 * descriptors. */
struct henge_events *subscription_create(struct henge_node *node, uint32_t mask, size_t capacity);

enum henge_status subscriptions_add(struct subscriptions *subscriptions,
                                    struct henge_events *events);
void subscriptions_remove(struct subscriptions *subscriptions, struct henge_events *events);
/* Called when the node is destroyed. Its subscriptions get no more events. */
void subscriptions_orphan(struct subscriptions *subscriptions);
void subscriptions_publish(struct subscriptions *subscriptions, const struct henge_event *event);
/* Sends a HENGE_MEMBER_SUSPECTED without a member to those that want firm suspicions. */
void subscriptions_publish_firm_suspicion(struct subscriptions *subscriptions);
/* Any thread. Makes the descriptor readable until the next henge_events_next. */
void subscription_signal(struct henge_events *events);
/* Calls queue_trim for each subscription. */
void subscriptions_trim(struct subscriptions *subscriptions);

#endif
