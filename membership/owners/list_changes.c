/* list_changes.c - see list_changes.h. */
#include "membership/owners/list_changes.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/state/merge.h"
#include <string.h>

static bool owns_keys(const struct node_state *state, const char *name, bool has_weight) {
    return state->owners->is_placed && !MUTANT(MAJORITY_IGNORES_INSTALLED)
               ? state->observer.is_placed_owner(state->observer.context, name)
               : has_weight;
}

/* Counting. */

static void add_to(uint32_t *count, int delta) {
    ASSERT(delta > 0 || *count > 0);
    *count += (uint32_t)delta;
}

static void count_slot(struct owner_list *list, struct node_state *state, uint32_t slot,
                       int delta) {
    const uint8_t status = member_at(state, slot)->status;
    if (status >= HENGE_DEAD) {
        return;
    }
    const enum group innermost = owner_list_group_of_slot(list, slot);
    /* NOLINTNEXTLINE(*NullDereference): a live member has a record */
    const uint64_t hash = (uint64_t)delta * member_at(state, slot)->record->name_hash;
    list->live_digest += innermost >= GROUP_OWNERS ? hash : 0;
    list->newcomers_digest += innermost == GROUP_OWNERS ? hash : 0;
    list->voters_digest += innermost >= GROUP_VOTERS ? (uint32_t)hash : 0;
    for (enum group group = 0; group <= innermost; group++) {
        struct head_count *count = &list->groups[group];
        add_to(status == HENGE_ALIVE ? &count->alive : &count->suspect, delta);
    }
}

static void count_entry(struct owner_list *list, const struct missing_member *entry, int delta) {
    list->changes++;
    add_to(&list->kinds[entry->kind], delta);
    if (entry->kind == MISSING_LEFT) {
        return;
    }
    list->missing_digest += (uint64_t)delta * owner_list_hash_of_entry(list, entry);
    if (entry->has_weight) {
        add_to(entry->is_replaced ? &list->replaced : &list->vacancies, delta);
    }
    const enum group innermost = owner_list_group_of_entry(list, entry);
    list->voters_digest +=
        innermost >= GROUP_VOTERS ? (uint32_t)delta * (uint32_t)entry->id.name_hash : 0;
    for (enum group group = 0; group <= innermost; group++) {
        add_to(&list->groups[group].missing, delta);
    }
}

void owner_list_uncount(struct owner_list *list, struct node_state *state, uint32_t slot) {
    count_slot(list, state, slot, -1);
}

void owner_list_recount(struct owner_list *list, struct node_state *state) {
    memset(list->groups, 0, sizeof(list->groups));
    memset(list->kinds, 0, sizeof(list->kinds));
    list->vacancies = list->replaced = list->voters_digest = 0;
    list->live_digest = list->newcomers_digest = list->missing_digest = 0;
    for (uint32_t slot = 0; slot < state->table.count; slot++) {
        const struct record *record = member_at(state, slot)->record;
        if (record != NULL) {
            state->table.slots[slot].owns_keys =
                owns_keys(state, record->name, record_has_weight(record));
            count_slot(list, state, slot, 1);
        }
    }
    struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&list->missing, &index)) != NULL;) {
        entry->owns_keys = owns_keys(state, entry->name, entry->has_weight);
        count_entry(list, entry, 1);
    }
}

/* Logging. */

static const char not_counted[] = "not counted";

static const char *standing_of_entry(const struct owner_list *list,
                                     const struct missing_member *entry) {
    if (entry == NULL || entry->kind == MISSING_LEFT || !entry->owns_keys) {
        return not_counted;
    }
    if (owner_list_group_of_entry(list, entry) >= GROUP_VOTERS) {
        return "a missing voter";
    }
    return entry->is_replaced ? "a replaced owner" : "a missing newcomer";
}

static const char *standing_of_slot(const struct owner_list *list, uint32_t slot) {
    const enum group group = owner_list_group_of_slot(list, slot);
    return group >= GROUP_VOTERS ? "a voter" : group == GROUP_OWNERS ? "a newcomer" : not_counted;
}

static void report(const struct node_state *state, const char *before,
                   struct listing_change change) {
    if (state->observer.on_listed != NULL && strcmp(before, change.standing) != 0) {
        change.is_routine |= state->owners->is_forming;
        state->observer.on_listed(state->observer.context, &change);
    }
}

static void report_entry(const struct node_state *state, const char *before,
                         const struct missing_member *entry, const char *reason) {
    report(state, before,
           (struct listing_change){entry->name, standing_of_entry(state->owners, entry), reason,
                                   entry->kind == MISSING_AWAITED});
}

/* Entries. */

static void remove_entry(struct owner_list *list, struct missing_member *entry) {
    count_entry(list, entry, -1);
    missing_remove(&list->missing, entry);
}

/* Routers that come and go must not make a minority forget the owners that it misses. */
static struct missing_member *least_important(const struct missing *missing) {
    struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(missing, &index)) != NULL;) {
        if (!entry->owns_keys || MUTANT(ROUTERS_DISPLACE_OWNERS)) {
            return entry;
        }
    }
    return missing_next(missing, &(uint32_t){0});
}

static bool add_entry(struct owner_list *list, struct node_state *state,
                      const struct missing_member *member) {
    struct missing *missing = &list->missing;
    if (missing_count(missing) == state->settings.members_max) {
        remove_entry(list, least_important(missing));
    }
    struct missing_member *entry = missing_add(missing, member);
    if (entry == NULL) {
        return false;
    }
    entry->noted_ns = state->now_ns;
    entry->owns_keys = owns_keys(state, entry->name, entry->has_weight);
    count_entry(list, entry, 1);
    return true;
}

static void overwrite(struct owner_list *list, const struct node_state *state,
                      struct missing_member *entry, const struct missing_member *changed) {
    ASSERT(changed->name == entry->name && changed->zone == entry->zone);
    const bool was_owner = entry->owns_keys;
    count_entry(list, entry, -1);
    *entry = *changed;
    entry->owns_keys = owns_keys(state, entry->name, entry->has_weight);
    entry->noted_ns = entry->owns_keys != was_owner ? state->now_ns : entry->noted_ns;
    count_entry(list, entry, 1);
}

/* An owner without a vote gets one when the list is next confirmed. */
static void propose_if_newcomer(struct owner_list *list, struct node_state *state,
                                const struct missing_member *entry) {
    if (entry->kind == MISSING_LEFT || (entry->owns_keys && !entry->is_confirmed)) {
        owner_list_propose(list, state);
    }
}

void owner_list_update(struct owner_list *list, struct node_state *state,
                       struct missing_member *entry, const struct missing_member *changed,
                       const char *reason) {
    const char *before = standing_of_entry(list, entry);
    overwrite(list, state, entry, changed);
    if (strcmp(before, standing_of_entry(list, entry)) != 0) {
        propose_if_newcomer(list, state, entry);
    }
    report_entry(state, before, entry, reason);
}

void owner_list_drop(struct owner_list *list, const struct node_state *state,
                     struct missing_member *entry, const char *reason) {
    report(state, standing_of_entry(list, entry),
           (struct listing_change){entry->name, not_counted, reason, false});
    remove_entry(list, entry);
}

/* True if the member is live, or has left since. */
static bool is_accounted_for(const struct node_state *state, const struct missing_member *member) {
    const struct update held = merge_held_update(state, member->id.name_hash, false);
    const bool is_in_table = table_find(&state->table, member->id.name_hash) != NO_SLOT;
    if (member->id.name_hash == state->name_hash ||
        (is_in_table && (held.liveness.status < HENGE_DEAD || member->kind == MISSING_LEFT))) {
        return true;
    }
    return member->kind != MISSING_LEFT && held.liveness.status == HENGE_LEFT &&
           held.liveness.generation >= member->id.generation;
}

bool owner_list_add(struct owner_list *list, struct node_state *state,
                    const struct missing_member *member, const char *reason) {
    ASSERT(member->is_inherited);
    if (is_accounted_for(state, member)) {
        return true;
    }
    struct missing_member *entry = missing_find(&list->missing, member->id.name_hash);
    const char *before = standing_of_entry(list, entry);
    if (entry != NULL) {
        remove_entry(list, entry);
    }
    if (!add_entry(list, state, member)) {
        return false;
    }
    entry = missing_find(&list->missing, member->id.name_hash);
    propose_if_newcomer(list, state, entry);
    report_entry(state, before, entry, reason);
    return true;
}

/* Following the table. */

/* If out of memory, the member is not missed. */
static void add_from_table(struct owner_list *list, struct node_state *state,
                           const struct member_change *change, enum missing_kind kind) {
    const struct record *record = member_at(state, change->slot)->record;
    const struct missing_member member = {
        .id = {record->name_hash, record->held_generation},
        .name = record->name,
        .zone = record_zone(record),
        .role_hash = hash64_text(record_role(record)),
        .since_ns = state->now_ns,
        .since_ms = node_state_wall_ms(state),
        .address = record->address,
        .kind = (uint8_t)kind,
        .cause = (uint8_t)member_change_failure_cause(change),
        .is_inherited = change->is_new,
        .has_weight = record_has_weight(record),
        .is_confirmed = change->is_new || state->table.slots[change->slot].is_confirmed};
    (void)add_entry(list, state, &member);
}

static void remove_departed(struct owner_list *list, struct node_state *state,
                            struct missing_member *entry, bool is_evicted) {
    /* This is the leave that the entry already stands for. */
    if (entry->kind == MISSING_LEFT && !is_evicted) {
        return;
    }
    if (entry->kind == MISSING_DEAD && state->observer.on_removed != NULL) {
        state->observer.on_removed(state->observer.context, entry, is_evicted);
    }
    remove_entry(list, entry);
}

/* Moves a member between the table and the entries. */
static void follow_status(struct owner_list *list, struct node_state *state,
                          const struct member_change *change) {
    const struct record *record = member_at(state, change->slot)->record;
    struct slot *flags = &state->table.slots[change->slot];
    struct missing_member *entry = missing_find(&list->missing, record->name_hash);
    if (change->status < HENGE_DEAD) {
        flags->is_confirmed = entry != NULL && missing_has_vote(entry);
        if (entry != NULL) {
            remove_entry(list, entry);
        }
    } else if (change->status == HENGE_LEFT) {
        /* A peer may have listed a later generation, which this node has never seen. */
        if (entry != NULL && entry->id.generation <= record->held_generation) {
            remove_departed(list, state, entry, change->is_evicted);
        } else if (entry == NULL && change->before_status < HENGE_DEAD && flags->is_confirmed &&
                   !change->is_evicted && !MUTANT(LEAVE_TAKES_VOTE)) {
            add_from_table(list, state, change, MISSING_LEFT);
            owner_list_propose(list, state);
        }
    } else if (entry != NULL && entry->kind != MISSING_LEFT) {
        /* The member keeps its vote, also if it was only awaited so far. */
        struct missing_member current = *entry;
        if (entry->kind == MISSING_AWAITED && change->is_new) {
            current.cause = (uint8_t)member_change_failure_cause(change);
            current.since_ms = node_state_wall_ms(state);
        }
        current.kind = MISSING_DEAD;
        current.id.generation = max_of(entry->id.generation, record->held_generation);
        current.role_hash = hash64_text(record_role(record));
        current.address = record->address;
        current.is_uncorroborated = false;
        overwrite(list, state, entry, &current);
    } else {
        if (entry != NULL) {
            remove_entry(list, entry);
        }
        add_from_table(list, state, change, MISSING_DEAD);
    }
}

static const char *standing_before(const struct owner_list *list, const struct node_state *state,
                                   const struct member_change *change) {
    const uint64_t name_hash = member_at(state, change->slot)->record->name_hash;
    return !change->is_new && change->before_status < HENGE_DEAD
               ? standing_of_slot(list, change->slot)
               : standing_of_entry(list, missing_find(&list->missing, name_hash));
}

static void report_change(const struct node_state *state, const struct member_change *change,
                          const char *before, bool was_awaited) {
    const struct owner_list *list = state->owners;
    const struct record *record = member_at(state, change->slot)->record;
    struct listing_change listed = {.name = record->name, .is_routine = was_awaited};
    if (change->status < HENGE_DEAD) {
        const bool was_live = !change->is_new && change->before_status < HENGE_DEAD;
        listed.standing = standing_of_slot(list, change->slot);
        listed.reason = was_live ? "its weight has changed" : "it has joined or returned";
    } else {
        listed.standing = standing_of_entry(list, missing_find(&list->missing, record->name_hash));
        listed.reason = change->status == HENGE_DEAD ? "it was declared dead"
                        : change->is_evicted         ? "it was evicted"
                                                     : "it has left";
    }
    report(state, before, listed);
}

void owner_list_follow(struct owner_list *list, struct node_state *state,
                       const struct member_change *change) {
    const struct record *record = member_at(state, change->slot)->record;
    struct slot *flags = &state->table.slots[change->slot];
    const bool was_live = !change->is_new && change->before_status < HENGE_DEAD;
    const bool is_live = change->status < HENGE_DEAD;
    const bool was_owner = was_live && flags->owns_keys;
    const char *before = standing_before(list, state, change);
    const uint32_t awaited = list->kinds[MISSING_AWAITED];
    if (change->is_new || change->payload_changed) {
        flags->owns_keys = owns_keys(state, record->name, record_has_weight(record));
    }
    /* Routers alone have no voters who could confirm an owner. */
    if (flags->owns_keys && !was_owner && change->status != HENGE_LEFT &&
        head_count_total(list->groups[GROUP_OWNERS]) == 0) {
        list->is_forming = true;
    }
    if (change->slot != 0 && !(was_live && is_live)) {
        follow_status(list, state, change);
    }
    if (is_live && flags->owns_keys != was_owner) {
        flags->is_confirmed |= flags->owns_keys && list->is_forming;
        if (flags->is_confirmed != flags->owns_keys && was_live) {
            owner_list_propose_undated(list, state);
        } else if (flags->is_confirmed != flags->owns_keys) {
            owner_list_propose(list, state);
        }
    }
    count_slot(list, state, change->slot, 1);
    report_change(state, change, before, list->kinds[MISSING_AWAITED] < awaited);
    if (change->slot == 0 && change->before_record != NULL &&
        !records_have_same_role(change->before_record, record)) {
        owner_list_recount(list, state);
    }
}

void owner_list_follow_tombstone(struct owner_list *list, struct node_state *state,
                                 const struct update *update) {
    struct missing_member *entry = missing_find(&list->missing, update->name_hash);
    if (entry != NULL && update->liveness.status == HENGE_LEFT &&
        update->liveness.generation >= entry->id.generation) {
        const bool is_evicted = update->proof.kind == PROOF_EVICTED;
        report(state, standing_of_entry(list, entry),
               (struct listing_change){entry->name, not_counted,
                                       is_evicted ? "it was evicted" : "it has left", false});
        remove_departed(list, state, entry, is_evicted);
    }
}

void owner_list_redate(struct owner_list *list, struct node_state *state, uint64_t name_hash,
                       uint64_t age_ns) {
    struct missing_member *entry = missing_find(&list->missing, name_hash);
    if (entry != NULL) {
        entry->since_ns = state->now_ns - age_ns;
    }
}

/* Confirmation. */

static void set_confirmed(struct owner_list *list, struct node_state *state, uint32_t slot,
                          bool is_confirmed, const char *reason) {
    const struct member *member = member_at(state, slot);
    const bool is_live = member->record != NULL && member->status < HENGE_DEAD;
    const char *before = is_live ? standing_of_slot(list, slot) : NULL;
    count_slot(list, state, slot, -1);
    state->table.slots[slot].is_confirmed = is_confirmed;
    count_slot(list, state, slot, 1);
    if (is_live) {
        report(state, before,
               (struct listing_change){member->record->name, standing_of_slot(list, slot), reason,
                                       false});
    }
}

void owner_list_set_vote(struct owner_list *list, struct node_state *state, uint32_t slot,
                         bool has_vote) {
    if (state->table.slots[slot].is_confirmed == has_vote) {
        return;
    }
    set_confirmed(list, state, slot, has_vote, "a saved list or a peer lists it so");
    if (!has_vote) {
        owner_list_propose(list, state);
    }
}

void owner_list_propose(struct owner_list *list, struct node_state *state) {
    list->first_proposal_ns = time_earlier(list->first_proposal_ns, state->now_ns);
    list->last_proposal_ns = state->now_ns;
}

void owner_list_propose_undated(struct owner_list *list, struct node_state *state) {
    list->first_proposal_ns = list->last_proposal_ns = state->now_ns;
}

void owner_list_confirm(struct owner_list *list, struct node_state *state, uint64_t before_ns) {
    static const char by_majority[] = "a majority has confirmed it";
    const bool confirms_all = list->last_proposal_ns <= before_ns;
    list->first_proposal_ns = confirms_all ? TIME_NEVER : before_ns + 1;
    for (uint32_t slot = 0; slot < state->table.count; slot++) {
        const struct slot *flags = &state->table.slots[slot];
        if (flags->is_confirmed != flags->owns_keys &&
            (confirms_all ||
             table_status_since_ns(&state->table, slot, state->now_ns) < before_ns)) {
            set_confirmed(list, state, slot, flags->owns_keys, by_majority);
        }
    }
    struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&list->missing, &index)) != NULL;) {
        if (!confirms_all && entry->noted_ns > before_ns) {
            continue;
        }
        if (entry->kind == MISSING_LEFT) {
            remove_entry(list, entry);
        } else if (entry->is_confirmed != entry->owns_keys) {
            struct missing_member confirmed = *entry;
            confirmed.is_confirmed = entry->owns_keys;
            owner_list_update(list, state, entry, &confirmed, by_majority);
        }
    }
}
