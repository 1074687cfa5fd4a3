/* owners.c - see owners.h. */
#include "membership/owners/owners.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/owners/owners_internal.h"
#include "membership/owners/stray.h"
#include "membership/owners/vote_release.h"

/* The table's listener. */

static void before_change(void *context, uint32_t slot) {
    struct owners *owners = context;
    owner_list_uncount(&owners->list, owners->state, slot);
}

/* A name that is new to a node with a doubtful list may be an old owner's. A dead newcomer has not
 * replaced any owner yet. */
static bool may_be_substitute(const struct owners *owners, const struct member_change *change) {
    const struct node_state *state = owners->state;
    const uint64_t name_hash = member_at(state, change->slot)->record->name_hash;
    const struct missing_member *entry = missing_find(&owners->list.missing, name_hash);
    if (owners->phase != PHASE_INFORMED && !MUTANT(SUBSTITUTES_WHILE_FETCHING)) {
        return false;
    }
    return entry != NULL ? entry->owns_keys && !entry->is_confirmed && !entry->is_replaced
                         : change->is_new && tombstones_find(&state->tombstones, name_hash) == NULL;
}

static void after_change(void *context, const struct member_change *change) {
    struct owners *owners = context;
    struct node_state *state = owners->state;
    const bool is_candidate = may_be_substitute(owners, change);
    owner_list_follow(&owners->list, state, change);
    replacements_follow(&owners->replacements, &owners->list, state, change, is_candidate);
    stray_follow(owners, change);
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
    *owners = (struct owners){
        .state = state,
        .host = *host,
        .list = {.table = &state->table,
                 .is_forming = true,
                 .first_proposal_ns = TIME_NEVER,
                 .version.lineage = node_state_wall_ms(state),
                 .current_ns = TIME_NEVER},
        .repair = {.random = random_of_seed(~state->settings.random_seed), .due_ns = TIME_NEVER},
        .expiry.due_ns = TIME_NEVER,
        .met_ns = TIME_NEVER};
    missing_init(&owners->list.missing, state->memory);
    own_side_init(&owners->side);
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
    list_fetch_end(&owners->repair.fetch, state);
    saved_votes_release(&owners->saved, state);
    replacements_reset(&owners->replacements, state);
    missing_deinit(&owners->list.missing);
    memory_release(state->memory, owners, sizeof(*owners), HENGE_MEMORY_MEMBER);
}

/* Events. */

/* A node that has met only routers meets its real cluster with the first owner. */
static bool meets_cluster(const struct owners *owners, const struct owners_context *context) {
    return owners->phase == PHASE_ALONE
               ? context->has_met_members
               : owners->phase == PHASE_INFORMED && owners->list.is_forming &&
                     !MUTANT(ROUTERS_FOUND_CLUSTER);
}

void owners_step(struct owners *owners, const struct owners_context *context) {
    stray_step(owners);
    if (meets_cluster(owners, context)) {
        owners->met_ns = owners->state->now_ns;
        majority_enter_fetching(owners);
        repair_start(owners, 0);
    }
    expiry_step(&owners->expiry, &owners->list, owners->state);
    majority_step(owners, context->watermark_ns, &context->claim);
    vote_release_step(owners);
    repair_step(owners);
    storage_policy_step(owners);
    saving_step(owners);
}

uint64_t owners_deadline(const struct owners *owners) {
    const struct node_state *state = owners->state;
    const uint64_t asking_ns = time_earlier(repair_deadline(owners), vote_release_deadline(owners));
    return time_earlier(time_earlier(majority_deadline(owners), asking_ns),
                        time_earlier(expiry_deadline(&owners->expiry, state),
                                     owner_removals_deadline(&owners->removals, state)));
}

bool owners_want_watermark(const struct owners *owners) {
    return own_side_wants_watermark(&owners->side, owners->state);
}

void owners_member_changed(struct owners *owners) {
    own_side_update(&owners->side, owners->state);
}

void owners_heard(struct owners *owners, uint64_t sender) {
    list_fetch_heard(&owners->repair.fetch, sender);
    own_side_heard(&owners->side, sender);
}

void owners_pinged(struct owners *owners, uint32_t slot) {
    own_side_heard(&owners->side, member_at(owners->state, slot)->record->name_hash);
}

void owners_answer_late(struct owners *owners) {
    own_side_answer_late(&owners->side, owners->state);
}

void owners_receive(struct owners *owners, struct incoming_message *incoming) {
    stray_step(owners);
    repair_receive(owners, incoming, stray_hides_list(owners, incoming->header.source_name_hash));
}

void owners_answered(struct owners *owners, const struct identity_answer *answer) {
    own_side_answered(&owners->side, owners->state, answer);
}

void owners_compared(struct owners *owners, uint32_t slot, const struct compared *compared) {
    repair_compared(owners, slot, compared);
}

bool owners_accept_synced(const struct owners *owners, const struct update *update) {
    return dead_records_accept(owners->state, update);
}

void owners_probe_failed(struct owners *owners) {
    owners->side.wants_quorum_check = true;
}

void owners_member_suspected(struct owners *owners) {
    own_side_member_suspected(&owners->side, owners->state);
}

void owners_path_restored(struct owners *owners, uint32_t slot) {
    own_side_reached(&owners->side, owners->state, slot);
}

void owners_link_changed(struct owners *owners) {
    own_side_update(&owners->side, owners->state);
}

void owners_healed(struct owners *owners) {
    own_side_healed(&owners->side, owners->state);
}

/* Messages may have been handled before the pause was noticed, as if the list were still
 * current. */
void owners_paused(struct owners *owners, uint64_t pause_ns) {
    struct list_version *version = &owners->list.version;
    const uint64_t now_ms = node_state_wall_ms(owners->state);
    if (MUTANT(PAUSE_DOES_NOT_AGE)) {
        return;
    }
    version->confirmed_ms =
        min_of(version->confirmed_ms, now_ms - min_of(now_ms, pause_ns / NS_PER_MS));
    owners->list.current_ns = TIME_NEVER;
    list_fetch_end(&owners->repair.fetch, owners->state);
    own_side_paused(&owners->side, owners->state);
    repair_hurry(owners);
}

void owners_were_absent(struct owners *owners, uint64_t delay_ns) {
    owners->met_ns = owners->state->now_ns;
    repair_start(owners, delay_ns);
}

void owners_joined_minority(struct owners *owners) {
    if (!MUTANT(SEED_SIDE_IGNORED)) {
        own_side_inherit(&owners->side, owners->state, true);
    }
}

/* Its table is out of date, so the members that are dead in it may long be back. */
void owners_rejoined(struct owners *owners) {
    if (!MUTANT(REJOIN_KEEPS_MAJORITY)) {
        owners->rejoined_ns = owners->state->now_ns;
    }
    owners->list.current_ns = TIME_NEVER;
    repair_start(owners, 0);
}

void owners_adopt_storage_policy(struct owners *owners) {
    storage_policy_adopt(owners);
    repair_start(owners, 0);
}

void owners_back_transfers(struct owners *owners) {
    owners->list.backs_transfers = true;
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

void owners_stop_awaiting(struct owners *owners, uint64_t wall_ms) {
    struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&owners->list.missing, &index)) != NULL;) {
        if (entry->kind == MISSING_AWAITED) {
            struct missing_member dead = *entry;
            dead.kind = MISSING_DEAD;
            dead.since_ms = wall_ms;
            owner_list_update(&owners->list, owners->state, entry, &dead, "it has not returned");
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

bool owners_know_minority(const struct owners *owners) {
    return owners->list.is_forming ? owners->side.inherits_minority
                                   : own_side_stated(&owners->side) == SIDE_MINORITY;
}

struct head_count owners_head_count(const struct owners *owners) {
    return own_side_head_count(&owners->side, owners->state);
}

const struct side_history *owners_side_history(const struct owners *owners) {
    return &owners->side.history;
}

bool owners_are_informed(const struct owners *owners) {
    return owners->phase == PHASE_INFORMED;
}

bool owners_are_settling(const struct owners *owners) {
    return majority_is_settling(owners);
}

bool owners_may_have_removed(const struct owners *owners) {
    const struct node_state *state = owners->state;
    const uint64_t met_ns = time_earlier(owners->met_ns, state->now_ns);
    return state->now_ns - met_ns >= owner_removals_authority_delay_ns(state);
}

enum removal_limit owners_removal_limit(const struct owners *owners) {
    return owners->removals.limit;
}

uint64_t owners_evictable_generation(const struct owners *owners, uint64_t name_hash) {
    const struct missing_member *entry = missing_find(&owners->list.missing, name_hash);
    const struct liveness held = merge_held_update(owners->state, name_hash, false).liveness;
    uint64_t listed = 0;
    if (entry != NULL) {
        /* A generation is a start time, so the time of death bounds an unknown one from above. */
        listed = entry->id.generation != 0 ? entry->id.generation : entry->since_ms;
    }
    return held.status == HENGE_LEFT && held.generation >= listed ? 0
                                                                  : max_of(held.generation, listed);
}
