/* membership/state/dead_owners.c - see dead_owners.h. */
#include "base/mutant.h"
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

/* Release 0.6 dates a cluster from its first confirmation, which takes this long. */
static uint64_t founding_ms(const struct node_state *state) {
    return time_later(state->settings.removal_delay_ns, node_state_settling_ns(state)) / NS_PER_MS;
}

uint64_t dead_owners_founded_ms(const struct node_state *state) {
    const struct list_version *version = &state->owners->version;
    /* A break before that confirmation starts its wait again. */
    const bool has_restarted = version->break_from_ms != 0 &&
                               version->break_from_ms < version->lineage + founding_ms(state) &&
                               !MUTANT(FOUNDING_IGNORES_BREAK);
    const uint64_t founded_ms =
        (has_restarted ? version->break_until_ms : version->lineage) + founding_ms(state);
    const uint64_t confirmed_ms =
        node_state_has_current_list(state) ? node_state_wall_ms(state) : version->confirmed_ms;
    return version->kind == LIST_CONFIRMED && founded_ms <= confirmed_ms ? founded_ms : TIME_NEVER;
}

struct list_age dead_owners_age(const struct node_state *state) {
    const uint64_t founded_ms = dead_owners_founded_ms(state);
    if (founded_ms == TIME_NEVER) {
        return (struct list_age){UINT64_MAX, UINT64_MAX};
    }
    return (struct list_age){node_state_list_age_ms(state),
                             time_later(node_state_wall_ms(state), founded_ms) - founded_ms};
}

struct list_version dead_owners_version(const struct node_state *state, uint64_t confirmed_ms,
                                        uint64_t founded_ms) {
    const uint64_t first_ms = time_earlier(founded_ms, confirmed_ms);
    return (struct list_version){.lineage = first_ms - time_earlier(first_ms, founding_ms(state)),
                                 .confirmed_ms = confirmed_ms,
                                 .kind = LIST_CONFIRMED,
                                 .is_approximate = true};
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
