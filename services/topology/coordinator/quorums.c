/* services/topology/coordinator/quorums.c - checks what a change would cost individual ranges.
 *
 * During a change, a quorum needs a majority of the current and of the next owners. If a range with
 * owners {a, b, c} moves to {a, d, e}, and d and e fail, it is unavailable although all of its data
 * is on healthy members. Removing a member that is down never has that effect by itself. */
#include "base/hash.h"
#include "services/topology/coordinator/assignment.h"
#include "services/topology/coordinator/ring_pair.h"
#include "services/topology/coordinator/transitions.h"

enum standing {
    STANDING_ABSENT = 0, /* it cannot be counted on to vote */
    STANDING_DOUBTFUL,   /* it votes, but has recently failed while it was gaining ranges */
    STANDING_RELIABLE,
    STANDING_ASIDE,     /* it votes, but is marked down */
    STANDING_CANDIDATE, /* it is about to be marked down; only for quorums_strand_a_range */
    STANDING_WITNESS,   /* only for quorums_lack_witnesses, like the next */
    STANDING_MISSING,   /* it has data according to the record, but is not a witness */
    STANDINGS
};

static enum standing standing_of(const struct draft *draft, const struct topology_member *member,
                                 bool is_cautious) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    /* A change issues new tokens, which a member with a pinned view rejects. */
    if (member->status == TOPOLOGY_DOWN || member_is_empty(member) ||
        (peer != NULL && (peer->gossip.is_failing || peer->blame == BLAME_PINNED ||
                          peer->blame >= BLAME_ISOLATED))) {
        return STANDING_ABSENT;
    }
    const struct watch *watch = watches_find(draft->situation->watches, member->name);
    return is_cautious && watch != NULL && !draft_is_due(draft, watch_reliable_ns(watch))
               ? STANDING_DOUBTFUL
               : STANDING_RELIABLE;
}

static bool is_aside_for_links(const struct draft *draft, const struct topology_member *member) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    return member->status == TOPOLOGY_DOWN && !member_is_empty(member) && peer_is_live(peer) &&
           (peer->blame == BLAME_ONE_LINK || peer->blame == BLAME_LINKS);
}

/* A joiner's failing links can get owners set aside too. Those still vote, so their ranges would
 * have a quorum without the join. */
static void count_owners_aside(const struct draft *draft, uint8_t *standings) {
    const struct topology_member *members = draft->record.members;
    bool has_joiner = false;
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        has_joiner |= members[i].weight == 0 && members[i].next_weight != 0 &&
                      is_aside_for_links(draft, &members[i]);
    }
    for (uint32_t i = 0; i < draft->record.members_count && has_joiner; i++) {
        if (is_aside_for_links(draft, &members[i])) {
            standings[i] = STANDING_ASIDE;
        }
    }
}

/* Returns a new owner that keeps the range from having a quorum, or HENGE_NO_SLOT. */
static uint32_t blocker_of_move(const struct henge_ring_move *move, const uint8_t *standings) {
    uint32_t voters = 0, next_voters = 0, blocker = HENGE_NO_SLOT;
    for (uint32_t i = 0; i < move->old_count; i++) {
        voters += standings[move->old_slots[i]] != STANDING_ABSENT;
    }
    for (uint32_t i = 0; i < move->new_count; i++) {
        if (standings[move->new_slots[i]] == STANDING_RELIABLE) {
            next_voters++;
        } else if ((move->gained >> i & 1) != 0) {
            blocker = move->new_slots[i];
        }
    }
    const bool is_lost = 2 * voters > move->old_count && 2 * next_voters <= move->new_count;
    return is_lost ? blocker : (uint32_t)HENGE_NO_SLOT;
}

static bool find_blocker(const struct draft *draft, const struct topology_record *record,
                         const void *standings, uint32_t *blocker_out) {
    struct ring_pair pair;
    struct henge_ring_move move;
    if (!ring_pair_of(&pair, draft->situation->survey, record)) {
        return false;
    }
    *blocker_out = HENGE_NO_SLOT;
    while (*blocker_out == HENGE_NO_SLOT && henge_ring_diff_next(&pair.moves, &move) == HENGE_OK) {
        *blocker_out = blocker_of_move(&move, standings);
    }
    ring_pair_release(&pair);
    return true;
}

/* Finds the first owner of a current range that `matches`, given its owners in each standing. */
static bool find_range(const struct draft *draft, const struct topology_record *record,
                       const uint8_t *standings, bool (*matches)(const uint32_t *, uint32_t),
                       uint32_t *owner_out) {
    const struct survey *survey = draft->situation->survey;
    struct henge_ring *ring =
        topology_record_ring(survey->memory, record, survey->cluster->salt, HENGE_RING_CURRENT);
    struct henge_ring_range range;
    if (ring == NULL) {
        return false;
    }
    *owner_out = HENGE_NO_SLOT;
    for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK; i++) {
        uint16_t owners[HENGE_ROUTE_OWNERS_MAX];
        const uint32_t count =
            (uint32_t)henge_ring_walk(ring, range.until, record->replicas, owners);
        uint32_t counts[STANDINGS] = {0};
        for (uint32_t j = 0; j < count; j++) {
            counts[standings[owners[j]]]++;
        }
        if (matches(counts, count)) {
            *owner_out = owners[0];
            break;
        }
    }
    ring_destroy(survey->memory, ring);
    return true;
}

/* The candidate is the last primary of a range that has a quorum. */
static bool is_stranded(const uint32_t *counts, uint32_t owners) {
    return counts[STANDING_CANDIDATE] > 0 && counts[STANDING_RELIABLE] == 0 &&
           2 * counts[STANDING_ABSENT] < owners;
}

static bool find_stranded(const struct draft *draft, const struct topology_record *record,
                          const void *standings, uint32_t *owner_out) {
    return find_range(draft, record, standings, is_stranded, owner_out);
}

/* Half of the owners overlap every quorum. */
static bool is_unwitnessed(const uint32_t *counts, uint32_t owners) {
    return counts[STANDING_MISSING] > 0 && 2 * counts[STANDING_WITNESS] < owners;
}

static bool find_unwitnessed(const struct draft *draft, const struct topology_record *record,
                             const void *standings, uint32_t *owner_out) {
    return find_range(draft, record, standings, is_unwitnessed, owner_out);
}

bool ranges_find_cached(const struct draft *draft, const void *input, size_t input_bytes,
                        ranges_finder *find, uint32_t *blocker_out) {
    struct watches *watches = draft->situation->watches;
    struct topology_record record;
    if (assignment_resolve(draft, &record) != HENGE_OK) {
        return false;
    }
    uint64_t digest =
        hash64_pair(hash64(input, input_bytes),
                    hash64_pair(topology_record_table_hash(&record, HENGE_RING_CURRENT),
                                topology_record_table_hash(&record, HENGE_RING_NEXT)));
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        const struct topology_member *member = &draft->record.members[i];
        const struct ring_member current = topology_ring_member(member, HENGE_RING_CURRENT);
        digest = hash64_pair(hash64_pair(digest, ring_member_hash(&current)), member->next_weight);
    }
    for (uint32_t i = 0; i < BLOCKERS_MAX; i++) {
        if (watches->blockers[i].digest == digest) {
            *blocker_out = watches->blockers[i].index;
            return true;
        }
    }
    if (!find(draft, &record, input, blocker_out)) {
        return false;
    }
    watches->blockers[watches->blockers_added++ % BLOCKERS_MAX] =
        (struct blocker){.digest = digest, .index = *blocker_out};
    return true;
}

static enum henge_status check(const struct draft *draft, bool is_cautious) {
    const struct topology_record *record = &draft->record;
    struct memory *memory = draft->situation->survey->memory;
    uint8_t *standings = memory_alloc_array(memory, record->members_count, 1, HENGE_MEMORY_RING);
    if (standings == NULL) {
        return HENGE_NO_MEMORY;
    }
    uint32_t owners = 0, unreliable = 0, blocker = HENGE_NO_SLOT;
    for (uint32_t i = 0; i < record->members_count; i++) {
        standings[i] = (uint8_t)standing_of(draft, &record->members[i], is_cautious);
        owners += record->members[i].next_weight != 0;
        unreliable += record->members[i].next_weight != 0 && standings[i] != STANDING_RELIABLE;
    }
    count_owners_aside(draft, standings);
    /* With too few failures to outvote the other owners of any range, there is no need to examine
     * the ranges. */
    const bool has_memory =
        2 * unreliable < (owners < record->replicas ? owners : record->replicas) ||
        ranges_find_cached(draft, standings, record->members_count, find_blocker, &blocker);
    memory_release(memory, standings, record->members_count, HENGE_MEMORY_RING);
    if (!has_memory || blocker == HENGE_NO_SLOT) {
        return has_memory ? HENGE_OK : HENGE_NO_MEMORY;
    }
    return draft_refuse(draft, HENGE_BUSY,
                        "a change has to wait, because it would leave keys without a quorum: %s "
                        "would gain them, but is down, failing or empty, or has recently failed. "
                        "`henge topology show` has the next step",
                        record->members[blocker].name);
}

enum henge_status quorums_check_running(const struct draft *draft) {
    return check(draft, false);
}

enum henge_status quorums_check_starting(const struct draft *draft) {
    return check(draft, true);
}

bool quorums_strand_a_range(const struct draft *draft, const struct topology_member *member,
                            bool (*votes)(const struct draft *, const struct topology_member *)) {
    const struct topology_record *record = &draft->record;
    struct memory *memory = draft->situation->survey->memory;
    uint8_t *standings = memory_alloc_array(memory, record->members_count, 1, HENGE_MEMORY_RING);
    uint32_t blocker = HENGE_NO_SLOT;
    if (standings == NULL) {
        return true;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *other = &record->members[i];
        standings[i] = other == member                  ? STANDING_CANDIDATE
                       : !votes(draft, other)           ? STANDING_ABSENT
                       : other->status == TOPOLOGY_DOWN ? STANDING_ASIDE
                                                        : STANDING_RELIABLE;
    }
    const bool has_memory =
        ranges_find_cached(draft, standings, record->members_count, find_stranded, &blocker);
    memory_release(memory, standings, record->members_count, HENGE_MEMORY_RING);
    return !has_memory || blocker != HENGE_NO_SLOT;
}

bool quorums_lack_witnesses(const struct draft *draft) {
    const struct topology_record *record = &draft->record;
    struct memory *memory = draft->situation->survey->memory;
    uint8_t *standings = memory_alloc_array(memory, record->members_count, 1, HENGE_MEMORY_RING);
    uint32_t owner = HENGE_NO_SLOT;
    if (standings == NULL) {
        return true;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        const bool has_data = member->disk == TOPOLOGY_DISK_INTACT;
        standings[i] = draft->situation->watches->all[i].is_witness ? STANDING_WITNESS
                       : has_data                                   ? STANDING_MISSING
                                                                    : STANDING_ABSENT;
    }
    const bool has_memory =
        ranges_find_cached(draft, standings, record->members_count, find_unwitnessed, &owner);
    memory_release(memory, standings, record->members_count, HENGE_MEMORY_RING);
    return !has_memory || owner != HENGE_NO_SLOT;
}
