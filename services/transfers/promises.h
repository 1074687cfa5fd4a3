/* services/transfers/promises.h - the two drivers on which settled.c rests. Invariant: no data
 * moves in a range that this store has promised. They belong to the thread of the store. Functions
 * that return bool return false when out of memory, unless they say otherwise. */
#ifndef SERVICES_TRANSFERS_PROMISES_H
#define SERVICES_TRANSFERS_PROMISES_H

#include "services/transfers/transfers_internal.h"

/* keepers.c */
/* One datagram of the answer to a QUERY. */
struct answer_page {
    uint64_t stamp;
    struct range covered;
    struct ranges exceptions;
    bool knows_outstanding;
};

/* The peer may have keys in the range, or in any. */
bool keepers_add(struct henge_transfers *transfers, struct store_peer *peer, struct range range);
bool keepers_add_everywhere(struct henge_transfers *transfers, struct store_peer *peer);
/* The peer has asked about the range or offered it, which matters unless it is an owner. */
bool keepers_add_reader(struct henge_transfers *transfers, struct store_peer *peer,
                        struct range range);
/* The peer, which may be this member, is about to lose the range in one of the rings. */
bool keepers_note_loss(struct henge_transfers *transfers, struct store_peer *peer,
                       struct range range);
/* This store may have missed rings. */
void keepers_forget_past(struct henge_transfers *transfers);
/* Call this after the rings have been taken, and before any datagram is. */
bool keepers_follow_rings(struct henge_transfers *transfers);
bool keepers_take_page(struct henge_transfers *transfers, struct store_peer *peer,
                       const struct answer_page *page);
/* All other owners have promised the steady ranges, except for these. */
bool keepers_inherit(struct henge_transfers *transfers, const struct ranges *unpromised);
/* Returns whether the peer has yet to say that it has no keys in this store's ranges. */
peer_test keepers_wait_for;
bool keepers_step(struct henge_transfers *transfers);
void keepers_deinit(struct henge_transfers *transfers);

/* promises.c */
/* How long the settled ranges of a poll stand if no other poll follows. */
constexpr uint64_t SETTLED_VALID_NS = 5 * NS_PER_S;

void promises_receive(struct henge_transfers *transfers, struct store_peer *peer,
                      const struct store_header *header, struct bytes_reader *reader);
/* Recalls the ranges to which this store objects. Only a trusted store asks and answers. */
bool promises_step(struct henge_transfers *transfers, const struct ranges *objections,
                   bool is_trusted);
/* Returns whether this store's promises let the peer fetch the range from it. */
bool promises_allow_reader(const struct henge_transfers *transfers, const struct store_peer *peer,
                           struct range range);
void promises_deinit(struct henge_transfers *transfers);

static inline bool promises_allow_fetch(const struct henge_transfers *transfers,
                                        struct range range) {
    return !transfers->has_quorum_writes || MUTANT(PROMISE_BROKEN) ||
           (transfers->promises.has_begun && !ranges_overlap(&transfers->promises.bound, range));
}

#endif
