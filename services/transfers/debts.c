/* services/transfers/debts.c - keeps track of the ranges that each owner has yet to fetch from this
 * member. Every function here can be repeated after it has run out of memory. */
#include "base/min_max.h"
#include "services/transfers/transfers_internal.h"

/* A store with unknown content owes every owner all of its ranges. To bound the load on a large
 * cluster, it starts offers to at most this many owners per second. */
enum { SWEEP_BATCH = 16 };

#define OFFER_FIRST_NS (250 * NS_PER_MS)
#define OFFER_LAST_NS (4 * NS_PER_S)

/* Fetches that the peer has begun so far no longer count. */
static void renew_offers(struct henge_transfers *transfers, struct store_peer *peer) {
    peer_table_touch(&transfers->peers, peer);
    peer->serial = clock_advance(transfers);
    peer->offer_ns = peer->offer_wait_ns = 0;
    schedule_add(&transfers->schedule, CHORE_FIND_UNCONTESTED);
    release_disturb(&transfers->release);
    successors_end_round(transfers);
    schedule_save(&transfers->schedule);
}

void debts_owe_all(struct henge_transfers *transfers, struct store_peer *peer) {
    if (peer != transfers->self && !peer->is_owed_all) {
        peer->is_owed_all = true;
        if (peer_is_in_a_ring(peer)) {
            renew_offers(transfers, peer);
        }
    }
}

static bool owe(struct henge_transfers *transfers, struct store_peer *peer, struct range range) {
    if (peer == transfers->self || peer->is_owed_all) {
        return true;
    }
    renew_offers(transfers, peer);
    return ranges_add(&peer->debt, &transfers->memory, range);
}

/* A new owner lacks the writes that were accepted here while it was not one. */
bool owe_new_owners(struct henge_transfers *transfers, const void *rings, struct range *piece) {
    const struct owner_peers before = owners_in(transfers, transfers->rings.of, piece);
    const struct owner_peers after = owners_in(transfers, rings, piece);
    bool has_memory = true;
    bool has_changed = before.count != after.count;
    for (uint32_t i = 0; i < before.count; i++) {
        if (!owners_have(&after, before.all[i])) {
            has_changed = true;
            has_memory &= ranges_remove(&before.all[i]->debt, &transfers->memory, *piece);
        }
    }
    for (uint32_t i = 0; has_changed && i < after.count; i++) {
        /* An open offer may have stated that the other owners can substitute for this member. */
        if (!owners_have(&before, after.all[i]) || ranges_overlap(&after.all[i]->debt, *piece)) {
            has_memory &= owe(transfers, after.all[i], *piece);
        }
    }
    return has_memory;
}

/* Only a fetch that begins after this member has stopped accepting writes is evidence. */
bool owe_all_owners(struct henge_transfers *transfers, const void *rings, struct range *piece) {
    const struct owner_peers owners = owners_in(transfers, rings, piece);
    bool has_memory = true;
    for (uint32_t i = 0; i < owners.count; i++) {
        has_memory &= owe(transfers, owners.all[i], *piece);
    }
    return has_memory;
}

/* The batch is the peers whose serial is above *since. */
static bool owe_batch(struct henge_transfers *transfers, const void *since, struct range *piece) {
    const struct owner_peers owners = owners_in(transfers, transfers->rings.of, piece);
    bool has_memory = true;
    for (uint32_t i = 0; i < owners.count; i++) {
        if (owners.all[i]->serial > *(const uint64_t *)since) {
            has_memory &= ranges_add(&owners.all[i]->debt, &transfers->memory, *piece);
        }
    }
    return has_memory;
}

static bool add_owed_all(struct henge_transfers *transfers) {
    const struct peer_table *peers = &transfers->peers;
    const uint64_t since = transfers->clock;
    bool has_more = false;
    if (transfers->debts.is_sweeping && transfers->now_ns < transfers->debts.sweep_ns) {
        return true;
    }
    FOR_EACH_BUSY_PEER(peer, peers) {
        if (peer->is_owed_all && peer->is_up && !peer_is_in_a_ring(peer)) {
            peer->is_owed_all = false;
        } else if (peer->is_owed_all && peer->is_up) {
            has_more = transfers->debts.is_sweeping && transfers->clock - since == SWEEP_BATCH;
            if (has_more) {
                break;
            }
            renew_offers(transfers, peer);
        }
    }
    if (transfers->clock > since &&
        !for_each_piece(transfers, &transfers->holdings.stored, owe_batch, &since)) {
        return false;
    }
    FOR_EACH_BUSY_PEER(peer, peers) {
        peer->is_owed_all &= peer->serial <= since;
    }
    transfers->debts.is_sweeping = has_more;
    transfers->debts.sweep_ns = transfers->now_ns + NS_PER_S;
    return true;
}

/* If only one owner is behind, it can fetch this member's writes from the other owners as well. A
 * draining member does not rely on that, because its receipts are the evidence for DRAINED. */
static bool find_uncontested(struct henge_transfers *transfers) {
    struct memory *memory = &transfers->memory;
    struct ranges *result = &transfers->debts.uncontested;
    struct ranges owed = {0};
    struct ranges contested = {0};
    ranges_clear(result, memory);
    bool has_memory = transfers->debts.is_sweeping ||
                      transfers->self->state == HENGE_RING_DRAINING ||
                      ranges_unite(result, memory, &transfers->holdings.complete);
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        const struct ranges *debt = &peer->debt;
        for (uint32_t k = 0; has_memory && result->count > 0 && k < debt->count; k++) {
            has_memory = ranges_add_part(&contested, memory, debt->all[k], &owed) &&
                         ranges_add_part(&owed, memory, debt->all[k], result);
        }
    }
    has_memory = has_memory && ranges_subtract(result, memory, &contested);
    if (!has_memory) {
        ranges_clear(result, memory);
    }
    ranges_clear(&owed, memory);
    ranges_clear(&contested, memory);
    if (has_memory) {
        schedule_done(&transfers->schedule, CHORE_FIND_UNCONTESTED);
    }
    return has_memory;
}

bool debts_step(struct henge_transfers *transfers) {
    return add_owed_all(transfers) &&
           (!schedule_has(&transfers->schedule, CHORE_FIND_UNCONTESTED) ||
            find_uncontested(transfers));
}

void debts_owe_everyone(struct henge_transfers *transfers) {
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        debts_owe_all(transfers, transfers->peers.all[i]);
    }
    transfers->debts.is_sweeping = true;
}

bool debts_assume_the_worst(struct henge_transfers *transfers) {
    if (!holdings_assume_the_worst(&transfers->holdings)) {
        return false;
    }
    debts_owe_everyone(transfers);
    release_outdate_views(&transfers->release);
    return true;
}

bool debts_restore(struct henge_transfers *transfers, struct store_peer *peer,
                   const struct ranges *debt, bool is_owed_all) {
    peer->serial = clock_advance(transfers);
    if (is_owed_all) {
        debts_owe_all(transfers, peer);
    }
    return ranges_unite(&peer->debt, &transfers->memory, debt);
}

void debts_cancel(struct henge_transfers *transfers, struct store_peer *peer) {
    ranges_clear(&peer->debt, &transfers->memory);
}

void debts_offered(const struct henge_transfers *transfers, struct store_peer *peer,
                   uint64_t next_from) {
    peer->offer_from = next_from;
    peer->offer_wait_ns = min_of(2 * peer->offer_wait_ns + OFFER_FIRST_NS, OFFER_LAST_NS);
    peer->offer_ns = transfers->now_ns + peer->offer_wait_ns;
}

void debts_take_receipt(struct henge_transfers *transfers, struct store_peer *peer,
                        struct range range) {
    if (ranges_overlap(&peer->debt, range)) {
        (void)ranges_remove(&peer->debt, &transfers->memory, range);
        peer->receipt_ns = transfers->now_ns;
        transfers->debts.serves_all |= !ranges_overlap(&transfers->holdings.owned, range);
        schedule_save_late(&transfers->schedule, transfers->now_ns);
        if (peer->offer_from != 0) { /* the last offer did not hold everything */
            peer->offer_ns = time_earlier(peer->offer_ns, transfers->now_ns + OFFER_FIRST_NS);
        }
    }
}

void debts_deinit(struct henge_transfers *transfers) {
    ranges_clear(&transfers->debts.uncontested, &transfers->memory);
}
