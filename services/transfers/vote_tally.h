/* services/transfers/vote_tally.h - counts what the witnesses have said in the current check of
 * this store's disk (disk.h). The *voters* are the members of the current ring. Any set of votes
 * that is carried includes a witness of every ring under which writes were acknowledged. */
#ifndef SERVICES_TRANSFERS_VOTE_TALLY_H
#define SERVICES_TRANSFERS_VOTE_TALLY_H

#include "membership/rules/majority.h"
#include "services/transfers/transfers_internal.h"

struct votes {
    uint32_t voters;
    uint32_t unplaced; /* see vote_tally_is_unplaced */
    uint32_t live;     /* members that are up, in either ring */
};

struct vote_tally {
    struct votes possible, answered, vouched;
    uint32_t missing;   /* holders that the ring has lost without a removal, so it may be wrong */
    uint32_t awaited;   /* voters that should still answer */
    uint32_t unaware;   /* voters that do not know the disk */
    bool is_founding;   /* no voter has a place, so the ring consists of the joining members */
    bool has_uncovered; /* a voter */
};

bool vote_tally_is_voter(const struct henge_transfers *transfers, const struct store_peer *peer);
/* Returns whether the peer is a holder that is up, but only in the next ring. A member that
 * restarts is one until it gets its place back, so the current ring may lack most of its voters.
 * Votes are therefore carried only if they are a majority both with and without such members. */
bool vote_tally_is_unplaced(const struct henge_transfers *transfers, const struct store_peer *peer);
/* Returns whether the peer can answer, and has not. */
bool vote_tally_awaits(const struct henge_transfers *transfers, const struct store_peer *peer);
/* Returns whether both are founders, and the peer has yet to enter the store. */
bool vote_tally_is_entering(const struct henge_transfers *transfers, const struct store_peer *peer);
struct vote_tally vote_tally_count(const struct henge_transfers *transfers);
/* Returns whether enough witnesses have answered to decide what becomes of the disk. */
bool vote_tally_has_quorum(const struct henge_transfers *transfers, const struct vote_tally *tally);
/* Counts those that vouch for a piece of the claim, and shortens it to where they are the same. */
struct votes vote_tally_votes_for(const struct henge_transfers *transfers,
                                  const struct vote_tally *tally, struct range *piece);
bool vote_tally_is_carried(const struct henge_transfers *transfers, const struct vote_tally *tally,
                           struct votes votes);

/* Returns whether so many members can acknowledge a write. */
static inline bool can_write(const struct henge_transfers *transfers, uint32_t members) {
    return is_majority(members, transfers->replicas);
}

#endif
