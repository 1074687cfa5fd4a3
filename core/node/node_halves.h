/* core/node/node_halves.h - creates the two halves of a node, gossip_node.h and detector_node.h,
 * from its configuration, and reports when each needs its next step. The runtime and the simulator
 * both use this, so that they run the same node.
 *
 * Each half is owned by its role's thread, but both are created and freed on the gossip thread. */
#ifndef CORE_NODE_NODE_HALVES_H
#define CORE_NODE_NODE_HALVES_H

#include "core/node/detector_node.h"
#include "core/node/gossip_node.h"
#include "henge/config.h"

/* Derives the settings from a configuration. The caller fills in the rest:
 *
 *     gossip      id; is_unread; membership: self, former, random_seed, wall_ms, one_way and
 *                 leave_secret, slots_expected
 *     detector    random_seed, slots_expected; node_halves_create knows the generation */
void node_settings_gossip(const struct henge_config *config, uint32_t packet_overhead,
                          struct gossip_node_settings *settings_out);
void node_settings_detector(const struct henge_config *config,
                            struct detector_settings *settings_out);

/* Applies the reloadable settings to a running node. Gossip thread. */
void node_settings_change(struct gossip_node *gossip, const struct henge_config *config,
                          uint64_t now_ns);

/* All pointers are borrowed for the call, except `live_status` and the state that the halves
 * share. */
struct node_start {
    struct gossip_node_settings gossip;
    struct detector_settings detector;
    struct gossip_node_hooks gossip_hooks;
    struct detector_node_hooks detector_hooks;
    struct live_status *live_status;
    const struct gossip_commons *commons;
    struct peer_interning *peer_interning;
};

/* Returns false, with nothing created, if out of memory. */
bool node_halves_create(const struct node_start *start, uint64_t now_ns,
                        struct gossip_node **gossip_out, struct detector_node **detector_out);

/* When a half needs its next step. Queried after each step. */
struct node_timer {
    uint64_t deadline_ns;
    bool wants_watermark; /* it makes no decision until the watermark arrives */
};

static inline struct node_timer gossip_node_timer(struct gossip_node *node) {
    return (struct node_timer){gossip_node_deadline(node),
                               membership_wants_watermark(node->membership)};
}

static inline struct node_timer detector_node_timer(const struct detector_node *node) {
    return (struct node_timer){detector_deadline(node->detector),
                               detector_wants_watermark(node->detector)};
}

/* A half that waits for the watermark is stepped when it arrives, and otherwise asks again after
 * this long. */
#define WATERMARK_RETRY_NS (20 * NS_PER_MS)
static inline uint64_t node_timer_due_ns(struct node_timer timer, uint64_t now_ns) {
    const uint64_t retry_ns = now_ns + WATERMARK_RETRY_NS;
    return timer.wants_watermark && timer.deadline_ns < retry_ns ? retry_ns : timer.deadline_ns;
}

#endif
