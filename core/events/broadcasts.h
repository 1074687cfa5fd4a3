/* core/events/broadcasts.h - passes broadcasts between a node's messengers and its gossip thread.
 *
 *     services/messenger/broadcasts.c -- control call --> membership_broadcast --> other members
 *     services/messenger/broadcasts.c <-- a queue for each messenger -- broadcasts_publish
 *
 * Once a queue is full, further broadcasts are only counted, in `missed`, until the application has
 * emptied it. The application therefore learns of the loss after all earlier broadcasts. */
#ifndef CORE_EVENTS_BROADCASTS_H
#define CORE_EVENTS_BROADCASTS_H

#include "base/queue.h"
#include "henge/messenger.h"
#include <stdatomic.h>

struct broadcast_message;

struct broadcast_item {
    alignas(8) uint8_t payload[HENGE_BROADCAST_BYTES_MAX];
    uint32_t payload_bytes;
    uint32_t slot; /* the sender's slot in views */
};

/* A messenger that has subscribed to broadcasts. */
struct broadcast_subscriber {
    struct broadcast_subscriber *next; /* gossip thread */
    struct queue *queue;
    uint32_t waiting_max; /* the limit; the queue's capacity may be larger */
    struct inbox *inbox;  /* the messenger's, used to wake it */
    _Atomic uint64_t missed;
};

/* Gossip thread. */
void broadcast_subscriber_add(struct henge_node *node, struct broadcast_subscriber *subscriber);
void broadcast_subscriber_remove(struct henge_node *node,
                                 const struct broadcast_subscriber *subscriber);
/* A hook of gossip_node: `context` is the node. */
void broadcasts_publish(void *context, const struct broadcast_message *message);

/* Messenger thread only. Dequeues the next broadcast and sets *missed_out to 0. If the queue is
 * empty, sets it to the number of missed broadcasts instead. Returns false if there is nothing to
 * report. */
bool broadcast_take(struct broadcast_subscriber *subscriber, struct broadcast_item *item_out,
                    uint64_t *missed_out);
bool broadcast_is_waiting(const struct broadcast_subscriber *subscriber);

/* Any thread. Returns whether the rate limit allows the node another broadcast now. */
bool broadcast_rate_take(struct henge_node *node, uint64_t now_ns);
/* Any thread. Returns the largest payload that fits in one of the node's datagrams. */
size_t broadcast_payload_max(const struct henge_node *node);

#endif
