/* dead_joiners.c - see dead_joiners.h. */
#include "membership/owners/dead_joiners.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/state/dead_owners.h"

static bool has_ring_state(const struct node_state *state, uint32_t slot,
                           enum henge_ring_state ring_state) {
    const struct record *record = member_at(state, slot)->record;
    return record->ring_state == ring_state && record->weight != 0;
}

/* A member that drains may be counting on the joiner to take its keys. */
static bool is_any_draining(const struct node_state *state) {
    for (uint32_t i = 0; i < state->table.live_count; i++) {
        if (has_ring_state(state, state->table.live[i], HENGE_RING_DRAINING)) {
            return true;
        }
    }
    return false;
}

struct dead_joiners {
    uint32_t count;
    uint64_t known_ns; /* for how long this node has listed all of them as dead */
};

/* A joiner may have become ACTIVE on the other side of a partition, and have acknowledged writes
 * there with another owner. So this finds none while any other owner is dead. */
static struct dead_joiners find_joiners(const struct node_state *state) {
    struct dead_joiners joiners = {.known_ns = TIME_NEVER};
    const struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&state->owners->missing, &index)) != NULL;) {
        const uint32_t slot = table_find(&state->table, entry->id.name_hash);
        if (!entry->owns_keys || (slot != NO_SLOT && member_at(state, slot)->is_removed)) {
            continue;
        }
        if (slot != NO_SLOT && has_ring_state(state, slot, HENGE_RING_JOINING)) {
            joiners.count++;
            joiners.known_ns = min_of(joiners.known_ns, state->now_ns - entry->noted_ns);
        } else if (!MUTANT(JOINER_REMOVED_IN_OUTAGE)) {
            return (struct dead_joiners){0};
        }
    }
    return joiners;
}

void dead_joiners_remove(const struct node_state *state, uint64_t majority_ns,
                         removal_function *remove, void *context) {
    if (!state->owners->backs_transfers || !has_ring_state(state, 0, HENGE_RING_ACTIVE) ||
        majority_ns == TIME_NEVER || state->owners->groups[GROUP_OWNERS].suspect > 0 ||
        MUTANT(DEAD_JOINER_KEPT)) {
        return;
    }
    const struct dead_joiners joiners = find_joiners(state);
    const uint64_t removal_delay_ns = state->settings.removal_delay_ns;
    /* Several can be a quorum by themselves, so they get the whole delay to return. */
    const uint64_t delay_ns = joiners.count > 1
                                  ? removal_delay_ns
                                  : min_of(removal_delay_ns, node_state_settling_ns(state));
    if (joiners.count == 0 || min_of(joiners.known_ns, state->now_ns - majority_ns) < delay_ns ||
        owner_removals_may_be_stale(state, majority_ns) || is_any_draining(state)) {
        return;
    }
    for (uint32_t index = 0, slot; (slot = dead_owners_next(state, &index)) != NO_SLOT;) {
        if (!member_at(state, slot)->is_removed &&
            has_ring_state(state, slot, HENGE_RING_JOINING)) {
            remove(context, slot);
        }
    }
}
