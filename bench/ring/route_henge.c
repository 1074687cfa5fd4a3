/* bench/ring/route_henge.c - henge's methods of route_methods.h.
 *
 * It is compiled twice. By default it calls the linked library, and enters a read-side critical
 * section of its node for each call. With ROUTE_LOADED it calls tables->library, and uses the view
 * of that library's follower, which needs no section. */
#include "bench/ring/route_methods.h"

#ifdef ROUTE_LOADED
#define METHODS route_library_methods
#define CALL(name) tables->library->name

static inline const struct henge_view *begin(const struct route_tables *tables) {
    return CALL(follower_view)(tables->library->follower);
}

static inline void end(const struct route_tables *tables) {
    (void)tables;
}
#else
#define METHODS route_node_methods
#define CALL(name) ((void)tables, henge_##name)

static inline const struct henge_view *begin(const struct route_tables *tables) {
    const struct henge_view *view;
    henge_reader_begin(tables->reader, &view);
    return view;
}

static inline void end(const struct route_tables *tables) {
    henge_reader_end(tables->reader);
}
#endif

enum { REPLICAS = ROUTE_REPLICAS };

static const struct henge_address no_address;

static uint64_t hash_of(const struct route_tables *tables, const struct route_key *key) {
    return CALL(ring_hash)(key, sizeof(*key));
}

static void hash_batch(const struct route_tables *tables, const struct route_key *keys,
                       uint64_t *hashes_out) {
    const size_t count = tables->batch;
    for (size_t i = 0; i < count; i++) {
        hashes_out[i] = hash_of(tables, &keys[i]);
    }
}

static void by_endpoint(const struct route_tables *tables, const struct route_key *key,
                        struct henge_address *address_out) {
    struct henge_route route;
    struct henge_endpoint owner;
    const struct henge_view *view = begin(tables);
    const bool is_found =
        CALL(view_route)(view, hash_of(tables, key), REPLICAS, &route) == HENGE_OK &&
        CALL(view_endpoint)(view, route_first_slot_up(&route), &owner) == HENGE_OK;
    end(tables);
    *address_out = is_found ? owner.address : no_address;
}

__attribute__((always_inline)) static inline void locate(const struct route_tables *tables,
                                                         const struct route_key *key,
                                                         size_t replicas,
                                                         struct henge_address *address_out) {
    struct henge_endpoint owner;
    const struct henge_view *view = begin(tables);
    const bool is_found =
        CALL(view_locate)(view, hash_of(tables, key), replicas, &owner) == HENGE_OK;
    end(tables);
    *address_out = is_found ? owner.address : no_address;
}

static void by_route_many(const struct route_tables *tables, const struct route_key *keys,
                          struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    static struct henge_route routes[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    hash_batch(tables, keys, hashes);
    const struct henge_view *view = begin(tables);
    if (CALL(view_route_many)(view, hashes, count, REPLICAS, routes) == HENGE_OK) {
        for (size_t i = 0; i < count; i++) {
            struct henge_endpoint owner;
            const bool is_found =
                CALL(view_endpoint)(view, route_first_slot_up(&routes[i]), &owner) == HENGE_OK;
            addresses_out[i] = is_found ? owner.address : no_address;
        }
    }
    end(tables);
}

static void locate_many(const struct route_tables *tables, const struct route_key *keys,
                        size_t replicas, struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    static struct henge_endpoint owners[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    hash_batch(tables, keys, hashes);
    const struct henge_view *view = begin(tables);
    if (CALL(view_locate_many)(view, hashes, count, replicas, owners) == HENGE_OK) {
        for (size_t i = 0; i < count; i++) {
            addresses_out[i] = owners[i].address;
        }
    }
    end(tables);
}

static void by_locate(const struct route_tables *tables, const struct route_key *keys,
                      struct henge_address *addresses_out) {
    locate(tables, keys, REPLICAS, addresses_out);
}

static void by_nearby(const struct route_tables *tables, const struct route_key *keys,
                      struct henge_address *addresses_out) {
    locate(tables, keys, REPLICAS | HENGE_LOCATE_NEARBY, addresses_out);
}

static void by_locate_many(const struct route_tables *tables, const struct route_key *keys,
                           struct henge_address *addresses_out) {
    locate_many(tables, keys, REPLICAS, addresses_out);
}

static void by_nearby_many(const struct route_tables *tables, const struct route_key *keys,
                           struct henge_address *addresses_out) {
    locate_many(tables, keys, REPLICAS | HENGE_LOCATE_NEARBY, addresses_out);
}

static void by_locate_keys(const struct route_tables *tables, const struct route_key *keys,
                           struct henge_address *addresses_out) {
    static struct henge_endpoint owners[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    const struct henge_view *view = begin(tables);
    if (CALL(view_locate_keys)(view, &keys->described, count, REPLICAS, owners, NULL) == HENGE_OK) {
        for (size_t i = 0; i < count; i++) {
            addresses_out[i] = owners[i].address;
        }
    }
    end(tables);
}

#ifndef ROUTE_LOADED
static void by_member(const struct route_tables *tables, const struct route_key *key,
                      struct henge_address *address_out) {
    struct henge_route route;
    struct henge_member owner;
    const struct henge_view *view = begin(tables);
    const bool is_found =
        henge_view_route(view, hash_of(tables, key), REPLICAS, &route) == HENGE_OK &&
        henge_members_by_slot(view, route_first_slot_up(&route), &owner) == HENGE_OK;
    end(tables);
    *address_out = is_found ? owner.address : no_address;
}
#endif

/* What henge_view_locate_all does, with the calls that every release has. */
static inline void resolve_route(const struct route_tables *tables, const struct henge_view *view,
                                 const struct henge_route *route, struct henge_owners *found_out) {
    found_out->owners_count = route->owners_count;
    for (uint32_t i = 0; i < route->owners_count; i++) {
        struct henge_owner *owner = &found_out->owners[i];
        const bool is_listed =
            CALL(view_endpoint)(view, route->owners[i].slot, &owner->endpoint) == HENGE_OK;
        owner->flags = is_listed ? route->owners[i].flags : 0;
    }
}

static void by_endpoints(const struct route_tables *tables, const struct route_key *key,
                         struct henge_address *address_out) {
    struct henge_route route;
    struct henge_owners found;
    const struct henge_view *view = begin(tables);
    found.owners_count = 0;
    if (CALL(view_route)(view, hash_of(tables, key), REPLICAS, &route) == HENGE_OK) {
        resolve_route(tables, view, &route, &found);
    }
    end(tables);
    route_first_up(&found, address_out);
}

static void by_endpoints_many(const struct route_tables *tables, const struct route_key *keys,
                              struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    static struct henge_route routes[ROUTE_BATCH_MAX];
    struct henge_owners found;
    const size_t count = tables->batch;
    hash_batch(tables, keys, hashes);
    const struct henge_view *view = begin(tables);
    if (CALL(view_route_many)(view, hashes, count, REPLICAS, routes) == HENGE_OK) {
        for (size_t i = 0; i < count; i++) {
            resolve_route(tables, view, &routes[i], &found);
            route_first_up(&found, &addresses_out[i]);
        }
    }
    end(tables);
}

static void by_locate_all(const struct route_tables *tables, const struct route_key *key,
                          struct henge_address *address_out) {
    struct henge_owners found;
    const struct henge_view *view = begin(tables);
    if (CALL(view_locate_all)(view, hash_of(tables, key), REPLICAS, &found) != HENGE_OK) {
        found.owners_count = 0;
    }
    end(tables);
    route_first_up(&found, address_out);
}

static void by_locate_all_many(const struct route_tables *tables, const struct route_key *keys,
                               struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    static struct henge_owners found[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    hash_batch(tables, keys, hashes);
    const struct henge_view *view = begin(tables);
    if (CALL(view_locate_all_many)(view, hashes, count, REPLICAS, found) == HENGE_OK) {
        for (size_t i = 0; i < count; i++) {
            route_first_up(&found[i], &addresses_out[i]);
        }
    }
    end(tables);
}

static void by_locate_all_keys(const struct route_tables *tables, const struct route_key *keys,
                               struct henge_address *addresses_out) {
    static struct henge_owners found[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    const struct henge_view *view = begin(tables);
    if (CALL(view_locate_all_keys)(view, &keys->described, count, REPLICAS, found, NULL) ==
        HENGE_OK) {
        for (size_t i = 0; i < count; i++) {
            route_first_up(&found[i], &addresses_out[i]);
        }
    }
    end(tables);
}

enum {
    FIRST_UP_BATCHED = METHOD_FIRST_UP | METHOD_BATCHED,
    KEYS_BATCHED = FIRST_UP_BATCHED | METHOD_DESCRIBED
};

const struct route_method METHODS[] = {
#ifndef ROUTE_LOADED
    {"route + member", by_member, METHOD_FIRST_UP, NULL},
#endif
    {"route + endpoint", by_endpoint, METHOD_FIRST_UP, "route + member"},
    {"locate", by_locate, METHOD_FIRST_UP | METHOD_SMALL_RINGS | METHOD_OTHER_RINGS,
     "native live maglev"},
    {"route_many + endpoint", by_route_many, FIRST_UP_BATCHED, "locate_many"},
    {"locate_many", by_locate_many, FIRST_UP_BATCHED, "native live maglev in batches"},
    {"locate_keys", by_locate_keys, KEYS_BATCHED | METHOD_SMALL_RINGS | METHOD_OTHER_RINGS,
     "native live maglev in batches"},
    {"locate_keys, 4 to 32 bytes", by_locate_keys, KEYS_BATCHED | METHOD_VARIED,
     "native live maglev in batches, 4 to 32 bytes"},
    {"nearby", by_nearby, 0, "locate"},
    {"nearby in batches", by_nearby_many, METHOD_BATCHED, "locate_many"},
    {"route + 3 endpoints", by_endpoints, METHOD_FIRST_UP, NULL},
    {"route_many + 3 endpoints", by_endpoints_many, FIRST_UP_BATCHED, NULL},
    {"locate_all", by_locate_all, METHOD_FIRST_UP | METHOD_OTHER_RINGS, "native 3 of maglev"},
    {"locate_all_many", by_locate_all_many, FIRST_UP_BATCHED, "native 3 of maglev in batches"},
    {"locate_all_keys", by_locate_all_keys, KEYS_BATCHED | METHOD_OTHER_RINGS,
     "native 3 of maglev in batches"},
    {0}};
