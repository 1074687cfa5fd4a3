/* ring/kernel_nearby.h - nearby lookups in a nearby_table, compiled for each instruction set.
 *
 * The table decides a lookup if the preferred owner is serving. Any other goes to the `nearby`
 * locator of the ring's kernel, which gives the same results without a table.
 *
 * kernel_body.h includes this file after defining cell_entry(), at_entry() and is_decided(). */
#ifndef RING_KERNEL_NEARBY_H
#define RING_KERNEL_NEARBY_H

#include "ring/kernel_batch.h"
#include "ring/nearby_table.h"

/* Acquire: pairs with the release in view_nearby_update. */
static inline const struct nearby_table *nearby_table_of(const struct endpoint_lookup *lookup) {
    return atomic_load_explicit(&lookup->nearby_table, memory_order_acquire);
}

/* Asks for the table, if this lookup could use one. It tests before it stores, so that the threads
 * do not compete for the cache line. Relaxed, because the flag guards no data. */
static inline void request_nearby_table(const struct endpoint_lookup *lookup, size_t replicas) {
    _Atomic bool *is_wanted = (_Atomic bool *)(uintptr_t)&lookup->wants_nearby_table;
    if (replicas == TABLE_OWNERS && !atomic_load_explicit(is_wanted, memory_order_relaxed)) {
        atomic_store_explicit(is_wanted, true, memory_order_relaxed);
    }
}

/* Returns false if the table does not decide. */
static inline bool find_preferred(const struct nearby_table *table, uint64_t hash,
                                  uint32_t *slot_out) {
    const struct cell_position position = nearby_position(table, hash);
    const struct ring_cell *cell = &table->cells[position.cell];
    const size_t entry = cell_entry(cell, position.key);
    *slot_out = at_entry(cell->owners, entry);
    return is_decided(cell, entry, position.key);
}

__attribute__((noinline)) static enum henge_status
locate_without_table(const struct endpoint_lookup *lookup, uint64_t hash, size_t replicas,
                     struct henge_endpoint *endpoint_out) {
    request_nearby_table(lookup, replicas);
    return lookup->ring->kernel->nearby.one(lookup, hash, replicas, endpoint_out);
}

static enum henge_status locate_by_table(const struct endpoint_lookup *lookup, uint64_t hash,
                                         size_t replicas, struct henge_endpoint *endpoint_out) {
    const struct nearby_table *table = nearby_table_of(lookup);
    uint32_t slot = 0;
    if (__builtin_expect(table != NULL && replicas == TABLE_OWNERS &&
                             find_preferred(table, hash, &slot) && is_serving(lookup, slot),
                         1)) {
        return endpoint_put(&lookup->entries[slot], slot, endpoint_out);
    }
    return locate_without_table(lookup, hash, replicas, endpoint_out);
}

/* The lookups that need the ring come last, when its lines have arrived. */
static void locate_group_by_table(const struct endpoint_lookup *lookup, const uint64_t *hashes,
                                  size_t count, size_t replicas,
                                  struct henge_endpoint *restrict endpoints_out) {
    const struct nearby_table *table = nearby_table_of(lookup);
    if (table == NULL || replicas != TABLE_OWNERS) {
        request_nearby_table(lookup, replicas);
        lookup->ring->kernel->nearby.group(lookup, hashes, count, replicas, endpoints_out);
        return;
    }
    uint32_t slots[GROUP_HASHES];
    firsts_in_cells(table->cells, table->cells_count, hashes, count, slots);
    uint32_t retries = put_endpoints(lookup, slots, count, endpoints_out);
    ring_route_prefetch_some(lookup->ring, hashes, retries);
    for (; retries != 0; retries &= retries - 1) {
        const int i = __builtin_ctz(retries);
        struct henge_endpoint *endpoint = &endpoints_out[i];
        endpoint_clear_if_failed(locate_without_table(lookup, hashes[i], TABLE_OWNERS, endpoint),
                                 endpoint);
    }
}

#endif
