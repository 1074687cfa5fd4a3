/* trust.c - when a primary may rely on its own copy of a key without asking the other owners. */
#include "services/replica/recovery/recovery.h"

struct owners all_owners(const struct henge_view *view, uint64_t hash) {
    const struct topology_record *record = &view->topology->record;
    struct owners owners = {.count = 0};
    struct henge_route route;
    for (enum henge_ring_which which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
        const bool has_route = henge_ring_owners(henge_view_ring(view, which), hash,
                                                 record->replicas, &route) == HENGE_OK;
        for (uint32_t i = 0; has_route && i < route.owners_count; i++) {
            if (!owners_have(&owners, route.owners[i].slot)) {
                owners.slots[owners.count++] = route.owners[i].slot;
            }
        }
    }
    return owners;
}

bool is_committed_here(const struct henge_shard *shard, const struct entry *entry,
                       struct henge_record_version version, uint64_t token) {
    /* A restart changes the token, so the sequences of own versions are comparable. */
    const bool is_own = token <= version_epoch(version) && version_epoch(version) <= shard->epoch;
    return is_own && unsettled_is_committed(&shard->unsettled, entry, version);
}

void trust_note_list(const struct henge_shard *shard, struct peer_link *link) {
    link->lists.listed_epoch = shard->epoch;
}

void trust_note_all_lists(struct henge_shard *shard, uint64_t resets) {
    if (resets == shard->readiness.resets) {
        shard->readiness.epoch = shard->epoch;
    }
}

static bool has_listed(struct henge_shard *shard, uint32_t slot, uint64_t hash, uint64_t token) {
    const struct peer_link *link = link_for(shard, slot, hash);
    if (link != NULL && MUTANT(READY_PER_MEMBER)) {
        link = link_for(shard, slot, hash & ~(uint64_t)UINT32_MAX);
    }
    return link != NULL && link->lists.listed_epoch >= (MUTANT(READY_OUTLIVES_TOKEN) ? 1 : token);
}

bool is_ready_for(struct henge_shard *shard, const struct henge_quorum *quorum, uint64_t hash) {
    if (quorum->since_epoch <= shard->readiness.epoch || MUTANT(READY_WITHOUT_LISTS)) {
        return true;
    }
    /* A member that is being refilled lacks settled records, which are in no list. */
    const struct topology_member *self = roster_at(shard->view, shard->self);
    struct henge_quorum listed = *quorum;
    for (uint32_t i = 0; self != NULL && !member_is_empty(self) && i < quorum->count; i++) {
        const uint32_t slot = quorum->slots[i];
        if ((slot == shard->self || has_listed(shard, slot, hash, quorum->since_epoch)) &&
            henge_quorum_add(&listed, slot)) {
            return true;
        }
    }
    return false;
}

enum trust trust_of(struct henge_shard *shard, const struct henge_quorum *quorum,
                    const struct henge_record *copy) {
    const struct entry *entry = unsettled_find(&shard->unsettled, copy);
    const bool is_absent = copy->version.high == 0 && copy->version.low == 0;
    const bool is_committed = is_committed_here(shard, entry, copy->version, quorum->since_epoch);
    if (entry == NULL &&
        (is_absent || !gap_has(&shard->gap, shard->floor.value, copy->version) ||
         MUTANT(GAP_TRUSTED)) &&
        (is_committed || is_ready_for(shard, quorum, copy->hash)) &&
        !(MUTANT(DOUBT_IS_PERMANENT) && !is_committed &&
          version_epoch(copy->version) >= quorum->since_epoch)) {
        return TRUST_SETTLED;
    }
    return is_committed ? TRUST_COMMITTED : TRUST_NONE;
}

/* The gap covers only what this shard stores, but a primary also lists what the others do. */
bool trust_depends_on(const struct henge_shard *shard, const struct entry *entry) {
    uint64_t token = 0;
    return henge_view_primary(shard->view, entry->hash, &token) == shard->self &&
           !is_committed_here(shard, entry, entry->newest, token);
}

void trust_forget(struct henge_shard *shard) {
    if (MUTANT(EVICTION_KEEPS_READINESS)) {
        return;
    }
    for (uint32_t i = 0; i < shard->peers.links_count; i++) {
        struct link_lists *lists = &shard->peers.links[i]->lists;
        lists->listed_epoch = 0;
        if (!MUTANT(EVICTION_KEEPS_TRANSFER)) {
            call_abandon(&lists->transfer);
        }
    }
    shard->readiness.resets++;
    shard->readiness.epoch = 0;
}
