/* verify.c - checks the invariants of the list of owners, by deriving everything from scratch. */
#include "membership/owners/owners.h"
#include "membership/owners/owners_internal.h"
#include <string.h>

static void count_live(const struct node_state *state, struct owner_list *expected) {
    for (uint32_t slot = 0; slot < state->table.count; slot++) {
        const struct member *member = member_at(state, slot);
        if (member->record == NULL || member->status >= HENGE_DEAD) {
            continue;
        }
        const enum group innermost = owner_list_group_of_slot(state->owners, slot);
        expected->live_digest += innermost >= GROUP_OWNERS ? member->record->name_hash : 0;
        expected->newcomers_digest += innermost == GROUP_OWNERS ? member->record->name_hash : 0;
        for (enum group group = 0; group <= innermost; group++) {
            expected->groups[group].alive += member->status == HENGE_ALIVE;
            expected->groups[group].suspect += member->status == HENGE_SUSPECT;
        }
    }
}

static void count_missing(const struct owner_list *list, const struct missing_member *entry,
                          struct owner_list *expected) {
    expected->kinds[entry->kind]++;
    if (entry->kind == MISSING_LEFT) {
        return;
    }
    expected->missing_digest += owner_list_hash_of_entry(list, entry);
    expected->vacancies += entry->has_weight && !entry->is_replaced;
    expected->replaced += entry->has_weight && entry->is_replaced;
    const enum group innermost = owner_list_group_of_entry(list, entry);
    for (enum group group = 0; group <= innermost; group++) {
        expected->groups[group].missing++;
    }
}

const char *owners_verify(const struct owners *owners) {
    const struct node_state *state = owners->state;
    const struct owner_list *list = &owners->list;
    struct owner_list expected = {0};
    count_live(state, &expected);
    const struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&list->missing, &index)) != NULL;) {
        const uint32_t slot = table_find(&state->table, entry->id.name_hash);
        if (slot == 0 || (slot != NO_SLOT && member_at(state, slot)->status < HENGE_DEAD)) {
            return "a member is both live and missing";
        }
        count_missing(list, entry, &expected);
    }
    if (memcmp(expected.groups, list->groups, sizeof(list->groups)) != 0) {
        return "a head count is wrong";
    }
    if (memcmp(expected.kinds, list->kinds, sizeof(list->kinds)) != 0 ||
        expected.vacancies != list->vacancies || expected.replaced != list->replaced) {
        return "a count of missing members is wrong";
    }
    if (expected.live_digest != list->live_digest ||
        expected.missing_digest != list->missing_digest ||
        expected.newcomers_digest != list->newcomers_digest) {
        return "a digest is wrong";
    }
    return missing_count(&list->missing) > state->settings.members_max
               ? "more members are missing than members_max allows"
               : NULL;
}
