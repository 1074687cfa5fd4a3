/* saving.c - saves the list of owners, and restores it after a restart (state/saved_owners.h). */
#include "base/hash.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/protocol/exchange/snapshot.h"
#include "membership/owners/owners.h"
#include "membership/owners/owners_internal.h"
#include "membership/owners/stray.h"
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

/* Covers what a restart depends on. Other metadata changes often, and may be out of date. */
static uint64_t hash_of(const struct member *member) {
    const struct record *record = member->record;
    const size_t labels_bytes = (size_t)(record_zone(record) - record->name) + record->zone_bytes;
    const uint64_t numbers = (uint64_t)record->weight << 32 | (uint64_t)record->vnodes << 16 |
                             (uint64_t)record->ring_state << 8 | member->is_removed;
    uint64_t hash = hash64_seeded(record->name, labels_bytes, numbers);
    hash = hash64_pair(hash, dead_owner_generation(member));
    hash = hash64_pair(hash, stray_origins_digest(record));
    hash = hash64_seeded(record_choices(record), record->choices_bytes, hash);
    return hash64_seeded(&record->address, sizeof(record->address), hash);
}

void saving_step(struct owners *owners) {
    const uint64_t digest = hash64_pair(owners->list.live_digest, owners->list.missing_digest);
    if (digest != owners->members_digest) {
        owners->members_digest = digest;
        owners->changed_ns = owners->state->now_ns;
    }
}

/* Only a date that is well after a change lets the list supersede the versions before it. A power
 * failure leaves no time to save one, so the list is saved once more when that time has passed. */
static bool is_clear_of_change(const struct owners *owners) {
    const struct node_state *state = owners->state;
    return node_state_has_current_list(state) && !MUTANT(SAVED_ONLY_AT_CHANGE) &&
           state->now_ns - owners->changed_ns > node_state_settling_ns(state);
}

uint64_t owners_saved_digest(const struct owners *owners) {
    const struct node_state *state = owners->state;
    uint64_t digest = 0;
    for (uint32_t slot = 1; node_state_keeps_dead_owners(state) && slot < state->table.count;
         slot++) {
        digest += is_saved(state, slot) ? hash_of(member_at(state, slot)) : 0;
    }
    const uint64_t votes = saved_votes_digest(state);
    return digest + (votes != 0 && is_clear_of_change(owners) ? hash64_pair(votes, 1) : votes);
}

static struct update update_of(const struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    const struct update held = {.liveness = member_liveness(member)};
    return member->status == HENGE_DEAD ? dead_owner_update(state, slot, held)
                                        : snapshot_alive_update(member);
}

static size_t ring_size(const struct node_state *state) {
    size_t size = 0;
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        if (is_saved(state, slot)) {
            const struct update update = update_of(state, slot);
            size += wire_update_bytes(&update);
        }
    }
    return size > 0 ? 3 * sizeof(uint64_t) + size : 0;
}

static void put_ring(struct bytes_writer *writer, const struct node_state *state) {
    bytes_put_u64(writer, state->settings.ring_parameters);
    bytes_put_u64(writer, 0); /* the votes have the dates */
    bytes_put_u64(writer, 0);
    for (uint32_t slot = 1; slot < state->table.count; slot++) {
        if (is_saved(state, slot)) {
            const struct update update = update_of(state, slot);
            wire_update_put(writer, &update);
        }
    }
}

struct saved_owners *owners_save(const struct owners *owners, struct memory *memory) {
    const struct node_state *state = owners->state;
    struct saved_owners *saved =
        saved_owners_create(memory, ring_size(state), saved_votes_size(state));
    if (saved == NULL) {
        return NULL;
    }
    struct bytes_writer writer = bytes_writer_of(saved->bytes, saved->size);
    if (saved->ring_size > 0) {
        put_ring(&writer, state);
    }
    if (saved->size > saved->ring_size) {
        saved_votes_put(&writer, state);
    }
    return saved;
}

/* Restoring. */

/* Call this once the list has all of the owners that it had at this version. */
static void restore_version(struct owners *owners, struct list_version version) {
    struct node_state *state = owners->state;
    struct owner_list *list = &owners->list;
    /* A time in the future means that the clock is wrong, so the list's age is unknown. */
    if (version.kind == LIST_BLANK ||
        (version.confirmed_ms > node_state_wall_ms(state) && !MUTANT(FUTURE_DATE_TRUSTED))) {
        version = (struct list_version){.lineage = version.lineage, .kind = LIST_UNDATED};
    }
    list->version = version;
    list->current_ns = TIME_NEVER;
    list->is_forming = owners->saved == NULL || version.kind == LIST_UNDATED;
    if (owners->saved != NULL && state->table.slots[0].owns_keys) {
        owner_list_set_vote(list, state, 0, saved_votes_had_vote(owners->saved, state->name_hash));
    }
}

/* The list is at least as recent as the start and the death of each of its members. */
static void restore_undated(struct owners *owners, const struct missing_member *member) {
    const struct list_version *version = &owners->list.version;
    uint64_t lineage = max_of(member->id.generation, member->since_ms);
    if (lineage == 0 || (owners->saved != NULL && owners->saved->is_foreign)) {
        lineage = node_state_wall_ms(owners->state);
    } else if (version->kind == LIST_UNDATED) {
        lineage = max_of(lineage, version->lineage);
    }
    owners->list.version = (struct list_version){.lineage = lineage, .kind = LIST_UNDATED};
    owners->list.current_ns = TIME_NEVER;
    owners->list.is_forming |= owners->phase != PHASE_INFORMED;
    repair_hurry(owners);
}

static bool has_votes(const struct owners *owners) {
    return owners->saved != NULL && !owners->saved->is_foreign && !MUTANT(VOTES_NOT_SAVED);
}

bool owners_restore_missing(struct owners *owners, const struct missing_member *member) {
    struct owner_list *list = &owners->list;
    const struct missing_member *entry = missing_find(&list->missing, member->id.name_hash);
    if (member->id.name_hash == owners->state->name_hash ||
        table_find(&owners->state->table, member->id.name_hash) != NO_SLOT ||
        (entry != NULL && entry->kind != MISSING_AWAITED)) {
        return true;
    }
    struct missing_member completed = *member;
    const uint64_t digest = list->missing_digest;
    /* An owner that the votes lack has departed before they were saved, or has joined since. */
    if (has_votes(owners) && !saved_votes_complete(owners->saved, &completed) &&
        !MUTANT(UNSAVED_OWNER_VOTES)) {
        const uint64_t started_ms = member->id.generation;
        if (member->has_weight && started_ms != 0 && started_ms < owners->saved->saved_ms &&
            !MUTANT(DEPARTED_OWNER_IS_NEWCOMER)) {
            return true;
        }
        completed.is_confirmed = false;
    }
    if (!owner_list_add(list, owners->state, &completed, "the saved list has it")) {
        return false;
    }
    if (has_votes(owners) && owners->saved->unrestored == 0) {
        restore_version(owners, owners->saved->version);
    } else if (list->missing_digest != digest &&
               (!owners->has_saved_ring || owners->phase == PHASE_INFORMED)) {
        restore_undated(owners, member);
    }
    own_side_update(&owners->side, owners->state);
    return true;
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
    update.known = record_pool_get(state->record_pool, fields);
    if (update.known == NULL) {
        return false;
    }
    if (is_awaited) {
        stray_restored(owners, update.known);
    }
    const struct merge_result result = merge_update(state, &update, fields, MERGE_SYNC, 0);
    record_release(state->record_pool, update.known);
    struct missing_member *entry = missing_find(&state->owners->missing, update.name_hash);
    if (entry != NULL) {
        struct missing_member restored = *entry;
        if (is_awaited) {
            restored.kind = MISSING_AWAITED;
            restored.cause = HENGE_CAUSE_MISSING;
            restored.id.generation = dead_owner_generation(member_at(state, result.slot));
        }
        if (has_votes(owners)) {
            (void)saved_votes_complete(owners->saved, &restored);
        }
        owner_list_update(&owners->list, state, entry, &restored, "the saved ring has it");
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

/* A file of release 0.6 has two dates in place of a version. The first confirmation of a cluster
 * came this long after its founding. */
static struct list_version version_of_dates(const struct node_state *state, uint64_t confirmed_ms,
                                            uint64_t founded_ms) {
    const uint64_t wait_ms =
        time_later(state->settings.removal_delay_ns, node_state_settling_ns(state)) / NS_PER_MS;
    const uint64_t first_ms = time_earlier(founded_ms, confirmed_ms);
    return (struct list_version){.lineage = first_ms - time_earlier(first_ms, wait_ms),
                                 .confirmed_ms = confirmed_ms,
                                 .kind = LIST_CONFIRMED,
                                 .is_approximate = true};
}

static enum henge_status restore_ring(struct owners *owners, struct bytes_reader reader) {
    struct node_state *state = owners->state;
    const uint64_t ring_parameters = bytes_get_u64(&reader);
    const uint64_t confirmed_ms = bytes_get_u64(&reader);
    const uint64_t founded_ms = bytes_get_u64(&reader);
    if (!is_well_formed(reader)) {
        return HENGE_CORRUPT;
    }
    if (ring_parameters != state->settings.ring_parameters) {
        return HENGE_CONFLICT;
    }
    bool is_complete = true;
    struct update update;
    struct record_fields fields;
    while (bytes_left(&reader) > 0 && wire_update_get(&reader, NULL, &update, &fields)) {
        is_complete &= update.name_hash == state->name_hash || restore(owners, update, &fields);
    }
    owners->has_saved_ring = true;
    if (is_complete && has_votes(owners)) {
        restore_version(owners, owners->saved->version);
    } else if (is_complete && confirmed_ms != 0) {
        restore_version(owners, version_of_dates(state, confirmed_ms, founded_ms));
    } else {
        restore_undated(owners,
                        &(struct missing_member){.id.generation = state->table.highest_generation});
    }
    own_side_update(&owners->side, state);
    return is_complete ? HENGE_OK : HENGE_FULL;
}

enum henge_status owners_restore(struct owners *owners, const struct saved_owners *saved) {
    struct node_state *state = owners->state;
    enum henge_status status = HENGE_OK;
    saved_votes_release(&owners->saved, state);
    if (saved->size > saved->ring_size) {
        const struct bytes_reader votes =
            bytes_reader_of(saved->bytes + saved->ring_size, saved->size - saved->ring_size);
        status = saved_votes_parse(votes, state, &owners->saved);
    }
    if (owners->saved != NULL && owners->saved->is_foreign && !MUTANT(FOREIGN_LIST_RESTORED)) {
        return HENGE_CONFLICT;
    }
    if (saved->ring_size == 0 || !node_state_keeps_dead_owners(state)) {
        return status;
    }
    const enum henge_status ring_status =
        restore_ring(owners, bytes_reader_of(saved->bytes, saved->ring_size));
    return ring_status != HENGE_OK ? ring_status : status;
}
