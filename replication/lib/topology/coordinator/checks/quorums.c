/* replication/lib/topology/coordinator/checks/quorums.c - checks what a draft would cost individual
 * ranges, according to core/managed/record/quorum.h. */
#include "replication/lib/topology/coordinator/checks/quorums.h"
#include "base/hash.h"
#include "core/managed/record/quorum.h"
#include "core/managed/record/range_walk.h"
#include "replication/lib/topology/coordinator/checks/step_support.h"
#include "replication/lib/topology/coordinator/draft/assignment.h"
#include "replication/lib/topology/coordinator/rings/ring_pair.h"

/* Returns `copies` arrays with a zero for each member, or NULL. */
static uint8_t *states_create(const struct draft *draft, size_t copies) {
    return memory_alloc_array(draft->situation->survey->memory, copies, draft->record.members_count,
                              HENGE_MEMORY_RING);
}

static void states_release(const struct draft *draft, uint8_t *states, size_t copies) {
    memory_release(draft->situation->survey->memory, states, copies * draft->record.members_count,
                   HENGE_MEMORY_RING);
}

bool ranges_find_cached(const struct draft *draft, const void *input, size_t input_bytes,
                        ranges_finder *find, uint32_t *blocker_out) {
    struct watches *watches = draft->situation->watches;
    struct topology_record record;
    if (assignment_resolve(draft, &record) != HENGE_OK) {
        return false;
    }
    uint64_t digest =
        hash64_pair(hash64_pair(hash64(input, input_bytes), (uintptr_t)find),
                    hash64_pair(topology_record_table_hash(&record, HENGE_RING_CURRENT),
                                topology_record_table_hash(&record, HENGE_RING_NEXT)));
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        const struct topology_member *member = &draft->record.members[i];
        const struct ring_member current = topology_ring_member(member, HENGE_RING_CURRENT);
        const uint64_t state =
            (uint64_t)member->next_weight << 16 | (uint64_t)member->status << 8 | member->disk;
        digest = hash64_pair(hash64_pair(digest, ring_member_hash(&current)), state);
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

/* --- Changes ---
 *
 * If a range with owners {a, b, c} moves to {a, d, e}, and d and e fail, it is unavailable although
 * all of its data is on healthy members. Removing a member that is down never has that effect by
 * itself.
 *
 * The check uses two sets of states. The current ring is judged by the members that are voting, and
 * the next ring only by those that can be relied on to keep doing so. */

static bool is_voting(const struct draft *draft, const struct topology_member *member) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    /* A change issues new tokens, which a member with a pinned view rejects. */
    return member->status != TOPOLOGY_DOWN && !member_is_empty(member) &&
           (peer == NULL || (!peer->gossip.is_failing && peer->blame != BLAME_PINNED &&
                             peer->blame < BLAME_ISOLATED));
}

static bool has_recent_setback(const struct draft *draft, const struct topology_member *member) {
    const struct watch *watch = watches_find(draft->situation->watches, member->name);
    return watch != NULL && !draft_is_due(draft, watch_reliable_ns(watch));
}

static bool is_aside_for_links(const struct draft *draft, const struct topology_member *member) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    return member->status == TOPOLOGY_DOWN && !member_is_empty(member) && peer_is_live(peer) &&
           (peer->blame == BLAME_ONE_LINK || peer->blame == BLAME_LINKS);
}

/* A joiner's failing links can get owners set aside too. Those still vote, so their ranges would
 * have a quorum without the join. */
static void count_owners_aside(const struct draft *draft, uint8_t *voting) {
    const struct topology_member *members = draft->record.members;
    bool has_joiner = false;
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        has_joiner |= member_is_joining(&members[i]) && is_aside_for_links(draft, &members[i]);
    }
    for (uint32_t i = 0; i < draft->record.members_count && has_joiner; i++) {
        if (is_aside_for_links(draft, &members[i])) {
            voting[i] = OWNER_VOTING;
        }
    }
}

/* Returns an owner that gains the range and is absent, or HENGE_NO_SLOT. */
static uint32_t find_absent_gainer(const struct owner_list owners[2], const uint8_t *states) {
    const struct owner_list *current = &owners[HENGE_RING_CURRENT];
    for (uint32_t i = owners[HENGE_RING_NEXT].count; i-- > 0;) {
        const uint32_t index = owners[HENGE_RING_NEXT].indexes[i];
        if (states[index] == OWNER_ABSENT && owner_list_find(current, index) == current->count) {
            return index;
        }
    }
    return HENGE_NO_SLOT;
}

/* Finds a new owner that keeps a range from having a quorum. */
uint32_t quorums_find_blocker(const struct topology_record *record, const uint8_t *voting,
                              const uint8_t *reliable, const struct owner_list owners[2]) {
    const uint32_t gainer = find_absent_gainer(owners, reliable);
    return gainer != HENGE_NO_SLOT &&
                   quorum_evaluate(record, reliable, owners).spare_votes[HENGE_RING_NEXT] < 0 &&
                   quorum_evaluate(record, voting, owners).spare_votes[HENGE_RING_CURRENT] >= 0
               ? gainer
               : HENGE_NO_SLOT;
}

static bool find_blocker(const struct draft *draft, const struct topology_record *record,
                         const void *input, uint32_t *blocker_out) {
    const uint8_t *voting = input, *reliable = voting + record->members_count;
    struct ring_pair pair;
    if (!ring_pair_of(&pair, draft->situation->survey, record)) {
        return false;
    }
    const struct record_rings rings = {
        .record = record, .current = pair.before, .next = pair.after};
    struct range_walk walk;
    struct owned_range range;
    range_walk_begin(&walk, &rings, reliable);
    *blocker_out = HENGE_NO_SLOT;
    while (*blocker_out == HENGE_NO_SLOT && range_walk_next(&walk, &range)) {
        *blocker_out = quorums_find_blocker(record, voting, reliable, range.owners);
    }
    ring_pair_release(&pair);
    return true;
}

static enum henge_status refuse_blocker(const struct draft *draft, const uint8_t *states) {
    uint32_t blocker;
    if (!ranges_find_cached(draft, states, 2 * (size_t)draft->record.members_count, find_blocker,
                            &blocker)) {
        return HENGE_NO_MEMORY;
    }
    if (blocker == HENGE_NO_SLOT) {
        return HENGE_OK;
    }
    return draft_refuse(draft, HENGE_BUSY,
                        "a change has to wait, because it would leave keys without a quorum: %s "
                        "would gain them, but is down, failing or empty, or has recently failed. "
                        "`henge topology show` has the next step",
                        draft->record.members[blocker].name);
}

void quorums_member_states(const struct draft *draft, bool is_cautious, uint8_t *voting_out,
                           uint8_t *reliable_out) {
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        const struct topology_member *member = &draft->record.members[i];
        voting_out[i] = reliable_out[i] = is_voting(draft, member) ? OWNER_SERVING : OWNER_ABSENT;
        if (is_cautious && voting_out[i] == OWNER_SERVING && has_recent_setback(draft, member)) {
            reliable_out[i] = OWNER_ABSENT;
        }
    }
    count_owners_aside(draft, voting_out);
}

static enum henge_status check_change(const struct draft *draft, bool is_cautious) {
    const struct topology_record *record = &draft->record;
    uint8_t *voting = states_create(draft, 2);
    if (voting == NULL) {
        return HENGE_NO_MEMORY;
    }
    uint8_t *reliable = voting + record->members_count;
    uint32_t owners = 0, unreliable = 0;
    quorums_member_states(draft, is_cautious, voting, reliable);
    for (uint32_t i = 0; i < record->members_count; i++) {
        const struct topology_member *member = &record->members[i];
        owners += member->next_weight != 0;
        unreliable += member->next_weight != 0 && reliable[i] == OWNER_ABSENT;
    }
    const uint32_t replicas = owners < record->replicas ? owners : record->replicas;
    /* With too few failures to cost any range its quorum, there is no need to build the rings. */
    const enum henge_status status =
        unreliable < quorum_overlap(replicas) ? HENGE_OK : refuse_blocker(draft, voting);
    states_release(draft, voting, 2);
    return status;
}

enum henge_status quorums_check_running(const struct draft *draft) {
    return check_change(draft, false);
}

enum henge_status quorums_check_starting(const struct draft *draft) {
    /* Steps check each partition when they move it. */
    return steps_are_used(draft) ? HENGE_OK : check_change(draft, true);
}

/* --- Witnesses --- */

/* Returns true if the range has too few witnesses to overlap every quorum, and another owner may
 * have data. A witness vouches for epochs, not for keys, so an empty member can be one. */
static bool is_unwitnessed(const struct topology_record *record, const uint8_t *states,
                           const struct owner_list owners[2]) {
    const struct owner_list *current = &owners[HENGE_RING_CURRENT];
    uint32_t witnesses = 0;
    for (uint32_t i = 0; i < current->count; i++) {
        witnesses |= states[current->indexes[i]] != OWNER_ABSENT ? 1u << i : 0;
    }
    return (uint32_t)__builtin_popcount(witnesses) < quorum_overlap(current->count) &&
           (quorum_evaluate(record, states, owners).sources & ~witnesses) != 0;
}

static bool find_unwitnessed(const struct draft *draft, const struct topology_record *record,
                             const void *states, uint32_t *owner_out) {
    const struct survey *survey = draft->situation->survey;
    struct henge_ring *ring =
        topology_record_ring(survey->memory, record, survey->cluster->salt, HENGE_RING_CURRENT);
    if (ring == NULL) {
        return false;
    }
    struct range_walk walk;
    struct owned_range range;
    range_walk_begin(&walk, &(struct record_rings){.record = record, .current = ring}, states);
    *owner_out = HENGE_NO_SLOT;
    while (*owner_out == HENGE_NO_SLOT && range_walk_next(&walk, &range)) {
        if (is_unwitnessed(record, states, range.owners)) {
            *owner_out = range.owners[HENGE_RING_CURRENT].indexes[0];
        }
    }
    ring_destroy(survey->memory, ring);
    return true;
}

bool quorums_lack_witnesses(const struct draft *draft) {
    const uint32_t count = draft->record.members_count;
    uint8_t *states = states_create(draft, 1);
    uint32_t owner = HENGE_NO_SLOT;
    if (states == NULL) {
        return true;
    }
    for (uint32_t i = 0; i < count; i++) {
        states[i] = draft->situation->watches->all[i].is_witness ? OWNER_SERVING : OWNER_ABSENT;
    }
    const bool has_memory = ranges_find_cached(draft, states, count, find_unwitnessed, &owner);
    states_release(draft, states, 1);
    return !has_memory || owner != HENGE_NO_SLOT;
}
