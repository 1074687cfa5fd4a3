/* services/transfers/shortfall.c - measures how much of its current ranges a store has, and finds
 * the dead holder that keeps it from getting the rest. The node derives the condition
 * data_incomplete from that. */
#include "services/transfers/transfers_internal.h"

static double size_of(struct range range) {
    return (double)(range.last - range.first) + 1;
}

/* Returns a holder that is down, and without which a part of the range cannot be completed. */
static const struct store_peer *find_blocker(const struct henge_transfers *transfers,
                                             struct range missing) {
    for (struct range piece = missing;; piece = (struct range){piece.last + 1, missing.last}) {
        if (ranges_cut(&transfers->holdings.stalled, &piece)) {
            struct owner_peers owners = {.count = 0};
            owners_add(transfers, transfers->rings.of[HENGE_RING_CURRENT], transfers->replicas,
                       &piece, &owners);
            struct holder_walk walk = holder_walk_of(&transfers->peers, &owners, piece);
            for (const struct store_peer *peer; (peer = holder_walk_next(&walk)) != NULL;) {
                if (peer != transfers->self && peer_is_missing(peer)) {
                    return peer;
                }
            }
        }
        if (piece.last == missing.last) {
            return NULL;
        }
    }
}

struct shortfall shortfall_of(const struct henge_transfers *transfers) {
    const struct ranges *owned = &transfers->holdings.owns[HENGE_RING_CURRENT];
    struct shortfall shortfall = {.percent = 100};
    struct range range;
    double all = 0, missing = 0;
    if (ranges_include(&transfers->holdings.complete, owned)) {
        return shortfall;
    }
    const bool may_be_blocked = peer_table_has_missing(&transfers->peers);
    for (uint64_t from = 0;
         ranges_find_difference(owned, &transfers->holdings.complete, from, &range);
         from = range.last + 1) {
        missing += size_of(range);
        if (may_be_blocked && shortfall.blocker == NULL) {
            shortfall.blocker = find_blocker(transfers, range);
        }
        if (range.last == UINT64_MAX) {
            break;
        }
    }
    for (uint32_t i = 0; i < owned->count; i++) {
        all += size_of(owned->all[i]);
    }
    const double percent = 100 * (1 - missing / all);
    shortfall.percent = (uint8_t)(percent >= 99 ? 99 : percent > 0 ? percent : 0);
    return shortfall;
}
