/* services/transfers/settled.c - finds the ranges to which no old data can come back, for
 * henge_transfers_view_is_settled. It relies on what the other stores advertise (tidiness.c).
 *
 * Old data can come back from outside a range's owners, or through a fetch by one of them:
 *
 * - A store is *confined* if it has keys only in its own ranges. A marker does not say which other
 *   ranges it may have, so one store that is not confined keeps every range from being settled.
 * - An owner is *ready* if it is up and tidy. One that is not affects only its own ranges, because
 *   it fetches no others. That is all that a crash or a restart changes.
 *
 * Markers lag, so both must have been true for keep_ms. A member that is down, or has yet to create
 * its store, neither fetches nor accepts writes, so its last marker stands. A later one says which
 * ranges the disk has, and not merely that they are its own, so a store that has resumed under
 * another ring is not taken for confined. */
#include "services/transfers/transfers_internal.h"

static bool is_confined(const struct store_peer *peer) {
    if (!peer_is_in_a_ring(peer)) {
        /* A marker that is only tidy may date from when it was an owner. */
        return !peer->is_up || peer_is_void(peer) ||
               (peer->marker.is_tidy && peer->marker.is_clear);
    }
    return peer_is_steady(peer) && !peer->is_foreign &&
           (peer->extent == peer_digest(peer) || MUTANT(SETTLED_IGNORES_EXTENT));
}

/* A debt or an offer means that a fetch is about to begin. A store that has stopped polling cannot
 * withdraw its marker. */
static bool is_ready(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer == transfers->self || MUTANT(SETTLED_IGNORES_OWNERS) ||
           (peer_is_readable(peer) && !peer->is_suspect && !peer->is_stalled &&
            peer->marker.is_tidy && !peer_is_owed(peer) && peer->source.wanted.count == 0);
}

bool settled_waits_for(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return !is_confined(peer) || (peer == transfers->self ? !tidiness_has_only_own_ranges(transfers)
                                                          : peer_is_outstanding(peer));
}

/* Returns since when every store has been confined and this one complete, or TIME_NEVER. */
static uint64_t calm_since(const struct henge_transfers *transfers) {
    if (!sees_majority(transfers) || transfers->roster.is_pending ||
        quiet_any_lagging(transfers, settled_waits_for)) {
        return TIME_NEVER;
    }
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (settled_waits_for(transfers, peer)) {
            return TIME_NEVER;
        }
    }
    const uint64_t since_ns = time_earlier(transfers->settling.calm_ns, transfers->now_ns);
    return time_later(since_ns, transfers->rings.changed_ns);
}

static void reset_ready(struct henge_transfers *transfers, struct store_peer *peer) {
    if (has_lasted(transfers, peer->ready.since_ns)) {
        transfers->settling.until_ns = 0;
    }
    peer->ready.since_ns = TIME_NEVER;
}

/* Returns whether the peer has been ready for long enough, or else notes when it will be. */
static bool check_ready(struct henge_transfers *transfers, const struct store_peer *peer) {
    const uint64_t since_ns = peer->ready.since_ns;
    if (since_ns != TIME_NEVER && !has_lasted(transfers, since_ns)) {
        transfers->settling.until_ns =
            time_earlier(transfers->settling.until_ns, since_ns + transfers->release.keep_ns);
    }
    return has_lasted(transfers, since_ns);
}

/* A confined source hands off only ranges that it owns, so a handoff affects no others. */
static void pause_for_fetches(struct henge_transfers *transfers) {
    for (uint32_t i = 0; i < transfers->fetches_max; i++) {
        const struct fetch *fetch = &transfers->fetches.all[i];
        if (fetch->id != 0) {
            struct store_peer *source = fetch_only_source(transfers, fetch);
            const bool is_owner = source != NULL && peer_is_in_a_ring(source);
            struct store_peer *paused = is_owner ? source : transfers->self;
            reset_ready(transfers, paused);
            peer_table_touch(&transfers->peers, paused);
        }
    }
}

static void watch_owners(struct henge_transfers *transfers) {
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        const bool is_now_ready = is_ready(transfers, peer);
        if (!is_now_ready || peer->ready.lifetime != peer->lifetime) {
            reset_ready(transfers, peer);
        }
        if (is_now_ready && peer->ready.since_ns == TIME_NEVER) {
            peer->ready.since_ns = transfers->now_ns;
            (void)check_ready(transfers, peer);
        }
        peer->ready.lifetime = peer->lifetime;
    }
}

static bool add_if_ready(struct henge_transfers *transfers, const void *unused,
                         struct range *piece) {
    const struct owner_peers owners = owners_in(transfers, transfers->rings.of, piece);
    (void)unused;
    for (uint32_t i = 0; i < owners.count; i++) {
        if (!check_ready(transfers, owners.all[i])) {
            return true;
        }
    }
    return ranges_add(&transfers->settling.ranges, &transfers->memory, *piece);
}

static void clear_ranges(struct henge_transfers *transfers) {
    if (transfers->settling.ranges.count > 0) {
        schedule_add(&transfers->schedule, CHORE_PUBLISH);
    }
    ranges_clear(&transfers->settling.ranges, &transfers->memory);
    transfers->settling.until_ns = 0;
}

void settled_withdraw(struct henge_transfers *transfers) {
    clear_ranges(transfers);
    transfers->settling.calm_ns = TIME_NEVER;
}

void settled_step(struct henge_transfers *transfers) {
    struct settling *settling = &transfers->settling;
    pause_for_fetches(transfers);
    watch_owners(transfers);
    settling->calm_ns = calm_since(transfers);
    if (!has_lasted(transfers, settling->calm_ns)) {
        clear_ranges(transfers);
    } else if (settling->until_ns <= transfers->now_ns) {
        clear_ranges(transfers);
        schedule_add(&transfers->schedule, CHORE_PUBLISH);
        settling->until_ns = TIME_NEVER;
        if (!for_each_piece(transfers, &transfers->holdings.complete, add_if_ready, NULL)) {
            settling->until_ns = 0; /* out of memory, so the next poll tries again */
        }
    }
}
