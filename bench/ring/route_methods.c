/* bench/ring/route_methods.c - see route_methods.h. */
#include "bench/ring/route_methods.h"
#include "bench/ring/route_placement.h"
#include <stdatomic.h>

enum { REPLICAS = ROUTE_REPLICAS };

static const struct henge_address no_address;

static uint64_t hash_of(const struct route_key *key) {
    return henge_ring_hash(key, sizeof(*key));
}

static void hash_batch(const struct route_key *keys, size_t count, uint64_t *hashes_out) {
    for (size_t i = 0; i < count; i++) {
        hashes_out[i] = hash_of(&keys[i]);
    }
}

static uint32_t first_up(const struct henge_route *route) {
    for (uint32_t i = 0; i < route->owners_count; i++) {
        if ((route->owners[i].flags & HENGE_OWNER_UP) != 0) {
            return route->owners[i].slot;
        }
    }
    return HENGE_NO_SLOT;
}

static void by_member(const struct route_tables *tables, const struct route_key *key,
                      struct henge_address *address_out) {
    const struct henge_view *view;
    struct henge_route route;
    struct henge_member owner;
    henge_reader_begin(tables->reader, &view);
    const bool is_found = henge_view_route(view, hash_of(key), REPLICAS, &route) == HENGE_OK &&
                          henge_members_by_slot(view, first_up(&route), &owner) == HENGE_OK;
    henge_reader_end(tables->reader);
    *address_out = is_found ? owner.address : no_address;
}

static void by_endpoint(const struct route_tables *tables, const struct route_key *key,
                        struct henge_address *address_out) {
    const struct henge_view *view;
    struct henge_route route;
    struct henge_endpoint owner;
    henge_reader_begin(tables->reader, &view);
    const bool is_found = henge_view_route(view, hash_of(key), REPLICAS, &route) == HENGE_OK &&
                          henge_view_endpoint(view, first_up(&route), &owner) == HENGE_OK;
    henge_reader_end(tables->reader);
    *address_out = is_found ? owner.address : no_address;
}

__attribute__((always_inline)) static inline void locate(const struct route_tables *tables,
                                                         const struct route_key *key,
                                                         size_t replicas,
                                                         struct henge_address *address_out) {
    const struct henge_view *view;
    struct henge_endpoint owner;
    henge_reader_begin(tables->reader, &view);
    const bool is_found = henge_view_locate(view, hash_of(key), replicas, &owner) == HENGE_OK;
    henge_reader_end(tables->reader);
    *address_out = is_found ? owner.address : no_address;
}

static void by_route_many(const struct route_tables *tables, const struct route_key *keys,
                          struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    static struct henge_route routes[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    const struct henge_view *view;
    hash_batch(keys, count, hashes);
    henge_reader_begin(tables->reader, &view);
    if (henge_view_route_many(view, hashes, count, REPLICAS, routes) == HENGE_OK) {
        for (size_t i = 0; i < count; i++) {
            struct henge_endpoint owner;
            const bool is_found =
                henge_view_endpoint(view, first_up(&routes[i]), &owner) == HENGE_OK;
            addresses_out[i] = is_found ? owner.address : no_address;
        }
    }
    henge_reader_end(tables->reader);
}

static void locate_many(const struct route_tables *tables, const struct route_key *keys,
                        size_t replicas, struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    static struct henge_endpoint owners[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    const struct henge_view *view;
    hash_batch(keys, count, hashes);
    henge_reader_begin(tables->reader, &view);
    if (henge_view_locate_many(view, hashes, count, replicas, owners) == HENGE_OK) {
        for (size_t i = 0; i < count; i++) {
            addresses_out[i] = owners[i].address;
        }
    }
    henge_reader_end(tables->reader);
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

static bool is_up(const struct route_tables *tables, uint32_t member) {
    return atomic_load_explicit(&tables->is_up[member], memory_order_relaxed);
}

static uint32_t maglev_later_owner(const struct route_tables *tables, size_t entry) {
    uint32_t owners[REPLICAS];
    const size_t count = maglev_owners(&tables->peers, entry, owners);
    for (size_t i = 1; i < count; i++) {
        if (is_up(tables, owners[i])) {
            return owners[i];
        }
    }
    return HENGE_NO_SLOT;
}

/* The work of henge_view_locate. It also copies field by field, to allow store forwarding. */
static inline void maglev_endpoint(const struct route_tables *tables, uint64_t hash,
                                   struct henge_endpoint *endpoint_out) {
    static const struct henge_endpoint none;
    const size_t entry = maglev_entry(&tables->peers, hash);
    uint32_t member = tables->peers.maglev[entry];
    const struct henge_endpoint *found = &tables->endpoints[member];
    if (__builtin_expect(!is_up(tables, member), 0)) {
        member = maglev_later_owner(tables, entry);
        found = member != HENGE_NO_SLOT ? &tables->endpoints[member] : &none;
    }
    endpoint_out->id = found->id;
    endpoint_out->address = found->address;
    endpoint_out->slot = member;
}

/* Not inlined, like a library's function. */
__attribute__((noinline)) static void maglev_locate(const struct route_tables *tables,
                                                    uint64_t hash,
                                                    struct henge_endpoint *endpoint_out) {
    maglev_endpoint(tables, hash, endpoint_out);
}

static void maglev_hash_batch(const struct route_tables *tables, const struct route_key *keys,
                              uint64_t *hashes_out) {
    for (size_t i = 0; i < tables->batch; i++) {
        hashes_out[i] = hash_of(&keys[i]);
        __builtin_prefetch(&tables->peers.maglev[maglev_entry(&tables->peers, hashes_out[i])]);
    }
}

/* A table that can be replaced needs a section too, so this borrows henge's. */
static void by_live_maglev(const struct route_tables *tables, const struct route_key *key,
                           struct henge_address *address_out) {
    const struct henge_view *view;
    struct henge_endpoint owner;
    henge_reader_begin(tables->reader, &view);
    maglev_locate(tables, hash_of(key), &owner);
    henge_reader_end(tables->reader);
    *address_out = owner.address;
}

static void by_live_maglev_many(const struct route_tables *tables, const struct route_key *keys,
                                struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    static struct henge_endpoint owners[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    const struct henge_view *view;
    henge_reader_begin(tables->reader, &view);
    maglev_hash_batch(tables, keys, hashes);
    for (size_t i = 0; i < count; i++) {
        maglev_endpoint(tables, hashes[i], &owners[i]);
    }
    henge_reader_end(tables->reader);
    for (size_t i = 0; i < count; i++) {
        addresses_out[i] = owners[i].address;
    }
}

static void by_maglev(const struct route_tables *tables, const struct route_key *key,
                      struct henge_address *address_out) {
    *address_out = tables->addresses[maglev_owner(&tables->peers, hash_of(key))];
}

static void by_maglev_many(const struct route_tables *tables, const struct route_key *keys,
                           struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    maglev_hash_batch(tables, keys, hashes);
    for (size_t i = 0; i < count; i++) {
        addresses_out[i] =
            tables->addresses[tables->peers.maglev[maglev_entry(&tables->peers, hashes[i])]];
    }
}

static void by_jump(const struct route_tables *tables, const struct route_key *key,
                    struct henge_address *address_out) {
    *address_out = tables->addresses[jump_owner(&tables->peers, hash_of(key))];
}

static void by_ketama(const struct route_tables *tables, const struct route_key *key,
                      struct henge_address *address_out) {
    *address_out = tables->addresses[ketama_owner(tables->ketama, key, sizeof(*key))];
}

const struct route_method route_methods[METHODS_COUNT] = {
    [METHOD_MEMBER] = {"route + member", by_member, false},
    [METHOD_ENDPOINT] = {"route + endpoint", by_endpoint, false},
    [METHOD_LOCATE] = {"locate", by_locate, false},
    [METHOD_ROUTE_MANY] = {"route_many + endpoint", by_route_many, true},
    [METHOD_LOCATE_MANY] = {"locate_many", by_locate_many, true},
    [METHOD_NEARBY] = {"nearby", by_nearby, false},
    [METHOD_NEARBY_MANY] = {"nearby in batches", by_nearby_many, true},
    [METHOD_LIVE_MAGLEV] = {"live maglev", by_live_maglev, false},
    [METHOD_LIVE_MAGLEV_MANY] = {"live maglev in batches", by_live_maglev_many, true},
    [METHOD_MAGLEV] = {"maglev", by_maglev, false},
    [METHOD_MAGLEV_MANY] = {"maglev in batches", by_maglev_many, true},
    [METHOD_JUMP] = {"jump", by_jump, false},
    [METHOD_KETAMA] = {"ketama", by_ketama, false},
};
