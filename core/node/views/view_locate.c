/* core/node/views/view_locate.c - see view_locate.h. */
#include "core/node/views/view_locate.h"
#include "base/min_max.h"
#include "ring/moves.h"
#include "ring/owner_choice.h"

static const struct henge_view *view_of(const struct endpoint_lookup *lookup) {
    return (const void *)((const char *)lookup - offsetof(struct henge_view, endpoints));
}

static uint32_t zone_of(const struct henge_view *view, uint32_t slot) {
    return view->endpoints.entries != NULL ? view->endpoints.entries[slot].zone
                                           : view_slot_record(view, slot)->zone_number;
}

/* Not inlined, to keep the route out of its caller's stack frame. */
__attribute__((noinline)) static enum henge_status
search_owners(const struct henge_view *view, uint64_t hash, size_t replicas,
              struct henge_endpoint *endpoint_out, uint32_t zone) {
    struct henge_route route;
    const enum henge_status status =
        henge_ring_owners(view->endpoints.ring, hash, replicas, &route);
    if (status != HENGE_OK) {
        return status;
    }
    /* HENGE_OWNER_UP does not decide, because this view may not list the only serving owner. */
    enum slot_state states[HENGE_ROUTE_OWNERS_MAX];
    for (uint32_t i = 0; i < route.owners_count; i++) {
        const uint32_t slot = route.owners[i].slot;
        states[i] = view_slot_state(view, slot);
        /* The zone decides only among the owners that are serving and reachable. */
        if (states[i] == SLOT_SERVING &&
            (zone == ENDPOINT_NO_ZONE || zone_of(view, slot) == zone)) {
            return view_put_endpoint(view, slot, endpoint_out);
        }
    }
    const uint32_t chosen = owner_choose(states, route.owners_count);
    return chosen < route.owners_count
               ? view_put_endpoint(view, route.owners[chosen].slot, endpoint_out)
               : HENGE_GONE;
}

/* The first owner is cheaper to find than all of them, especially in a compact ring. */
static enum henge_status search(const struct endpoint_lookup *lookup, uint64_t hash,
                                size_t replicas, struct henge_endpoint *endpoint_out,
                                uint32_t zone) {
    const struct henge_view *view = view_of(lookup);
    if (zone == ENDPOINT_NO_ZONE) {
        const uint32_t slot = lookup->ring->kernel->owner(lookup->ring, hash);
        if (view_slot_state(view, slot) == SLOT_SERVING) {
            return view_put_endpoint(view, slot, endpoint_out);
        }
    }
    return search_owners(view, hash, replicas, endpoint_out, zone);
}

/* The locators of a view that allows no fast path. */

static enum henge_status search_first(const struct endpoint_lookup *lookup, uint64_t hash,
                                      size_t replicas, struct henge_endpoint *endpoint_out) {
    return search(lookup, hash, replicas, endpoint_out, ENDPOINT_NO_ZONE);
}

static enum henge_status search_nearby(const struct endpoint_lookup *lookup, uint64_t hash,
                                       size_t replicas, struct henge_endpoint *endpoint_out) {
    return search(lookup, hash, replicas, endpoint_out, lookup->zone);
}

static inline void put_owner(const struct henge_view *view, uint32_t slot, uint32_t flags,
                             struct henge_owner *owner_out) {
    if (view_lists_slot(view, slot)) {
        (void)view_put_endpoint(view, slot, &owner_out->endpoint);
        owner_out->flags = flags;
    } else {
        owner_out->endpoint = (struct henge_endpoint){.slot = slot};
        owner_out->flags = flags & ~RING_SLOT_FLAGS_MASK; /* its state may be newer than the view */
    }
}

static enum henge_status search_all(const struct endpoint_lookup *lookup, uint64_t hash,
                                    size_t replicas, struct henge_owners *owners_out) {
    const struct henge_view *view = view_of(lookup);
    struct henge_route route;
    const enum henge_status status = henge_ring_owners(lookup->ring, hash, replicas, &route);
    if (status != HENGE_OK) {
        return status;
    }
    owners_out->owners_count = route.owners_count;
    owners_out->pending_count = 0;
    for (uint32_t i = 0; i < route.owners_count; i++) {
        put_owner(view, route.owners[i].slot, route.owners[i].flags, &owners_out->owners[i]);
    }
    return HENGE_OK;
}

/* --- Pending owners --- */

/* Returns true if the tables of the next ring prove that it has these owners. While many members
 * join, the map of moves marks most keys, but this still holds for most of them. */
static bool has_same_owners(const struct henge_ring *next, uint64_t hash, size_t replicas,
                            const struct henge_owners *current) {
    const struct henge_owner *owners = current->owners;
    struct three_owners found;
    return replicas == TABLE_OWNERS && current->owners_count == TABLE_OWNERS &&
           next->partitions == 0 && next->members_count >= TABLE_OWNERS &&
           next->kernel->find_owners(next, hash, &found) &&
           ((found.first ^ owners[0].endpoint.slot) | (found.second ^ owners[1].endpoint.slot) |
            (found.third ^ owners[2].endpoint.slot)) == 0;
}

void view_add_pending(const struct henge_view *view, uint64_t hash, size_t replicas,
                      struct henge_owners *owners) {
    if (has_same_owners(view->ring_next->ring, hash, replicas, owners)) {
        return;
    }
    struct henge_route route; /* an initializer would clear all of it */
    route.hash = hash;
    route.owners_count = owners->owners_count;
    route.pending_count = 0;
    for (uint32_t i = 0; i < route.owners_count; i++) {
        route.owners[i] = (struct henge_route_owner){(uint16_t)owners->owners[i].endpoint.slot, 0};
    }
    ring_route_pending(view->ring_next->ring, replicas, &route);
    for (uint32_t i = 0; i < route.owners_count; i++) {
        owners->owners[i].flags |= route.owners[i].flags;
    }
    owners->pending_count = route.pending_count;
    struct henge_owner *pending = &owners->owners[route.owners_count];
    for (uint32_t i = 0; i < route.pending_count; i++) {
        put_owner(view, route.pending[i].slot, route.pending[i].flags, &pending[i]);
        pending[i].replaces = route.pending[i].replaces;
    }
}

enum henge_status view_search_all(const struct henge_view *view, uint64_t hash, size_t replicas,
                                  struct henge_owners *owners_out) {
    const struct henge_ring *next = view->ring_next->ring;
    const enum henge_status status = search_all(&view->endpoints, hash, replicas, owners_out);
    if (status == HENGE_OK && next != view->endpoints.ring && ring_may_move(next, hash, replicas)) {
        view_add_pending(view, hash, replicas, owners_out);
    }
    return status;
}

/* The ring is not empty, so the lookup cannot fail. */
__attribute__((noinline)) static enum henge_status
locate_all_and_pending(const struct endpoint_lookup *lookup, uint64_t hash, size_t replicas,
                       struct henge_owners *owners_out) {
    ring_route_prefetch(view_of(lookup)->ring_next->ring, &hash, 1);
    (void)lookup->ring->kernel->all.one(lookup, hash, replicas, owners_out);
    view_add_pending(view_of(lookup), hash, replicas, owners_out);
    return HENGE_OK;
}

/* The fast path while a member joins or drains. */
static enum henge_status locate_all_in_change(const struct endpoint_lookup *lookup, uint64_t hash,
                                              size_t replicas, struct henge_owners *owners_out) {
    const struct henge_ring *next = view_of(lookup)->ring_next->ring;
    return __builtin_expect(ring_may_move(next, hash, TABLE_OWNERS), 0)
               ? locate_all_and_pending(lookup, hash, replicas, owners_out)
               : lookup->ring->kernel->all.one(lookup, hash, replicas, owners_out);
}

/* --- Selecting the fast paths --- */

/* A compact ring is meant to save memory, and partitions are a direct table already. */
bool view_can_use_nearby_table(const struct endpoint_lookup *lookup) {
    return lookup->zone != ENDPOINT_NO_ZONE && lookup->entries != NULL &&
           lookup->has_three_owners && !lookup->ring->is_compact && lookup->ring->partitions == 0;
}

/* The kernels of narrow and partitioned rings use no vectors. */
static const struct ring_kernel *vector_kernel(const struct henge_ring *ring) {
    return ring->kernel->hash_keys != NULL ? ring->kernel : ring_kernel_best();
}

static struct locator first_locator(const struct endpoint_lookup *lookup) {
    const struct henge_ring *ring = lookup->ring;
    if (lookup->entries == NULL || ring->points_count == 0) {
        return (struct locator){.one = search_first};
    }
    /* The cells of a compact ring decide hardly any lookup. */
    const bool has_tables = ring->partitions != 0 || !ring->is_compact;
    return (struct locator){.one = has_tables ? ring->kernel->first.one : search_first,
                            .group = vector_kernel(ring)->first.group};
}

static struct locator nearby_locator(const struct endpoint_lookup *lookup) {
    const struct henge_ring *ring = lookup->ring;
    if (lookup->zone == ENDPOINT_NO_ZONE) {
        return lookup->first;
    }
    if (view_can_use_nearby_table(lookup)) {
        return vector_kernel(ring)->nearby_by_table;
    }
    return lookup->entries != NULL && lookup->has_three_owners
               ? ring->kernel->nearby
               : (struct locator){.one = search_nearby};
}

/* The fast path derives HENGE_OWNER_ZONE_REPEAT from the number of zones. */
static uint32_t table_owners(const struct endpoint_lookup *lookup) {
    const struct henge_ring *ring = lookup->ring;
    if (lookup->entries == NULL) {
        return 0;
    }
    if (ring->partitions != 0) {
        return ring->spread_owners;
    }
    return ring->is_compact ? 0 : min_of(ring->members_count, (uint32_t)TABLE_OWNERS);
}

static struct owners_locator owners_locator(const struct henge_view *view) {
    const struct henge_ring *ring = view->endpoints.ring;
    return (struct owners_locator){view->ring_next->ring == ring ? ring->kernel->all.one
                                                                 : locate_all_in_change,
                                   vector_kernel(ring)->all.group};
}

/* With layout 0, henge_inline_locate calls henge_view_locate. */
static struct henge_inline_view inline_header(const struct endpoint_lookup *lookup) {
    if (lookup->first.one == search_first || !ring_is_narrow(lookup->ring)) {
        return (struct henge_inline_view){0};
    }
    return (struct henge_inline_view){.layout = HENGE_INLINE_VIEW_LAYOUT,
                                      .ring = lookup->ring->header,
                                      .endpoints = (const void *)lookup->entries,
                                      .states = (const void *)lookup->up_by_slot};
}

void view_locate_init(struct henge_view *view, const struct endpoint_entry *entries,
                      uint32_t zone) {
    const struct henge_ring *ring = view->ring->ring;
    const uint32_t owners = ring->partitions != 0 ? ring->partition_width : ring->members_count;
    struct endpoint_lookup *lookup = &view->endpoints;
    lookup->ring = ring;
    lookup->entries = entries;
    lookup->up_by_slot = view->live_status->up;
    lookup->zone = zone;
    lookup->has_three_owners = owners >= TABLE_OWNERS;
    lookup->search = search;
    lookup->first = first_locator(lookup);
    lookup->nearby = nearby_locator(lookup);
    lookup->all = owners_locator(view);
    lookup->table_owners = table_owners(lookup);
    for (uint32_t rank = 0; rank < TABLE_OWNERS; rank++) {
        lookup->repeat_flags[rank] = rank < ring->zones_count ? 0 : HENGE_OWNER_ZONE_REPEAT;
    }
    lookup->search_all = search_all;
    lookup->hash_keys = vector_kernel(ring)->hash_keys;
    view->header = inline_header(lookup);
}
