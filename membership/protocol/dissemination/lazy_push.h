/* lazy_push.h - disseminates a join burst: nodes advertise only their member
 * count, and each pulls what it lacks, once.
 *
 *     seed                     member                      further members
 *       |-- OFFER: 900 members -->|   it holds 600
 *       |<= PULL: digests ========|
 *       |== RECORDS: the 300 ====>|-- OFFER: 900 members -->|
 *
 * Gossip delivers each record to each node up to twelve times, which suits a single joiner but
 * overloads the cluster when thousands join. A node therefore stops gossiping new members when they
 * arrive faster than JOIN_BURST_PER_S, and offers them as a batch when the burst pauses or they
 * have waited long enough. Announcing and then pulling is Plumtree's lazy push (Leitao, Pereira,
 * Rodrigues, SRDS 2007). An offer goes to the targets of a first gossip wave, and one tick later to
 * the next successors. A node forwards an offer only if it has more members than the node holds or
 * has been offered before, so every round terminates.
 *
 * Between rounds most tables differ, and a repair would transfer whole tables in both directions.
 * An offer, or a seed's notice of a join burst, therefore pauses anti-entropy until the next round
 * is overdue. Anti-entropy then repairs anything that was missed, and also covers the earliest
 * release, which ignores OFFER. */
#ifndef MEMBERSHIP_PROTOCOL_DISSEMINATION_LAZY_PUSH_H
#define MEMBERSHIP_PROTOCOL_DISSEMINATION_LAZY_PUSH_H

#include "membership/protocol/exchange/pull.h"

struct lazy_push {
    /* A leaky bucket of new members from gossip and joins, stored as the time that it takes to
     * drain after the last arrival. */
    uint64_t level_ns, arrived_ns;
    uint64_t held_ns;   /* arrival of the oldest member not yet offered, or TIME_NEVER */
    uint64_t repeat_ns; /* when the offer goes to the next successors */
    uint32_t offered_members;
    uint32_t heard_members; /* in the last accepted offer */
    bool must_wait;         /* membership_offers_wait */
    struct offer {
        struct henge_address address;
        uint8_t pulls; /* sent for it so far */
        uint64_t generation;
        uint64_t due_ns; /* when to check it next; TIME_NEVER if no offer is open */
    } offer;
};

void lazy_push_init(struct lazy_push *push);
/* Call when gossip or a JOIN adds a member. Returns true if it is part of a join burst and will be
 * offered, in which case the caller must not gossip it. */
bool lazy_push_holds_back(struct lazy_push *push, struct node_state *state);
/* True while members are waiting to be offered. */
bool lazy_push_is_holding(const struct lazy_push *push);
/* Handles an OFFER. Returns its member count if the offer is new, and 0 otherwise. */
uint32_t lazy_push_receive(struct lazy_push *push, struct node_state *state,
                           struct incoming_message *incoming);
/* How long anti-entropy pauses for a join burst in a cluster of this size. */
uint64_t lazy_push_pause_ns(const struct node_state *state, uint32_t members);
/* While `is_joining`, an offer waits for the table that the join will fetch. */
void lazy_push_step(struct lazy_push *push, struct node_state *state, struct pulls *pulls,
                    bool is_joining);
uint64_t lazy_push_deadline(const struct lazy_push *push, const struct node_state *state);

#endif
