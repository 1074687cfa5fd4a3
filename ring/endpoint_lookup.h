/* ring/endpoint_lookup.h - what the ring's kernels read to get from a hash to an endpoint.
 *
 * core/node/views/view_endpoints.h builds it for each view. Any thread may then read it.
 * Only its two atomic fields change afterwards: see core/node/views/view_nearby.h. */
#ifndef RING_ENDPOINT_LOOKUP_H
#define RING_ENDPOINT_LOOKUP_H

#include "henge/routing.h"
#include "ring/ring.h"

/* As the zone to prefer: no member is in it, so the owners are tried in their usual order. */
#define ENDPOINT_NO_ZONE UINT32_MAX

/* Batches are split into groups of this size: more than the cache misses that a processor keeps in
 * flight, and few enough for the L1 cache. */
enum { GROUP_HASHES = 32 };

/* Half a cache line. It is all zero if the view lists no member in the slot. */
struct endpoint_entry {
    uint64_t id;
    struct henge_address address;
    uint32_t zone; /* equal for members that advertise the same region and zone */
};

static_assert(sizeof(struct endpoint_entry) == sizeof(struct henge_endpoint) &&
                  offsetof(struct endpoint_entry, address) ==
                      offsetof(struct henge_endpoint, address),
              "batches and henge/inline.h read an entry as an endpoint");

struct endpoint_lookup;
struct nearby_table;

/* henge_view_locate and henge_view_locate_many. `replicas` is valid and has no flags, and `count`
 * is in 1..GROUP_HASHES. They are wait-free. `group` is NULL if it would be no faster than
 * `one`. */
struct locator {
    enum henge_status (*one)(const struct endpoint_lookup *lookup, uint64_t hash, size_t replicas,
                             struct henge_endpoint *endpoint_out);
    void (*group)(const struct endpoint_lookup *lookup, const uint64_t *hashes, size_t count,
                  size_t replicas, struct henge_endpoint *endpoints_out);
};

/* The same for henge_view_locate_all and its batch form, where `replicas` is in 1..table_owners.
 * Those of the kernels find no pending owners. */
struct owners_locator {
    enum henge_status (*one)(const struct endpoint_lookup *lookup, uint64_t hash, size_t replicas,
                             struct henge_owners *owners_out);
    void (*group)(const struct endpoint_lookup *lookup, const uint64_t *hashes, size_t count,
                  size_t replicas, struct henge_owners *owners_out);
};

struct endpoint_lookup {
    struct locator first, nearby; /* without and with HENGE_LOCATE_NEARBY */
    const struct henge_ring *ring;
    const struct endpoint_entry *entries; /* by slot; covers every slot of the ring */
    /* Covers every 16-bit value, so one test finds both a member that is down and a sentinel. */
    const _Atomic uint8_t *up_by_slot;
    _Atomic(const struct nearby_table *) nearby_table; /* NULL until it has been built */
    uint32_t zone;                                     /* of the caller */
    bool has_three_owners;           /* the ring's tables list that many for every hash */
    _Atomic bool wants_nearby_table; /* set by the first lookup that could have used it */
    /* The general case, to which the fast paths of kernel_locate.h fall back. */
    enum henge_status (*search)(const struct endpoint_lookup *lookup, uint64_t hash,
                                size_t replicas, struct henge_endpoint *endpoint_out,
                                uint32_t zone);
    struct owners_locator all;
    uint32_t repeat_flags[3]; /* by rank: HENGE_OWNER_ZONE_REPEAT, or 0 */
    uint32_t table_owners;    /* the most that `all` can find; 0 if the view allows no fast path */
    /* The general case of `all`. It finds no pending owners either. */
    enum henge_status (*search_all)(const struct endpoint_lookup *lookup, uint64_t hash,
                                    size_t replicas, struct henge_owners *owners_out);
    /* See key_hashes.h. */
    void (*hash_keys)(const struct henge_key *keys, size_t count, uint64_t *hashes_out);
};

/* Copies field by field, so that the caller's loads can be forwarded from these stores. */
static inline enum henge_status endpoint_put(const struct endpoint_entry *entry, uint32_t slot,
                                             struct henge_endpoint *endpoint_out) {
    endpoint_out->id = entry->id;
    endpoint_out->address = entry->address;
    endpoint_out->slot = slot;
    return HENGE_OK;
}

/* A batch reports a failed lookup in its endpoint. */
static inline void endpoint_clear_if_failed(enum henge_status status,
                                            struct henge_endpoint *endpoint) {
    if (status != HENGE_OK) {
        *endpoint = (struct henge_endpoint){.slot = HENGE_NO_SLOT};
    }
}

#endif
