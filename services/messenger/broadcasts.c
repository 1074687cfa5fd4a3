/* services/messenger/broadcasts.c - short messages to all members: henge_broadcast, and the events
 * for received broadcasts. They travel through the gossip thread (core/events/broadcasts.h), not
 * over the messenger's connections. */
#include "services/messenger/messenger_internal.h"
#include "core/events/broadcasts.h"
#include <string.h>

enum { WAITING_MAX = 1024, OUTGOING_MAX = 16 };

/* A broadcast that the gossip thread has not processed yet. */
struct outgoing_broadcast {
    struct control control; /* is_done: this entry is free */
    uint8_t payload[HENGE_BROADCAST_BYTES_MAX];
};

struct messenger_broadcasts {
    /* Its queue is NULL if the messenger has not subscribed. */
    struct broadcast_subscriber subscriber;
    struct broadcast_item last; /* backs the payload of the last event */
    struct outgoing_broadcast outgoing[OUTGOING_MAX];
};

/* Allocates the broadcast state on first use. Returns false if out of memory. */
static bool create(struct henge_messenger *messenger) {
    if (messenger->broadcasts != NULL) {
        return true;
    }
    struct messenger_broadcasts *broadcasts =
        memory_alloc_zeroed(messenger->memory, sizeof(*broadcasts), HENGE_MEMORY_NET);
    for (uint32_t i = 0; broadcasts != NULL && i < OUTGOING_MAX; i++) {
        atomic_init(&broadcasts->outgoing[i].control.is_done, 1);
    }
    messenger->broadcasts = broadcasts;
    return broadcasts != NULL;
}

/* A queue's usable capacity is one less than its size. */
static uint32_t capacity_of(uint64_t wanted) {
    uint32_t capacity = 4;
    while (capacity <= wanted) {
        capacity *= 2;
    }
    return capacity;
}

enum henge_status broadcasts_subscribe(struct henge_messenger *messenger, uint64_t waiting_max) {
    if (waiting_max == 0) {
        return HENGE_OK;
    }
    if (waiting_max > WAITING_MAX) {
        return HENGE_INVALID;
    }
    if (!create(messenger)) {
        return HENGE_NO_MEMORY;
    }
    struct broadcast_subscriber *subscriber = &messenger->broadcasts->subscriber;
    subscriber->inbox = messenger->inbox;
    subscriber->waiting_max = (uint32_t)waiting_max;
    subscriber->queue = queue_create(messenger->memory, capacity_of(waiting_max),
                                     (uint32_t)sizeof(struct broadcast_item));
    if (subscriber->queue == NULL) {
        return HENGE_NO_MEMORY;
    }
    struct control control = {
        .kind = CONTROL_BROADCASTS_SUBSCRIBE, .node = messenger->node, .subscriber = subscriber};
    return control_run(messenger->env->controls, &control);
}

/* Waits for the gossip thread to finish the pending broadcasts, and unsubscribes. If that thread
 * has exited, it has already completed all calls. */
void broadcasts_free(struct henge_messenger *messenger) {
    struct messenger_broadcasts *broadcasts = messenger->broadcasts;
    if (broadcasts == NULL) {
        return;
    }
    for (uint32_t i = 0; i < OUTGOING_MAX; i++) {
        control_await(messenger->env->controls, &broadcasts->outgoing[i].control);
    }
    if (broadcasts->subscriber.queue != NULL) {
        struct control control = {.kind = CONTROL_BROADCASTS_UNSUBSCRIBE,
                                  .node = messenger->node,
                                  .subscriber = &broadcasts->subscriber};
        (void)control_run(messenger->env->controls, &control);
        queue_destroy(broadcasts->subscriber.queue);
    }
    memory_release(messenger->memory, broadcasts, sizeof(*broadcasts), HENGE_MEMORY_NET);
    messenger->broadcasts = NULL;
}

bool broadcasts_are_waiting(const struct henge_messenger *messenger) {
    const struct messenger_broadcasts *broadcasts = messenger->broadcasts;
    return broadcasts != NULL && broadcasts->subscriber.queue != NULL &&
           broadcast_is_waiting(&broadcasts->subscriber);
}

bool broadcasts_next(struct henge_messenger *messenger, struct henge_message_event *event_out) {
    struct messenger_broadcasts *broadcasts = messenger->broadcasts;
    uint64_t missed;
    if (broadcasts->subscriber.queue == NULL ||
        !broadcast_take(&broadcasts->subscriber, &broadcasts->last, &missed)) {
        return false;
    }
    if (missed > 0) {
        *event_out = (struct henge_message_event){
            .type = HENGE_BROADCASTS_MISSED, .slot = HENGE_NO_SLOT, .missed = missed};
    } else {
        *event_out = (struct henge_message_event){.type = HENGE_BROADCAST_RECEIVED,
                                                  .slot = broadcasts->last.slot,
                                                  .payload = broadcasts->last.payload,
                                                  .payload_bytes = broadcasts->last.payload_bytes};
    }
    return true;
}

/* Returns a free entry or NULL. Acquire: pairs with control_finish, after which the gossip thread
 * no longer accesses the entry. */
static struct outgoing_broadcast *outgoing_free(struct messenger_broadcasts *broadcasts) {
    for (uint32_t i = 0; i < OUTGOING_MAX; i++) {
        struct outgoing_broadcast *outgoing = &broadcasts->outgoing[i];
        if (atomic_load_explicit(&outgoing->control.is_done, memory_order_acquire) != 0) {
            return outgoing;
        }
    }
    return NULL;
}

enum henge_status henge_broadcast(struct henge_messenger *messenger, const void *payload,
                                  size_t payload_bytes) {
    struct henge_node *node = messenger->node;
    if (payload_bytes > broadcast_payload_max(node) || (payload == NULL && payload_bytes > 0)) {
        return HENGE_INVALID;
    }
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    if (!create(messenger)) {
        return HENGE_NO_MEMORY;
    }
    struct outgoing_broadcast *outgoing = outgoing_free(messenger->broadcasts);
    if (outgoing == NULL || !broadcast_rate_take(node, env_now_ns(messenger->env))) {
        return HENGE_FULL;
    }
    if (payload_bytes > 0) {
        memcpy(outgoing->payload, payload, payload_bytes);
    }
    outgoing->control =
        (struct control){.kind = CONTROL_BROADCAST,
                         .node = node,
                         .broadcast = {.bytes = outgoing->payload, .size = payload_bytes}};
    const enum henge_status status = control_begin(messenger->env->controls, &outgoing->control);
    if (status != HENGE_OK) {
        atomic_store_explicit(&outgoing->control.is_done, 1, memory_order_relaxed);
    }
    return status;
}
