/* bench/ring/route_bare.c - the methods of route_methods.h that find a single owner. */
#include "bench/ring/route_methods.h"

static void by_maglev(const struct route_tables *tables, const struct route_key *key,
                      struct henge_address *address_out) {
    *address_out = tables->addresses[maglev_owner(&tables->peers, route_hash(key))];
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
    *address_out = tables->addresses[jump_owner(&tables->peers, route_hash(key))];
}

static void by_ketama(const struct route_tables *tables, const struct route_key *key,
                      struct henge_address *address_out) {
    *address_out = tables->addresses[ketama_owner(tables->ketama, key, sizeof(*key))];
}

const struct route_method route_bare_methods[] = {
    {"maglev", by_maglev, 0, NULL},
    {"maglev in batches", by_maglev_many, METHOD_BATCHED, NULL},
    {"jump", by_jump, 0, NULL},
    {"ketama", by_ketama, METHOD_NEEDS_KETAMA | METHOD_SMALL_RINGS, NULL},
    {0}};
