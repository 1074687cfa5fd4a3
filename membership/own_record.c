/* membership/own_record.c - this node's own record: its generation, version and payload.
 *
 * A new payload usually goes down the tree, and any other change is gossiped ahead of all other
 * updates. The record need not show what the owner has set: place.h determines the ring state, and
 * load_shedding.h may lower the weight or vnodes. */
#include "base/assert.h"
#include "base/mutant.h"
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/metadata_space.h"
#include <string.h>

void membership_own_fields(const struct membership *membership, struct record_fields *fields_out) {
    record_fields_of(member_own(&membership->state)->record, fields_out);
    fields_out->weight = membership->load_shedding.weight;
    fields_out->vnodes = membership->load_shedding.vnodes;
    if (membership->hidden_choices != NULL) {
        fields_out->choices = record_choices(membership->hidden_choices);
        fields_out->choices_bytes = membership->hidden_choices->choices_bytes;
    }
}

static bool is_held(const struct membership *membership) {
    return flap_damping_keeps_out(&membership->flap_damping);
}

/* Builds the record that shows this node's place. The caller must adopt it. Returns NULL if out of
 * memory. */
static struct record *record_in_place(struct membership *membership, struct record_fields *fields) {
    struct record_pool *pool = membership->state.record_pool;
    const bool hides_choices = place_hides_choices(&membership->place, fields);
    struct record *hidden = hides_choices ? record_pool_get(pool, fields) : NULL;
    if (hides_choices && hidden == NULL) {
        return NULL;
    }
    place_follow_weight(&membership->place, &membership->state, fields);
    place_apply(&membership->place, is_held(membership), fields);
    struct record *record = record_pool_get(pool, fields);
    if (record == NULL) {
        record_release(pool, hidden);
        return NULL;
    }
    record_release(pool, membership->hidden_choices);
    membership->hidden_choices = hidden;
    return record;
}

bool own_record_create(struct membership *membership, const struct membership_settings *settings) {
    struct node_state *state = &membership->state;
    struct record_fields fields = *settings->self;
    load_shedding_init(&membership->load_shedding, &fields);
    place_init(&membership->place, state, settings);
    /* Others take any JOINING record without choices for one that is in the queue. */
    if (membership->place.awaits_data && state->settings.inherits_placement) {
        (void)place_must_choose_tokens(&membership->place, state);
    }
    membership->is_generation_of_clock = fields.generation <= state->settings.wall_ms;
    if (fields.generation < state->settings.wall_ms) {
        fields.generation = state->settings.wall_ms;
    }
    if (fields.generation == 0) {
        fields.generation = 1;
    }
    const bool is_provisional = place_may_be_resumed(&membership->place, state);
    membership->is_not_serving = state->settings.starts_not_serving;
    fields.payload_version = (is_provisional ? PAYLOAD_VERSION_PROVISIONAL : 0) |
                             (membership->is_not_serving ? MARK_NOT_SERVING : 0U);
    leave_proof_commitment(state, fields.generation, fields.leave_commitment);
    if (record_fields_check(&fields) != NULL ||
        record_encoding_bytes(&fields) + RECORD_MESSAGE_BYTES > state->settings.payload_bytes_max) {
        return false;
    }
    struct record *record = record_in_place(membership, &fields);
    if (record == NULL) {
        return false;
    }
    uint32_t slot = table_take(&state->table, record);
    if (slot == NO_SLOT) {
        record_release(state->record_pool, record);
        return false;
    }
    ASSERT(slot == 0);
    state->name_hash = record->name_hash;
    /* The observer is not called here, because it has no pointer to the membership yet. */
    struct membership_observer observer = state->observer;
    state->observer = (struct membership_observer){0};
    struct liveness liveness = {record->generation, 0, .status = HENGE_ALIVE};
    merge_self(state, &liveness, record);
    state->observer = observer;
    return true;
}

/* Builds a record for this node from `changed`, or from the current content if that is NULL. Its
 * payload version is at least the given one. Returns NULL if out of memory. */
static struct record *record_with(struct membership *membership,
                                  const struct record_fields *changed, uint64_t generation,
                                  uint32_t payload_version) {
    const struct record *old = member_own(&membership->state)->record;
    struct record_fields fields;
    if (changed != NULL) {
        fields = *changed;
    } else {
        membership_own_fields(membership, &fields);
    }
    if (fields.address.family == 0) {
        fields.address = old->address;
    }
    memcpy(fields.boot_id, record_boot_id(old), RECORD_BOOT_BYTES);
    leave_proof_commitment(&membership->state, generation, fields.leave_commitment);
    fields.generation = generation;
    const uint32_t marks = load_shedding_apply(&membership->load_shedding, &fields) |
                           (membership->slow_reports.is_found_slow ? MARK_FOUND_SLOW : 0U) |
                           (membership->is_not_serving ? MARK_NOT_SERVING : 0U);
    fields.payload_version = payload_version_marked(payload_version, marks);
    return record_in_place(membership, &fields);
}

bool own_record_begin_generation(struct membership *membership, uint64_t generation) {
    struct node_state *state = &membership->state;
    const bool has_left = member_own(state)->status == HENGE_LEFT;
    const bool is_provisional =
        !has_left && resumption_is_provisional(member_own(state)->record->payload_version);
    flap_damping_new_generation(&membership->flap_damping, has_left);
    struct record *record =
        record_with(membership, NULL, generation, is_provisional ? PAYLOAD_VERSION_PROVISIONAL : 0);
    if (record == NULL) {
        return false;
    }
    absence_new_generation(&membership->absence);
    state->own_proof.kind = PROOF_NONE;
    struct liveness liveness = {generation, 0, .status = HENGE_ALIVE};
    merge_self(state, &liveness, record);
    if (state->observer.on_generation != NULL) {
        state->observer.on_generation(state->observer.context, generation);
    }
    refutation_new_generation(&membership->refutation, state);
    gossip_enqueue_own(&membership->gossip, state);
    return true;
}

bool own_record_raise_generation(struct membership *membership, uint64_t received) {
    const uint64_t own = member_generation(member_own(&membership->state));
    if (!merge_may_supersede(&membership->state, received)) {
        return false;
    }
    bool is_behind = received > own && !MUTANT(GENERATION_OF_CLOCK);
    membership->is_generation_of_clock = false;
    return own_record_begin_generation(membership, (is_behind ? received : own) + 1);
}

void own_record_set_version(struct membership *membership, uint64_t generation, uint32_t version) {
    struct node_state *state = &membership->state;
    const struct member *own = member_own(&membership->state);
    /* The version is already known, or belongs to an earlier generation. */
    if (generation != member_generation(own) || version <= own->version) {
        return;
    }
    suspicion_check_self_suspected(&membership->suspicion_check, state);
    if (!owners_have_majority(membership->owners)) {
        quiet_healing_refuted(&membership->quiet_healing, state);
    }
    if (version >= VERSION_MAX && node_state_is_active(state)) {
        /* If out of memory, the next suspicion triggers a retry. */
        (void)own_record_raise_generation(membership, member_generation(own));
        return;
    }
    struct liveness liveness = {generation, version, .status = own->status};
    /* The detector raises the version after a suspicion or a pause. Both restart a hold. */
    flap_damping_restart_hold(&membership->flap_damping, state);
    merge_self(state, &liveness, NULL);
    refutation_new_version(&membership->refutation, version);
    gossip_enqueue_own(&membership->gossip, state);
}

static enum henge_status check(const struct membership *membership,
                               const struct record_fields *fields) {
    const struct record *own = member_own(&membership->state)->record;
    if (fields->name_bytes != own->name_bytes ||
        memcmp(fields->name, own->name, fields->name_bytes) != 0) {
        return HENGE_INVALID;
    }
    if (record_fields_check(fields) != NULL) {
        return HENGE_INVALID;
    }
    return metadata_fits(membership_metadata_excess(membership, fields, (struct metadata_size){}))
               ? HENGE_OK
               : HENGE_FULL;
}

/* The tree needs lists that are nearly complete, which they are not while this node or a burst of
 * others is joining. It also needs prompt answers, whereas overload only slows gossip down. */
static void announce_payload(struct membership *membership) {
    struct node_state *state = &membership->state;
    if (membership->join.state == JOIN_IN_PROGRESS || membership->gossip.has_backlog ||
        anti_entropy_is_paused(&membership->anti_entropy, state) ||
        !tree_originate(&membership->tree, state)) {
        gossip_enqueue_own(&membership->gossip, state);
    }
}

/* `fields` may point into the strings of the current record. */
static enum henge_status put_payload(struct membership *membership,
                                     const struct record_fields *fields) {
    struct refutation *refutation = &membership->refutation;
    const struct member *own = member_own(&membership->state);
    struct record_fields checked = *fields;
    if (checked.address.family == 0) {
        checked.address = own->record->address;
    }
    enum henge_status status = check(membership, &checked);
    if (status != HENGE_OK) {
        return status;
    }
    uint32_t version = own->record->payload_version;
    if (refutation->reported_payload_version > version) {
        version = refutation->reported_payload_version;
    }
    if (version >= VERSION_MAX - MARKS_ALL) {
        if (!own_record_raise_generation(membership, member_generation(own))) {
            return HENGE_NO_MEMORY;
        }
        version = own->record->payload_version;
    }
    struct record *record = record_with(membership, &checked, member_generation(own), version + 1);
    if (record == NULL) {
        return HENGE_NO_MEMORY;
    }
    refutation->reported_payload_version = 0;
    membership->load_shedding.weight = checked.weight;
    membership->load_shedding.vnodes = checked.vnodes;
    membership->is_health_dirty = false;
    struct liveness liveness = {member_generation(own), own->version, .status = own->status};
    merge_self(&membership->state, &liveness, record);
    announce_payload(membership);
    return HENGE_OK;
}

static enum henge_status set_payload(struct membership *membership,
                                     const struct record_fields *fields) {
    struct record *before = member_own(&membership->state)->record;
    /* put_payload may replace this record while `fields` still points into it. */
    record_retain(before);
    enum henge_status status = put_payload(membership, fields);
    record_release(membership->state.record_pool, before);
    return status;
}

enum henge_status own_record_set(struct membership *membership,
                                 const struct record_fields *fields) {
    const struct ring_place before = membership->place;
    /* The ring state in `fields` is not a command. It can only complete token selection. */
    if (before.is_choosing_tokens && fields->ring_state == HENGE_RING_ACTIVE) {
        place_tokens_chosen(&membership->place);
    }
    enum henge_status status = set_payload(membership, fields);
    if (status != HENGE_OK) {
        membership->place = before;
    }
    return status;
}

enum henge_status own_record_renew(struct membership *membership) {
    struct record_fields fields;
    membership_own_fields(membership, &fields);
    return set_payload(membership, &fields);
}

void own_record_keep_choices(struct membership *membership, const uint8_t *choices,
                             uint8_t choices_bytes) {
    if (!membership->place.is_choosing_tokens) {
        return;
    }
    struct record_fields fields;
    membership_own_fields(membership, &fields);
    fields.choices = choices;
    fields.choices_bytes = choices_bytes;
    fields.ring_state = HENGE_RING_ACTIVE;
    (void)own_record_set(membership, &fields); /* on failure, the node chooses new tokens */
}

/* Once the cluster has had time to remove the predecessor, an offer can only come from a stale
 * table. With the storage policy, that time does not pass while this node is alone. */
static bool may_resume(const struct membership *membership) {
    const struct node_state *state = &membership->state;
    if (node_state_keeps_dead_owners(state)) {
        return !owners_may_have_removed(membership->owners);
    }
    return state->now_ns - state->created_ns < state->settings.removal_delay_ns;
}

void own_record_resume(struct membership *membership, const struct record_fields *former) {
    const struct node_state *state = &membership->state;
    const struct ring_place before = membership->place;
    if (!resumption_is_provisional(member_own(state)->record->payload_version)) {
        return;
    }
    struct record_fields fields;
    membership_own_fields(membership, &fields);
    if (may_resume(membership)) {
        place_resume(&membership->place, state, former, &fields);
    }
    /* Set even if the update fails, so that the next step publishes a final record, albeit without
     * the predecessor's place in the ring. */
    membership->refutation.reported_payload_version = PAYLOAD_VERSION_FINAL;
    if (set_payload(membership, &fields) != HENGE_OK) {
        membership->place = before;
    }
}

void own_record_forgo_place(struct membership *membership) {
    const struct node_state *state = &membership->state;
    place_undo_resumption(&membership->place, state);
    /* A final record accepts no more offers. If out of memory, the next step publishes it. */
    if (resumption_is_provisional(member_own(state)->record->payload_version)) {
        membership->refutation.reported_payload_version = PAYLOAD_VERSION_FINAL;
        (void)own_record_renew(membership);
    }
}

enum henge_status membership_set_ring_state(struct membership *membership,
                                            enum henge_ring_state state, uint64_t now_ns) {
    const struct ring_place place = membership->place;
    const struct flap_damping damping = membership->flap_damping;
    membership->state.now_ns = now_ns;
    place_want(&membership->place, &membership->state, (uint8_t)state);
    flap_damping_end_hold(&membership->flap_damping);
    const enum henge_status status = own_record_renew(membership);
    if (status != HENGE_OK) {
        membership->place = place;
        membership->flap_damping = damping;
    }
    return status;
}

void membership_claim_labels(struct membership *membership, uint32_t labels) {
    membership->place.claimed_labels |= (uint8_t)labels;
}

uint32_t membership_claimed_labels(const struct membership *membership) {
    return membership->place.claimed_labels;
}

void membership_await_data(struct membership *membership, bool awaits_data) {
    place_await_data(&membership->place, &membership->state, awaits_data);
}

bool membership_is_awaiting_data(const struct membership *membership) {
    return membership->place.awaits_data;
}

void membership_can_refill(struct membership *membership, bool can_refill) {
    membership->place.can_refill = can_refill;
}

enum henge_status membership_set_health(struct membership *membership, enum henge_health health,
                                        uint64_t now_ns) {
    const struct load_shedding before = membership->load_shedding;
    if (health == before.health) {
        return HENGE_OK;
    }
    membership->state.now_ns = now_ns;
    load_shedding_set_health(&membership->load_shedding, &membership->state, health);
    const enum henge_status status = own_record_renew(membership);
    if (status != HENGE_OK) {
        membership->load_shedding = before;
    }
    return status;
}

enum henge_status membership_set_serving(struct membership *membership, bool is_serving,
                                         uint64_t now_ns) {
    const bool was_serving = !membership->is_not_serving;
    if (is_serving == was_serving) {
        return HENGE_OK;
    }
    membership->state.now_ns = now_ns;
    membership->is_not_serving = !is_serving;
    const enum henge_status status = own_record_renew(membership);
    if (status != HENGE_OK) {
        membership->is_not_serving = !was_serving;
    }
    return status;
}

uint64_t membership_eviction_undone(const struct membership *membership, uint64_t *evictor_out) {
    *evictor_out = membership->refutation.evictor;
    return membership->refutation.evicted_generation;
}

static bool is_health_due(const struct membership *membership) {
    return membership->is_health_dirty && node_state_is_active(&membership->state);
}

void own_record_step(struct membership *membership) {
    struct node_state *state = &membership->state;
    struct refutation *refutation = &membership->refutation;
    flap_damping_step(&membership->flap_damping, state);
    if (place_step(&membership->place, state, is_held(membership))) {
        (void)own_record_renew(membership); /* if out of memory, the next step retries */
    }
    const uint64_t reported_generation = refutation_due_generation(refutation, state);
    if (reported_generation != 0) {
        (void)own_record_raise_generation(membership, reported_generation);
    }
    membership->is_health_dirty |= load_shedding_step(&membership->load_shedding, state);
    membership->is_health_dirty |= slow_reports_step(&membership->slow_reports, state);
    if (is_health_due(membership) || refutation_needs_payload(refutation, state)) {
        (void)own_record_renew(membership);
    }
    refutation_step(refutation, state);
}

uint64_t own_record_deadline(const struct membership *membership) {
    const struct node_state *state = &membership->state;
    const uint64_t health_ns = is_health_due(membership)
                                   ? state->now_ns + RETRY_NS
                                   : time_earlier(membership->load_shedding.check_ns,
                                                  slow_reports_deadline(&membership->slow_reports));
    const uint64_t place_ns =
        time_earlier(place_deadline(&membership->place, state, is_held(membership)),
                     flap_damping_deadline(&membership->flap_damping));
    return time_earlier(time_earlier(health_ns, place_ns),
                        refutation_deadline(&membership->refutation, state));
}

struct metadata_excess membership_reserve_marker(struct membership *membership, uint32_t index) {
    struct record_fields fields;
    membership_own_fields(membership, &fields);
    membership->reserved_markers |= 1U << index;
    const struct metadata_excess excess =
        membership_metadata_excess(membership, &fields, (struct metadata_size){});
    if (!metadata_fits(excess)) {
        membership_release_marker(membership, index);
    }
    return excess;
}
