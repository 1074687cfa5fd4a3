/* ring/kernel_narrow.c - the lookup kernel for narrow rings, which takes one load and one
 * comparison.
 *
 * It needs no vector registers, so it is portable C. The two candidate owners are adjacent in
 * memory. The ring's last part is followed by other ring data, which is loaded but never used,
 * because a point in the last part triggers a search. */
#include "ring/narrow.h"

static inline uint32_t owner(const struct henge_ring *ring, uint64_t hash) {
    uint32_t slot;
    return henge_inline_find(&ring->header, hash, &slot) ? slot : ring_exact_owner(ring, hash);
}

/* The owners at the first point of a part are those at the start of the part. */
__attribute__((noinline)) static enum henge_status search_route(const struct henge_ring *ring,
                                                                uint64_t hash, uint32_t count,
                                                                struct henge_route *route_out) {
    const size_t point = ring_point_index(ring, hash);
    const size_t part = ring_part_index(ring, ring->points[point]);
    if (point > 0 && ring_part_index(ring, ring->points[point - 1]) == part) {
        return ring_exact_route(ring, hash, count, route_out);
    }
    const struct part_replicas *replicas = &ring->part_replicas[part];
    const struct first_owners owners = {
        {ring->parts[part].owner, replicas->second, replicas->third}};
    return ring_put_route(ring, hash, count, owners, route_out);
}

/* Like henge_inline_select, but also hides the key, since gcc would otherwise merge selections on
 * the same condition into a branch. */
static inline uint32_t select_owner(uint32_t threshold, uint32_t key, uint32_t next,
                                    uint32_t here) {
    __asm__("" : "+r"(key), "+r"(next), "+r"(here));
    return threshold < key ? next : here;
}

__attribute__((always_inline)) static inline enum henge_status
route(const struct henge_ring *ring, uint64_t hash, uint32_t count, struct henge_route *route_out) {
    const size_t index = ring_part_index(ring, hash);
    const struct henge_inline_part *part = &ring->parts[index];
    const struct part_replicas *replicas = &ring->part_replicas[index];
    const uint8_t key = (uint8_t)(hash >> ring->header.shift);
    if (__builtin_expect(part->threshold == key || part->threshold == PART_SEARCH_POINTS, 0)) {
        return search_route(ring, hash, count, route_out);
    }
    const uint32_t first = select_owner(part->threshold, key, part[1].owner, part[0].owner);
    const uint32_t second =
        select_owner(part->threshold, key, replicas[1].second, replicas[0].second);
    const uint32_t third = select_owner(part->threshold, key, replicas[1].third, replicas[0].third);
    const struct first_owners owners = {{(uint16_t)first, (uint16_t)second, (uint16_t)third}};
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
    return henge_inline_find(&ring->header, hash, slot_out);
}

static inline uint32_t second_owner(const struct henge_ring *ring, uint64_t hash) {
    size_t part;
    (void)narrow_find_part(ring, hash, &part);
    return ring->part_replicas[part].second;
}

static inline bool find_owners(const struct henge_ring *ring, uint64_t hash,
                               struct three_owners *owners_out) {
    return narrow_find_owners(ring, hash, owners_out);
}

__attribute__((always_inline)) static inline void prefetch_owner(const struct henge_ring *ring,
                                                                 uint64_t hash) {
    __builtin_prefetch(&ring->cells[ring_cell_index(ring, hash)]);
}

__attribute__((always_inline)) static inline void prefetch_replicas(const struct henge_ring *ring,
                                                                    uint64_t hash) {
    __builtin_prefetch(&ring->replicas[ring_cell_index(ring, hash)]);
}

#include "ring/kernel_locate.h"
#include "ring/kernel_locate_all.h"
#include "ring/kernel_primary.h"

const struct ring_kernel kernel_narrow = {.name = "narrow",
                                          .owner = owner,
                                          .route = route,
                                          .route_three = route_three,
                                          .owner_many = owner_many,
                                          .find_owners = find_owners,
                                          .primary = primary,
                                          .admit = admit,
                                          .first = {.one = locate_first},
                                          .retry_first = retry_first,
                                          .nearby = {locate_nearby, locate_nearby_group},
                                          .all = {.one = locate_all}};
