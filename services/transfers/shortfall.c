/* services/transfers/shortfall.c - measures how much of its current ranges a store has, and finds
 * the dead holder that keeps it from getting the rest. The node derives the conditions
 * data_incomplete and keys_unavailable from that. */
#include "services/transfers/transfers_internal.h"

static const struct store_peer *find_missing_holder(const struct henge_transfers *transfers,
                                                    const struct owner_peers *owners,
                                                    struct range piece) {
    struct holder_walk walk = holder_walk_of(&transfers->peers, owners, piece);
    for (const struct store_peer *peer; (peer = holder_walk_next(&walk)) != NULL;) {
        if (peer != transfers->self && peer_is_missing(peer)) {
            return peer;
        }
    }
    return NULL;
}

/* Every owner that is up and lacks a stalled range reports it, so each takes an equal part. */
static double unavailable_part(const struct henge_transfers *transfers,
                               const struct owner_peers *owners, struct range piece,
                               bool has_complete_copy) {
    /* Without quorum writes, one copy is enough. With them, a quorum would have ended the stall. */
    if (has_complete_copy && !transfers->has_quorum_writes) {
        return 0;
    }
    const uint32_t complete = has_complete_copy ? transfers->sources_needed - 1 : 0;
    uint32_t running = 0;
    for (uint32_t i = 0; i < owners->count; i++) {
        running += owners->all[i]->is_up;
    }
    return range_size(piece) / 0x1p64 / (running > complete ? running - complete : 1);
}

/* Adds the parts of the range that cannot be completed without a holder that is down. */
static void add_blocked(const struct henge_transfers *transfers, struct range missing,
                        struct shortfall *shortfall) {
    for (struct range piece = missing;; piece = (struct range){piece.last + 1, missing.last}) {
        if (ranges_cut(&transfers->holdings.stalled, &piece)) {
            struct owner_peers owners = {.count = 0};
            const bool has_complete_copy = !ranges_cut(&transfers->holdings.unserved, &piece);
            owners_add(transfers, transfers->rings.of[HENGE_RING_CURRENT], transfers->replicas,
                       &piece, &owners);
            const struct store_peer *holder = find_missing_holder(transfers, &owners, piece);
            if (holder != NULL) {
                shortfall->blocker = shortfall->blocker != NULL ? shortfall->blocker : holder;
                shortfall->unavailable +=
                    unavailable_part(transfers, &owners, piece, has_complete_copy);
            }
        }
        if (piece.last == missing.last) {
            return;
        }
    }
}

struct shortfall shortfall_of(const struct henge_transfers *transfers) {
    const struct ranges *owned = &transfers->holdings.owns[HENGE_RING_CURRENT];
    struct shortfall shortfall = {.percent = 100};
    struct range range;
    double missing = 0;
    if (ranges_include(&transfers->holdings.complete, owned)) {
        return shortfall;
    }
    const bool may_be_blocked = peer_table_has_missing(&transfers->peers);
    for (uint64_t from = 0;
         ranges_find_difference(owned, &transfers->holdings.complete, from, &range);
         from = range.last + 1) {
        missing += range_size(range);
        if (may_be_blocked) {
            add_blocked(transfers, range, &shortfall);
        }
        if (range.last == UINT64_MAX) {
            break;
        }
    }
    const double percent = 100 * (1 - missing / ranges_size(owned));
    shortfall.percent = (uint8_t)(percent >= 99 ? 99 : percent > 0 ? percent : 0);
    return shortfall;
}
