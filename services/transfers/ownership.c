/* services/transfers/ownership.c - applies a ring change to a store. It determines which ranges the
 * store owns, to which members it owes them, and which members may still hold them.
 *
 * The work is proportional to the ranges that move, after one pass over the rings. A change has two
 * phases. The first allocates and is idempotent, so it can be repeated when memory runs out; the
 * second cannot fail. */
#include "base/range_digest.h"
#include "services/transfers/transfers_internal.h"

struct change {
    const struct store_rings *rings;
    struct ranges owns[2], owned;
    struct ranges moved;       /* have other owners in one of the rings */
    bool was_draining;         /* so a pending owner may have the only remaining copy */
    struct ranges drained;     /* a draining member has stopped owning them */
    struct ranges lost;        /* no longer owned by this member */
    struct ranges regrouped;   /* owned by this member, and have other next owners */
    struct ranges joined;      /* a joining member has become one of their current owners */
    struct ranges provisional; /* holdings.h, after the change */
};

static bool note_move(struct henge_transfers *transfers, struct change *change,
                      enum henge_ring_which which, const struct henge_ring_move *move,
                      struct range range, uint64_t digest) {
    struct memory *memory = &transfers->memory;
    struct store_peer *const *old_peers = transfers->rings.peers[which].by_slot;
    struct store_peer *const *new_peers = transfers->rings.incoming[which].by_slot;
    bool has_memory = true;
    if (which == HENGE_RING_NEXT && may_use_quorums(transfers)) {
        has_memory &=
            ranges_add_part(&change->regrouped, memory, range, &transfers->holdings.owned);
    }
    for (uint32_t i = 0; i < move->old_count; i++) {
        if ((move->lost >> i & 1) == 0) {
            continue;
        }
        struct store_peer *peer = old_peers[move->old_slots[i]];
        peer->digest_change[which] -= digest;
        has_memory &= which == HENGE_RING_NEXT || witness_move(transfers, peer, range, true);
        if (which == HENGE_RING_CURRENT && !peer->is_in_ring[HENGE_RING_NEXT]) {
            has_memory &= ranges_add(&change->drained, memory, range);
        }
        if (peer == transfers->self) {
            has_memory &= ranges_remove(&change->owns[which], memory, range);
        } else if ((which == HENGE_RING_CURRENT || change->was_draining) && !peer->is_out &&
                   peer->disk.fate < FATE_EVICTED && !MUTANT(FORMER_OWNERS_FORGOTTEN)) {
            has_memory &= peer_table_add_holds(&transfers->peers, peer, range);
        }
    }
    for (uint32_t i = 0; i < move->new_count; i++) {
        if ((move->gained >> i & 1) == 0) {
            continue;
        }
        struct store_peer *peer = new_peers[move->new_slots[i]];
        peer->digest_change[which] += digest;
        has_memory &= which == HENGE_RING_NEXT || witness_move(transfers, peer, range, false);
        if (which == HENGE_RING_CURRENT && transfers->disk.id != 0 &&
            !peer->is_in_ring[HENGE_RING_CURRENT] && peer->is_in_ring[HENGE_RING_NEXT]) {
            has_memory &= ranges_add(&change->joined, memory, range);
        }
        if (peer == transfers->self) {
            has_memory &= ranges_add(&change->owns[which], memory, range);
        }
    }
    return has_memory;
}

/* The rings from `first` to `last` must be the same, both before and after the change. */
static bool note_moves(struct henge_transfers *transfers, struct change *change,
                       enum henge_ring_which first, enum henge_ring_which last) {
    const struct henge_ring *old = transfers->rings.of[first], *ring = change->rings->ring[first];
    struct henge_ring_diff_cursor cursor;
    struct henge_ring_move move;
    if (henge_ring_fingerprint(ring) == henge_ring_fingerprint(old) ||
        henge_ring_diff_begin(old, ring, transfers->replicas, &cursor) != HENGE_OK) {
        return true;
    }
    bool has_memory = true;
    while (has_memory && henge_ring_diff_next(&cursor, &move) == HENGE_OK) {
        struct range parts[2];
        const int count =
            (move.lost | move.gained) == 0 ? 0 : range_split(move.after, move.until, parts);
        for (int i = 0; i < count; i++) {
            const uint64_t digest = range_digest_term(parts[i].first, parts[i].last);
            has_memory &= ranges_add(&change->moved, &transfers->memory, parts[i]);
            for (enum henge_ring_which which = first; which <= last; which++) {
                has_memory &= note_move(transfers, change, which, &move, parts[i], digest);
            }
        }
    }
    return has_memory;
}

/* Unless a member joins or drains, one diff serves both rings. */
static bool note_all_moves(struct henge_transfers *transfers, struct change *change) {
    const struct henge_ring *const *old = transfers->rings.of, *const *rings = change->rings->ring;
    if (!ranges_unite(&change->owns[0], &transfers->memory, &transfers->holdings.owns[0]) ||
        !ranges_unite(&change->owns[1], &transfers->memory, &transfers->holdings.owns[1])) {
        return false;
    }
    if (old[0] == old[1] && rings[0] == rings[1]) {
        return note_moves(transfers, change, HENGE_RING_CURRENT, HENGE_RING_NEXT);
    }
    return note_moves(transfers, change, HENGE_RING_CURRENT, HENGE_RING_CURRENT) &&
           note_moves(transfers, change, HENGE_RING_NEXT, HENGE_RING_NEXT);
}

/* The pending owners have a drained member's data, even if they do not own it right away. */
static bool note_successors(struct henge_transfers *transfers, const void *unused,
                            struct range *piece) {
    struct owner_peers successors = {.count = 0};
    bool has_memory = true;
    (void)unused;
    owners_add(transfers, transfers->rings.of[HENGE_RING_NEXT], transfers->replicas, piece,
               &successors);
    for (uint32_t i = 0; i < successors.count; i++) {
        has_memory &= successors.all[i] == transfers->self || successors.all[i]->is_out ||
                      peer_table_add_holds(&transfers->peers, successors.all[i], *piece);
    }
    return has_memory;
}

/* A range that is not owned is neither complete nor being fetched. */
static bool keep_owned(struct henge_transfers *transfers, const struct ranges *owned) {
    bool has_memory = holdings_keep_only(&transfers->holdings, owned);
    for (uint32_t i = 0; has_memory && i < transfers->peers.count; i++) {
        has_memory = source_keep_only(&transfers->peers.all[i]->source, &transfers->memory, owned);
    }
    return has_memory;
}

/* A write needs a quorum of each ring, so it can miss a pending owner and a leaving one. That is
 * harmless only if the two never become a quorum of both rings, which another change can bring
 * about. The pending owner then starts again, even if it has meanwhile become a provisional current
 * one. If it has joined, it may have seen a ring without the leaving one, so that one does.
 * tests/model/overlap.pml checks the rule for the pending owner. */
static bool drop_regrouped(struct henge_transfers *transfers, struct change *change) {
    struct memory *memory = &transfers->memory;
    struct holdings *holdings = &transfers->holdings;
    struct ranges established = {0};
    const bool has_memory =
        ranges_unite(&established, memory, &holdings->owns[HENGE_RING_CURRENT]) &&
        ranges_subtract(&established, memory, &holdings->provisional) &&
        ranges_subtract(&change->regrouped, memory, &established) &&
        ranges_subtract(&change->joined, memory, &holdings->owns[HENGE_RING_NEXT]) &&
        ranges_intersect(&change->joined, memory, &change->owns[HENGE_RING_NEXT]) &&
        ranges_unite(&change->regrouped, memory, &change->joined) &&
        holdings_outdate(holdings, &change->regrouped);
    ranges_clear(&established, memory);
    return has_memory;
}

/* Call this after drop_regrouped. This member owned a claimed range before it restarted, so it was
 * pending only in its own rings. */
static bool find_taken_over(struct henge_transfers *transfers, const struct change *change,
                            struct ranges *taken) {
    struct memory *memory = &transfers->memory;
    const struct holdings *holdings = &transfers->holdings;
    return ranges_unite(taken, memory, &holdings->owns[HENGE_RING_NEXT]) &&
           ranges_subtract(taken, memory, &holdings->owns[HENGE_RING_CURRENT]) &&
           ranges_subtract(taken, memory, &transfers->disk.claim) &&
           ranges_unite(taken, memory, &holdings->provisional) &&
           ranges_intersect(taken, memory, &change->owns[HENGE_RING_CURRENT]) &&
           ranges_subtract(taken, memory, &change->regrouped);
}

struct unsteady_search {
    const struct henge_ring *const *rings;
    struct ranges *found;
};

static bool add_if_unsteady(struct henge_transfers *transfers, const void *context,
                            struct range *piece) {
    const struct unsteady_search *search = context;
    return owners_in(transfers, search->rings, piece).count <= transfers->replicas ||
           ranges_add(search->found, &transfers->memory, *piece);
}

static bool find_provisional(struct henge_transfers *transfers, struct change *change) {
    const struct unsteady_search search = {change->rings->ring, &change->provisional};
    struct ranges taken = {0};
    const bool has_memory = !may_use_quorums(transfers) || MUTANT(PROVISIONAL_RANGE_KEPT) ||
                            (find_taken_over(transfers, change, &taken) &&
                             for_each_piece(transfers, &taken, add_if_unsteady, &search));
    ranges_clear(&taken, &transfers->memory);
    return has_memory;
}

/* Witnesses do not follow the next ring, so they would confirm a provisional range regardless. */
static bool drop_claims(struct henge_transfers *transfers, const struct change *change) {
    struct memory *memory = &transfers->memory;
    struct ranges denied = {0};
    bool has_memory = ranges_unite(&denied, memory, &transfers->holdings.provisional) &&
                      ranges_intersect(&denied, memory, &change->regrouped);
    for (uint32_t i = 0; has_memory && i < denied.count; i++) {
        has_memory = disk_deny_claim(&transfers->disk, denied.all[i]);
    }
    ranges_clear(&denied, memory);
    return has_memory && disk_lose_ranges(&transfers->disk, &change->lost);
}

/* A blank disk that has skipped rings is about to cancel its debts (creation.c). */
static bool add_debts(struct henge_transfers *transfers, struct change *change) {
    const struct henge_ring *const *rings = change->rings->ring;
    return transfers->creation.has_gap ||
           (ranges_intersect(&change->moved, &transfers->memory, &transfers->holdings.stored) &&
            for_each_piece(transfers, &change->moved, owe_new_owners, rings) &&
            (MUTANT(DELETES_WITHOUT_EVIDENCE) ||
             for_each_piece(transfers, &change->lost, owe_all_owners, rings)));
}

static bool prepare(struct henge_transfers *transfers, struct change *change, bool *has_moved_out) {
    struct memory *memory = &transfers->memory;
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        struct store_peer *peer = transfers->peers.all[i];
        peer->digest_change[0] = peer->digest_change[1] = 0;
        change->was_draining |=
            peer->is_in_ring[HENGE_RING_CURRENT] && !peer->is_in_ring[HENGE_RING_NEXT];
    }
    if (!note_all_moves(transfers, change)) {
        return false;
    }
    *has_moved_out = change->moved.count > 0;
    return ranges_unite(&change->owned, memory, &change->owns[0]) &&
           ranges_unite(&change->owned, memory, &change->owns[1]) &&
           ranges_unite(&change->lost, memory, &transfers->holdings.owned) &&
           ranges_subtract(&change->lost, memory, &change->owned) && add_debts(transfers, change) &&
           leftovers_move(transfers, &change->lost, &change->owned) &&
           for_each_piece(transfers, &change->drained, note_successors, NULL) &&
           (change->lost.count == 0 || keep_owned(transfers, &change->owned)) &&
           drop_regrouped(transfers, change) && find_provisional(transfers, change) &&
           drop_claims(transfers, change) && holdings_store(&transfers->holdings, &change->owned);
}

/* Whatever was concluded under the previous owners must be concluded again. */
static void start_over(struct henge_transfers *transfers, bool has_grown) {
    transfers->rings.changed_ns = transfers->now_ns;
    release_disturb(&transfers->release);
    successors_end_round(transfers);
    admission_restart_round(transfers);
    retirement_abandon(transfers);
    schedule_add(&transfers->schedule, CHORE_REPLAN | CHORE_FIND_UNCONTESTED | CHORE_LIST_MISSING);
    if (has_grown) {
        schedule_add(&transfers->schedule, CHORE_ASK_NEWCOMER);
    }
    if (MUTANT(REFETCHES_EVERYTHING)) {
        schedule_add(&transfers->schedule, CHORE_DROP_COMPLETE);
    }
    schedule_save(&transfers->schedule);
}

static void adopt_ring(struct henge_transfers *transfers, enum henge_ring_which which) {
    struct rings *rings = &transfers->rings;
    const struct ring_peers adopted = rings->incoming[which];
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        struct store_peer *peer = transfers->peers.all[i];
        peer->digest[which] += peer->digest_change[which];
        peer->is_in_ring[which] = false;
    }
    for (uint32_t slot = 0; slot < adopted.slots; slot++) {
        if (adopted.by_slot[slot] != NULL) {
            adopted.by_slot[slot]->is_in_ring[which] = true;
        }
    }
    rings->incoming[which] = rings->peers[which];
    rings->peers[which] = adopted;
    rings->of[which] = adopted.ring;
}

static void commit(struct henge_transfers *transfers, struct change *change, bool has_moved) {
    const bool has_grown = henge_ring_members_count(change->rings->ring[HENGE_RING_NEXT]) >
                           henge_ring_members_count(transfers->rings.of[HENGE_RING_NEXT]);
    if (henge_ring_fingerprint(change->rings->ring[HENGE_RING_NEXT]) !=
        henge_ring_fingerprint(transfers->rings.of[HENGE_RING_NEXT])) {
        transfers->rings.fingerprint_ns = transfers->now_ns;
    }
    for (enum henge_ring_which which = 0; which <= HENGE_RING_NEXT; which++) {
        adopt_ring(transfers, which);
    }
    holdings_adopt(&transfers->holdings, change->owns, &change->owned);
    holdings_adopt_provisional(&transfers->holdings, &change->provisional);
    roster_rings_changed(transfers);
    if (change->lost.count > 0 || (has_moved && transfers->disk.id != 0)) {
        release_outdate_views(&transfers->release);
    }
    /* Members of weight 0 change the fingerprint, but move nothing and so delay nothing. */
    if (has_moved) {
        start_over(transfers, has_grown);
    }
}

/* Moves on to the next pair of rings. After a failure, call it again with the same pair. */
static bool change_rings(struct henge_transfers *transfers, const struct store_rings *rings) {
    struct change change = {.rings = rings};
    bool has_moved = false;
    if (rings->follows_gap) {
        schedule_add(&transfers->schedule, CHORE_DROP_COMPLETE);
    }
    for (uint32_t i = 0; rings->follows_gap && i < transfers->peers.count; i++) {
        witness_abstain(transfers, transfers->peers.all[i]);
    }
    if (rings->follows_gap && transfers->creation.is_blank) {
        creation_skip_rings(transfers);
    }
    const bool is_unknown = transfers->holdings.content == CONTENT_UNKNOWN ||
                            (rings->follows_gap && !transfers->creation.is_blank);
    struct ring_peers *incoming = transfers->rings.incoming;
    const bool has_memory = ring_peers_find(transfers, rings->ring[0], &incoming[0]) &&
                            ring_peers_find(transfers, rings->ring[1], &incoming[1]) &&
                            (!is_unknown || debts_assume_the_worst(transfers)) &&
                            prepare(transfers, &change, &has_moved);
    if (has_memory) {
        commit(transfers, &change, has_moved);
    }
    ring_peers_clear(&incoming[0], &transfers->memory);
    ring_peers_clear(&incoming[1], &transfers->memory);
    struct ranges *sets[] = {&change.owns[0],   &change.owns[1], &change.owned,
                             &change.moved,     &change.lost,    &change.drained,
                             &change.regrouped, &change.joined,  &change.provisional};
    for (size_t i = 0; i < sizeof(sets) / sizeof(sets[0]); i++) {
        ranges_clear(sets[i], &transfers->memory);
    }
    return has_memory;
}

bool ownership_init(struct henge_transfers *transfers) {
    struct rings *rings = &transfers->rings;
    const struct henge_ring_parameters parameters = {.size_bytes = sizeof(parameters),
                                                     .allocator = &transfers->memory.allocator};
    if (henge_ring_build(&parameters, NULL, 0, &rings->start[HENGE_RING_CURRENT]) != HENGE_OK) {
        return false;
    }
    rings->of[HENGE_RING_CURRENT] = rings->of[HENGE_RING_NEXT] = rings->start[HENGE_RING_CURRENT];
    return true;
}

static void replace_start(struct rings *rings, struct henge_ring *current,
                          struct henge_ring *next) {
    henge_ring_destroy(rings->start[HENGE_RING_CURRENT]);
    henge_ring_destroy(rings->start[HENGE_RING_NEXT]);
    rings->start[HENGE_RING_CURRENT] = current;
    rings->start[HENGE_RING_NEXT] = next;
}

void ownership_deinit(struct henge_transfers *transfers) {
    ring_peers_clear(&transfers->rings.peers[0], &transfers->memory);
    ring_peers_clear(&transfers->rings.peers[1], &transfers->memory);
    replace_start(&transfers->rings, NULL, NULL);
}

bool ownership_restore(struct henge_transfers *transfers, struct henge_ring *current,
                       struct henge_ring *next) {
    const struct store_rings rings = {.ring = {current, next != NULL ? next : current}};
    if (!change_rings(transfers, &rings)) {
        return false;
    }
    replace_start(&transfers->rings, current, next);
    return true;
}

bool ownership_take(struct henge_transfers *transfers, const struct store_rings *rings,
                    bool is_new) {
    if (is_new && !change_rings(transfers, rings)) {
        return false;
    }
    replace_start(&transfers->rings, NULL, NULL);
    fetches_check_owned(transfers);
    fetches_cancel_fills(transfers, &transfers->holdings.outdated);
    holdings_outdated_fills_cancelled(&transfers->holdings);
    transfers->rings.number = rings->number;
    return true;
}

static bool is_draining(const struct store_peer *peer) {
    return peer->state == HENGE_RING_DRAINING && peer->is_in_ring[HENGE_RING_CURRENT];
}

struct obstacle_search {
    const struct store_peer **found;
};

/* Ends the walk at the first obstacle. */
static bool lacks_obstacle(struct henge_transfers *transfers, const void *context,
                           struct range *piece) {
    const struct obstacle_search *search = context;
    const struct owner_peers current = owners_of(transfers, HENGE_RING_CURRENT, piece);
    const struct owner_peers next = owners_of(transfers, HENGE_RING_NEXT, piece);
    bool has_drain = false;
    for (uint32_t i = 0; i < current.count; i++) {
        has_drain |= is_draining(current.all[i]);
    }
    for (uint32_t i = 0; has_drain && i < next.count; i++) {
        if (!next.all[i]->is_up) {
            *search->found = next.all[i];
            return false;
        }
    }
    return true;
}

const struct store_peer *ownership_find_obstacle(struct henge_transfers *transfers) {
    const struct store_peer *obstacle = nullptr;
    const struct obstacle_search search = {&obstacle};
    if (transfers->self->is_in_ring[HENGE_RING_CURRENT] || !may_use_quorums(transfers)) {
        return nullptr;
    }
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (is_draining(peer)) {
            (void)for_each_piece(transfers, &transfers->holdings.owns[HENGE_RING_NEXT],
                                 lacks_obstacle, &search);
            break;
        }
    }
    return obstacle;
}
