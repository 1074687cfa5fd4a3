/* bench/ring/route_methods.c - see route_methods.h. */
#include "bench/ring/route_methods.h"

enum { REPLICAS = 3 };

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

static void by_locate(const struct route_tables *tables, const struct route_key *key,
                      struct henge_address *address_out) {
    const struct henge_view *view;
    struct henge_endpoint owner;
    henge_reader_begin(tables->reader, &view);
    const bool is_found = henge_view_locate(view, hash_of(key), REPLICAS, &owner) == HENGE_OK;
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

static void by_locate_many(const struct route_tables *tables, const struct route_key *keys,
                           struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    static struct henge_endpoint owners[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    const struct henge_view *view;
    hash_batch(keys, count, hashes);
    henge_reader_begin(tables->reader, &view);
    if (henge_view_locate_many(view, hashes, count, REPLICAS, owners) == HENGE_OK) {
        for (size_t i = 0; i < count; i++) {
            addresses_out[i] = owners[i].address;
        }
    }
    henge_reader_end(tables->reader);
}

static void by_maglev(const struct route_tables *tables, const struct route_key *key,
                      struct henge_address *address_out) {
    *address_out = tables->addresses[maglev_owner(&tables->peers, hash_of(key))];
}

static void by_maglev_many(const struct route_tables *tables, const struct route_key *keys,
                           struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    hash_batch(keys, count, hashes);
    for (size_t i = 0; i < count; i++) {
        addresses_out[i] = tables->addresses[maglev_owner(&tables->peers, hashes[i])];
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
    [METHOD_MAGLEV] = {"maglev", by_maglev, false},
    [METHOD_MAGLEV_MANY] = {"maglev in batches", by_maglev_many, true},
    [METHOD_JUMP] = {"jump", by_jump, false},
    [METHOD_KETAMA] = {"ketama", by_ketama, false},
};
