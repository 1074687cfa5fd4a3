/* replication/lib/replica/space/space.c - decides which values a shard stores. See space.h.
 *
 * The puts that a full member has missed have only two copies. If another of their owners fails,
 * reading such a key needs a third, on the full member. Once its reserve is used up, the first read
 * of any key that depends on it times out, until keys are deleted or the owner returns. Nothing is
 * lost. */
#include "replication/lib/replica/space/space.h"
#include "base/min_max.h"
#include "core/managed/record/fault_report.h"
#include "core/managed/record/quorum.h"

#define SCARCE_CHECK_NS NS_PER_S
/* An engine holds a value in its log and in its files, and copies it to reorganize them. Other
 * primaries may also be admitting one. The reserve covers that only for small values. */
enum { VALUE_COPIES = 4 };

/* --- The shard's copy of the measurement --- */

static bool has_short_peer(struct henge_shard *shard) {
    for (uint32_t i = 0; i < shard->peers.links_count; i++) {
        if ((peer_at(shard, shard->peers.links[i]->slot)->faults & FAULT_SPACE_SHORT) != 0) {
            return true;
        }
    }
    return false;
}

bool space_step(struct henge_shard *shard) {
    const struct member_space *measured = &shard->replica->space;
    struct shard_space *space = &shard->space;
    if (shard->index == 0) {
        space_level_step(shard);
    }
    const uint64_t number = counter_get(&measured->number);
    if (number != space->number) {
        space->pending_bytes >>= min_of(number - space->number, 63);
        space->number = number;
        space->free_bytes = counter_get(&measured->free_bytes);
        space->reserve_bytes = counter_get(&measured->reserve_bytes);
        space->value_bytes_max = counter_get(&measured->value_bytes_max);
        space->level = (enum space_level)counter_get(&measured->level);
    }
    if (shard->now_ns < space->scarce_ns) {
        return false;
    }
    const bool was_scarce = space->is_scarce;
    space->scarce_ns = shard->now_ns + SCARCE_CHECK_NS;
    space->is_scarce = space->level >= SPACE_SHORT || has_short_peer(shard);
    return space->is_scarce && !was_scarce;
}

/* Keys are spread evenly, so the other shards are assumed to have accepted as much. */
static uint64_t pending_bytes(const struct henge_shard *shard) {
    return shard->space.pending_bytes * shard->replica->options.shards;
}

static uint64_t free_above(const struct shard_space *space, uint64_t floor_bytes) {
    return max_of(space->free_bytes, floor_bytes) - floor_bytes;
}

static void want_measurement(struct henge_shard *shard) {
    struct henge_replica *replica = shard->replica;
    if (counter_get(&replica->space.is_wanted) == 0) {
        counter_set(&replica->space.is_wanted, true);
        messenger_wake(replica->shards[0]->messenger);
    }
}

static void charge(struct henge_shard *shard, const struct henge_record *record) {
    shard->space.pending_bytes += wire_record_bytes(record->key_bytes, record->value_bytes);
    want_measurement(shard);
}

/* Limits the writes between two measurements, in which a fast writer could fill the disk. The limit
 * shrinks with the free space, down to a trickle. That also paces rewrites, whose old versions an
 * engine may take a while to reclaim. */
static bool has_outrun_measurement(struct henge_shard *shard, bool is_primary) {
    const struct shard_space *space = &shard->space;
    const uint64_t basis = max_of(space->free_bytes, space->reserve_bytes / 16);
    /* Several primaries write to an owner, and delaying a write there is better than missing it. */
    const uint64_t limit = basis / (is_primary ? 4 : space->level >= SPACE_FULL ? 2 : 1);
    if (space->level != SPACE_EXHAUSTED && pending_bytes(shard) <= limit) {
        return false;
    }
    want_measurement(shard);
    return true;
}

static bool is_unlimited(const struct henge_shard *shard, const struct henge_record *record) {
    return shard->space.reserve_bytes == 0 || record->is_deleted;
}

/* --- The space of a key's owners --- */

static bool is_full(struct henge_shard *shard, uint32_t slot) {
    return slot == shard->self ? shard->space.level >= SPACE_FULL
                               : (peer_at(shard, slot)->faults & FAULT_SPACE_FULL) != 0;
}

static bool can_store(struct henge_shard *shard, uint32_t slot) {
    const struct topology_member *member = roster_at(shard->view, slot);
    return member != NULL && member->status != TOPOLOGY_DOWN && !member_is_empty(member) &&
           henge_view_is_up(shard->view, slot) && !is_full(shard, slot) &&
           (peer_at(shard, slot)->faults & (FAULTS_STORAGE | FAULTS_HUNG)) == 0;
}

/* Returns whether a write needs the vote of a full owner. The primary and that owner apply the same
 * rule, so the one stops sending puts when the other starts to accept everything. */
static bool needs_full_owner(struct henge_shard *shard, uint64_t hash) {
    const struct topology_record *record = &shard->view->topology->record;
    const enum henge_ring_which rings[] = {HENGE_RING_CURRENT, HENGE_RING_NEXT};
    for (uint32_t i = 0; i < (record->change_epoch != 0 ? 2 : 1); i++) {
        struct henge_route route;
        uint32_t full = 0, able = 0;
        if (henge_ring_owners(henge_view_ring(shard->view, rings[i]), hash, record->replicas,
                              &route) != HENGE_OK) {
            continue;
        }
        for (uint32_t j = 0; j < route.owners_count; j++) {
            full += is_full(shard, route.owners[j].slot);
            able += can_store(shard, route.owners[j].slot);
        }
        if (full > 0 && able < quorum_majority(route.owners_count)) {
            return true;
        }
    }
    return false;
}

/* --- Decisions --- */

bool space_rejects_put(struct henge_shard *shard, const struct henge_quorum *quorum, uint64_t hash,
                       size_t value_bytes) {
    const struct shard_space *space = &shard->space;
    /* Every write needs the primary's own vote. */
    if (space->level >= SPACE_FULL ||
        (space->value_bytes_max != 0 && value_bytes > space->value_bytes_max) ||
        (space->reserve_bytes != 0 &&
         value_bytes > free_above(space, space->reserve_bytes / 2) / VALUE_COPIES)) {
        return true;
    }
    for (uint32_t i = 0; i < quorum->count; i++) {
        if (is_full(shard, quorum->slots[i])) {
            return needs_full_owner(shard, hash);
        }
    }
    return false;
}

bool space_delays_write(struct henge_shard *shard, const struct henge_record *record) {
    return !is_unlimited(shard, record) && has_outrun_measurement(shard, true);
}

bool space_accept_write(struct henge_shard *shard, uint32_t sender,
                        const struct henge_record *record) {
    const uint64_t floor_bytes = shard->space.reserve_bytes / 2;
    if (is_unlimited(shard, record)) {
        return true;
    }
    if (sender != shard->self &&
        (has_outrun_measurement(shard, false) ||
         (shard->space.free_bytes < floor_bytes && !needs_full_owner(shard, record->hash)))) {
        return false;
    }
    charge(shard, record);
    return true;
}

bool space_accept_copy(struct henge_shard *shard, const struct henge_record *record) {
    const struct shard_space *space = &shard->space;
    if (is_unlimited(shard, record)) {
        return true;
    }
    /* A range that the member already owns may use the reserve, as its writes could have. A move
     * goes on until the member is short, because that makes the coordinator undo it. */
    const uint64_t pending = pending_bytes(shard);
    bool fits = pending + record->value_bytes < free_above(space, space->reserve_bytes / 2);
    if (fits && (space->level >= SPACE_SHORT ||
                 pending >= free_above(space, space->reserve_bytes / 4 * 5))) {
        const struct henge_route owners = current_owners(shard->view, record->hash);
        fits = henge_route_has(&owners, shard->self);
    }
    if (fits) {
        charge(shard, record);
    } else {
        want_measurement(shard);
    }
    return fits;
}
