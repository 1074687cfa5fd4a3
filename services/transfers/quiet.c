/* services/transfers/quiet.c - keeps the work of a poll independent of the size of the cluster.
 *
 * Nearly always, nearly every peer is *quiet*: it is an owner in good standing, and nothing is
 * going on between it and this store. Loops that look for anything else visit only the *busy* peers
 * (peer_table.h). Invariant: a peer that is not busy is quiet. So code that may end that must call
 * peer_table_touch, and a loop over the busy peers must have no use for a quiet one. */
#include "services/transfers/transfers_internal.h"

static bool is_steady_owner(const struct store_peer *peer) {
    return peer->is_in_ring[HENGE_RING_CURRENT] && peer->is_in_ring[HENGE_RING_NEXT] &&
           peer_is_steady(peer) && !peer->is_behind && !peer->is_out;
}

static bool is_running(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer_is_paired(peer) && !peer->is_suspect && !peer->is_stalled && !peer->lacks_markers &&
           peer->marker.origin == transfers->creation.origin && !peer->marker.omits_origin;
}

static bool has_exchange(const struct store_peer *peer) {
    const struct source *source = &peer->source;
    return peer_is_owed(peer) || source->asked_ns != 0 || source->wanted.count > 0 ||
           source->taken.count > 0 || source->unreported.count > 0;
}

static bool has_trusted_disk(const struct store_peer *peer) {
    const struct peer_disk *disk = &peer->disk;
    return peer_disk_is_covered(peer) && disk->id == peer->marker.disk &&
           peer->marker.standing == STANDING_TRUSTED && disk->fate == FATE_HOLDER &&
           disk->generation == peer->generation && disk->lapsed.count == 0;
}

static bool has_long_been_tidy(const struct henge_transfers *transfers,
                               const struct store_peer *peer) {
    return peer->marker.is_tidy && peer->extent == peer_digest(peer) &&
           peer->ready.lifetime == peer->lifetime && has_lasted(transfers, peer->ready.since_ns);
}

bool peer_is_quiet(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer != transfers->self && is_running(transfers, peer) && is_steady_owner(peer) &&
           !has_exchange(peer) &&
           (transfers->disk.id == 0 ||
            (has_trusted_disk(peer) && has_long_been_tidy(transfers, peer)));
}

void quiet_step(struct henge_transfers *transfers) {
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (peer_is_quiet(transfers, peer)) {
            peer_table_rest(&transfers->peers, peer);
        }
    }
}
