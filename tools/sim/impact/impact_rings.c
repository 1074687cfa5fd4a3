/* tools/sim/impact/impact_rings.c - the observers' rings: who left them, whether they agree, and
 * how many keys they moved. */
#include "base/hash.h"
#include "tools/sim/impact/impact.h"
#include "tools/sim/impact/impact_internal.h"
#include "tools/sim/impact/key_shares.h"
#include <string.h>

void impact_rings_replace(struct impact *impact, uint32_t observer, const uint64_t *owners) {
    struct impact_member *member = &impact->members[observer];
    uint64_t *ring = impact_set(impact, observer, SET_RING);
    uint32_t *by_zone = impact_row(impact, observer, ROW_OWNERS);
    for (size_t word = 0; word < impact->words; word++) {
        for (uint64_t added = owners[word] & ~ring[word]; added != 0; member->ring_size++) {
            by_zone[member_set_pop(&added, word) % impact->zones]++;
        }
        for (uint64_t removed = ring[word] & ~owners[word]; removed != 0; member->ring_size--) {
            by_zone[member_set_pop(&removed, word) % impact->zones]--;
        }
        ring[word] = owners[word];
    }
    impact_census_ring(impact, observer, -1);
    member->ring_hash = hash64_seeded(ring, impact->words * sizeof(*ring), 0);
    impact_census_ring(impact, observer, 1);
    impact->is_agreement_stale = true;
    impact_flags_recount(impact, observer);
}

void impact_ring(struct impact *impact, uint32_t observer, const uint64_t *owners) {
    struct impact_member *member = &impact->members[observer];
    const uint64_t *ring = impact_set(impact, observer, SET_RING);
    if (memcmp(ring, owners, impact->words * sizeof(*ring)) == 0) {
        return;
    }
    for (size_t word = 0; word < impact->words; word++) {
        for (uint64_t removed = ring[word] & ~owners[word]; removed != 0;) {
            const uint32_t subject = member_set_pop(&removed, word);
            impact_note(impact, observer, subject, impact->members[subject].tally.has_left_ring);
        }
    }
    member->tally.rings++;
    impact->result.minority_rings += reach_side(&impact->reach, observer) != REACH_NONE &&
                                     !reach_in_majority(&impact->reach, observer);
    member->tally.keys_moved += key_share_moved(ring, owners, impact->words);
    impact_rings_replace(impact, observer, owners);
    for (uint32_t s = reach_scope_of(&impact->reach, observer, observer); s < SCOPES; s++) {
        distinct_note(&impact->totals[s].rings, member->ring_hash);
        impact->ring_ns = impact->now_ns;
    }
}

static void credit(struct impact *impact, uint32_t observer) {
    const uint64_t *ring = impact_set(impact, observer, SET_RING);
    uint64_t *necessary = impact_set(impact, observer, SET_NECESSARY_RING);
    uint64_t *before = impact->scratch_set;
    memcpy(before, necessary, impact->words * sizeof(*before));
    for (size_t word = 0; word < impact->words; word++) {
        for (uint64_t changed = ring[word] ^ before[word]; changed != 0;) {
            const uint32_t subject = member_set_pop(&changed, word);
            member_set_put(necessary, subject,
                           reach_scope_of(&impact->reach, observer, subject) < SCOPES);
        }
    }
    impact->members[observer].tally.keys_necessary +=
        key_share_moved(before, necessary, impact->words);
}

void impact_rings_credit(struct impact *impact) {
    for (uint32_t i = 0; i < impact->observers; i++) {
        credit(impact, i);
    }
}

void impact_rings_compare(struct impact *impact) {
    for (uint32_t s = 0; s < SCOPES; s++) {
        bool disagrees = false;
        for (uint32_t i = 0; i < impact->observers && !disagrees; i++) {
            const uint32_t leader = impact->reach.members[i].group[s];
            disagrees = leader != REACH_NONE &&
                        impact->members[leader].ring_hash != impact->members[i].ring_hash;
        }
        impact->totals[s].disagrees = disagrees;
    }
    impact->is_agreement_stale = false;
}

bool impact_rings_is_wrong(const struct impact *impact, uint32_t observer) {
    const struct reach *reach = &impact->reach;
    const uint64_t *ring = impact_set(impact, observer, SET_RING);
    const uint32_t side = reach_side(reach, observer);
    for (uint32_t i = 0; i < impact->count && side != REACH_NONE; i++) {
        const bool belongs = reach->members[i].is_owner && reach_side(reach, i) == side;
        const enum reach_state state = reach->members[i].state;
        if (state != REACH_SILENT && state != REACH_IMPAIRED &&
            member_set_has(ring, i) != belongs) {
            return true;
        }
    }
    return false;
}
