/* ring/kernel_partitioned.c - the lookups of a ring with partitions. See partitioned.c. */
#include "ring/partitioned.h"

static uint32_t owner(const struct henge_ring *ring, uint64_t hash) {
    return owner_at(ring, hash >> ring->partition_shift, 0);
}

__attribute__((noinline)) static enum henge_status walk_route(const struct henge_ring *ring,
                                                              uint64_t hash, uint32_t count,
                                                              struct henge_route *route_out) {
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX], zones[HENGE_ROUTE_OWNERS_MAX];
    const uint32_t found = (uint32_t)partitioned_walk(ring, hash, count, slots);
    uint32_t zones_count = 0;
    unsigned states = 0;
    ring_route_begin(ring, hash, found, route_out);
    for (uint32_t i = 0; i < found; i++) {
        zones[i] = ring->zone_of_slot[slots[i]];
        const bool is_repeat = contains(zones, i, zones[i]);
        zones_count += !is_repeat;
        states |= ring_put_owner(ring->up_by_slot, slots[i], is_repeat, &route_out->owners[i]);
    }
    route_out->zones_count = zones_count;
    return ring_route_end(route_out, states);
}

__attribute__((always_inline)) static inline enum henge_status
route(const struct henge_ring *ring, uint64_t hash, uint32_t count, struct henge_route *route_out) {
    if (__builtin_expect(count > ring->spread_owners, 0)) {
        return walk_route(ring, hash, count, route_out);
    }
    const size_t partition = hash >> ring->partition_shift;
    const struct first_owners owners = {{owner_at(ring, partition, 0),
                                         owner_at(ring, partition, count > 1),
                                         owner_at(ring, partition, count - 1)}};
    return ring_put_route(ring, hash, count, owners, route_out);
}

static enum henge_status route_three(const struct henge_ring *ring, uint64_t hash,
                                     struct henge_route *route_out) {
    return route(ring, hash, TABLE_OWNERS, route_out);
}

static void owner_many(const struct henge_ring *ring, const uint64_t *hashes, size_t count,
                       uint16_t *slots_out) {
    for (size_t i = 0; i < count; i++) {
        slots_out[i] = (uint16_t)owner(ring, hashes[i]);
    }
}

static inline bool find_owner(const struct henge_ring *ring, uint64_t hash, uint32_t *slot_out) {
    *slot_out = owner(ring, hash);
    return true;
}

static inline uint32_t second_owner(const struct henge_ring *ring, uint64_t hash) {
    return owner_at(ring, hash >> ring->partition_shift, 1);
}

/* The partitions have at least three owners. */
static inline bool find_owners(const struct henge_ring *ring, uint64_t hash,
                               struct three_owners *owners_out) {
    const size_t partition = hash >> ring->partition_shift;
    *owners_out = (struct three_owners){owner_at(ring, partition, 0), owner_at(ring, partition, 1),
                                        owner_at(ring, partition, 2)};
    return true;
}

__attribute__((always_inline)) static inline void prefetch_owner(const struct henge_ring *ring,
                                                                 uint64_t hash) {
    __builtin_prefetch(&ring->partition_owners[hash >> ring->partition_shift]);
}

__attribute__((always_inline)) static inline void prefetch_replicas(const struct henge_ring *ring,
                                                                    uint64_t hash) {
    for (size_t rank = 1; rank < ring->partition_width && rank < TABLE_OWNERS; rank++) {
        __builtin_prefetch(
            &ring->partition_owners[rank * ring->partitions + (hash >> ring->partition_shift)]);
    }
}

#include "ring/kernel_locate.h"
#include "ring/kernel_locate_all.h"
#include "ring/kernel_primary.h"

const struct ring_kernel kernel_partitioned = {.name = "partitioned",
                                               .owner = owner,
                                               .route = route,
                                               .route_three = route_three,
                                               .owner_many = owner_many,
                                               .primary = primary,
                                               .admit = admit,
                                               .first = {.one = locate_first},
                                               .retry_first = retry_first,
                                               .nearby = {locate_nearby, locate_nearby_group},
                                               .all = {.one = locate_all}};
