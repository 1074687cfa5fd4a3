/* ring/kernel_body.h - the lookup within a cell, written once and compiled for each instruction
 * set.
 *
 * kernel_avx2.c, kernel_sse2.c, kernel_neon.c and kernel.c include this file after defining KERNEL,
 * KERNEL_NAME, VECTOR_BYTES, HASH_KEYS (key_hashes.h) and cell_entry(), which returns twice the
 * number of thresholds below the key.
 *
 * These functions are wait-free, and any thread may call them. The only branch is for equal tokens
 * and the gaps of overfull cells, which affect at most one lookup in 160 and lead to a search of
 * one cell's points. */
#ifndef RING_KERNEL_BODY_H
#define RING_KERNEL_BODY_H

#include "ring/key_hashes.h"
#include "ring/ring_internal.h"
#include <string.h>

extern const struct ring_kernel kernel_plain;
#ifdef __x86_64__
extern const struct ring_kernel kernel_sse2, kernel_avx2;
#elif defined(__aarch64__)
extern const struct ring_kernel kernel_neon;
#endif

static inline const struct ring_cell *cell_of(const struct henge_ring *ring, uint64_t hash) {
    return &ring->cells[ring_cell_index(ring, hash)];
}

/* Reads an array at a byte offset, which is what the vector compares produce. Converting it to an
 * index and back would add two steps to a dependency chain of ten. */
static inline uint16_t at_entry(const void *array, size_t entry) {
    uint16_t value;
    memcpy(&value, (const uint8_t *)array + entry, sizeof(value));
    return value;
}

/* Returns false if the key equals a threshold or lies in a gap, in which case the points must be
 * searched. */
static inline bool is_decided(const struct ring_cell *cell, size_t entry, int16_t key) {
    return at_entry(cell->thresholds, entry) != (uint16_t)key &&
           at_entry(cell->owners, entry) != SLOT_SEARCH_POINTS;
}

static inline uint32_t owner(const struct henge_ring *ring, uint64_t hash) {
    const struct ring_cell *cell = cell_of(ring, hash);
    const int16_t key = ring_key(ring, hash);
    const size_t entry = cell_entry(cell, key);
    if (__builtin_expect(!is_decided(cell, entry, key), 0)) {
        return cell_search_owner(ring, hash, entry / sizeof(uint16_t));
    }
    return at_entry(cell->owners, entry);
}

__attribute__((always_inline)) static inline enum henge_status
route(const struct henge_ring *ring, uint64_t hash, uint32_t count, struct henge_route *route_out) {
    const struct ring_replica_line *line = &ring->replicas[ring_cell_index(ring, hash)];
    __builtin_prefetch(line);
    const struct ring_cell *cell = cell_of(ring, hash);
    const int16_t key = ring_key(ring, hash);
    const size_t entry = cell_entry(cell, key);
    if (__builtin_expect(!is_decided(cell, entry, key), 0)) {
        return cell_search_route(ring, hash, count, route_out, entry / sizeof(uint16_t));
    }
    const struct first_owners owners = {{at_entry(cell->owners, entry),
                                         at_entry(line->seconds, entry),
                                         at_entry(line->thirds, entry)}};
    return ring_put_route(ring, hash, count, owners, route_out);
}

static enum henge_status route_three(const struct henge_ring *ring, uint64_t hash,
                                     struct henge_route *route_out) {
    return route(ring, hash, TABLE_OWNERS, route_out);
}

static inline bool find_owner(const struct henge_ring *ring, uint64_t hash, uint32_t *slot_out) {
    const struct ring_cell *cell = cell_of(ring, hash);
    const int16_t key = ring_key(ring, hash);
    const size_t entry = cell_entry(cell, key);
    *slot_out = at_entry(cell->owners, entry);
    return is_decided(cell, entry, key);
}

static inline uint32_t second_owner(const struct henge_ring *ring, uint64_t hash) {
    const size_t entry = cell_entry(cell_of(ring, hash), ring_key(ring, hash));
    return at_entry(ring->replicas[ring_cell_index(ring, hash)].seconds, entry);
}

static inline bool find_owners(const struct henge_ring *ring, uint64_t hash,
                               struct three_owners *owners_out) {
    const struct ring_replica_line *line = &ring->replicas[ring_cell_index(ring, hash)];
    const struct ring_cell *cell = cell_of(ring, hash);
    const int16_t key = ring_key(ring, hash);
    const size_t entry = cell_entry(cell, key);
    *owners_out =
        (struct three_owners){at_entry(cell->owners, entry), at_entry(line->seconds, entry),
                              at_entry(line->thirds, entry)};
    return is_decided(cell, entry, key);
}

__attribute__((always_inline)) static inline void prefetch_owner(const struct henge_ring *ring,
                                                                 uint64_t hash) {
    __builtin_prefetch(&ring->cells[ring_cell_index(ring, hash)]);
}

__attribute__((always_inline)) static inline void prefetch_replicas(const struct henge_ring *ring,
                                                                    uint64_t hash) {
    __builtin_prefetch(&ring->replicas[ring_cell_index(ring, hash)]);
}

#include "ring/kernel_batch.h"
#include "ring/kernel_locate.h"
#include "ring/kernel_locate_all.h"
#include "ring/kernel_nearby.h"
#include "ring/kernel_primary.h"

const struct ring_kernel KERNEL = {.name = KERNEL_NAME,
                                   .owner = owner,
                                   .route = route,
                                   .route_three = route_three,
                                   .owner_many = owner_many,
                                   .find_owners = find_owners,
                                   .primary = primary,
                                   .admit = admit,
                                   .first = {locate_first, locate_first_group},
                                   .nearby = {locate_nearby, locate_nearby_group},
                                   .nearby_by_table = {locate_by_table, locate_group_by_table},
                                   .all = {locate_all, locate_all_group},
                                   .retry_first = retry_first,
                                   .hash_keys = HASH_KEYS};

#endif
