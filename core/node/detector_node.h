/* core/node/detector_node.h - the detector half of a node. A sans-I/O state machine, owned by the
 * detector thread. */
#ifndef CORE_NODE_DETECTOR_NODE_H
#define CORE_NODE_DETECTOR_NODE_H

#include "base/memory.h"
#include "core/node/counters.h"
#include "core/node/views/live_status.h"
#include "core/node/role_message.h"
#include "membership/detector/detector.h"

struct detector_node_hooks {
    void *context;
    /* Returns false if the gossip queue is full, in which case the detector retries later. */
    bool (*to_gossip)(void *context, const struct role_message *message);
    void (*on_round_trip)(void *context, uint64_t round_trip_ns); /* of a probe; may be NULL */
};

struct detector_node {
    uint32_t id;
    struct detector_node_hooks hooks;
    struct memory *memory;
    struct live_status *live_status;
    struct detector *detector;
    uint64_t slow_ns;
    uint32_t slow_slots[2]; /* of the last two answers; 0: it was not slow */
    counter counters[COUNTERS_OF(struct detector_counters)]; /* detector_node_counters */
};

struct detector_node *detector_node_create(const struct detector_settings *settings, uint32_t id,
                                           const struct detector_node_hooks *hooks,
                                           struct live_status *live_status,
                                           struct peer_interning *peer_interning,
                                           struct memory *memory, uint64_t now_ns);
/* See detector_destroy for which thread may call this. */
void detector_node_destroy(struct detector_node *node);

/* Handles PEER_SET, PEER_REMOVE, SUSPECTED, GENERATION, FINGERPRINT, VERIFY, CONTACTED and
 * STREAM_PAYLOAD_DONE. */
void detector_node_message(struct detector_node *node, const struct role_message *message);
void detector_node_step(struct detector_node *node, uint64_t now_ns, uint64_t watermark_ns,
                        struct outbox *outbox);
/* Any thread. The counters after the last step. */
static inline struct detector_counters detector_node_counters(const struct detector_node *node) {
    struct detector_counters counters;
    counters_get(node->counters, &counters, sizeof(counters));
    return counters;
}

#endif
