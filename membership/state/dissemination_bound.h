/* membership/state/dissemination_bound.h - how often a node sends each update, and how long an
 * update takes to reach all members.
 *
 * Both are pure functions of the settings and the cluster size. Gossip uses them to decide when to
 * stop sending, and suspicions, repairs and member removal to decide how long to wait. */
#ifndef MEMBERSHIP_STATE_DISSEMINATION_BOUND_H
#define MEMBERSHIP_STATE_DISSEMINATION_BOUND_H

#include <stdint.h>

struct node_state;

/* How often a node sends each update. The fractional part is the probability of one more copy. */
double gossip_limit(uint32_t size, uint32_t fanout);
double gossip_limit_stepped(uint32_t size);
/* gossip_limit, rounded up. */
uint32_t gossip_copies(uint32_t size, uint32_t fanout);

struct gossip_pace {
    uint64_t window_ns, tick_ns;
    uint64_t hop_ns; /* one trip through the network and the receiver's queues */
    uint32_t fanout;
    bool is_event_driven;
};
/* An update reaches all members within this time with probability 1 - 10^-6 at 10% packet loss. */
uint64_t dissemination_bound(uint32_t size, const struct gossip_pace *pace);
/* The same for a record on the tree. */
uint64_t tree_bound(uint32_t size, uint64_t hop_ns);
/* The interval at which the tree repeats a request. */
uint64_t tree_repeat_ns(uint64_t hop_ns);
/* The levels of delegates below one that has to reach `others` members. */
uint32_t tree_levels(uint32_t others);
/* D, the larger of the two bounds. With the presets, that is the one of gossip. */
uint64_t dissemination_bound_ns(const struct node_state *state);
/* The same for a cluster of the given size. */
uint64_t dissemination_bound_of_size(const struct node_state *state, uint32_t size);
/* Makes both cheap for the current size. During a fault they are read for most updates. */
void dissemination_bound_cache(struct node_state *state);

#endif
