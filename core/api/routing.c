/* core/api/routing.c - see henge/routing.h. Each view has its own lookup functions, which
 * core/node/views/view_locate.h selects. */
#include "henge/routing.h"
#include "core/node/views/view_locate.h"
#include "ring/moves.h"

/* Aligned, so that no vector of hashes straddles two cache lines. */
struct group_hashes {
    alignas(32) uint64_t all[GROUP_HASHES];
};

static size_t group_size(size_t remaining) {
    return remaining < GROUP_HASHES ? remaining : GROUP_HASHES;
}

static bool is_valid_replicas(size_t replicas) {
    return replicas >= 1 && replicas <= HENGE_ROUTE_OWNERS_MAX;
}

static size_t without_flags(size_t replicas) {
    return replicas & ~(size_t)HENGE_LOCATE_NEARBY;
}

enum henge_status henge_view_endpoint(const struct henge_view *view, uint32_t slot,
                                      struct henge_endpoint *endpoint_out) {
    return view_lists_slot(view, slot) ? view_put_endpoint(view, slot, endpoint_out)
                                       : HENGE_NOT_FOUND;
}

bool henge_view_is_unreachable(const struct henge_view *view, uint32_t slot) {
    return (view_slot_state(view, slot) & SLOT_UNREACHABLE) != 0;
}

enum henge_status henge_view_locate(const struct henge_view *view, uint64_t hash, size_t replicas,
                                    struct henge_endpoint *endpoint_out) {
    const struct endpoint_lookup *lookup = &view->endpoints;
    if (__builtin_expect(is_valid_replicas(replicas), 1)) {
        return lookup->first.one(lookup, hash, replicas, endpoint_out);
    }
    if (__builtin_expect(is_valid_replicas(without_flags(replicas)), 1)) {
        return lookup->nearby.one(lookup, hash, without_flags(replicas), endpoint_out);
    }
    return HENGE_INVALID;
}

/* `replicas` is valid. */
static inline void locate_group(const struct endpoint_lookup *lookup, const uint64_t *hashes,
                                size_t count, size_t replicas,
                                struct henge_endpoint *endpoints_out) {
    const size_t owners = without_flags(replicas);
    const struct locator *locator = owners == replicas ? &lookup->first : &lookup->nearby;
    if (locator->group != NULL && count > 1) {
        locator->group(lookup, hashes, count, owners, endpoints_out);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        struct henge_endpoint *endpoint = &endpoints_out[i];
        endpoint_clear_if_failed(locator->one(lookup, hashes[i], owners, endpoint), endpoint);
    }
}

enum henge_status henge_view_locate_many(const struct henge_view *view, const uint64_t *hashes,
                                         size_t count, size_t replicas,
                                         struct henge_endpoint *endpoints_out) {
    if (!is_valid_replicas(without_flags(replicas))) {
        return HENGE_INVALID;
    }
    for (size_t at = 0; at < count; at += GROUP_HASHES) {
        locate_group(&view->endpoints, &hashes[at], group_size(count - at), replicas,
                     &endpoints_out[at]);
    }
    return HENGE_OK;
}

enum henge_status henge_view_locate_keys(const struct henge_view *view,
                                         const struct henge_key *keys, size_t count,
                                         size_t replicas, struct henge_endpoint *endpoints_out,
                                         uint64_t *hashes_out) {
    if (!is_valid_replicas(without_flags(replicas))) {
        return HENGE_INVALID;
    }
    if (view->endpoints.ring->has_own_hash) {
        return HENGE_UNSUPPORTED;
    }
    struct group_hashes scratch;
    for (size_t at = 0; at < count; at += GROUP_HASHES) {
        const size_t size = group_size(count - at);
        uint64_t *hashes = hashes_out != NULL ? &hashes_out[at] : scratch.all;
        view->endpoints.hash_keys(&keys[at], size, hashes);
        locate_group(&view->endpoints, hashes, size, replicas, &endpoints_out[at]);
    }
    return HENGE_OK;
}

/* Returns a bit for each hash of a group that may have pending owners. */
static inline uint32_t find_moving(const struct henge_view *view, const uint64_t *hashes,
                                   size_t count, size_t replicas) {
    const struct henge_ring *next = view->ring_next->ring;
    return next != view->endpoints.ring ? ring_find_moving(next, hashes, count, replicas) : 0;
}

static enum henge_status route_group(const struct henge_view *view, const uint64_t *hashes,
                                     size_t count, size_t replicas,
                                     struct henge_route *routes_out) {
    const struct henge_ring *ring = view->ring->ring;
    ring_walk_prefetch(ring, hashes, count, replicas);
    uint32_t moving = find_moving(view, hashes, count, replicas);
    enum henge_status status = HENGE_OK;
    for (size_t i = 0; i < count && status == HENGE_OK; i++) {
        status = henge_ring_owners(ring, hashes[i], replicas, &routes_out[i]);
    }
    for (; moving != 0 && status == HENGE_OK; moving &= moving - 1) {
        ring_route_pending(view->ring_next->ring, replicas, &routes_out[__builtin_ctz(moving)]);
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

enum henge_status henge_view_locate_all(const struct henge_view *view, uint64_t hash,
                                        size_t replicas, struct henge_owners *owners_out) {
    const struct endpoint_lookup *lookup = &view->endpoints;
    if (__builtin_expect(replicas - 1 < lookup->table_owners, 1)) { /* 0 wraps around */
        return lookup->all.one(lookup, hash, replicas, owners_out);
    }
    return view_search_all(view, hash, replicas, owners_out);
}

/* `replicas` is valid. */
static enum henge_status locate_all_group(const struct henge_view *view, const uint64_t *hashes,
                                          size_t count, size_t replicas,
                                          struct henge_owners *owners_out) {
    const struct endpoint_lookup *lookup = &view->endpoints;
    uint32_t moving = find_moving(view, hashes, count, replicas);
    enum henge_status status = HENGE_OK;
    if (replicas <= lookup->table_owners) {
        lookup->all.group(lookup, hashes, count, replicas, owners_out);
    } else {
        ring_walk_prefetch(lookup->ring, hashes, count, replicas);
        for (size_t i = 0; i < count && status == HENGE_OK; i++) {
            status = lookup->search_all(lookup, hashes[i], replicas, &owners_out[i]);
        }
    }
    for (; moving != 0 && status == HENGE_OK; moving &= moving - 1) {
        const int i = __builtin_ctz(moving);
        view_add_pending(view, hashes[i], replicas, &owners_out[i]);
    }
    return status;
}

enum henge_status henge_view_locate_all_many(const struct henge_view *view, const uint64_t *hashes,
                                             size_t count, size_t replicas,
                                             struct henge_owners *owners_out) {
    enum henge_status status = is_valid_replicas(replicas) ? HENGE_OK : HENGE_INVALID;
    for (size_t at = 0; at < count && status == HENGE_OK; at += GROUP_HASHES) {
        status =
            locate_all_group(view, &hashes[at], group_size(count - at), replicas, &owners_out[at]);
    }
    return status;
}

enum henge_status henge_view_locate_all_keys(const struct henge_view *view,
                                             const struct henge_key *keys, size_t count,
                                             size_t replicas, struct henge_owners *owners_out,
                                             uint64_t *hashes_out) {
    if (!is_valid_replicas(replicas)) {
        return HENGE_INVALID;
    }
    if (view->endpoints.ring->has_own_hash) {
        return HENGE_UNSUPPORTED;
    }
    if (count > 0 && view->endpoints.ring->points_count == 0) {
        return HENGE_EMPTY; /* before any hash is written */
    }
    struct group_hashes scratch;
    enum henge_status status = HENGE_OK;
    for (size_t at = 0; at < count && status == HENGE_OK; at += GROUP_HASHES) {
        const size_t size = group_size(count - at);
        uint64_t *hashes = hashes_out != NULL ? &hashes_out[at] : scratch.all;
        view->endpoints.hash_keys(&keys[at], size, hashes);
        status = locate_all_group(view, hashes, size, replicas, &owners_out[at]);
    }
    return status;
}

static const struct henge_ring *ring_for(const struct henge_view *view, const char *role,
                                         enum henge_ring_which which) {
    return role == NULL ? henge_view_ring(view, which) : henge_view_ring_of_role(view, role, which);
}

/* Applications send this value to each other, so the formula must not change. The factor keeps a
 * join distinct from the drain that undoes it. */
uint64_t henge_view_rings_fingerprint(const struct henge_view *view, const char *role) {
    const struct henge_ring *current = ring_for(view, role, HENGE_RING_CURRENT);
    if (current == NULL) {
        return 0;
    }
    return 3 * henge_ring_fingerprint(current) +
           henge_ring_fingerprint(ring_for(view, role, HENGE_RING_NEXT));
}
