/* stray.c - see stray.h. */
#include "membership/owners/stray.h"
#include "base/mutant.h"
#include "membership/state/store_marker.h"

/* A single one may itself be the stray, and must not make a restarted cluster forget its list. */
enum { RIVALS_NEEDED = 2 };

uint64_t stray_origins_digest(const struct record *record) {
    struct markers markers;
    uint64_t digest = 0;
    record_markers(record, &markers);
    for (uint32_t i = 0; i < markers.count; i++) {
        digest += markers.all[i].origin;
    }
    return digest;
}

/* Some saved records may be those of strays, so the majority among them decides (Boyer-Moore). */
void stray_restored(struct owners *owners, const struct record *record) {
    struct stray *stray = &owners->stray;
    struct markers markers;
    record_markers(record, &markers);
    const struct marker *marker = &markers.all[0];
    if (markers.count == 0 || marker->origin == ORIGIN_NONE || MUTANT(STRAY_LIST_OFFERED)) {
        return;
    }
    if (stray->origin == ORIGIN_NONE) {
        *stray = (struct stray){.origin = marker->origin,
                                .role_id = marker->role_id,
                                .name_id = marker->name_id,
                                .lead = 1};
    } else if (marker->role_id == stray->role_id && marker->name_id == stray->name_id) {
        stray->lead = marker->origin == stray->origin ? stray->lead + 1 : stray->lead - 1;
        stray->origin = stray->lead > 0 ? stray->origin : ORIGIN_NONE;
    }
}

static bool is_serving(const struct marker *marker) {
    return marker->origin != ORIGIN_NONE && marker->digest != 0 &&
           marker->missing != MARKER_NO_MAJORITY;
}

static bool is_rival(const struct stray *stray, const struct member *member) {
    struct markers markers;
    if (member->record == NULL || member->status >= HENGE_DEAD) {
        return false;
    }
    record_markers(member->record, &markers);
    for (uint32_t i = 0; i < markers.count; i++) {
        const struct marker *marker = &markers.all[i];
        if (marker->role_id == stray->role_id && marker->name_id == stray->name_id) {
            return is_serving(marker) && marker->origin != stray->origin;
        }
    }
    return false;
}

void stray_follow(struct owners *owners, const struct member_change *change) {
    struct stray *stray = &owners->stray;
    if (stray->origin != ORIGIN_NONE && change->slot != 0) {
        stray->has_new_rival |= is_rival(stray, member_at(owners->state, change->slot));
    }
}

bool stray_hides_list(const struct owners *owners, uint64_t name_hash) {
    if (owners->stray.origin == ORIGIN_NONE) {
        return false;
    }
    const uint32_t slot = table_find(&owners->state->table, name_hash);
    return slot == NO_SLOT || member_at(owners->state, slot)->status >= HENGE_DEAD ||
           is_rival(&owners->stray, member_at(owners->state, slot));
}

static uint32_t count_rivals(const struct owners *owners) {
    uint32_t count = 0;
    for (uint32_t slot = 1; slot < owners->state->table.count; slot++) {
        count += is_rival(&owners->stray, member_at(owners->state, slot));
    }
    return count;
}

/* The rivals' list brings back any that are theirs. */
static void drop_missing(struct owners *owners) {
    struct node_state *state = owners->state;
    struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&owners->list.missing, &index)) != NULL;) {
        const uint32_t slot = table_find(&state->table, entry->id.name_hash);
        owner_list_drop(&owners->list, state, entry, "the saved list is that of another store");
        if (slot != NO_SLOT) {
            owners->host.forget(owners->host.context, slot);
        }
    }
}

static void give_up_list(struct owners *owners) {
    struct node_state *state = owners->state;
    struct owner_list *list = &owners->list;
    drop_missing(owners);
    list_fetch_end(&owners->repair.fetch, state);
    saved_votes_release(&owners->saved, state);
    replacements_reset(&owners->replacements, state);
    list->version = (struct list_version){.lineage = node_state_wall_ms(state)};
    list->is_forming = true;
    if (owners->phase != PHASE_ALONE) { /* it has met other strays first */
        owners->host.give_up_place(owners->host.context);
        majority_enter_fetching(owners);
        repair_start(owners, 0);
    }
    own_side_inherit(&owners->side, state, true); /* until a peer has stated its side */
}

void stray_step(struct owners *owners) {
    struct stray *stray = &owners->stray;
    if (stray->origin == ORIGIN_NONE) {
        return;
    }
    /* Rivals come first, because they count toward the majority if they have saved names. */
    if (stray->has_new_rival && count_rivals(owners) >= RIVALS_NEEDED) {
        give_up_list(owners);
        stray->origin = ORIGIN_NONE;
    } else if (owners->phase != PHASE_ALONE &&
               own_side_among_voters(&owners->side, owners->state) == SIDE_MAJORITY) {
        stray->origin = ORIGIN_NONE;
    }
    stray->has_new_rival = false;
}
