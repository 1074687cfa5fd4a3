/* ring/kernel_batch.h - batches of lookups in any kind of ring, compiled for each instruction set.
 *
 * A group of hashes passes through one short loop per stage, which lets the processor overlap more
 * lookups than a single long loop would:
 *
 *     hashes -> slots, from the ring's tables -> endpoints -> retries
 *
 * Only the first stage depends on the kind of ring. Where a table does not decide, it writes
 * SLOT_SEARCH_POINTS, which is never up. So the second stage needs just one test to leave both a
 * search and an owner that is down to the last.
 *
 * kernel_body.h includes this file after defining its lookups within a cell. VECTOR_BYTES is the
 * size of the instruction set's vectors. */
#ifndef RING_KERNEL_BATCH_H
#define RING_KERNEL_BATCH_H

#include "ring/kernel_locate_all.h"
#include "ring/narrow.h"
#include "ring/partitioned.h"
#include "ring/route_prefetch.h"

#define UNROLLED _Pragma("GCC unroll 4")

enum { LANES = VECTOR_BYTES / sizeof(int32_t) };
typedef int32_t lanes __attribute__((vector_size(VECTOR_BYTES), aligned(4), may_alias));

/* --- From hashes to first owners --- */

/* Also serves the nearby table. */
static inline void firsts_in_cells(const struct ring_cell *cells, uint64_t cells_count,
                                   const uint64_t *hashes, size_t count,
                                   uint32_t *restrict slots_out) {
    UNROLLED for (size_t i = 0; i < count; i++) {
        __builtin_prefetch(&cells[cell_position(cells_count, hashes[i]).cell]);
    }
    UNROLLED for (size_t i = 0; i < count; i++) {
        const struct cell_position position = cell_position(cells_count, hashes[i]);
        const struct ring_cell *cell = &cells[position.cell];
        const size_t entry = cell_entry(cell, position.key);
        const bool is_tie = at_entry(cell->thresholds, entry) == (uint16_t)position.key;
        slots_out[i] =
            henge_inline_select(is_tie, SLOT_SEARCH_POINTS, at_entry(cell->owners, entry));
    }
}

/* A hash's part and the next one, with the key in place of the second threshold. */
enum { BYTE_THRESHOLD, BYTE_OWNER, BYTE_KEY, BYTE_NEXT_OWNER };
typedef uint32_t two_parts __attribute__((aligned(1), may_alias));

static inline lanes byte_of(lanes words, int byte) {
    return words >> 8 * (__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ ? byte : 3 - byte) & 0xff;
}

/* Collects one word for each hash, and then decides a vector of them at a time. */
static inline void firsts_in_parts(const struct henge_ring *ring, const uint64_t *hashes,
                                   size_t count, uint32_t *restrict slots_out) {
    const struct henge_inline_ring header = ring->header;
    const size_t whole = count - count % LANES;
    UNROLLED for (size_t i = 0; i < whole; i++) {
        const uint64_t position = hashes[i] >> header.shift;
        slots_out[i] = *(const two_parts *)&header.parts[position >> PART_KEY_BITS];
        ((uint8_t *)&slots_out[i])[BYTE_KEY] = (uint8_t)position;
    }
    for (size_t i = 0; i < whole; i += LANES) {
        const lanes words = *(const lanes *)&slots_out[i];
        const lanes threshold = byte_of(words, BYTE_THRESHOLD), key = byte_of(words, BYTE_KEY);
        const lanes here = byte_of(words, BYTE_OWNER), next = byte_of(words, BYTE_NEXT_OWNER);
        const lanes slots = here ^ ((here ^ next) & (threshold < key));
        /* A tie does not matter between equal owners, as in a part without a point. */
        const lanes needs_search =
            (threshold == PART_SEARCH_POINTS) | ((threshold == key) & (here != next));
        *(lanes *)&slots_out[i] = (slots & ~needs_search) | (SLOT_SEARCH_POINTS & needs_search);
    }
    for (size_t i = whole; i < count; i++) {
        size_t part;
        slots_out[i] = narrow_find_part(ring, hashes[i], &part) ? header.parts[part].owner
                                                                : SLOT_SEARCH_POINTS;
    }
}

static inline void firsts_in_partitions(const struct henge_ring *ring, const uint64_t *hashes,
                                        size_t count, uint32_t *restrict slots_out) {
    UNROLLED for (size_t i = 0; i < count; i++) {
        slots_out[i] = owner_at(ring, hashes[i] >> ring->partition_shift, 0);
    }
}

/* The cells of a compact ring decide hardly any lookup. */
static inline void firsts_in_points(const struct henge_ring *ring, const uint64_t *hashes,
                                    size_t count, uint32_t *restrict slots_out) {
    for (size_t i = 0; i < count; i++) {
        slots_out[i] = ring_exact_owner(ring, hashes[i]);
    }
}

static void owner_many(const struct henge_ring *ring, const uint64_t *hashes, size_t count,
                       uint16_t *slots_out) {
    for (size_t at = 0; at < count; at += GROUP_HASHES) {
        const size_t size = count - at < GROUP_HASHES ? count - at : GROUP_HASHES;
        uint32_t slots[GROUP_HASHES];
        firsts_in_cells(ring->cells, ring->cells_count, &hashes[at], size, slots);
        UNROLLED for (size_t i = 0; i < size; i++) {
            const bool is_found = __builtin_expect(slots[i] != SLOT_SEARCH_POINTS, 1);
            slots_out[at + i] = (uint16_t)(is_found ? slots[i] : owner(ring, hashes[at + i]));
        }
    }
}

/* --- From slots to endpoints --- */

/* An entry differs from an endpoint only in its last field. */
static inline void endpoint_copy(const struct endpoint_entry *entry, uint32_t slot,
                                 struct henge_endpoint *endpoint_out) {
    for (size_t i = 0; i < sizeof(*entry) / sizeof(lanes); i++) {
        ((lanes *)endpoint_out)[i] = ((const lanes *)entry)[i];
    }
    endpoint_out->slot = slot;
}

/* Writes the endpoints of the usable slots, and returns a bit for each of the others. */
static inline uint32_t put_endpoints(const struct endpoint_lookup *lookup, const uint32_t *slots,
                                     size_t count, struct henge_endpoint *restrict endpoints_out) {
    /* A copy stays in registers despite the atomic loads. */
    const struct endpoint_lookup copy = {.entries = lookup->entries,
                                         .up_by_slot = lookup->up_by_slot};
    uint32_t retries = 0;
    UNROLLED for (size_t i = 0; i < count; i++) {
        const uint32_t slot = slots[i];
        if (__builtin_expect(!is_serving(&copy, slot), 0) ||
            __builtin_expect(copy.entries[slot].id == 0, 0)) {
            retries |= 1u << i;
        } else {
            endpoint_copy(&copy.entries[slot], slot, &endpoints_out[i]);
        }
    }
    return retries;
}

/* --- The first usable owner --- */

__attribute__((noinline)) static void retry_firsts(const struct endpoint_lookup *lookup,
                                                   const uint64_t *hashes, const uint32_t *slots,
                                                   uint32_t retries, size_t replicas,
                                                   struct henge_endpoint *endpoints_out) {
    const struct henge_ring *ring = lookup->ring;
    if ((retries & (retries - 1)) != 0) { /* a single one has nothing to overlap with */
        ring_route_prefetch_some(ring, hashes, retries);
    }
    for (; retries != 0; retries &= retries - 1) {
        const int i = __builtin_ctz(retries);
        struct henge_endpoint *endpoint = &endpoints_out[i];
        if (slots[i] == SLOT_SEARCH_POINTS) {
            const uint32_t slot = ring->kernel->owner(ring, hashes[i]);
            if (is_usable(lookup, slot)) {
                endpoint_copy(&lookup->entries[slot], slot, endpoint);
                continue;
            }
        }
        endpoint_clear_if_failed(ring->kernel->retry_first(lookup, hashes[i], replicas, endpoint),
                                 endpoint);
    }
}

static void locate_first_group(const struct endpoint_lookup *lookup, const uint64_t *hashes,
                               size_t count, size_t replicas,
                               struct henge_endpoint *endpoints_out) {
    const struct henge_ring *ring = lookup->ring;
    alignas(VECTOR_BYTES) uint32_t slots[GROUP_HASHES];
    if (ring->partitions != 0) {
        firsts_in_partitions(ring, hashes, count, slots);
    } else if (ring->is_compact) {
        firsts_in_points(ring, hashes, count, slots);
    } else if (ring_is_narrow(ring)) {
        firsts_in_parts(ring, hashes, count, slots);
    } else {
        firsts_in_cells(ring->cells, ring->cells_count, hashes, count, slots);
    }
    const uint32_t retries = put_endpoints(lookup, slots, count, endpoints_out);
    if (retries != 0) {
        retry_firsts(lookup, hashes, slots, retries, replicas, endpoints_out);
    }
}

/* --- All owners, up to three --- */

typedef bool owners_finder(const struct henge_ring *ring, uint64_t hash,
                           struct three_owners *owners_out);

/* The first owner becomes SLOT_SEARCH_POINTS if the table does not decide. */
__attribute__((always_inline)) static inline void
find_in_tokens(owners_finder *find, const struct henge_ring *ring, const uint64_t *hashes,
               size_t count, struct three_owners *restrict owners_out) {
    const struct henge_ring copy = *ring; /* stays in registers */
    UNROLLED for (size_t i = 0; i < count; i++) {
        struct three_owners found;
        const bool is_found = find(&copy, hashes[i], &found);
        owners_out[i].first = henge_inline_select(is_found, found.first, SLOT_SEARCH_POINTS);
        *(volatile uint32_t *)&owners_out[i].second = found.second; /* as in put_owners */
        owners_out[i].third = found.third;
    }
}

static inline void find_in_partitions(const struct henge_ring *ring, const uint64_t *hashes,
                                      size_t count, size_t replicas,
                                      struct three_owners *restrict owners_out) {
    const struct henge_ring copy = *ring;
    const size_t second = replicas > 1, third = replicas - 1; /* a row may have no more owners */
    UNROLLED for (size_t i = 0; i < count; i++) {
        const size_t partition = hashes[i] >> copy.partition_shift;
        owners_out[i].first = owner_at(&copy, partition, 0);
        *(volatile uint32_t *)&owners_out[i].second = owner_at(&copy, partition, second);
        owners_out[i].third = owner_at(&copy, partition, third);
    }
}

/* As put_endpoints. */
__attribute__((always_inline)) static inline uint32_t
put_all(const struct endpoint_lookup *lookup, const struct three_owners *found, size_t count,
        uint32_t replicas, struct henge_owners *restrict owners_out) {
    const struct endpoint_lookup copy = {
        .entries = lookup->entries,
        .up_by_slot = lookup->up_by_slot,
        .repeat_flags = {0, lookup->repeat_flags[1], lookup->repeat_flags[2]}};
    uint32_t retries = 0;
    for (size_t i = 0; i < count; i++) {
        if (__builtin_expect(found[i].first == SLOT_SEARCH_POINTS, 0) ||
            __builtin_expect(!put_owners(&copy, found[i], replicas, endpoint_copy, &owners_out[i]),
                             0)) {
            retries |= 1u << i;
        }
    }
    return retries;
}

/* The search cannot fail, because the ring is not empty. */
static void locate_all_group(const struct endpoint_lookup *lookup, const uint64_t *hashes,
                             size_t count, size_t replicas, struct henge_owners *owners_out) {
    const struct henge_ring *ring = lookup->ring;
    struct three_owners found[GROUP_HASHES];
    ring_route_prefetch(ring, hashes, count);
    if (ring->partitions != 0) {
        find_in_partitions(ring, hashes, count, replicas, found);
    } else if (ring_is_narrow(ring)) {
        find_in_tokens(narrow_find_owners, ring, hashes, count, found);
    } else {
        find_in_tokens(find_owners, ring, hashes, count, found);
    }
    uint32_t retries = replicas == 3   ? put_all(lookup, found, count, 3, owners_out)
                       : replicas == 2 ? put_all(lookup, found, count, 2, owners_out)
                                       : put_all(lookup, found, count, 1, owners_out);
    for (; retries != 0; retries &= retries - 1) {
        const int i = __builtin_ctz(retries);
        (void)lookup->search_all(lookup, hashes[i], replicas, &owners_out[i]);
    }
}

#endif
