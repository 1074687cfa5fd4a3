/* owners.c - see owners.h. */
#include "membership/owners/owners.h"
#include "membership/owners/owners_internal.h"

/* The table's listener. */

static void before_change(void *context, uint32_t slot) {
    struct owners *owners = context;
    owner_list_uncount(&owners->list, owners->state, slot);
}

static void after_change(void *context, const struct member_change *change) {
    struct owners *owners = context;
    struct node_state *state = owners->state;
    const uint64_t name_hash = member_at(state, change->slot)->record->name_hash;
    const bool is_new_name = change->is_new &&
                             tombstones_find(&state->tombstones, name_hash) == NULL &&
                             missing_find(&owners->list.missing, name_hash) == NULL;
    owner_list_follow(&owners->list, state, change);
    replacements_follow(&owners->replacements, &owners->list, state, change, is_new_name);
}

static void on_tombstone(void *context, const struct update *update) {
    struct owners *owners = context;
    owner_list_follow_tombstone(&owners->list, owners->state, update);
}

static void on_redated(void *context, uint64_t name_hash, uint64_t age_ns) {
    struct owners *owners = context;
    owner_list_redate(&owners->list, owners->state, name_hash, age_ns);
}

struct owners *owners_create(struct node_state *state, const struct owners_host *host) {
    struct owners *owners = memory_alloc(state->memory, sizeof(*owners), HENGE_MEMORY_MEMBER);
    if (owners == NULL) {
        return NULL;
    }
    *owners = (struct owners){.state = state,
                              .host = *host,
                              .list = {.table = &state->table,
                                       .is_forming = true,
                                       .first_proposal_ns = TIME_NEVER,
                                       .authority_ns = TIME_NEVER,
                                       .founded_ms = TIME_NEVER}};
    missing_init(&owners->list.missing, state->memory);
    own_side_init(&owners->side);
    inheritance_init(&owners->inheritance);
    state->owners = &owners->list;
    state->listener =
        (struct table_listener){owners, before_change, after_change, on_tombstone, on_redated};
    return owners;
}

void owners_destroy(struct owners *owners) {
    if (owners == NULL) {
        return;
    }
    const struct node_state *state = owners->state;
    own_side_deinit(&owners->side, state);
    owner_sync_deinit(&owners->sync, state);
    replacements_reset(&owners->replacements, state);
    missing_deinit(&owners->list.missing);
    memory_release(state->memory, owners, sizeof(*owners), HENGE_MEMORY_MEMBER);
}

/* Events. */

void owners_step(struct owners *owners, const struct owners_context *context) {
    majority_step(owners, context);
    storage_policy_step(owners);
    departures_step(&owners->departures, owners->state);
}

uint64_t owners_deadline(const struct owners *owners) {
    return time_earlier(time_earlier(majority_deadline(owners), storage_policy_deadline(owners)),
                        departures_deadline(&owners->departures, owners->state));
}

bool owners_want_watermark(const struct owners *owners) {
    return own_side_wants_watermark(&owners->side, owners->state);
}

void owners_member_changed(struct owners *owners) {
    own_side_update(&owners->side, owners->state);
}

void owners_heard(struct owners *owners, uint64_t sender) {
    inheritance_heard(&owners->inheritance, sender);
}

void owners_receive(struct owners *owners, struct incoming_message *incoming) {
    if (incoming->header.type == MESSAGE_DEPARTURE_QUERY) {
        departures_receive_query(owners->state, incoming);
    } else {
        majority_receive(owners, incoming);
    }
}

void owners_answered(struct owners *owners, const struct identity_answer *answer) {
    own_side_answered(&owners->side, answer);
}

void owners_compared(struct owners *owners, uint32_t slot, const struct compared *compared) {
    owner_sync_compared(&owners->sync, &owners->list, owners->state, owners->host.pulls, slot,
                        compared);
}

bool owners_accept_synced(struct owners *owners, const struct update *update,
                          const struct incoming_message *incoming) {
    return owner_sync_receive(&owners->sync, owners->state, owners->host.pulls, update, incoming);
}

void owners_probe_failed(struct owners *owners) {
    owners->side.wants_quorum_check = true;
}

void owners_healed(struct owners *owners) {
    own_side_healed(&owners->side, owners->state);
}

void owners_paused(struct owners *owners) {
    own_side_paused(&owners->side, owners->state);
}

void owners_were_absent(struct owners *owners, uint64_t delay_ns) {
    inheritance_begin(&owners->inheritance, owners->state, delay_ns);
    owner_sync_want(&owners->sync, owners->state->now_ns + delay_ns);
}

void owners_source_changed(struct owners *owners, bool is_placed) {
    struct node_state *state = owners->state;
    struct owner_list *list = &owners->list;
    list->is_placed = is_placed;
    state->forget_ns = state->now_ns; /* dead owners are listed only in a gossip ring */
    owner_list_recount(list, state);
    /* A ring that names its owners has the authority that confirmations provide otherwise. */
    if (is_placed) {
        owner_list_confirm(list, state, state->now_ns);
    } else {
        owner_list_propose_undated(list, state);
    }
    replacements_reset(&owners->replacements, state);
    own_side_update(&owners->side, state);
}

bool owners_restore_missing(struct owners *owners, const struct missing_member *member) {
    const bool is_restored = owner_list_inherit(&owners->list, owners->state, member);
    own_side_update(&owners->side, owners->state);
    return is_restored;
}

void owners_stop_awaiting(struct owners *owners, uint64_t wall_ms) {
    struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&owners->list.missing, &index)) != NULL;) {
        if (entry->kind == MISSING_AWAITED) {
            struct missing_member dead = *entry;
            dead.kind = MISSING_DEAD;
            dead.since_ms = wall_ms;
            owner_list_update(&owners->list, owners->state, entry, &dead);
        }
    }
}

/* Queries. */

bool owners_have_majority(const struct owners *owners) {
    return owners->side.cluster.has_majority && node_state_is_active(owners->state);
}

bool owners_have_role_majority(const struct owners *owners) {
    return owners->side.role.has_majority && node_state_is_active(owners->state);
}

struct head_count owners_head_count(const struct owners *owners) {
    return own_side_head_count(&owners->side, owners->state);
}

const struct side_history *owners_side_history(const struct owners *owners) {
    return &owners->side.history;
}

bool owners_are_settling(const struct owners *owners) {
    return inheritance_is_open(&owners->inheritance, owners->state);
}

bool owners_may_have_removed(const struct owners *owners) {
    const struct node_state *state = owners->state;
    const uint64_t met_ns = time_earlier(owners->inheritance.met_ns, state->now_ns);
    return state->now_ns - met_ns >= owner_removals_authority_delay_ns(state);
}

uint64_t owners_evictable_generation(const struct owners *owners, uint64_t name_hash) {
    return departures_evictable_generation(owners->state, name_hash);
}
