/* inheritance.h - fetches the list of owners (owner_list.h) and the evictions from a peer.
 *
 *     OWNERS request ------------>    by datagram, one page at a time
 *     <------------- OWNERS page      newcomers, then missing owners, then evictions
 *
 * Live members come with the table, and a node sees the rest happen. So it inherits only what
 * happened before it met its cluster, and only for SETTLING_PERIODS after that. An absence starts
 * that over.
 *
 * A saved list may be outdated, and name owners that the cluster has long forgotten. So its node
 * also goes on asking until peers have corroborated those, or it has seen the list of a majority.
 * It then keeps the rest to itself. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_INHERITANCE_H
#define MEMBERSHIP_OWNERS_INHERITANCE_H

#include "membership/protocol/exchange/message_io.h"
#include "membership/state/node_state.h"
#include "membership/wire/owners_wire.h"

struct inheritance {
    uint64_t met_ns;        /* when this node met its cluster, or TIME_NEVER */
    uint64_t due_ns;        /* the earliest time for the next request */
    uint64_t urgent_ns;     /* the same while this node is uninformed */
    uint64_t source;        /* the name hash of the peer that is being asked, or 0 */
    uint64_t heard;         /* that of the last other peer to send any message */
    uint32_t cursor;        /* of the page that it is being asked for */
    uint32_t voters;        /* the most that a peer has stated */
    uint8_t tries;          /* for the current page */
    uint8_t fetched;        /* complete lists since met_ns; saturates */
    bool has_found_voters;  /* this node has known as many, even if some have gone since */
    bool has_seen_majority; /* one of them, ever, was that of a settled majority */
};

void inheritance_init(struct inheritance *inheritance);
/* The first request is sent after `delay_ns`. */
void inheritance_begin(struct inheritance *inheritance, const struct node_state *state,
                       uint64_t delay_ns);
bool inheritance_is_open(const struct inheritance *inheritance, const struct node_state *state);
/* True until a peer has answered that knew most of the voters that this node knows. */
bool inheritance_is_uninformed(const struct inheritance *inheritance,
                               const struct node_state *state);
/* True until a list has arrived. During a fault, or in a cluster that is older than this node, its
 * peer must have known most voters. */
bool inheritance_is_still_asking(const struct inheritance *inheritance,
                                 const struct node_state *state);
/* True while a peer knows of more voters than this node has found. */
bool inheritance_lacks_voters(const struct inheritance *inheritance,
                              const struct node_state *state);
/* True while only some pages of a list have arrived. */
static inline bool inheritance_is_partial(const struct inheritance *inheritance) {
    return inheritance->source != 0 && inheritance->cursor != 0;
}

/* Call this for every message. The peer that is being asked may be too busy to answer. */
static inline void inheritance_heard(struct inheritance *inheritance, uint64_t sender) {
    if (sender != inheritance->source) {
        inheritance->heard = sender;
    }
}

/* `side` is this node's, here and below. */
void inheritance_step(struct inheritance *inheritance, struct node_state *state, enum side side);
uint64_t inheritance_deadline(const struct inheritance *inheritance, const struct node_state *state,
                              enum side side);
void inheritance_answer(const struct inheritance *inheritance, struct node_state *state,
                        enum side side, const struct incoming_message *incoming,
                        const struct wire_owners *request);
/* Returns true if this is the page that was asked for, and moves on to the next. */
bool inheritance_take_page(struct inheritance *inheritance, const struct node_state *state,
                           uint64_t sender, const struct wire_owners *page);
/* The entry for an OWNER_DEAD or OWNER_LEFT. Its strings point into the item. */
struct missing_member inheritance_entry_of(const struct node_state *state,
                                           const struct wire_owner *item);

#endif
