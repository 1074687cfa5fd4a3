/* core/api/routing.c - see henge/routing.h.
 *
 * An endpoint is read from the member's record, which all views and nodes of a runtime share, so
 * routing adds nothing to the size of a view. The price is a chain of dependent loads:
 *
 *     hash -> cell of the ring -> index_by_slot -> view_member -> record
 *
 * A batch follows each link for a whole group of hashes before the next, so that their cache misses
 * overlap (base/prefetch.h). */
#include "henge/routing.h"
#include "core/node/views/view.h"
#include "ring/owner_choice.h"
#include "ring/route_prefetch.h"

/* More than the misses that a processor keeps in flight, and few enough for the L1 cache. */
enum { GROUP_HASHES = 32 };

static size_t group_size(size_t remaining) {
    return remaining < GROUP_HASHES ? remaining : GROUP_HASHES;
}

static bool is_valid_replicas(size_t replicas) {
    return replicas >= 1 && replicas <= HENGE_ROUTE_OWNERS_MAX;
}

/* An installed or managed ring may have owners that the view does not list. */
static inline bool is_listed(const struct henge_view *view, uint32_t slot) {
    return slot < view->slots && view->index_by_slot[slot] != 0;
}

static inline enum slot_state state_of(const struct henge_view *view, uint32_t slot) {
    return is_listed(view, slot) ? ring_slot_state(view->live_status->up, slot) : SLOT_DOWN;
}

static inline const struct record *record_of(const struct henge_view *view, uint32_t slot) {
    return view_member_at(view, view->index_by_slot[slot] - 1U)->record;
}

static inline void endpoint_fill(const struct record *record, uint32_t slot,
                                 struct henge_endpoint *endpoint_out) {
    endpoint_out->id = record->endpoint_id;
    endpoint_out->address = record->address;
    endpoint_out->slot = slot;
}

enum henge_status henge_view_endpoint(const struct henge_view *view, uint32_t slot,
                                      struct henge_endpoint *endpoint_out) {
    if (!is_listed(view, slot)) {
        return HENGE_NOT_FOUND;
    }
    endpoint_fill(record_of(view, slot), slot, endpoint_out);
    return HENGE_OK;
}

bool henge_view_is_unreachable(const struct henge_view *view, uint32_t slot) {
    return (state_of(view, slot) & SLOT_UNREACHABLE) != 0;
}

/* The general case. Not inlined, to keep the route out of the common case's stack frame. */
__attribute__((noinline)) static enum henge_status
locate_among_owners(const struct henge_view *view, uint64_t hash, size_t replicas,
                    struct henge_endpoint *endpoint_out) {
    struct henge_route route;
    const enum henge_status status = henge_ring_owners(view->ring->ring, hash, replicas, &route);
    if (status != HENGE_OK) {
        return status;
    }
    /* HENGE_OWNER_UP does not decide, because this view may not list the only serving owner. */
    enum slot_state states[HENGE_ROUTE_OWNERS_MAX];
    for (uint32_t i = 0; i < route.owners_count; i++) {
        states[i] = state_of(view, route.owners[i].slot);
        if (states[i] == SLOT_SERVING) { /* the later owners cannot change the choice */
            return henge_view_endpoint(view, route.owners[i].slot, endpoint_out);
        }
    }
    const uint32_t chosen = owner_choose(states, route.owners_count);
    return chosen < route.owners_count
               ? henge_view_endpoint(view, route.owners[chosen].slot, endpoint_out)
               : HENGE_GONE;
}

/* The first owner is usually up, and then the cache line with the other owners is never read. */
enum henge_status henge_view_locate(const struct henge_view *view, uint64_t hash, size_t replicas,
                                    struct henge_endpoint *endpoint_out) {
    if (!is_valid_replicas(replicas)) {
        return HENGE_INVALID;
    }
    const struct henge_ring *ring = view->ring->ring;
    const uint32_t slot = ring->kernel->owner(ring, hash);
    if (__builtin_expect(state_of(view, slot) != SLOT_SERVING, 0)) {
        return locate_among_owners(view, hash, replicas, endpoint_out);
    }
    endpoint_fill(record_of(view, slot), slot, endpoint_out);
    return HENGE_OK;
}

static void locate_group(const struct henge_view *view, const uint64_t *hashes, size_t count,
                         size_t replicas, struct henge_endpoint *endpoints_out) {
    uint16_t slots[GROUP_HASHES];
    const struct record *records[GROUP_HASHES];
    henge_ring_owner_many(view->ring->ring, hashes, count, slots);
    for (size_t i = 0; i < count; i++) {
        if (__builtin_expect(state_of(view, slots[i]) == SLOT_SERVING, 1)) {
            records[i] = record_of(view, slots[i]);
            __builtin_prefetch(&records[i]->address);
        } else {
            records[i] = NULL;
            ring_route_prefetch(view->ring->ring, &hashes[i], 1);
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (__builtin_expect(records[i] != NULL, 1)) {
            endpoint_fill(records[i], slots[i], &endpoints_out[i]);
        } else if (locate_among_owners(view, hashes[i], replicas, &endpoints_out[i]) != HENGE_OK) {
            endpoints_out[i] = (struct henge_endpoint){.slot = HENGE_NO_SLOT};
        }
    }
}

enum henge_status henge_view_locate_many(const struct henge_view *view, const uint64_t *hashes,
                                         size_t count, size_t replicas,
                                         struct henge_endpoint *endpoints_out) {
    if (!is_valid_replicas(replicas)) {
        return HENGE_INVALID;
    }
    for (size_t at = 0; at < count; at += GROUP_HASHES) {
        locate_group(view, &hashes[at], group_size(count - at), replicas, &endpoints_out[at]);
    }
    return HENGE_OK;
}

static enum henge_status route_group(const struct henge_view *view, const uint64_t *hashes,
                                     size_t count, size_t replicas,
                                     struct henge_route *routes_out) {
    ring_route_prefetch(view->ring->ring, hashes, count);
    if (view->ring_next->ring != view->ring->ring) {
        ring_route_prefetch(view->ring_next->ring, hashes, count);
    }
    enum henge_status status = HENGE_OK;
    for (size_t i = 0; i < count && status == HENGE_OK; i++) {
        status = henge_view_route(view, hashes[i], replicas, &routes_out[i]);
    }
    return status;
}

enum henge_status henge_view_route_many(const struct henge_view *view, const uint64_t *hashes,
                                        size_t count, size_t replicas,
                                        struct henge_route *routes_out) {
    enum henge_status status = is_valid_replicas(replicas) ? HENGE_OK : HENGE_INVALID;
    for (size_t at = 0; at < count && status == HENGE_OK; at += GROUP_HASHES) {
        status = route_group(view, &hashes[at], group_size(count - at), replicas, &routes_out[at]);
    }
    return status;
}
