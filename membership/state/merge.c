/* membership/state/merge.c - see merge.h. */
#include "membership/state/merge.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "membership/state/precedence.h"
#include "membership/state/change.h"
#include "membership/state/forgetting.h"
#include "membership/state/leave_proof.h"
#include "membership/state/node_state.h"
#include "membership/state/owner_list.h"
#include "membership/state/suspicion.h"
#include <string.h>

void merge_self(struct node_state *state, const struct liveness *liveness, struct record *record) {
    change_member(state, 0, liveness, record, NULL, CHANGE_SELF);
}

bool merge_death_age(struct node_state *state, uint32_t slot, uint64_t age_ns) {
    const uint64_t tolerance_ns = state->settings.probe_period_ns;
    const uint64_t own_ns = table_status_age_ns(&state->table, slot, state->now_ns);
    const uint64_t difference_ns = own_ns > age_ns ? own_ns - age_ns : age_ns - own_ns;
    if (difference_ns <= tolerance_ns) {
        return false;
    }
    change_death_age(state, slot, age_ns);
    return true;
}

struct former_peer merge_forget(struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    const struct record *record = member->record;
    const struct liveness liveness = member_liveness(member);
    struct former_peer dropped;
    tombstones_put(&state->tombstones, record->name_hash, &liveness, &record->address, false,
                   state->now_ns, &dropped);
    tombstones_date(&state->tombstones, record->name_hash,
                    update_age_ms(table_status_age_ns(&state->table, slot, state->now_ns)));
    if (member->status == HENGE_DEAD && record->generation == liveness.generation) {
        struct proof proof = {.kind = PROOF_COMMITMENT};
        memcpy(proof.bytes, record_leave_commitment(record), sizeof(proof.bytes));
        tombstones_prove(&state->tombstones, record->name_hash, &proof);
    }
    change_forget(state, slot);
    return dropped;
}

bool merge_is_plausible(const struct node_state *state, uint64_t generation) {
    uint64_t clock_ms = node_state_wall_ms(state);
    uint64_t highest = state->table.highest_generation;
    return generation <= (clock_ms > highest ? clock_ms : highest) + GENERATION_AHEAD_MAX_MS;
}

/* Forged updates can raise one node's highest generation step by step, until no other node accepts
 * its own. Using half of the limit leaves a margin for the other nodes' clocks. */
bool merge_may_supersede(const struct node_state *state, uint64_t generation) {
    return state->settings.verifies_members
               ? generation <= node_state_wall_ms(state) + GENERATION_AHEAD_MAX_MS / 2
               : merge_is_plausible(state, generation);
}

bool merge_is_far_behind(uint64_t generation, uint64_t clock_ms) {
    return generation + GENERATION_AHEAD_MAX_MS < clock_ms;
}

static const enum change_origin change_origins[] = {[MERGE_GOSSIP] = CHANGE_REPORTED,
                                                    [MERGE_SYNC] = CHANGE_REPORTED,
                                                    [MERGE_DETECTED] = CHANGE_DETECTED,
                                                    [MERGE_DIRECT] = CHANGE_DIRECT,
                                                    [MERGE_COMMAND] = CHANGE_SELF};

static struct payload_key payload_key_of_update(const struct update *update,
                                                const struct record_fields *fields) {
    if (fields == NULL) {
        return (struct payload_key){0};
    }
    return update->known != NULL ? payload_key_of(update->known)
                                 : (struct payload_key){fields->generation, fields->payload_version,
                                                        update->encoded, update->encoded_bytes};
}

/* Returns a new reference to the member's record for this generation: the update's if `fields` is
 * set, otherwise the current one. Returns NULL if out of memory. */
static struct record *record_after(struct node_state *state, struct record *before,
                                   const struct update *update, const struct record_fields *fields,
                                   uint64_t generation) {
    struct record *record;
    if (fields == NULL) {
        record = record_retain(before);
    } else if (update->known != NULL) {
        record = record_retain(update->known);
    } else {
        record = record_pool_get_decoded(state->record_pool, fields, update->encoded,
                                         update->encoded_bytes);
    }
    if (record == NULL || record->held_generation == generation) {
        return record;
    }
    struct record *later = record_pool_get_later(state->record_pool, record, generation);
    record_release(state->record_pool, record);
    return later;
}

static struct merge_result refused(struct node_state *state, uint32_t slot) {
    state->counters.updates_refused++;
    return (struct merge_result){.outcome = MERGE_REFUSED, .slot = slot};
}

/* The transition of a member that is not in the table. Call it before changing the tombstone. */
static struct member_transition transition_of_unknown(const struct node_state *state,
                                                      const struct update *update,
                                                      enum held_in to) {
    struct member_transition transition = {
        .to = to, .after = update->liveness, .has_new_payload = to == HELD_IN_TABLE};
    const struct tombstones *tombstones = &state->tombstones;
    const struct tombstone *tombstone = tombstones_find(tombstones, update->name_hash);
    const struct missing_member *entry = missing_find(&state->owners->missing, update->name_hash);
    /* The list of owners knows more about a death than a tombstone from a peer's table. */
    if (entry != NULL && entry->kind == MISSING_DEAD &&
        (tombstone == NULL || tombstone->is_second_hand)) {
        transition.from = HELD_AS_MISSING;
        transition.before = (struct liveness){entry->id.generation, 0, .status = HENGE_DEAD};
        transition.before_age_ns = state->now_ns - entry->since_ns;
        transition.is_before_unconfirmed =
            entry->is_uncorroborated && state->now_ns - entry->noted_ns < suspicion_min_ns(state);
    } else if (tombstone != NULL) {
        transition.from = HELD_IN_TOMBSTONE;
        transition.before = tombstone->liveness;
        transition.before_age_ns = tombstone_age_ns(tombstones, tombstone, state->now_ns);
        transition.is_before_unconfirmed =
            tombstone->is_second_hand &&
            tombstone_kept_ns(tombstones, tombstone, state->now_ns) < suspicion_min_ns(state);
    }
    return transition;
}

/* True if the member is DEAD only because this node has not heard of it since a restart. */
static bool is_awaited(const struct node_state *state, uint32_t slot) {
    const struct missing_member *entry =
        state->owners->kinds[MISSING_AWAITED] > 0
            ? missing_find(&state->owners->missing, member_at(state, slot)->record->name_hash)
            : NULL;
    return entry != NULL && entry->kind == MISSING_AWAITED;
}

/* The transition of the member in a slot. Call it before changing the member. */
static struct member_transition transition_of_known(const struct node_state *state, uint32_t slot,
                                                    const struct liveness *after,
                                                    bool has_new_payload) {
    return (struct member_transition){.from = HELD_IN_TABLE,
                                      .is_before_unconfirmed = is_awaited(state, slot),
                                      .to = HELD_IN_TABLE,
                                      .before = member_liveness(member_at(state, slot)),
                                      .after = *after,
                                      .before_age_ns =
                                          table_status_age_ns(&state->table, slot, state->now_ns),
                                      .has_new_payload = has_new_payload};
}

/* Stores a DEAD or LEFT about an unknown member as a tombstone, so that an older update cannot
 * admit the member. */
static struct merge_result merge_tombstone(struct node_state *state, const struct update *update,
                                           const struct record_fields *fields,
                                           enum merge_origin origin) {
    struct merge_result result = {.outcome = MERGE_CHANGED,
                                  .slot = NO_SLOT,
                                  .transition =
                                      transition_of_unknown(state, update, HELD_IN_TOMBSTONE)};
    tombstones_put(&state->tombstones, update->name_hash, &update->liveness,
                   fields != NULL ? &fields->address : NULL, origin == MERGE_SYNC, state->now_ns,
                   &result.dropped);
    tombstones_date(&state->tombstones, update->name_hash, update->age_ms);
    if (update->proof.kind != PROOF_NONE) {
        tombstones_prove(&state->tombstones, update->name_hash, &update->proof);
    }
    state->listener.on_tombstone(state->listener.context, update);
    if (update->liveness.generation > state->table.highest_generation) {
        state->table.highest_generation = update->liveness.generation;
    }
    return result;
}

/* The table has no free slot. If members are about to be forgotten there will be one soon, and a
 * later update will admit this member. */
static struct merge_result no_slot(struct node_state *state) {
    struct merge_result result = refused(state, NO_SLOT);
    if (forgetting_can_free_slot(state)) {
        forgetting_plan(state, false);
    } else {
        state->counters.members_refused++;
        result.is_table_full = true;
    }
    return result;
}

/* Reserves the memory that change_member needs. Invalidates pointers to members. */
static bool reserve(struct node_state *state, const struct liveness *after, uint32_t members) {
    return member_interning_reserve(state->record_pool, members) &&
           (after->status != HENGE_SUSPECT || suspicions_reserve(&state->suspicions));
}

static struct merge_result admit(struct node_state *state, const struct update *update,
                                 const struct record_fields *fields, enum merge_origin origin) {
    const bool is_suspect = update->liveness.status == HENGE_SUSPECT;
    /* Reserve a spare, so that a node with a private store can declare a death without
     * allocating. */
    if (fields == NULL || !reserve(state, &update->liveness, 2)) {
        return refused(state, NO_SLOT);
    }
    struct record *record = record_after(state, NULL, update, fields, update->liveness.generation);
    if (record == NULL) {
        return refused(state, NO_SLOT);
    }
    const uint32_t slot = table_take(&state->table, record);
    if (slot == NO_SLOT) {
        record_release(state->record_pool, record);
        return no_slot(state);
    }
    const struct merge_result result = {.outcome = MERGE_CHANGED,
                                        .slot = slot,
                                        .transition =
                                            transition_of_unknown(state, update, HELD_IN_TABLE)};
    change_member(state, slot, &update->liveness, record, update, change_origins[origin]);
    tombstones_remove(&state->tombstones, update->name_hash);
    if (is_suspect) {
        (void)suspicion_add_reporters(state, slot, update);
    } else if (update->liveness.status == HENGE_DEAD) {
        change_death_age(state, slot, update->age_ms * NS_PER_MS);
    }
    return result;
}

/* True if the update is about a DEAD member that the other nodes still have in their rings. This
 * node needs it in its table to compute the same ring. */
static bool is_dead_owner(const struct node_state *state, const struct update *update,
                          const struct record_fields *fields, const struct tombstone *tombstone) {
    const int order =
        tombstone != NULL ? liveness_compare(&update->liveness, &tombstone->liveness) : 1;
    if (update->liveness.status != HENGE_DEAD || fields == NULL) {
        return false;
    }
    /* dead_records.h has already decided to accept it. */
    if (node_state_keeps_dead_owners(state)) {
        return order >= 0 || tombstone->liveness.status == HENGE_DEAD;
    }
    /* A peer that learned of the death late must not restart a delay that has ended here. */
    const bool is_over = order < 0 || (order == 0 && tombstone_age_ns(&state->tombstones, tombstone,
                                                                      state->now_ns) >=
                                                         state->settings.removal_delay_ns);
    return update->has_age && update->age_ms * NS_PER_MS < state->settings.removal_delay_ns &&
           !is_over && forgetting_has_spare_slots(state);
}

static struct merge_result merge_unknown(struct node_state *state, const struct update *update,
                                         const struct record_fields *fields,
                                         enum merge_origin origin) {
    if (leave_proof_is_forged(state, update->name_hash, fields)) {
        tombstones_remove(&state->tombstones, update->name_hash);
        state->counters.leaves_refused++;
    }
    const struct tombstone *tombstone = tombstones_find(&state->tombstones, update->name_hash);
    if (origin == MERGE_SYNC && is_dead_owner(state, update, fields, tombstone)) {
        struct update latest = *update;
        if (tombstone != NULL && liveness_compare(&tombstone->liveness, &latest.liveness) > 0) {
            latest.liveness = tombstone->liveness;
        }
        return admit(state, &latest, fields, origin);
    }
    /* Only an update above the tombstone may admit the member. */
    if (tombstone != NULL && !MUTANT(TOMBSTONE_IGNORED)) {
        int order = liveness_compare(&update->liveness, &tombstone->liveness);
        if (order <= 0 || (MUTANT(TOMBSTONE_OUTLIVES_REFUTATION) &&
                           update->liveness.generation == tombstone->liveness.generation)) {
            return (struct merge_result){.outcome = order == 0 ? MERGE_SAME : MERGE_BEHIND,
                                         .slot = NO_SLOT};
        }
    }
    return update->liveness.status >= HENGE_DEAD ? merge_tombstone(state, update, fields, origin)
                                                 : admit(state, update, fields, origin);
}

/* A peer's table cannot declare a live member dead. Its DEAD becomes a suspicion with the peer as
 * reporter, which the member can refute. A DEAD for an older incarnation is correct, and changes
 * nothing. */
static bool downgrade_to_suspicion(const struct member *member, struct update *update,
                                   uint64_t sender) {
    if (update->liveness.status != HENGE_DEAD || member->status >= HENGE_DEAD ||
        update->liveness.generation != member_generation(member)) {
        return false;
    }
    update->liveness.status = HENGE_SUSPECT;
    update->liveness.is_removed = false;
    update->reporters_count = 1;
    update->reporters[0] = sender;
    return true;
}

/* Likewise downgrades any DEAD or LEFT of a live member that the member has not proven itself,
 * including evictions and generations that are unknown here. */
static bool downgrade_unproven(const struct member *member, struct update *update,
                               uint64_t sender) {
    const struct liveness held = member_liveness(member);
    /* The proof of a later generation would be checked against a record from the same sender. */
    const bool is_proven =
        update->proof.kind == PROOF_OWNER && update->liveness.generation == held.generation;
    if (member->status >= HENGE_DEAD || update->liveness.status < HENGE_DEAD || is_proven ||
        liveness_compare(&update->liveness, &held) <= 0) {
        return false;
    }
    *update = (struct update){.name_hash = update->name_hash,
                              .liveness = {held.generation, held.version, .status = HENGE_SUSPECT},
                              .reporters_count = 1,
                              .reporters = {sender}};
    return true;
}

/* Records the address of the process that has lost this name, so that it can be notified. */
static void note_loser(const struct member *member, const struct record_fields *fields,
                       enum merge_rivalry rivalry, bool has_held_lost,
                       struct merge_result *result) {
    const struct henge_address *held = &member->record->address;
    if (member->status >= HENGE_DEAD || memcmp(&fields->address, held, sizeof(*held)) == 0) {
        return;
    }
    result->rivalry = rivalry;
    result->loser = has_held_lost ? *held : fields->address;
}

/* Detects two processes with the same name, which shows as one payload version with two
 * contents. */
static void note_conflict(struct node_state *state, uint32_t slot, const struct payload_key *held,
                          const struct payload_key *received, const struct record_fields *fields,
                          struct merge_result *result) {
    const struct member *member = member_at(state, slot);
    int order = payload_compare(received, held);
    if (fields == NULL || order == 0) {
        return;
    }
    if (received->generation > held->generation) {
        note_loser(member, fields, RIVALRY_SUPERSEDED, true, result);
    }
    if (received->generation != held->generation ||
        received->payload_version != held->payload_version) {
        return;
    }
    state->counters.conflicts++;
    note_loser(member, fields, RIVALRY_CONFLICT, order > 0, result);
    if (state->observer.on_conflict != NULL && result->rivalry == RIVALRY_CONFLICT) {
        state->observer.on_conflict(state->observer.context, slot, &fields->address,
                                    fields->generation);
    }
}

/* True if the record has a different name with the same hash. */
static bool is_other_name(const struct member *member, const struct update *update,
                          const struct record_fields *fields) {
    return fields != NULL && update->known != member->record &&
           (fields->name_bytes != member->record->name_bytes ||
            memcmp(fields->name, member->record->name, fields->name_bytes) != 0);
}

/* Gives a member that leaves a tombstone with its proof, and removes that of a member that is live
 * again. The table still has the old state at this point. */
static void update_tombstone(struct node_state *state, const struct update *update, int order,
                             struct merge_result *result) {
    const struct member *member = member_at(state, result->slot);
    if (transition_revives_slot(&result->transition)) {
        tombstones_remove(&state->tombstones, update->name_hash);
    } else if (result->transition.after.status == HENGE_LEFT && order > 0) {
        tombstones_put(&state->tombstones, update->name_hash, &update->liveness,
                       &member->record->address, false, state->now_ns, &result->dropped);
        tombstones_prove(&state->tombstones, update->name_hash, &update->proof);
    }
}

static struct merge_result merge_known(struct node_state *state, uint32_t slot,
                                       const struct update *update,
                                       const struct record_fields *fields,
                                       enum merge_origin origin) {
    const struct member *member = member_at(state, slot);
    if (is_other_name(member, update, fields) ||
        (MUTANT(VERSION_BEFORE_GENERATION) && update->liveness.version < member->version)) {
        return refused(state, slot);
    }
    const struct member_state held = {member_liveness(member), payload_key_of(member->record)};
    const struct member_state received = {update->liveness, payload_key_of_update(update, fields)};
    const struct member_state after = member_state_merge(&held, &received);
    const int order = liveness_compare(&received.liveness, &held.liveness);
    struct merge_result result = {.slot = slot};
    note_conflict(state, slot, &held.payload, &received.payload, fields, &result);
    const bool has_new_payload = payload_compare(&after.payload, &held.payload) != 0;
    /* With neither a newer incarnation nor a newer payload, the update can only add reporters. */
    if (order <= 0 && !has_new_payload) {
        result.outcome = order < 0 ? MERGE_BEHIND : MERGE_SAME;
        if (order == 0 && held.liveness.status == HENGE_SUSPECT &&
            suspicion_add_reporters(state, slot, update)) {
            result.outcome = MERGE_CHANGED;
            result.transition = transition_of_known(state, slot, &held.liveness, false);
        }
        return result;
    }
    /* A new generation is accepted only with its payload. */
    if (!member_state_is_admissible(&after) || !reserve(state, &after.liveness, 1)) {
        return refused(state, slot);
    }
    struct record *record =
        record_after(state, member_at(state, slot)->record, update, has_new_payload ? fields : NULL,
                     after.liveness.generation);
    if (record == NULL) {
        return refused(state, slot);
    }
    result.outcome = MERGE_CHANGED;
    result.transition = transition_of_known(state, slot, &after.liveness, has_new_payload);
    const struct henge_address *address = &member_at(state, slot)->record->address;
    if (after.liveness.status == HENGE_LEFT ||
        memcmp(address, &record->address, sizeof(*address)) != 0) {
        result.vacated = *address;
    }
    update_tombstone(state, update, order, &result);
    change_member(state, slot, &after.liveness, record, update, change_origins[origin]);
    if (order >= 0 && after.liveness.status == HENGE_SUSPECT) {
        (void)suspicion_add_reporters(state, slot, update);
    }
    return result;
}

uint32_t merge_repeated_slot(const struct node_state *state, const struct update *update) {
    if (update->known == NULL || update->liveness.status != HENGE_ALIVE) {
        return NO_SLOT;
    }
    const uint32_t slot = table_find_record(&state->table, update->known);
    if (slot == NO_SLOT || slot == 0) {
        return NO_SLOT;
    }
    const struct member *member = member_at(state, slot);
    const bool is_same = member->record == update->known && member->status == HENGE_ALIVE &&
                         member->version == update->liveness.version;
    return is_same ? slot : NO_SLOT;
}

struct merge_result merge_update(struct node_state *state, const struct update *update,
                                 const struct record_fields *fields, enum merge_origin origin,
                                 uint64_t sender) {
    /* A generation that is too far in the future comes from a wrong clock. */
    if (!merge_is_plausible(state, update->liveness.generation)) {
        return refused(state, NO_SLOT);
    }
    /* A LEFT needs a valid proof. */
    if (update->liveness.status == HENGE_LEFT && !leave_proof_is_proven(state, update, fields)) {
        state->counters.leaves_refused++;
        return refused(state, NO_SLOT);
    }
    const uint32_t slot = update->known != NULL ? table_find_record(&state->table, update->known)
                                                : table_find(&state->table, update->name_hash);
    if (slot == NO_SLOT) {
        return merge_unknown(state, update, fields, origin);
    }
    ASSERT(slot != 0);
    struct update received = *update;
    const struct member *member = member_at(state, slot);
    const bool is_unverified = state->settings.verifies_deaths &&
                               (origin == MERGE_GOSSIP || origin == MERGE_SYNC) &&
                               downgrade_unproven(member, &received, sender);
    const bool is_downgraded = is_unverified || (origin == MERGE_SYNC &&
                                                 downgrade_to_suspicion(member, &received, sender));
    struct merge_result result =
        merge_known(state, slot, &received, is_unverified ? NULL : fields, origin);
    result.is_downgraded = is_downgraded && result.outcome == MERGE_CHANGED;
    return result;
}

/* The age of a death matters only with a removal delay. That of an eviction limits how long it is
 * inherited. */
static void age_put(const struct node_state *state, struct update *update, uint64_t age_ns) {
    if ((update->liveness.status == HENGE_DEAD && state->settings.removal_delay_ns > 0) ||
        update->proof.kind == PROOF_EVICTED) {
        update->has_age = true;
        update->age_ms = update_age_ms(age_ns);
    }
}

struct update merge_tombstone_update(const struct node_state *state,
                                     const struct tombstone *tombstone) {
    struct update update = tombstone_update(tombstone);
    age_put(state, &update, tombstone_age_ns(&state->tombstones, tombstone, state->now_ns));
    return update;
}

struct update merge_update_of(const struct node_state *state, uint32_t slot, bool is_full) {
    const struct member *member = member_at(state, slot);
    const struct record *record = member->record;
    struct update update = {.name_hash = record->name_hash, .liveness = member_liveness(member)};
    if (member->status == HENGE_LEFT) {
        update.proof = leave_proof_of(state, slot);
    }
    age_put(state, &update, table_status_age_ns(&state->table, slot, state->now_ns));
    /* A member may be DEAD in a generation whose record never arrived. The older record that the
     * table has is then not sent. */
    if (is_full && record->generation == update.liveness.generation) {
        update.encoded = record->encoded;
        update.encoded_bytes = record->encoded_bytes;
    }
    if (member->status == HENGE_SUSPECT) {
        const uint32_t id = suspicion_of(&state->suspicions, slot);
        const struct suspicion *suspicion = &state->suspicions.entries[id];
        update.reporters_count = suspicion->reporters_count;
        memcpy(update.reporters, suspicion->reporters, sizeof(update.reporters));
    }
    return update;
}

struct update merge_held_update(const struct node_state *state, uint64_t name_hash, bool is_full) {
    const uint32_t slot = table_find(&state->table, name_hash);
    const struct tombstone *tombstone = tombstones_find(&state->tombstones, name_hash);
    if (slot != NO_SLOT) {
        return merge_update_of(state, slot, is_full);
    }
    return tombstone != NULL ? merge_tombstone_update(state, tombstone)
                             : (struct update){.name_hash = name_hash};
}
