/* core/api/next_owners.c - henge_view_next_owners_waiting: compares what each store advertises to
 * have with what the next ring gives it. */
#include "core/node/stores/store_rings.h"
#include "henge/ring_spec.h"
#include "ring/owned_digest.h"
#include "ring/ring_internal.h"

static const struct marker *find_store(const struct markers *markers, const struct marker *store) {
    for (uint32_t i = 0; i < markers->count; i++) {
        const struct marker *marker = &markers->all[i];
        if (marker->role_id == store->role_id && marker->name_id == store->name_id) {
            return marker;
        }
    }
    return NULL;
}

static bool is_owner(const struct henge_view *view, uint32_t slot) {
    return henge_ring_name(view->ring->ring, slot) != NULL ||
           henge_ring_name(view->ring_next->ring, slot) != NULL;
}

/* Collects one marker of each store that a live member has, or an owner that is down. */
static void list_stores(const struct henge_view *view, struct markers *stores_out) {
    struct markers markers;
    stores_out->count = 0;
    for (uint32_t i = 0; i < view->count; i++) {
        const struct view_member *member = view_member_at(view, i);
        const bool counts = member->status < HENGE_DEAD || is_owner(view, member->shown_slot);
        record_markers(member->record, &markers);
        for (uint32_t k = 0; counts && k < markers.count; k++) {
            if (markers.all[k].replicas != 0 && stores_out->count < STORE_LINKS_MAX &&
                find_store(stores_out, &markers.all[k]) == NULL) {
                stores_out->all[stores_out->count++] = markers.all[k];
            }
        }
    }
}

/* By slot. */
struct tally {
    uint32_t digests[SLOTS_MAX];
    bool is_waiting[SLOTS_MAX];
};

static void add_store(const struct henge_view *view, const struct marker *store,
                      struct tally *tally) {
    const int index = view_ring_index(view, store->role_id);
    if (index < 0) {
        return;
    }
    const struct henge_ring *ring = view_ring_at(view, index, HENGE_RING_NEXT);
    owned_digests_compute(ring, store->replicas, 0, ring->slots_count, tally->digests);
    for (uint32_t slot = 0; slot < ring->slots_count; slot++) {
        const struct view_member *member = view_member_in_slot(view, slot);
        struct markers markers = {.count = 0};
        if (member != NULL) {
            record_markers(member->record, &markers);
        }
        const struct marker *marker = find_store(&markers, store);
        tally->is_waiting[slot] |= henge_ring_name(ring, slot) != NULL &&
                                   (marker == NULL || marker->digest != tally->digests[slot]);
    }
}

/* That no store is known proves nothing while an owner is down, or has never been heard from. */
static void add_silent_owners(const struct henge_view *view, struct tally *tally) {
    const struct henge_ring *ring = view->ring_next->ring;
    for (uint32_t slot = 0; slot < ring->slots_count; slot++) {
        const struct view_member *member = view_member_in_slot(view, slot);
        tally->is_waiting[slot] =
            henge_ring_name(ring, slot) != NULL && (member == NULL || member->status >= HENGE_DEAD);
    }
}

enum henge_status henge_view_next_owners_waiting(const struct henge_view *view, uint16_t *slots_out,
                                                 size_t room, size_t *count_out) {
    struct memory memory;
    struct markers stores;
    memory_init(&memory, NULL);
    struct tally *tally = memory_alloc_zeroed(&memory, sizeof(*tally), HENGE_MEMORY_RING);
    if (tally == NULL) {
        return HENGE_NO_MEMORY;
    }
    list_stores(view, &stores);
    if (stores.count == 0) {
        add_silent_owners(view, tally);
    }
    for (uint32_t i = 0; i < stores.count; i++) {
        add_store(view, &stores.all[i], tally);
    }
    size_t count = 0;
    for (uint32_t slot = 0; slot < SLOTS_MAX; slot++) {
        if (tally->is_waiting[slot] && count++ < room) {
            slots_out[count - 1] = (uint16_t)slot;
        }
    }
    memory_release(&memory, tally, sizeof(*tally), HENGE_MEMORY_RING);
    *count_out = count;
    return HENGE_OK;
}
