/* older_lists.c - see older_lists.h. */
#include "membership/owners/older_lists.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/owners/corrections.h"
#include "membership/state/record_marks.h"

bool member_compares_lists(const struct member *member) {
    return (record_features(member->record) & HENGE_FEATURE_OWNER_DIGEST) != 0;
}

bool has_older_members(const struct node_state *state) {
    for (uint32_t i = 0; i < state->table.live_count; i++) {
        if (!member_compares_lists(member_at(state, state->table.live[i]))) {
            return true;
        }
    }
    return false;
}

/* The number of voters is all that the page says about the live owners. */
static bool has_same_live_owners(const struct node_state *state,
                                 const struct fetched_list *fetched) {
    const struct head_count owners = state->owners->groups[GROUP_OWNERS];
    uint32_t voters = owners.alive + owners.suspect;
    struct bytes_reader items = fetched->items;
    struct wire_owner item;
    while (wire_owner_get(&items, &item)) {
        const uint32_t slot = table_find(&state->table, item.name_hash);
        const bool is_live = slot != NO_SLOT && member_at(state, slot)->status < HENGE_DEAD;
        if (item.kind == OWNER_DEAD && is_live) {
            return false;
        }
        voters += item.kind == OWNER_DEAD && item.is_confirmed && !item.is_replaced;
        voters -= item.kind == OWNER_NEWCOMER && is_live && state->table.slots[slot].owns_keys;
    }
    return voters == fetched->header.voters;
}

/* All that is known of the lineage is that it includes the sender's process. Release 0.6 takes a
 * settled list to supersede a saved one in any case. */
struct list_summary older_list_summary(const struct node_state *state,
                                       const struct fetched_list *fetched, uint64_t generation) {
    const struct wire_owners *page = &fetched->header;
    const struct owner_list *list = state->owners;
    const enum list_kind unsettled = page->voters == 0 ? LIST_BLANK : LIST_UNDATED;
    const bool supersedes =
        page->is_settled && list->version.kind <= LIST_UNDATED && !MUTANT(OLDER_LIST_UNITED);
    return (struct list_summary){
        .version = {.lineage = supersedes ? min_of(generation, list->version.lineage) : generation,
                    .kind = (uint8_t)(page->is_settled ? LIST_CONFIRMED : unsettled)},
        .is_forming = page->voters == 0,
        .has_majority = !page->is_minority,
        .live = has_same_live_owners(state, fetched) ? list->live_digest : ~list->live_digest};
}

void older_list_date(const struct node_state *state, struct list_age age,
                     struct list_summary *summary) {
    const uint64_t now_ms = node_state_wall_ms(state);
    if (age.confirmed_ms < now_ms && age.founded_ms < now_ms) {
        summary->version =
            dead_owners_version(state, now_ms - age.confirmed_ms, now_ms - age.founded_ms);
        summary->age_ms = age.confirmed_ms;
    }
}

void departure_query_send(struct node_state *state, uint32_t slot, uint32_t *index) {
    struct dead_member_id members[CORRECTED_MEMBERS_MAX];
    uint32_t count = 0;
    const struct missing_member *entry = NULL;
    while (count < CORRECTED_MEMBERS_MAX &&
           (entry = missing_next(&state->owners->missing, index)) != NULL) {
        if (entry->kind != MISSING_LEFT) {
            members[count++] = entry->id;
        }
    }
    *index = entry == NULL ? 0 : *index;
    if (count == 0 || MUTANT(DEPARTURES_NOT_QUERIED)) {
        return;
    }
    struct bytes_writer writer = message_begin(state, MESSAGE_DEPARTURE_QUERY);
    if (writer.start == NULL) {
        return;
    }
    bytes_put_u8(&writer, (uint8_t)count);
    for (uint32_t i = 0; i < count; i++) {
        bytes_put_u64(&writer, members[i].name_hash);
        bytes_put_u64(&writer, members[i].generation);
    }
    const struct member *peer = member_at(state, slot);
    (void)message_commit(state, &writer, &peer->record->address, member_generation(peer));
}

void departure_query_receive(struct node_state *state, struct incoming_message *incoming) {
    struct dead_member_id members[CORRECTED_MEMBERS_MAX];
    const uint32_t count = bytes_get_u8(&incoming->reader);
    for (uint32_t i = 0; i < count; i++) {
        struct dead_member_id member;
        member.name_hash = bytes_get_u64(&incoming->reader);
        member.generation = bytes_get_u64(&incoming->reader);
        if (i < CORRECTED_MEMBERS_MAX) {
            members[i] = member;
        }
    }
    if (incoming_validate(state, incoming, !incoming->reader.failed) &&
        incoming->source->stream == 0) {
        corrections_send(state, incoming, members, min_of(count, (uint32_t)CORRECTED_MEMBERS_MAX));
    }
}
