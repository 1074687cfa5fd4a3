/* bench/ring/route_maglev.c - Maglev, doing the same work as henge's methods of route_methods.h.
 *
 * It is compiled twice: with the library's flags, and with ROUTE_NATIVE as an application that
 * cares only for speed would compile it (bench/CMakeLists.txt). */
#include "bench/ring/route_maglev.h"

#ifdef ROUTE_NATIVE
#define METHODS route_native_maglev_methods
#define PREFIX "native "
#define SMALL_RINGS METHOD_SMALL_RINGS
#else
#define METHODS route_maglev_methods
#define PREFIX ""
#define SMALL_RINGS 0
#endif

/* Not inlined, like a library's function. */
__attribute__((noinline)) static void maglev_locate(const struct route_tables *tables,
                                                    uint64_t hash,
                                                    struct henge_endpoint *endpoint_out) {
    maglev_endpoint(tables, hash, endpoint_out);
}

/* A table that can be replaced needs a section too, so this borrows henge's. */
static void by_live_maglev(const struct route_tables *tables, const struct route_key *key,
                           struct henge_address *address_out) {
    const struct henge_view *view;
    struct henge_endpoint owner;
    henge_reader_begin(tables->reader, &view);
    maglev_locate(tables, route_hash(key), &owner);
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

static void by_live_maglev_varied(const struct route_tables *tables, const struct route_key *keys,
                                  struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    static struct henge_endpoint owners[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    const struct henge_view *view;
    henge_reader_begin(tables->reader, &view);
    for (size_t i = 0; i < count; i++) {
        hashes[i] = henge_ring_hash(keys[i].described.bytes, keys[i].described.size);
        __builtin_prefetch(&tables->peers.maglev[maglev_entry(&tables->peers, hashes[i])]);
    }
    for (size_t i = 0; i < count; i++) {
        maglev_endpoint(tables, hashes[i], &owners[i]);
    }
    henge_reader_end(tables->reader);
    for (size_t i = 0; i < count; i++) {
        addresses_out[i] = owners[i].address;
    }
}

/* The work of henge_view_locate_all. The owners come from a second table, which is faster than a
 * walk of the first. */
static inline void maglev_replicas(const struct route_tables *tables, uint64_t hash,
                                   struct henge_owners *restrict found_out) {
    const uint16_t *members = tables->maglev_replicas[maglev_entry(&tables->peers, hash)];
    const struct henge_endpoint *endpoints = tables->endpoints;
    const _Atomic bool *are_up = tables->is_up;
    found_out->owners_count = ROUTE_REPLICAS;
    found_out->pending_count = 0;
#pragma GCC unroll 3
    for (size_t i = 0; i < ROUTE_REPLICAS; i++) {
        struct henge_owner *owner = &found_out->owners[i];
        const uint32_t member = members[i];
        owner->endpoint.id = endpoints[member].id;
        owner->endpoint.address = endpoints[member].address;
        owner->endpoint.slot = member;
        owner->flags =
            atomic_load_explicit(&are_up[member], memory_order_relaxed) ? HENGE_OWNER_UP : 0;
    }
}

/* Not inlined, like a library's function. */
__attribute__((noinline)) static void maglev_locate_all(const struct route_tables *tables,
                                                        uint64_t hash,
                                                        struct henge_owners *found_out) {
    maglev_replicas(tables, hash, found_out);
}

static void by_replicas(const struct route_tables *tables, const struct route_key *key,
                        struct henge_address *address_out) {
    const struct henge_view *view;
    struct henge_owners found;
    henge_reader_begin(tables->reader, &view);
    maglev_locate_all(tables, route_hash(key), &found);
    henge_reader_end(tables->reader);
    route_first_up(&found, address_out);
}

static void by_replicas_many(const struct route_tables *tables, const struct route_key *keys,
                             struct henge_address *addresses_out) {
    static uint64_t hashes[ROUTE_BATCH_MAX];
    static struct henge_owners found[ROUTE_BATCH_MAX];
    const size_t count = tables->batch;
    const struct henge_view *view;
    henge_reader_begin(tables->reader, &view);
    for (size_t i = 0; i < count; i++) {
        hashes[i] = route_hash(&keys[i]);
        __builtin_prefetch(tables->maglev_replicas[maglev_entry(&tables->peers, hashes[i])]);
    }
    for (size_t i = 0; i < count; i++) {
        maglev_replicas(tables, hashes[i], &found[i]);
    }
    henge_reader_end(tables->reader);
    for (size_t i = 0; i < count; i++) {
        route_first_up(&found[i], &addresses_out[i]);
    }
}

const struct route_method METHODS[] = {
    {PREFIX "live maglev", by_live_maglev, SMALL_RINGS, NULL},
    {PREFIX "live maglev in batches", by_live_maglev_many, METHOD_BATCHED | SMALL_RINGS, NULL},
    {PREFIX "live maglev in batches, 4 to 32 bytes", by_live_maglev_varied,
     METHOD_BATCHED | METHOD_DESCRIBED | METHOD_VARIED, NULL},
    {PREFIX "3 of maglev", by_replicas, 0, NULL},
    {PREFIX "3 of maglev in batches", by_replicas_many, METHOD_BATCHED, NULL},
    {0}};
