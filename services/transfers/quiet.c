/* services/transfers/quiet.c - keeps the work of a poll independent of the size of the cluster.
 *
 * Nearly always, nearly every peer is *quiet*: it is an owner in good standing, and nothing is
 * going on between it and this store. Loops that look for anything else visit only the *busy* peers
 * (peer_table.h). Invariant: a peer that is not busy is quiet. So code that may end that must call
 * peer_table_touch, and a loop over the busy peers must have no use for a quiet one.
 *
 * A quiet peer is *lagging* if it has yet to report that it has its ranges, or that it is tidy. In
 * a new store, all are. It only ever matters whether some such peer exists, so a search among them
 * (quiet_any_lagging) usually ends at the first. */
#include "services/transfers/transfers_internal.h"

static bool is_steady_owner(const struct store_peer *peer) {
    return peer->is_in_ring[HENGE_RING_CURRENT] && peer->is_in_ring[HENGE_RING_NEXT] &&
           peer_is_steady(peer) && !peer->is_out;
}

static bool is_running(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer_is_paired(peer) && !peer->is_suspect && !peer->is_stalled &&
           peer->marker.origin == transfers->creation.origin;
}

static bool has_exchange(const struct store_peer *peer) {
    const struct source *source = &peer->source;
    return peer_is_owed(peer) || source->asked_ns != 0 || source->wanted.count > 0 ||
           source->taken.count > 0 || source->unreported.count > 0 || peer->unasked.count > 0;
}

static bool has_trusted_disk(const struct store_peer *peer) {
    const struct peer_disk *disk = &peer->disk;
    return peer_disk_is_covered(peer) && disk->id == peer->marker.disk &&
           peer->marker.standing == STANDING_TRUSTED && disk->fate == FATE_HOLDER &&
           disk->generation == peer->generation && disk->lapsed.count == 0;
}

/* settled.c has noted whether it is ready, and has a timer for the wait that follows. */
static bool is_watched(const struct store_peer *peer) {
    return peer->ready.lifetime == peer->lifetime &&
           (peer->ready.since_ns != TIME_NEVER) == peer->marker.is_tidy;
}

bool peer_is_quiet(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer != transfers->self && is_running(transfers, peer) && is_steady_owner(peer) &&
           !has_exchange(peer) && !peer->marker.awaits_disk && peer->given_up_for == 0 &&
           !peer_is_marked(peer) &&
           (transfers->disk.id == 0 || (has_trusted_disk(peer) && is_watched(peer)));
}

bool peer_is_lagging(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer->is_behind || (transfers->disk.id != 0 &&
                               (!peer->marker.is_tidy || peer->extent != peer_digest(peer)));
}

bool quiet_any_lagging(const struct henge_transfers *transfers, peer_test *test) {
    const struct store_peer *peer = peer_table_lagging_from(&transfers->peers, 0);
    while (peer != NULL && !test(transfers, peer)) {
        peer = peer_table_lagging_from(&transfers->peers, peer->index + 1);
    }
    return peer != NULL;
}

void quiet_step(struct henge_transfers *transfers) {
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (peer_is_quiet(transfers, peer)) {
            peer_table_rest(&transfers->peers, peer, peer_is_lagging(transfers, peer));
        }
    }
}
