/* services/transfers/settled.c - finds the ranges to which no old data can come back, for
 * henge_transfers_view_is_settled.
 *
 * A store is *tidy* if it has its ranges and nothing else, moves no data, and knows of no disk
 * outside the ring that may be read again. It advertises that in its marker. A range is settled
 * when all stores are tidy under this ring, and its owners are up. Markers lag, so that must have
 * been true for keep_ms. A member that is down was tidy with the same ranges, and so affects only
 * those. */
#include "services/transfers/transfers_internal.h"

/* Returns whether the peer is outside the ring and down, and its disk may yet be read. */
static bool is_outstanding(const struct store_peer *peer) {
    return !peer->is_up && !peer_is_in_a_ring(peer) &&
           (peer_is_missing(peer) ||
            (peer_disk_is_covered(peer) && peer->disk.fate < FATE_EVICTED));
}

static bool is_tidy_now(const struct henge_transfers *transfers) {
    bool is_tidy =
        transfers->disk.standing == STANDING_TRUSTED && transfers->disk.is_covered &&
        !transfers->disk.is_restored && holdings_have_next(&transfers->holdings) &&
        !fetches_are_running(transfers) &&
        ((!holdings_have_surplus(&transfers->holdings) && transfers->holdings.deleted.count == 0) ||
         MUTANT(SETTLED_IGNORES_HOLDERS));
    for (uint32_t i = 0; is_tidy && i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        is_tidy = peer->source.wanted.count == 0 && !(peer->is_up && peer_is_owed(peer)) &&
                  (!is_outstanding(peer) || MUTANT(SETTLED_IGNORES_HOLDERS));
    }
    return is_tidy;
}

static bool is_present(const struct store_peer *peer) {
    return peer_is_readable(peer) && !peer->is_suspect;
}

static bool is_in_order(const struct store_peer *peer) {
    if (!peer_is_in_a_ring(peer)) {
        /* A marker that is only tidy may date from when it was an owner. */
        return !peer->is_up || peer_is_void(peer) ||
               (peer->marker.is_tidy && peer->marker.is_clear);
    }
    return peer_is_steady(peer) && peer->marker.is_tidy && peer->marker.digest == peer_digest(peer);
}

bool settled_waits_for(const struct henge_transfers *transfers, const struct store_peer *peer) {
    (void)transfers;
    return is_outstanding(peer) || !is_in_order(peer);
}

/* Returns a value that changes with the rings and with the owners that are up, or 0 if nothing is
 * settled. */
static uint64_t situation_of(const struct henge_transfers *transfers) {
    uint64_t situation = transfers->rings.changed_ns;
    if (!sees_majority(transfers) || transfers->settling.tidy_ns == TIME_NEVER ||
        transfers->roster.is_pending) {
        return 0;
    }
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        if (!is_in_order(peer)) {
            return 0;
        }
        if (peer_is_in_a_ring(peer) && is_present(peer)) {
            situation += hash64_pair(peer->id, peer->lifetime);
        }
    }
    return situation | 1;
}

static bool add_if_present(struct henge_transfers *transfers, const void *unused,
                           struct range *piece) {
    const struct owners owners = owners_in(transfers, transfers->rings.of, piece);
    (void)unused;
    for (uint32_t i = 0; i < owners.count; i++) {
        if (!is_present(owners.all[i])) {
            return true;
        }
    }
    return ranges_add(&transfers->settling.ranges, &transfers->memory, *piece);
}

void settled_init(struct henge_transfers *transfers) {
    transfers->settling.tidy_ns = TIME_NEVER;
}

void settled_withdraw(struct henge_transfers *transfers) {
    if (transfers->settling.ranges.count > 0) {
        schedule_add(&transfers->schedule, CHORE_PUBLISH);
    }
    ranges_clear(&transfers->settling.ranges, &transfers->memory);
    transfers->settling.situation = 0;
}

void settled_step(struct henge_transfers *transfers) {
    transfers->settling.tidy_ns = is_tidy_now(transfers)
                                      ? time_earlier(transfers->settling.tidy_ns, transfers->now_ns)
                                      : TIME_NEVER;
    const uint64_t situation = situation_of(transfers);
    if (situation != transfers->settling.situation) {
        settled_withdraw(transfers);
        transfers->settling.situation = situation;
        transfers->settling.situation_due_ns = transfers->now_ns + transfers->release.keep_ns;
    }
    if (situation != 0 && transfers->now_ns >= transfers->settling.situation_due_ns &&
        for_each_piece(transfers, &transfers->holdings.complete, add_if_present, NULL)) {
        transfers->settling.situation_due_ns = TIME_NEVER;
        schedule_add(&transfers->schedule, CHORE_PUBLISH);
    }
}
