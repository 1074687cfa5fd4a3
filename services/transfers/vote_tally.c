/* services/transfers/vote_tally.c - see vote_tally.h. */
#include "services/transfers/vote_tally.h"

#define STEADY_NS (1 * NS_PER_S)

/* While the whole cluster is joining, there is only a next ring. */
bool vote_tally_is_voter(const struct henge_transfers *transfers, const struct store_peer *peer) {
    const bool has_owners = henge_ring_members_count(transfers->rings.of[HENGE_RING_CURRENT]) > 0;
    return peer->is_in_ring[has_owners ? HENGE_RING_CURRENT : HENGE_RING_NEXT];
}

bool vote_tally_is_unplaced(const struct henge_transfers *transfers,
                            const struct store_peer *peer) {
    return peer != transfers->self && peer->is_up && !peer->is_foreign && peer->holds.count > 0 &&
           peer_is_in_a_ring(peer) && !vote_tally_is_voter(transfers, peer);
}

/* Only while a store is being founded does a joining member vote. */
static bool is_founder(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer->is_up && peer->state == HENGE_RING_JOINING && vote_tally_is_voter(transfers, peer);
}

bool vote_tally_is_entering(const struct henge_transfers *transfers,
                            const struct store_peer *peer) {
    const struct marker *marker = &peer->marker;
    return peer != transfers->self && is_founder(transfers, transfers->self) &&
           is_founder(transfers, peer) && marker->is_newcomer && marker->origin == ORIGIN_NONE &&
           !marker->is_restored;
}

/* A founder that has yet to enter the store has witnessed nothing, so its marker stands for its
 * answer to another newcomer. Otherwise each founder would have to ask all the others. */
static bool needs_no_question(const struct henge_transfers *transfers,
                              const struct store_peer *peer) {
    return transfers->disk.is_newcomer && disk_is_being_checked(&transfers->disk) &&
           vote_tally_is_entering(transfers, peer);
}

bool vote_tally_awaits(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer != transfers->self && peer_is_in_a_ring(peer) && peer_is_paired(peer) &&
           peer->marker.disk != 0 && peer->testimony.finding == FINDING_NONE &&
           !needs_no_question(transfers, peer);
}

static bool vouches(const struct store_peer *peer) {
    return peer->is_up && peer->testimony.finding == FINDING_OWNER && peer_is_in_a_ring(peer);
}

struct vote_tally vote_tally_count(const struct henge_transfers *transfers) {
    struct vote_tally tally = {.is_founding = true};
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        const bool is_self = peer == transfers->self;
        const bool has_answered = is_self || peer_lacks_option(peer) ||
                                  needs_no_question(transfers, peer) ||
                                  (peer->is_up && peer->testimony.finding != FINDING_NONE);
        if (peer->is_up && peer_is_in_a_ring(peer)) {
            tally.possible.live++;
            tally.answered.live += has_answered;
            tally.vouched.live += is_self || vouches(peer);
        }
        if (!vote_tally_is_voter(transfers, peer)) {
            tally.missing += !is_self && peer_is_missing(peer) && peer->holds.count > 0 &&
                             !peer->disk.is_removed;
            if (vote_tally_is_unplaced(transfers, peer)) {
                tally.possible.unplaced++;
                tally.answered.unplaced += has_answered;
                tally.vouched.unplaced += vouches(peer);
            }
            continue;
        }
        tally.possible.voters++;
        tally.answered.voters += has_answered;
        tally.vouched.voters += is_self || vouches(peer);
        tally.awaited += vote_tally_awaits(transfers, peer) && !peer->is_suspect;
        tally.unaware += peer->testimony.finding == FINDING_UNKNOWN;
        tally.is_founding &= peer->is_up && peer->state == HENGE_RING_JOINING;
        tally.has_uncovered |= peer->disk.is_uncovered;
    }
    return tally;
}

static bool is_majority_with_unplaced(const struct vote_tally *tally, struct votes votes,
                                      uint32_t missing) {
    const struct votes *possible = &tally->possible;
    return possible->unplaced == 0 || is_majority(votes.voters + votes.unplaced,
                                                  possible->voters + possible->unplaced + missing);
}

/* The node's majority counts joining members, but not a replaced owner that is still in the ring.
 * So half is enough if all the members that make up that majority agree. The view can lag behind
 * the majority, so both must have been steady. */
bool vote_tally_is_carried(const struct henge_transfers *transfers, const struct vote_tally *tally,
                           struct votes votes) {
    const bool is_steady = transfers->now_ns - transfers->admission.majority_ns >= STEADY_NS;
    if (!is_majority_with_unplaced(tally, votes, tally->missing)) {
        return false;
    }
    return is_majority(votes.voters, tally->possible.voters + tally->missing) ||
           (2 * votes.voters == tally->possible.voters && votes.live == tally->possible.live &&
            tally->missing == 0 && is_steady);
}

bool vote_tally_has_quorum(const struct henge_transfers *transfers,
                           const struct vote_tally *tally) {
    const bool is_outsider = !vote_tally_is_voter(transfers, transfers->self);
    /* Members that have left start without a list of owners. If they meet each other first, they
     * found a second cluster, and only the holders that they remember give that away. */
    if (tally->is_founding && can_write(transfers, tally->missing)) {
        return false;
    }
    return tally->possible.voters + tally->missing == 0 ||
           vote_tally_is_carried(transfers, tally, tally->answered) ||
           (is_outsider && is_majority(tally->answered.voters, tally->possible.voters) &&
            is_majority_with_unplaced(tally, tally->answered, 0));
}

struct votes vote_tally_votes_for(const struct henge_transfers *transfers,
                                  const struct vote_tally *tally, struct range *piece) {
    struct votes votes = tally->vouched;
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        if (peer->testimony.doubts.count > 0 && vouches(peer) &&
            ranges_cut(&peer->testimony.doubts, piece)) {
            votes.voters -= vote_tally_is_voter(transfers, peer);
            votes.unplaced -= vote_tally_is_unplaced(transfers, peer);
            votes.live--;
        }
    }
    return votes;
}
