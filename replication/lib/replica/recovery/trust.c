/* trust.c - when a primary may rely on its own copy of a key without asking the other owners. */
#include "replication/lib/replica/network/relay.h"
#include "replication/lib/replica/recovery/recovery.h"

struct owner_slots all_owners(const struct henge_view *view, uint64_t hash) {
    const struct topology_record *record = &view->topology->record;
    struct owner_slots owners = {.count = 0};
    struct henge_route route;
    for (enum henge_ring_which which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
        const bool has_route = henge_ring_owners(henge_view_ring(view, which), hash,
                                                 record->replicas, &route) == HENGE_OK;
        for (uint32_t i = 0; has_route && i < route.owners_count; i++) {
            if (!owner_slots_have(&owners, route.owners[i].slot)) {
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

bool owner_is_available(struct henge_shard *shard, uint32_t slot) {
    const struct topology_member *member = roster_at(shard->view, slot);
    const struct peer *peer = peer_at(shard, slot);
    return member != NULL && member->status != TOPOLOGY_DOWN && !member_is_empty(member) &&
           henge_view_is_up(shard->view, slot) && peer->shards > 0 && !peer->is_hung &&
           !link_is_failing(shard, slot);
}

/* Every committed write is on a majority of the current owners, also while the range is moving. */
struct votes votes_in(struct henge_shard *shard, const struct henge_quorum *quorum,
                      uint32_t unverified) {
    const uint32_t voters = quorum->voters[HENGE_RING_CURRENT];
    struct votes votes = {.needed = quorum->needed[HENGE_RING_CURRENT],
                          .cast = quorum->added & voters,
                          .unverified = unverified};
    for (uint32_t i = 0; i < quorum->count && unverified != 0; i++) {
        if ((voters >> i & 1) != 0 && quorum->slots[i] != shard->self &&
            owner_is_available(shard, quorum->slots[i])) {
            votes.available |= 1U << i;
        }
    }
    return votes;
}

static bool may_be_outdated(struct henge_shard *shard, uint32_t slot, uint64_t hash,
                            uint64_t epoch) {
    if (slot == shard->self) {
        return continuity_may_be_outdated(&shard->continuity);
    }
    const struct peer_link *link = link_for(shard, slot, hash);
    return link != NULL && link->outdated_epoch >= epoch;
}

struct standing standing_of(struct henge_shard *shard, const struct henge_quorum *quorum,
                            uint64_t hash, uint64_t epoch) {
    struct standing standing = {0};
    for (uint32_t i = 0; i < quorum->count; i++) {
        const uint32_t slot = quorum->slots[i], bit = quorum->voters[HENGE_RING_CURRENT] & 1U << i;
        const struct topology_member *owner = roster_at(shard->view, slot);
        if (owner == NULL || !member_is_empty(owner)) {
            standing.holders |= bit;
            standing.running |= henge_view_is_up(shard->view, slot) ? bit : 0;
            standing.outdated |= may_be_outdated(shard, slot, hash, epoch) ? bit : 0;
        }
    }
    return standing;
}

enum list_grade trust_grade_list(const struct peer_link *link, uint64_t token) {
    const uint64_t since = MUTANT(READY_OUTLIVES_TOKEN) ? 1 : token;
    if (link == NULL) {
        return LIST_MISSING;
    }
    if (link->lists.listed_epoch < since) {
        return link->lists.answered_epoch >= since && link->verified_epoch == 0 ? LIST_LOST
                                                                                : LIST_MISSING;
    }
    return link->lists.verified_epoch >= since || MUTANT(UNVERIFIED_LIST_COUNTS) ? LIST_VERIFIED
                                                                                 : LIST_UNVERIFIED;
}

bool trust_has_lists(struct henge_shard *shard, struct henge_quorum quorum,
                     const enum list_grade *grades) {
    const enum list_grade own =
        continuity_is_verified(&shard->continuity) ? LIST_VERIFIED : LIST_UNVERIFIED;
    uint32_t unverified = 0, lost = 0;
    bool has_quorum = false;
    for (uint32_t i = 0; i < quorum.count; i++) {
        const enum list_grade grade = quorum.slots[i] == shard->self ? own : grades[i];
        has_quorum |= grade >= LIST_UNVERIFIED && henge_quorum_add(&quorum, quorum.slots[i]);
        unverified |= (uint32_t)(grade == LIST_UNVERIFIED) << i;
        lost |= (uint32_t)(grade == LIST_LOST) << i;
    }
    struct votes votes = votes_in(shard, &quorum, unverified);
    votes.available &= ~lost;
    return has_quorum && votes_suffice(votes);
}

bool trust_note_list(const struct henge_shard *shard, struct peer_link *link, bool is_verified) {
    const bool is_repeated = link->lists.listed_epoch == shard->epoch;
    link->lists.listed_epoch = shard->epoch;
    link->lists.verified_epoch = is_verified ? shard->epoch : link->lists.verified_epoch;
    return is_verified || !is_repeated;
}

void trust_note_all_lists(struct henge_shard *shard, uint64_t resets) {
    if (resets == shard->readiness.resets) {
        shard->readiness.epoch = shard->epoch;
    }
}

static enum list_grade grade_for(struct henge_shard *shard, uint32_t slot, uint64_t hash,
                                 uint64_t token) {
    const struct peer_link *link = link_for(shard, slot, hash);
    if (link != NULL && MUTANT(READY_PER_MEMBER)) {
        link = link_for(shard, slot, hash & ~(uint64_t)UINT32_MAX);
    }
    return trust_grade_list(link, token);
}

SLOW_PATH static bool has_lists_for(struct henge_shard *shard, const struct henge_quorum *quorum,
                                    uint64_t hash) {
    /* A member that is being refilled lacks settled records, which are in no list. */
    const struct topology_member *self = roster_at(shard->view, shard->self);
    if (self == NULL || member_is_empty(self)) {
        return false;
    }
    enum list_grade grades[HENGE_QUORUM_SLOTS_MAX] = {LIST_MISSING};
    for (uint32_t i = 0; i < quorum->count; i++) {
        if (quorum->slots[i] != shard->self) {
            grades[i] = grade_for(shard, quorum->slots[i], hash, quorum->since_epoch);
        }
    }
    return trust_has_lists(shard, *quorum, grades);
}

bool is_ready_for(struct henge_shard *shard, const struct henge_quorum *quorum, uint64_t hash) {
    return quorum->since_epoch <= shard->readiness.epoch || MUTANT(READY_WITHOUT_LISTS) ||
           has_lists_for(shard, quorum, hash);
}

HOT_PATH enum trust trust_of(struct henge_shard *shard, const struct henge_quorum *quorum,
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
        lists->listed_epoch = lists->verified_epoch = 0;
        if (!MUTANT(EVICTION_KEEPS_TRANSFER)) {
            call_abandon(&lists->transfer);
        }
    }
    shard->readiness.resets++;
    shard->readiness.epoch = 0;
}
