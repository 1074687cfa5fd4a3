/* core/node/views/view_locate.h - finds one or all of a key's owners in any view, and selects the
 * fast paths (ring/endpoint_lookup.h) that a view allows. Both give the same results. */
#ifndef CORE_NODE_VIEWS_VIEW_LOCATE_H
#define CORE_NODE_VIEWS_VIEW_LOCATE_H

#include "core/node/views/view.h"

/* Sets view->endpoints, before the view is published. `entries` may be NULL. */
void view_locate_init(struct henge_view *view, const struct endpoint_entry *entries, uint32_t zone);
bool view_can_use_nearby_table(const struct endpoint_lookup *lookup);

/* The general case of henge_view_locate_all. */
enum henge_status view_search_all(const struct henge_view *view, uint64_t hash, size_t replicas,
                                  struct henge_owners *owners_out);
/* Completes a result that has only the current owners. The view's two rings differ. */
void view_add_pending(const struct henge_view *view, uint64_t hash, size_t replicas,
                      struct henge_owners *owners);

static inline void endpoint_entry_fill(const struct record *record,
                                       struct endpoint_entry *entry_out) {
    entry_out->id = record->endpoint_id;
    entry_out->address = record->address;
    entry_out->zone = record->zone_number;
}

/* An installed or managed ring may have owners that the view does not list. */
static inline bool view_lists_slot(const struct henge_view *view, uint32_t slot) {
    /* NOLINTNEXTLINE(*ArrayBound): search_all derives the view from a member of it */
    return slot < view->slots && view->index_by_slot[slot] != 0;
}

static inline enum slot_state view_slot_state(const struct henge_view *view, uint32_t slot) {
    return view_lists_slot(view, slot) ? ring_slot_state(view->live_status->up, slot) : SLOT_DOWN;
}

/* The view must list the slot. */
static inline const struct record *view_slot_record(const struct henge_view *view, uint32_t slot) {
    return view_member_at(view, view->index_by_slot[slot] - 1U)->record;
}

/* The view must list the slot. Returns HENGE_OK. */
static inline enum henge_status view_put_endpoint(const struct henge_view *view, uint32_t slot,
                                                  struct henge_endpoint *endpoint_out) {
    if (__builtin_expect(view->endpoints.entries != NULL, 1)) {
        return endpoint_put(&view->endpoints.entries[slot], slot, endpoint_out);
    }
    const struct record *record = view_slot_record(view, slot);
    endpoint_out->id = record->endpoint_id;
    endpoint_out->address = record->address;
    endpoint_out->slot = slot;
    return HENGE_OK;
}

#endif
