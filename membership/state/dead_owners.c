/* membership/state/dead_owners.c - see dead_owners.h. */
#include "membership/state/dead_owners.h"
#include "base/hash.h"

bool dead_owner_is_replaced(const struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    if (member->status != HENGE_DEAD) {
        return false;
    }
    const struct missing_member *entry =
        missing_find(&state->owners->missing, member->record->name_hash);
    return entry == NULL || entry->is_replaced;
}

bool dead_owner_is_listed(const struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    if (!node_state_keeps_dead_owners(state) || member->record == NULL ||
        member->status != HENGE_DEAD || !state->table.slots[slot].owns_keys) {
        return false;
    }
    return !member->is_removed || !dead_owner_is_replaced(state, slot);
}

uint32_t dead_owners_next(const struct node_state *state, uint32_t *index) {
    const struct missing_member *entry;
    while ((entry = missing_next(&state->owners->missing, index)) != NULL) {
        const uint32_t slot = table_find(&state->table, entry->id.name_hash);
        if (slot != NO_SLOT && dead_owner_is_listed(state, slot)) {
            return slot;
        }
    }
    return NO_SLOT;
}

uint64_t dead_owner_hash(const struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    return hash64_pair(member->record->share, member->is_removed);
}

uint64_t dead_owners_digest(const struct node_state *state) {
    uint64_t digest = 0;
    for (uint32_t index = 0, slot; (slot = dead_owners_next(state, &index)) != NO_SLOT;) {
        digest += dead_owner_hash(state, slot);
    }
    return digest;
}

/* The record of the generation that died may never have arrived. The one before is dead too. */
struct update dead_owner_update(const struct node_state *state, uint32_t slot, struct update held) {
    const struct record *record = member_at(state, slot)->record;
    if (record->generation != held.liveness.generation) {
        held.liveness.generation = record->generation;
        held.liveness.version = 0;
    }
    held.encoded = record->encoded;
    held.encoded_bytes = record->encoded_bytes;
    return held;
}
