/* saving.c - saves the ring's owners, and restores them after a restart
 * (saved_owners.h). */
#include "base/hash.h"
#include "membership/protocol/exchange/snapshot.h"
#include "membership/owners/owners.h"
#include "membership/owners/owners_internal.h"
#include "membership/state/dead_owners.h"
#include "membership/state/saved_owners.h"

/* A node that has left belongs to no cluster. */
static bool is_saved(const struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    return node_state_keeps_dead_owners(state) && member_own(state)->status != HENGE_LEFT &&
           member->record != NULL &&
           (member->status < HENGE_DEAD ? state->table.slots[slot].owns_keys
                                        : dead_owner_is_listed(state, slot));
}

/* Covers what a restart depends on. Metadata changes often, and an old copy of it does no harm. */
static uint64_t hash_of(const struct member *member) {
    const struct record *record = member->record;
    const size_t labels_bytes = (size_t)(record_zone(record) - record->name) + record->zone_bytes;
    const uint64_t numbers = (uint64_t)record->weight << 32 | (uint64_t)record->vnodes << 16 |
                             (uint64_t)record->ring_state << 8 | member->is_removed;
    uint64_t hash = hash64_seeded(record->name, labels_bytes, numbers);
    hash = hash64_pair(hash, dead_owner_generation(member));
    hash = hash64_seeded(record_choices(record), record->choices_bytes, hash);
    return hash64_seeded(&record->address, sizeof(record->address), hash);
}

uint64_t owners_saved_digest(const struct owners *owners) {
    const struct node_state *state = owners->state;
    uint64_t digest = 0;
    for (uint32_t slot = 1; node_state_keeps_dead_owners(state) && slot < state->table.count;
         slot++) {
        digest += is_saved(state, slot) ? hash_of(member_at(state, slot)) : 0;
    }
    /* The time of confirmation is saved too, whenever it starts or stops advancing. */
    return digest != 0 ? digest + (dead_owners_age(state).confirmed_ms == 0) : 0;
}

static struct update update_of(const struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    const struct update held = {.liveness = member_liveness(member)};
    return member->status == HENGE_DEAD ? dead_owner_update(state, slot, held)
                                        : snapshot_alive_update(member);
}

struct saved_owners *owners_save(const struct owners *owners, struct memory *memory) {
    const struct node_state *state = owners->state;
    size_t size = 0;
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        if (is_saved(state, slot)) {
            const struct update update = update_of(state, slot);
            size += wire_update_bytes(&update);
        }
    }
    struct saved_owners *saved =
        saved_owners_create(memory, size > 0 ? 3 * sizeof(uint64_t) + size : 0);
    if (saved == NULL || size == 0) {
        return saved;
    }
    struct bytes_writer writer = bytes_writer_of(saved->bytes, saved->size);
    bytes_put_u64(&writer, state->settings.ring_parameters);
    const bool is_current = dead_owners_age(state).confirmed_ms == 0;
    bytes_put_u64(&writer, is_current ? node_state_wall_ms(state) : state->owners->confirmed_ms);
    bytes_put_u64(&writer, state->owners->founded_ms);
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        if (is_saved(state, slot)) {
            const struct update update = update_of(state, slot);
            wire_update_put(&writer, &update);
        }
    }
    return saved;
}

/* A removal is final for its incarnation, so only that is restored as it was. */
static bool restore(struct owners *owners, struct update update, struct record_fields *fields) {
    struct node_state *state = owners->state;
    const bool is_awaited = !update.liveness.is_removed;
    if (is_awaited && update.liveness.version != VERSION_OF_RESTORED) {
        fields->generation -= fields->generation > 1;
        update.liveness =
            (struct liveness){fields->generation, VERSION_OF_RESTORED, .status = HENGE_DEAD};
    }
    update.known = record_store_get(state->store, fields);
    if (update.known == NULL) {
        return false;
    }
    const struct merge_result result = merge_update(state, &update, fields, MERGE_SYNC, 0);
    record_release(state->store, update.known);
    struct missing_member *entry = missing_find(&state->owners->missing, update.name_hash);
    if (is_awaited && entry != NULL) {
        struct missing_member awaited = *entry;
        awaited.kind = MISSING_AWAITED;
        awaited.cause = HENGE_CAUSE_MISSING;
        owner_list_update(&owners->list, state, entry, &awaited);
    }
    return result.slot != NO_SLOT;
}

static bool is_well_formed(struct bytes_reader reader) {
    struct update update;
    while (bytes_left(&reader) > 0) {
        if (!wire_update_check(&reader, NULL, &update) || update.encoded == NULL ||
            update.liveness.status == HENGE_LEFT) {
            return false;
        }
    }
    return !reader.failed;
}

enum henge_status owners_restore(struct owners *owners, const struct saved_owners *saved) {
    struct node_state *state = owners->state;
    if (saved->size == 0 || !node_state_keeps_dead_owners(state)) {
        return HENGE_OK;
    }
    struct bytes_reader reader = bytes_reader_of(saved->bytes, saved->size);
    const uint64_t ring_parameters = bytes_get_u64(&reader);
    const uint64_t confirmed_ms = bytes_get_u64(&reader);
    const uint64_t founded_ms = bytes_get_u64(&reader);
    if (!is_well_formed(reader)) {
        return HENGE_CORRUPT;
    }
    if (ring_parameters != state->settings.ring_parameters) {
        return HENGE_CONFLICT;
    }
    /* A time in the future means that the clock is wrong, so the list's age is unknown. */
    if (confirmed_ms != 0 && confirmed_ms <= node_state_wall_ms(state)) {
        owners->list.confirmed_ms = confirmed_ms;
        owners->list.founded_ms = time_earlier(founded_ms, confirmed_ms);
    }
    bool is_complete = true;
    struct update update;
    struct record_fields fields;
    while (bytes_left(&reader) > 0 && wire_update_get(&reader, NULL, &update, &fields)) {
        is_complete &= update.name_hash == state->name_hash || restore(owners, update, &fields);
    }
    own_side_update(&owners->side, state);
    return is_complete ? HENGE_OK : HENGE_FULL;
}
