/* services/transfers/owners.c - looks up the owners of ranges, as entries of the table of peers. */
#include "base/assert.h"
#include "services/transfers/transfers_internal.h"

bool ring_peers_find(struct henge_transfers *transfers, const struct henge_ring *ring,
                     struct ring_peers *peers_out) {
    uint32_t slots = 0;
    for (size_t left = henge_ring_members_count(ring); left > 0; slots++) {
        left -= henge_ring_name(ring, slots) != NULL;
    }
    *peers_out = (struct ring_peers){.ring = ring};
    if (slots == 0) {
        return true;
    }
    peers_out->by_slot = memory_alloc_array(&transfers->memory, slots, sizeof(struct store_peer *),
                                            HENGE_MEMORY_CORE);
    bool has_memory = peers_out->by_slot != NULL;
    peers_out->slots = has_memory ? slots : 0;
    for (uint32_t slot = 0; has_memory && slot < slots; slot++) {
        const char *name = henge_ring_name(ring, slot);
        peers_out->by_slot[slot] = name == NULL ? NULL : peer_table_get(&transfers->peers, name);
        has_memory = name == NULL || peers_out->by_slot[slot] != NULL;
    }
    return has_memory;
}

void ring_peers_clear(struct ring_peers *peers, struct memory *memory) {
    memory_release(memory, (void *)peers->by_slot, peers->slots * sizeof(struct store_peer *),
                   HENGE_MEMORY_CORE);
    *peers = (struct ring_peers){0};
}

struct store_peer *peer_in(const struct henge_transfers *transfers, const struct henge_ring *ring,
                           uint32_t slot) {
    const struct rings *rings = &transfers->rings;
    const struct ring_peers *pair =
        ring == rings->of[0] || ring == rings->of[1] ? rings->peers : rings->incoming;
    const struct ring_peers *peers = &pair[ring != pair[0].ring];
    ASSERT(peers->ring == ring && slot < peers->slots);
    return peers->by_slot[slot];
}

void owners_add(const struct henge_transfers *transfers, const struct henge_ring *ring,
                uint32_t count, struct range *range, struct owner_peers *owners) {
    struct henge_ring_range part;
    struct henge_route route;
    if (henge_ring_owners(ring, range->first, count, &route) != HENGE_OK) {
        return;
    }
    if (henge_ring_range_at(ring, henge_ring_range_of(ring, range->first), &part) == HENGE_OK &&
        part.until >= range->first && part.until < range->last) {
        range->last = part.until;
    }
    for (uint32_t i = 0; i < route.owners_count; i++) {
        struct store_peer *peer = peer_in(transfers, ring, route.owners[i].slot);
        if (!owners_have(owners, peer)) {
            owners->all[owners->count++] = peer;
        }
    }
}

struct owner_peers owners_of(const struct henge_transfers *transfers, enum henge_ring_which which,
                             struct range *range) {
    struct owner_peers owners = {.count = 0};
    owners_add(transfers, transfers->rings.of[which], transfers->replicas, range, &owners);
    return owners;
}

struct owner_peers owners_in(const struct henge_transfers *transfers,
                             const struct henge_ring *const rings[2], struct range *range) {
    struct owner_peers owners = {.count = 0};
    owners_add(transfers, rings[0], transfers->replicas, range, &owners);
    if (rings[1] != rings[0]) {
        owners_add(transfers, rings[1], transfers->replicas, range, &owners);
    }
    return owners;
}

bool for_each_piece(struct henge_transfers *transfers, const struct ranges *set,
                    piece_visitor *visit, const void *context) {
    for (uint32_t i = 0; i < set->count; i++) {
        struct range piece = set->all[i];
        for (;; piece = (struct range){piece.last + 1, set->all[i].last}) {
            if (!visit(transfers, context, &piece)) {
                return false;
            }
            if (piece.last == set->all[i].last) {
                break;
            }
        }
    }
    return true;
}
