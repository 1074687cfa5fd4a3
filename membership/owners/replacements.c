/* membership/owners/replacements.c - see replacements.h. */
#include "membership/owners/replacements.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/state/forgetting.h"

/* An owner that joined longer before a death has grown the cluster. */
#define OVERLAP_MAX_NS (3600 * NS_PER_S)
/* Members that start together do not replace each other. A generation is a start time. */
enum { SENIORITY_MIN_MS = 10000 };
/* For this long, the last survivor may only be restarting. */
enum { REBOOT_PERIODS = 60 };

static void drop_spare(struct replacements *replacements) {
    replacements->spare_slot = 0;
    replacements->spare_generation = 0;
}

static void note_arrival(struct replacements *replacements, const struct node_state *state,
                         uint32_t slot) {
    if (replacements->substitutes < state->owners->vacancies && !MUTANT(LATE_SUCCESSOR_IGNORED)) {
        replacements->substitutes++;
    } else if (!MUTANT(EARLY_SUCCESSOR_IGNORED)) {
        replacements->spare_slot = slot;
        replacements->spare_generation = member_at(state, slot)->record->generation;
        replacements->spare_ns = state->now_ns;
    }
}

static void note_death(struct replacements *replacements, struct owner_list *list,
                       struct node_state *state, uint32_t slot) {
    /* A spare that is lost along with an owner replaces nothing, whichever dies first. */
    if (slot == replacements->spare_slot) {
        replacements->substitutes -=
            replacements->spare_generation == 0 && replacements->substitutes > 0;
        drop_spare(replacements);
        return;
    }
    const struct record *record = member_at(state, slot)->record;
    const bool has_spare =
        replacements->spare_generation >= record->generation + SENIORITY_MIN_MS &&
        state->now_ns - replacements->spare_ns <= OVERLAP_MAX_NS;
    if (has_spare || MUTANT(REPLACED_WITHOUT_SUCCESSOR)) {
        replacements->substitutes++;
        replacements->spare_generation = 0;
        owner_list_propose(list, state);
    }
}

void replacements_follow(struct replacements *replacements, struct owner_list *list,
                         struct node_state *state, const struct member_change *change,
                         bool is_new_name) {
    if (state->owners->is_placed) {
        return;
    }
    const struct record *record = member_at(state, change->slot)->record;
    const bool was_live = !change->is_new && change->before_status < HENGE_DEAD;
    const bool was_owner =
        was_live &&
        record_has_weight(change->before_record != NULL ? change->before_record : record);
    const bool is_owner = change->status != HENGE_LEFT && record_has_weight(record);
    const bool is_newcomer =
        (is_new_name || was_live) && !state->table.slots[change->slot].is_confirmed;
    /* A substitute is not needed for a member that has returned or was evicted. */
    replacements->substitutes = min_of(replacements->substitutes, state->owners->vacancies);
    if (was_owner && !is_owner) {
        drop_spare(replacements); /* it has replaced this owner, which withdrew */
    } else if (was_owner && change->status == HENGE_DEAD) {
        note_death(replacements, list, state, change->slot);
    } else if (!was_owner && is_owner && change->status < HENGE_DEAD &&
               (is_newcomer || MUTANT(REPLACED_BY_RESTART))) {
        note_arrival(replacements, state, change->slot);
    }
}

static bool is_vacancy(const struct missing_member *entry) {
    return entry->kind != MISSING_LEFT && entry->has_weight && !entry->is_replaced;
}

static void replace(struct replacements *replacements, struct owner_list *list,
                    struct node_state *state, struct missing_member *entry) {
    struct missing_member replaced = *entry;
    replaced.is_replaced = true;
    owner_list_update(list, state, entry, &replaced);
    replacements->substitutes -= replacements->substitutes > 0;
}

/* Nodes adopt each other's replacements, so all must choose the same member. They may have seen the
 * deaths in different orders. */
static struct missing_member *first_vacancy(const struct missing *missing, uint64_t before_ns) {
    struct missing_member *first = NULL, *entry;
    for (uint32_t index = 0; (entry = missing_next(missing, &index)) != NULL;) {
        if (is_vacancy(entry) && entry->noted_ns <= before_ns &&
            (first == NULL || entry->id.name_hash < first->id.name_hash)) {
            first = entry;
        }
    }
    return first;
}

void replacements_confirm(struct replacements *replacements, struct owner_list *list,
                          struct node_state *state, uint64_t before_ns) {
    struct missing_member *entry;
    while (replacements->substitutes > 0 &&
           (entry = first_vacancy(&state->owners->missing, before_ns)) != NULL) {
        replace(replacements, list, state, entry);
    }
    if (before_ns >= state->owners->last_proposal_ns) {
        replacements->substitutes = 0;
    }
    if (replacements->substitutes == 0 && replacements->spare_generation == 0) {
        drop_spare(replacements);
    }
}

void replacements_adopt(struct replacements *replacements, struct owner_list *list,
                        struct node_state *state, const struct dead_member_id *id) {
    struct missing_member *entry = missing_find(&state->owners->missing, id->name_hash);
    if (entry != NULL && is_vacancy(entry) && entry->id.generation <= id->generation) {
        replace(replacements, list, state, entry);
    }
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
            owner_list_update(list, state, entry, &expired);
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

bool replacements_are_complete(const struct node_state *state) {
    const struct owner_list *list = state->owners;
    if (!owner_list_includes(state->owners, GROUP_OWNERS, 0) || is_any_voter_live(state)) {
        return false;
    }
    /* The survivors are the voters that this node has met. */
    uint32_t survivors = 0, dead_survivors = 0;
    const struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&list->missing, &index)) != NULL;) {
        if (!entry->is_confirmed || entry->is_inherited) {
            continue;
        }
        if (state->now_ns - entry->since_ns < REBOOT_PERIODS * state->settings.probe_period_ns) {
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
            replace(replacements, list, state, entry);
        }
    }
}
