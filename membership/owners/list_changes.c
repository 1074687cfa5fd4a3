/* list_changes.c - see list_changes.h. */
#include "membership/owners/list_changes.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/mutant.h"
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
    if (entry->owns_keys && entry->is_uncorroborated) {
        add_to(&list->uncorroborated, delta);
    }
    if (entry->has_weight) {
        add_to(entry->is_replaced ? &list->replaced : &list->vacancies, delta);
    }
    const enum group innermost = owner_list_group_of_entry(list, entry);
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
    list->vacancies = list->replaced = list->uncorroborated = 0;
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

void owner_list_update(struct owner_list *list, struct node_state *state,
                       struct missing_member *entry, const struct missing_member *changed) {
    ASSERT(changed->name == entry->name && changed->zone == entry->zone);
    count_entry(list, entry, -1);
    *entry = *changed;
    entry->owns_keys = owns_keys(state, entry->name, entry->has_weight);
    count_entry(list, entry, 1);
}

void owner_list_drop(struct owner_list *list, uint64_t name_hash) {
    struct missing_member *entry = missing_find(&list->missing, name_hash);
    if (entry != NULL) {
        remove_entry(list, entry);
    }
}

static bool has_departed(const struct node_state *state, const struct dead_member_id *id) {
    const struct tombstone *tombstone = tombstones_find(&state->tombstones, id->name_hash);
    return tombstone != NULL && tombstone->liveness.status == HENGE_LEFT &&
           tombstone->liveness.generation >= id->generation;
}

bool owner_list_inherit(struct owner_list *list, struct node_state *state,
                        const struct missing_member *member) {
    ASSERT(member->is_inherited);
    if (table_find(&state->table, member->id.name_hash) != NO_SLOT ||
        (member->kind != MISSING_LEFT && has_departed(state, &member->id))) {
        return true;
    }
    struct missing_member *entry = missing_find(&list->missing, member->id.name_hash);
    if (entry != NULL && entry->kind != MISSING_AWAITED) {
        if (!member->is_uncorroborated) {
            struct missing_member completed = *entry;
            completed.is_uncorroborated = false;
            completed.role_hash = member->role_hash; /* a saved list has no roles */
            owner_list_update(list, state, entry, &completed);
        }
        return true;
    }
    if (entry != NULL) {
        remove_entry(list, entry);
    }
    if (member->kind == MISSING_LEFT || !member->is_confirmed) {
        owner_list_propose(list, state);
    }
    return add_entry(list, state, member);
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
        if (entry != NULL) {
            remove_departed(list, state, entry, change->is_evicted);
        } else if (flags->is_confirmed && !change->is_evicted) {
            add_from_table(list, state, change, MISSING_LEFT);
            owner_list_propose(list, state);
        }
    } else if (entry != NULL && (entry->kind == MISSING_DEAD ||
                                 (entry->kind == MISSING_AWAITED && !change->is_new))) {
        /* The member keeps its vote, also if it was only awaited so far. */
        struct missing_member current = *entry;
        current.kind = MISSING_DEAD;
        current.id.generation = record->held_generation;
        current.address = record->address;
        current.is_uncorroborated = false;
        owner_list_update(list, state, entry, &current);
    } else {
        if (entry != NULL) {
            remove_entry(list, entry);
        }
        add_from_table(list, state, change, MISSING_DEAD);
    }
}

void owner_list_follow(struct owner_list *list, struct node_state *state,
                       const struct member_change *change) {
    const struct record *record = member_at(state, change->slot)->record;
    struct slot *flags = &state->table.slots[change->slot];
    const bool was_live = !change->is_new && change->before_status < HENGE_DEAD;
    const bool is_live = change->status < HENGE_DEAD;
    const bool was_owner = was_live && flags->owns_keys;
    if (change->is_new || change->payload_changed) {
        flags->owns_keys = owns_keys(state, record->name, record_has_weight(record));
    }
    /* Routers alone have no voters who could confirm an owner. */
    if (flags->owns_keys && !was_owner && change->status != HENGE_LEFT &&
        head_count_total(list->groups[GROUP_OWNERS]) == 0) {
        list->is_forming = true;
        list->first_owner_ns = state->now_ns;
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
        remove_departed(list, state, entry, update->proof.kind == PROOF_EVICTED);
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
                          bool is_confirmed) {
    count_slot(list, state, slot, -1);
    state->table.slots[slot].is_confirmed = is_confirmed;
    count_slot(list, state, slot, 1);
}

void owner_list_unconfirm(struct owner_list *list, struct node_state *state, uint32_t slot) {
    set_confirmed(list, state, slot, false);
    owner_list_propose(list, state);
}

void owner_list_propose(struct owner_list *list, struct node_state *state) {
    list->first_proposal_ns = time_earlier(list->first_proposal_ns, state->now_ns);
    list->last_proposal_ns = state->now_ns;
}

void owner_list_propose_undated(struct owner_list *list, struct node_state *state) {
    list->first_proposal_ns = list->last_proposal_ns = state->now_ns;
}

void owner_list_confirm(struct owner_list *list, struct node_state *state, uint64_t before_ns) {
    const bool confirms_all = list->last_proposal_ns <= before_ns;
    list->first_proposal_ns = confirms_all ? TIME_NEVER : before_ns + 1;
    for (uint32_t slot = 0; slot < state->table.count; slot++) {
        const struct slot *flags = &state->table.slots[slot];
        if (flags->is_confirmed != flags->owns_keys &&
            (confirms_all ||
             table_status_since_ns(&state->table, slot, state->now_ns) < before_ns)) {
            set_confirmed(list, state, slot, flags->owns_keys);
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
            owner_list_update(list, state, entry, &confirmed);
        }
    }
}
