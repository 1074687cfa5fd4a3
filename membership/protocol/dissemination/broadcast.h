/* broadcast.h - delivers short application messages to all live members, at
 * most once to each.
 *
 * When a node first receives a broadcast, it delivers it to its application and forwards it in the
 * same way as a gossip update (gossip.h, state/dissemination_bound.c): immediately to random
 * members and its successor, then to further successors. Several broadcasts can share a datagram.
 *
 * Let L be the transmission limit of an update. A node stops after L copies if it has received at
 * least 3/4 L itself, which shows that enough other members are forwarding the broadcast. Otherwise
 * it sends up to 2 L, because either many packets are being lost or many members lack the broadcast
 * feature and do not forward.
 *
 * A broadcast is identified by its origin, the origin's generation, and a sequence number. For each
 * origin, a node keeps the highest number seen and a bitmap of the last BROADCAST_WINDOW. Older
 * numbers and earlier generations are dropped, so a duplicate is recognized however late it
 * arrives, even after the broadcast itself has been discarded.
 *
 * At most BROADCASTS_MAX are forwarded at a time, and at most half of those from one origin. Beyond
 * that, the one with the most transmissions is dropped. */
#ifndef MEMBERSHIP_PROTOCOL_DISSEMINATION_BROADCAST_H
#define MEMBERSHIP_PROTOCOL_DISSEMINATION_BROADCAST_H

#include "base/list.h"
#include "base/memory.h"
#include "membership/protocol/exchange/message_io.h"
#include "membership/rules/token_bucket.h"

enum { BROADCAST_WINDOW = 64 };

/* The duplicate detection window for one origin. */
struct broadcast_origin {
    uint64_t name_hash;
    uint64_t generation;
    uint64_t highest;  /* sequence number */
    uint64_t received; /* bit i is set if highest - i has been received */
};

struct broadcasts {
    struct memory *memory;
    struct list_link active; /* struct broadcast, oldest first */
    uint32_t count;
    struct broadcast_origin *origins; /* sorted by name hash */
    uint32_t origins_count, origins_capacity;
    uint64_t sequence; /* of this node's last broadcast */
    struct token_bucket packets;
};

struct node_state;

void broadcasts_init(struct broadcasts *broadcasts, const struct node_state *state);
void broadcasts_deinit(struct broadcasts *broadcasts);

/* Sends an application message to all members, including this one. Returns false if out of memory,
 * in which case no member receives it. */
bool broadcast_send(struct broadcasts *broadcasts, struct node_state *state, const void *payload,
                    size_t payload_bytes);
void broadcast_receive(struct broadcasts *broadcasts, struct node_state *state,
                       struct incoming_message *incoming);
/* Forwards the broadcasts that are due. */
void broadcast_step(struct broadcasts *broadcasts, struct node_state *state);
uint64_t broadcast_deadline(const struct broadcasts *broadcasts);

#endif
