/* membership/state/store_ids.c - see store_ids.h. */
#include "membership/state/store_ids.h"
#include "membership/state/node_state.h"
#include "membership/state/store_marker.h"

bool store_ids_overlap(const struct store_ids *one, const struct store_ids *other) {
    for (uint32_t i = 0; i < one->count; i++) {
        for (uint32_t j = 0; j < other->count; j++) {
            if (one->all[i].origin == other->all[j].origin) {
                return true;
            }
        }
    }
    return false;
}

uint8_t store_ids_put(struct bytes_writer *writer, const struct store_ids *ids) {
    uint8_t count = 0;
    for (; count < ids->count && bytes_available(writer) >= STORE_ID_BYTES; count++) {
        bytes_put_u32(writer, ids->all[count].key);
        bytes_put_u64(writer, ids->all[count].origin);
    }
    return count;
}

void store_ids_get(struct bytes_reader *reader, uint32_t count, struct store_ids *ids_out) {
    *ids_out = (struct store_ids){};
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t key = bytes_get_u32(reader);
        const uint64_t origin = bytes_get_u64(reader);
        if (i < STORE_IDS_MAX) {
            ids_out->all[ids_out->count++] = (struct store_id){.origin = origin, .key = key};
        }
    }
}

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

void store_ids_follow(struct node_state *state, uint32_t slot) {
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
