/* membership/state/owner_list.c - see owner_list.h. */
#include "membership/state/owner_list.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "membership/state/record_marks.h"
#include <string.h>

bool record_has_weight(const struct record *record) {
    return record->weight != 0 || (record_health_marks(record) & MARK_REDUCED) != 0 ||
           MUTANT(MAJORITY_COUNTS_ROUTERS);
}

bool records_have_same_role(const struct record *left, const struct record *right) {
    return left->role_bytes == right->role_bytes &&
           (left->role_bytes == 0 || strcmp(record_role(left), record_role(right)) == 0);
}

static enum group innermost_group(const struct owner_list *list, bool is_owner, bool is_confirmed,
                                  bool has_own_role) {
    if (!is_owner) {
        return GROUP_MEMBERS;
    }
    /* An owner that a ring has named needs no other confirmation. */
    if (!is_confirmed && !list->is_placed) {
        return GROUP_OWNERS;
    }
    return has_own_role ? GROUP_ROLE : GROUP_VOTERS;
}

enum group owner_list_group_of_slot(const struct owner_list *list, uint32_t slot) {
    const struct table *table = list->table;
    const struct slot *flags = &table->slots[slot];
    return innermost_group(
        list, flags->owns_keys, flags->is_confirmed,
        records_have_same_role(table_member(table, slot)->record, table->own.record));
}

enum group owner_list_group_of_entry(const struct owner_list *list,
                                     const struct missing_member *entry) {
    return innermost_group(list, entry->owns_keys, missing_has_vote(entry),
                           entry->role_hash == hash64_text(record_role(list->table->own.record)));
}

bool missing_is_shared(const struct missing_member *entry) {
    return entry->owns_keys && record_identity_is_valid(entry->name, entry->zone, &entry->address);
}

uint64_t owner_list_hash_of_entry(const struct owner_list *list,
                                  const struct missing_member *entry) {
    if (entry->kind == MISSING_LEFT || !missing_is_shared(entry)) {
        return 0;
    }
    const uint64_t standing = list->is_placed ? 0 : entry->is_replaced ? 2 : entry->is_confirmed;
    return hash64_pair(entry->id.name_hash + standing, entry->id.generation);
}

enum group owner_list_electorate(const struct owner_list *list) {
    const bool has_owners =
        head_count_total(list->groups[GROUP_OWNERS]) > 0 || MUTANT(MAJORITY_NEEDS_OWNERS);
    return has_owners && !MUTANT(ROUTERS_VOTE) ? GROUP_VOTERS : GROUP_MEMBERS;
}
