/* membership/state/known_stores.c - see known_stores.h. */
#include "membership/state/known_stores.h"
#include "membership/state/store_marker.h"

static uint32_t key_of(const struct marker *marker) {
    return (uint32_t)hash64_pair(marker->role_id, marker->name_id);
}

static bool has_live_member(const struct node_state *state, uint64_t origin) {
    struct markers markers;
    for (uint32_t slot = 0; slot < state->table.count; slot++) {
        const struct member *member = member_at(state, slot);
        if (member->record == nullptr || member->status >= HENGE_DEAD) {
            continue;
        }
        record_markers(member->record, &markers);
        for (uint32_t i = 0; i < markers.count; i++) {
            if (markers.all[i].origin == origin) {
                return true;
            }
        }
    }
    return false;
}

/* A store that is created again takes its predecessor's place, but a stray disk must not. */
static void learn(struct node_state *state, struct store_id id, bool is_own) {
    struct store_ids *ids = &state->stores;
    for (uint32_t i = 0; i < ids->count; i++) {
        struct store_id *known = &ids->all[i];
        if (known->key != id.key) {
            continue;
        }
        if (known->origin != id.origin && (is_own || !has_live_member(state, known->origin))) {
            *known = id;
        }
        return;
    }
    if (ids->count < STORE_IDS_MAX) {
        ids->all[ids->count++] = id;
    }
}

void known_stores_follow(struct node_state *state, uint32_t slot) {
    struct markers markers;
    record_markers(member_at(state, slot)->record, &markers);
    for (uint32_t i = 0; i < markers.count; i++) {
        const struct marker *marker = &markers.all[i];
        if (marker->is_established) {
            learn(state, (struct store_id){.origin = marker->origin, .key = key_of(marker)},
                  slot == 0);
            state->stores.is_restorable |= slot == 0 && marker->disk != 0;
        }
    }
}
