/* replacements.c - see replacements.h. */
#include "membership/owners/replacements.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/state/forgetting.h"

/* An owner that joined longer before a death has grown the cluster. */
#define OVERLAP_MAX_NS (3600 * NS_PER_S)
/* Members that start together do not replace each other. A generation is a start time. */
enum { SENIORITY_MIN_MS = 10000 };

void replacements_reset(struct replacements *replacements, const struct node_state *state) {
    memory_release(state->memory, replacements->roles,
                   replacements->capacity * sizeof(*replacements->roles), HENGE_MEMORY_MEMBER);
    *replacements = (struct replacements){0};
}

uint32_t replacements_pending(const struct replacements *replacements) {
    uint32_t substitutes = 0;
    for (uint32_t i = 0; i < replacements->count; i++) {
        substitutes += replacements->roles[i].substitutes;
    }
    return substitutes;
}

static struct role_succession *find_role(const struct replacements *replacements,
                                         uint64_t role_hash) {
    for (uint32_t i = 0; i < replacements->count; i++) {
        if (replacements->roles[i].role_hash == role_hash) {
            return &replacements->roles[i];
        }
    }
    return NULL;
}

static bool is_spare_recent(const struct role_succession *role, const struct node_state *state) {
    return role->spare_slot != 0 &&
           (state->now_ns - role->spare_ns <= OVERLAP_MAX_NS || MUTANT(SPARE_NEVER_EXPIRES));
}

/* Returns NULL if out of memory, in which case the dead owner keeps counting. */
static struct role_succession *find_or_add_role(struct replacements *replacements,
                                                const struct node_state *state,
                                                uint64_t role_hash) {
    struct role_succession *role = find_role(replacements, role_hash);
    if (role != NULL) {
        return role;
    }
    uint32_t index = 0;
    while (index < replacements->count && (replacements->roles[index].substitutes > 0 ||
                                           is_spare_recent(&replacements->roles[index], state))) {
        index++;
    }
    if (index == replacements->count &&
        !memory_grow_array(state->memory, &replacements->roles, &replacements->capacity,
                           replacements->count, state->settings.members_max, sizeof(*role),
                           HENGE_MEMORY_MEMBER)) {
        return NULL;
    }
    replacements->count += index == replacements->count;
    replacements->roles[index] = (struct role_succession){.role_hash = role_hash};
    return &replacements->roles[index];
}

static void drop_spare(struct role_succession *role) {
    role->spare_slot = 0;
    role->spare_generation = 0;
}

static bool is_vacancy(const struct missing_member *entry) {
    return entry->kind != MISSING_LEFT && entry->has_weight && !entry->is_replaced;
}

/* A saved list may not name the roles. Any substitute then replaces its members. */
static bool is_vacancy_in(const struct missing_member *entry, const struct role_succession *role) {
    return is_vacancy(entry) && (entry->role_hash == role->role_hash || entry->role_hash == 0 ||
                                 MUTANT(REPLACED_ACROSS_ROLES));
}

/* Stops counting at `max`. */
static uint32_t count_vacancies(const struct owner_list *list, const struct role_succession *role,
                                uint32_t max) {
    uint32_t count = 0;
    const struct missing_member *entry;
    for (uint32_t index = 0; count < min_of(max, list->vacancies) &&
                             (entry = missing_next(&list->missing, &index)) != NULL;) {
        count += is_vacancy_in(entry, role);
    }
    return count;
}

static bool lacks_substitute_in(const struct missing_member *entry,
                                const struct role_succession *role) {
    return entry->lacks_substitute && entry->role_hash == role->role_hash;
}

/* Returns the matching entry with the lowest name hash, so that all nodes choose the same one. */
static struct missing_member *
first_entry(const struct missing *missing, const struct role_succession *role,
            bool (*matches)(const struct missing_member *, const struct role_succession *)) {
    struct missing_member *first = NULL, *entry;
    for (uint32_t index = 0; (entry = missing_next(missing, &index)) != NULL;) {
        if (matches(entry, role) && (first == NULL || entry->id.name_hash < first->id.name_hash)) {
            first = entry;
        }
    }
    return first;
}

static void note_arrival(struct role_succession *role, struct owner_list *list,
                         struct node_state *state, uint32_t slot) {
    struct missing_member *released;
    if (count_vacancies(list, role, role->substitutes + 1) > role->substitutes &&
        !MUTANT(LATE_SUCCESSOR_IGNORED)) {
        role->substitutes++;
    } else if (list->backs_transfers &&
               (released = first_entry(&list->missing, role, lacks_substitute_in)) != NULL) {
        struct missing_member replaced = *released;
        replaced.lacks_substitute = false;
        owner_list_update(list, state, released, &replaced, "it has a substitute");
    } else if (!MUTANT(EARLY_SUCCESSOR_IGNORED)) {
        role->spare_slot = slot;
        role->spare_generation = member_at(state, slot)->record->generation;
        role->spare_ns = state->now_ns;
    }
}

static void note_death(struct role_succession *role, struct owner_list *list,
                       struct node_state *state, uint32_t slot) {
    /* A spare that is lost along with an owner replaces nothing, whichever dies first. */
    if (slot == role->spare_slot && !MUTANT(DEAD_SPARE_REPLACES)) {
        role->substitutes -= role->spare_generation == 0 && role->substitutes > 0;
        drop_spare(role);
        return;
    }
    /* Neither does a substitute that dies before it is confirmed, unless it returns. */
    if (!state->table.slots[slot].is_confirmed && role->substitutes > 0 &&
        !MUTANT(DEAD_SUBSTITUTE_REPLACES)) {
        role->substitutes--;
        return;
    }
    const struct record *record = member_at(state, slot)->record;
    const bool has_spare =
        role->spare_generation >=
            record->generation + (MUTANT(PEERS_REPLACE_EACH_OTHER) ? 0 : SENIORITY_MIN_MS) &&
        is_spare_recent(role, state);
    if (has_spare || MUTANT(REPLACED_WITHOUT_SUCCESSOR)) {
        role->substitutes++;
        role->spare_generation = 0;
        owner_list_propose(list, state);
    }
}

static uint64_t role_hash_of(const struct record *record) {
    return hash64_text(record_role(record));
}

void replacements_follow(struct replacements *replacements, struct owner_list *list,
                         struct node_state *state, const struct member_change *change,
                         bool is_candidate) {
    if (list->is_placed) {
        return;
    }
    const struct record *record = member_at(state, change->slot)->record;
    const struct record *before = change->before_record != NULL ? change->before_record : record;
    const bool was_live = !change->is_new && change->before_status < HENGE_DEAD;
    const bool was_owner = was_live && record_has_weight(before);
    const bool is_owner = change->status != HENGE_LEFT && record_has_weight(record);
    const bool is_newcomer =
        (is_candidate || was_live) && !state->table.slots[change->slot].is_confirmed;
    /* A substitute is not needed for a member that has returned or was evicted. */
    for (uint32_t i = 0; i < replacements->count; i++) {
        struct role_succession *role = &replacements->roles[i];
        role->substitutes = count_vacancies(list, role, role->substitutes);
    }
    struct role_succession *role;
    if (was_owner && !is_owner) {
        if ((role = find_role(replacements, role_hash_of(before))) != NULL) {
            drop_spare(role); /* it has replaced this owner, which withdrew */
        }
    } else if (was_owner && change->status == HENGE_DEAD) {
        if ((role = find_or_add_role(replacements, state, role_hash_of(record))) != NULL) {
            note_death(role, list, state, change->slot);
        }
    } else if (!was_owner && is_owner && change->status < HENGE_DEAD &&
               (is_newcomer || MUTANT(REPLACED_BY_RESTART))) {
        if ((role = find_or_add_role(replacements, state, role_hash_of(record))) != NULL) {
            note_arrival(role, list, state, change->slot);
        }
    }
}

static const char by_substitute[] = "a majority has confirmed its substitute";

/* `role` is that of the substitute, or NULL if this node has not seen one. */
static void replace(struct role_succession *role, struct owner_list *list, struct node_state *state,
                    struct missing_member *entry, const char *reason) {
    struct missing_member replaced = *entry;
    replaced.is_replaced = true;
    owner_list_update(list, state, entry, &replaced, reason);
    if (role != NULL) {
        role->substitutes--;
    }
}

/* Nodes unite their replacements, so all must choose the same member, or one substitute would
 * replace two. They see the deaths of one fault in different orders, and so wait for all of
 * them. */
void replacements_confirm(struct replacements *replacements, struct owner_list *list,
                          struct node_state *state, uint64_t before_ns) {
    const bool is_decided =
        list->groups[GROUP_OWNERS].suspect == 0 || MUTANT(REPLACED_DURING_FAULT);
    for (uint32_t i = 0; i < replacements->count && is_decided; i++) {
        struct role_succession *role = &replacements->roles[i];
        struct missing_member *entry;
        while (role->substitutes > 0 &&
               (entry = first_entry(&list->missing, role, is_vacancy_in)) != NULL &&
               entry->noted_ns <= before_ns) {
            replace(role, list, state, entry, by_substitute);
        }
        role->substitutes = count_vacancies(list, role, role->substitutes);
        if (role->substitutes == 0 && role->spare_generation == 0) {
            drop_spare(role);
        }
    }
}

void replacements_adopt(struct replacements *replacements, struct owner_list *list,
                        struct node_state *state, const struct dead_member_id *id) {
    struct missing_member *entry = missing_find(&list->missing, id->name_hash);
    if (entry == NULL || !is_vacancy(entry) || entry->id.generation > id->generation) {
        return;
    }
    struct role_succession *role = NULL;
    for (uint32_t i = 0; i < replacements->count && role == NULL; i++) {
        struct role_succession *candidate = &replacements->roles[i];
        role = candidate->substitutes > 0 && is_vacancy_in(entry, candidate) ? candidate : NULL;
    }
    replace(role, list, state, entry, role != NULL ? by_substitute : "a peer lists it so");
}

static bool is_in_ring(const struct node_state *state, const struct missing_member *entry) {
    if (node_state_keeps_dead_owners(state)) {
        const uint32_t slot = table_find(&state->table, entry->id.name_hash);
        return slot != NO_SLOT && node_state_is_owner(state, slot);
    }
    return state->now_ns - entry->since_ns < state->settings.removal_delay_ns &&
           !MUTANT(REPLACED_DURING_DELAY);
}

void replacements_expire(struct owner_list *list, struct node_state *state) {
    struct missing_member *entry;
    for (uint32_t index = 0; state->owners->replaced > 0 &&
                             (entry = missing_next(&state->owners->missing, &index)) != NULL;) {
        if (entry->is_replaced && entry->has_weight && !is_in_ring(state, entry)) {
            struct missing_member expired = *entry;
            expired.has_weight = false;
            owner_list_update(list, state, entry, &expired,
                              "it was replaced, and is out of the ring");
            forgetting_plan(state, true); /* it may have been listed until now */
        }
    }
}

/* Includes a voter that has given up its keys since. */
static bool is_any_voter_live(const struct node_state *state) {
    for (uint32_t i = 0; i < state->table.live_count; i++) {
        if (state->table.slots[state->table.live[i]].is_confirmed) {
            return true;
        }
    }
    return state->table.slots[0].is_confirmed;
}

/* The policy also covers the time before the application has opened its store. */
static bool may_hold_data(const struct node_state *state) {
    return (state->owners->backs_transfers || node_state_delays_removals(state)) &&
           !MUTANT(REPLACED_IN_MINORITY);
}

bool replacements_are_complete(const struct node_state *state) {
    const struct owner_list *list = state->owners;
    if (may_hold_data(state) || !owner_list_includes(list, GROUP_OWNERS, 0) ||
        is_any_voter_live(state)) {
        return false;
    }
    /* The survivors are the voters that this node has met. */
    uint32_t survivors = 0, dead_survivors = 0;
    const struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&list->missing, &index)) != NULL;) {
        if (!entry->is_confirmed || entry->is_inherited) {
            continue;
        }
        if (state->now_ns - entry->since_ns < REBOOT_PERIODS * state->settings.probe_period_ns &&
            !MUTANT(STARTS_OVER_DURING_REBOOT)) {
            return false;
        }
        survivors++;
        dead_survivors += is_vacancy(entry);
    }
    return survivors > 0 && owner_list_newcomers(list) >= survivors &&
           !is_majority(dead_survivors, list->groups[GROUP_VOTERS].missing);
}

void replacements_start_over(struct replacements *replacements, struct owner_list *list,
                             struct node_state *state) {
    struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&state->owners->missing, &index)) != NULL;) {
        if (entry->is_confirmed) {
            replace(NULL, list, state, entry, by_substitute);
        }
    }
    replacements_reset(replacements, state);
}
