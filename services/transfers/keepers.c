/* services/transfers/keepers.c - tracks which other members may have keys in this store's ranges.
 *
 * A *keeper* of a range is not one of its owners, but may store it or be about to fetch it. A
 * member becomes one when it loses the range in either ring, asks about it, or offers it. It stays
 * one until it answers, under the same rings, that it has nothing there, or until its disk has been
 * retired. Unlike a holder (peer_table.h), it counts even after it has handed off.
 *
 * A store *knows* a range if it has missed no keeper there. That is not so for a range that it has
 * gained, nor after a restart or an absence. It then learns in one of two ways:
 *
 * - All other owners promise the range (promises.c), so they know it, and it has no keeper.
 * - Every member that may have keys says where it has any. That is a *census*.
 *
 * Only the first works while a server is down. The state file records who is a keeper, but not of
 * which ranges, so after a restart it counts for all until it answers. */
#include "services/transfers/promises.h"

static void note_keeper(struct henge_transfers *transfers, struct store_peer *peer) {
    if (peer->keeper.ranges.count == 0) {
        schedule_save(&transfers->schedule);
    }
    peer->keeper.added_stamp = transfers->promises.stamp;
    transfers->keepers.is_stale = true;
}

bool keepers_add(struct henge_transfers *transfers, struct store_peer *peer, struct range range) {
    const struct ranges *owned = &transfers->holdings.owned;
    if (!transfers->has_quorum_writes || !ranges_overlap(owned, range)) {
        return true;
    }
    note_keeper(transfers, peer);
    return ranges_add_part(&peer->keeper.ranges, &transfers->memory, range, owned);
}

bool keepers_add_everywhere(struct henge_transfers *transfers, struct store_peer *peer) {
    note_keeper(transfers, peer);
    return ranges_add(&peer->keeper.ranges, &transfers->memory, RANGE_ALL);
}

bool keepers_add_reader(struct henge_transfers *transfers, struct store_peer *peer,
                        struct range range) {
    struct range piece = range;
    const struct owner_peers owners = owners_in(transfers, transfers->rings.of, &piece);
    return (piece.last == range.last && owners_have(&owners, peer)) ||
           ranges_have(&peer->keeper.shared, range) || keepers_add(transfers, peer, range);
}

static void restart_census(struct henge_transfers *transfers) {
    transfers->keepers.census_stamp = transfers->promises.stamp;
}

bool keepers_note_loss(struct henge_transfers *transfers, struct store_peer *peer,
                       struct range range) {
    if (peer != transfers->self) {
        return keepers_add(transfers, peer, range);
    }
    if (!ranges_have(&transfers->keepers.known, range)) {
        restart_census(transfers);
    }
    return ranges_remove(&transfers->keepers.known, &transfers->memory, range);
}

void keepers_forget_past(struct henge_transfers *transfers) {
    ranges_clear(&transfers->keepers.known, &transfers->memory);
    restart_census(transfers);
}

/* --- Rings --- */

static bool add_if_steady(struct henge_transfers *transfers, const void *, struct range *piece) {
    const struct rings *rings = &transfers->rings;
    const struct owner_peers owners = owners_in(transfers, rings->of, piece);
    for (enum henge_ring_which which = 0; which <= HENGE_RING_NEXT; which++) {
        const size_t members = henge_ring_members_count(rings->of[which]);
        if (owners.count > members || owners.count > transfers->replicas) {
            return true;
        }
    }
    bool has_memory = ranges_add(&transfers->keepers.steady, &transfers->memory, *piece);
    for (uint32_t i = 0; i < owners.count; i++) {
        has_memory &= owners.all[i] == transfers->self ||
                      ranges_add(&owners.all[i]->keeper.shared, &transfers->memory, *piece);
    }
    return has_memory;
}

bool keepers_follow_rings(struct henge_transfers *transfers) {
    struct keepers *keepers = &transfers->keepers;
    struct memory *memory = &transfers->memory;
    if (!transfers->has_quorum_writes || keepers->rings == rings_fingerprint(transfers)) {
        return true;
    }
    struct ranges covered = keepers->steady;
    keepers->steady = (struct ranges){};
    keepers->rings = 0;
    keepers->is_stale = true;
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        ranges_clear(&transfers->peers.all[i]->keeper.shared, memory);
    }
    const bool has_memory =
        for_each_piece(transfers, &transfers->holdings.owned, add_if_steady, nullptr) &&
        ranges_unite(&covered, memory, &keepers->known);
    /* The answers so far say nothing about a range that this store did not own then. */
    if (!has_memory || !ranges_include(&covered, &keepers->steady)) {
        restart_census(transfers);
    }
    ranges_clear(&covered, memory);
    keepers->rings = has_memory ? rings_fingerprint(transfers) : 0;
    return has_memory;
}

/* --- Answers --- */

bool keepers_take_page(struct henge_transfers *transfers, struct store_peer *peer,
                       const struct answer_page *page) {
    struct memory *memory = &transfers->memory;
    struct ranges kept = {};
    if (page->stamp <= peer->keeper.added_stamp) {
        return true; /* it may have become a keeper since it answered */
    }
    const bool has_memory = ranges_unite(&kept, memory, &peer->keeper.ranges) &&
                            ranges_remove(&kept, memory, page->covered) &&
                            ranges_unite(&kept, memory, &page->exceptions) &&
                            ranges_subtract(&kept, memory, &peer->keeper.shared) &&
                            ranges_intersect(&kept, memory, &transfers->holdings.owned);
    if (!has_memory) {
        ranges_clear(&kept, memory);
        return false;
    }
    if ((kept.count == 0) != (peer->keeper.ranges.count == 0)) {
        schedule_save_soon(&transfers->schedule, transfers->now_ns);
    }
    transfers->keepers.is_stale |= kept.count + peer->keeper.ranges.count > 0;
    ranges_clear(&peer->keeper.ranges, memory);
    peer->keeper.ranges = kept;
    /* This store may be too new to know a disk that the peer still waits for. */
    if (page->covered.last == UINT64_MAX && !page->knows_outstanding) {
        peer->keeper.heard_stamp = page->stamp;
    }
    return true;
}

bool keepers_inherit(struct henge_transfers *transfers, const struct ranges *unpromised) {
    struct keepers *keepers = &transfers->keepers;
    const bool has_other_owners =
        transfers->replicas > 1 &&
        henge_ring_members_count(transfers->rings.of[HENGE_RING_CURRENT]) > 1;
    return !has_other_owners ||
           ranges_add_difference(&keepers->known, &transfers->memory, &keepers->steady, unpromised);
}

/* --- The result --- */

/* Returns whether its keys can still be read, now or later. */
static bool may_have_keys(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer != transfers->self && !peer_is_void(peer) &&
           (peer->is_up || peer_is_in_a_ring(peer) || peer_is_outstanding(peer));
}

static bool is_uncounted(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return may_have_keys(transfers, peer) &&
           peer->keeper.heard_stamp <= transfers->keepers.census_stamp;
}

bool keepers_wait_for(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return (may_have_keys(transfers, peer) && peer->keeper.ranges.count > 0) ||
           (transfers->keepers.needs_census && is_uncounted(transfers, peer));
}

static bool survey(struct henge_transfers *transfers) {
    struct keepers *keepers = &transfers->keepers;
    struct memory *memory = &transfers->memory;
    bool has_memory = true, has_all_answers = true;
    ranges_clear(&keepers->kept, memory);
    keepers->has_outstanding = false;
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        struct store_peer *peer = transfers->peers.all[i];
        has_all_answers &= !is_uncounted(transfers, peer);
        keepers->has_outstanding |= peer_is_outstanding(peer);
        if (!may_have_keys(transfers, peer)) {
            /* A void disk is about to be emptied, and answers when that is durable. */
            if (!peer->is_up) {
                ranges_clear(&peer->keeper.ranges, memory);
            }
        } else if (!MUTANT(SETTLED_IGNORES_HOLDERS)) {
            has_memory &= ranges_add_difference(&keepers->kept, memory, &peer->keeper.ranges,
                                                &peer->keeper.shared);
        }
    }
    keepers->needs_census = !ranges_include(&keepers->known, &keepers->steady);
    if (keepers->needs_census && (has_all_answers || MUTANT(SETTLED_IGNORES_PAST))) {
        keepers->needs_census = !ranges_unite(&keepers->known, memory, &keepers->steady);
    }
    return has_memory;
}

bool keepers_step(struct henge_transfers *transfers) {
    struct keepers *keepers = &transfers->keepers;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (peer != transfers->self && peer_may_have_any_key(peer) &&
            !ranges_have(&peer->keeper.ranges, RANGE_ALL) &&
            !keepers_add_everywhere(transfers, peer)) {
            return false;
        }
        keepers->has_outstanding |= peer_is_outstanding(peer);
    }
    if (keepers->is_stale || transfers->now_ns >= keepers->survey_ns) {
        keepers->survey_ns = transfers->now_ns + NS_PER_S;
        keepers->is_stale = !survey(transfers);
    }
    return !keepers->is_stale;
}

void keepers_deinit(struct henge_transfers *transfers) {
    ranges_clear(&transfers->keepers.steady, &transfers->memory);
    ranges_clear(&transfers->keepers.known, &transfers->memory);
    ranges_clear(&transfers->keepers.kept, &transfers->memory);
}
