/* ring/kernel_locate_all.h - the fast path from a hash to the flags and endpoints of up to three
 * owners, compiled into each kernel.
 *
 * It covers the case in which the ring's tables decide, the view lists all of the owners, and at
 * least one is serving. A kernel includes this file under the same conditions as
 * kernel_locate.h. */
#ifndef RING_KERNEL_LOCATE_ALL_H
#define RING_KERNEL_LOCATE_ALL_H

#include "ring/kernel_locate.h"

typedef void endpoint_writer(const struct endpoint_entry *entry, uint32_t slot,
                             struct henge_endpoint *endpoint_out);

static inline void put_fields(const struct endpoint_entry *entry, uint32_t slot,
                              struct henge_endpoint *endpoint_out) {
    (void)endpoint_put(entry, slot, endpoint_out);
}

/* Returns false if the general case is needed. No single state is tested, because it is
 * unpredictable which owner is down. */
__attribute__((always_inline)) static inline bool
put_owners(const struct endpoint_lookup *lookup, struct three_owners found, uint32_t count,
           endpoint_writer *put, struct henge_owners *restrict owners_out) {
    const struct endpoint_entry *entries = lookup->entries;
    const _Atomic uint8_t *up_by_slot = lookup->up_by_slot;
    const uint32_t slots[TABLE_OWNERS] = {found.first, found.second, found.third};
    unsigned states = 0;
    owners_out->owners_count = count;
    owners_out->pending_count = 0;
#pragma GCC unroll 3
    for (size_t rank = 0; rank < count; rank++) {
        const uint32_t slot = slots[rank];
        if (__builtin_expect(entries[slot].id == 0, 0)) {
            return false;
        }
        const unsigned state = ring_slot_state(up_by_slot, slot) & RING_SLOT_FLAGS_MASK;
        put(&entries[slot], slot, &owners_out->owners[rank].endpoint);
        /* Volatile, or else gcc joins the slot and the flags in a vector, which takes longer. */
        *(volatile uint32_t *)&owners_out->owners[rank].flags = state | lookup->repeat_flags[rank];
        states |= state;
    }
    return (states & SLOT_SERVING) != 0;
}

/* For one or two replicas. A table of partitions may have no more owners than that. */
__attribute__((always_inline)) static inline enum henge_status
locate_few(const struct endpoint_lookup *lookup, uint64_t hash, uint32_t count,
           struct henge_owners *owners_out) {
    struct three_owners found = {.second = count > 1 ? second_owner(lookup->ring, hash) : 0};
    const bool is_found = find_owner(lookup->ring, hash, &found.first);
    if (__builtin_expect(is_found && put_owners(lookup, found, count, put_fields, owners_out), 1)) {
        return HENGE_OK;
    }
    return lookup->search_all(lookup, hash, count, owners_out);
}

__attribute__((noinline)) static enum henge_status
locate_one_or_two(const struct endpoint_lookup *lookup, uint64_t hash, size_t replicas,
                  struct henge_owners *owners_out) {
    if (replicas == 1) {
        return locate_few(lookup, hash, 1, owners_out);
    }
    prefetch_replicas(lookup->ring, hash);
    return locate_few(lookup, hash, 2, owners_out);
}

static enum henge_status locate_all(const struct endpoint_lookup *lookup, uint64_t hash,
                                    size_t replicas, struct henge_owners *owners_out) {
    if (__builtin_expect(replicas != TABLE_OWNERS, 0)) {
        return locate_one_or_two(lookup, hash, replicas, owners_out);
    }
    struct three_owners found;
    prefetch_replicas(lookup->ring, hash);
    const bool is_found = find_owners(lookup->ring, hash, &found);
    if (__builtin_expect(
            is_found && put_owners(lookup, found, TABLE_OWNERS, put_fields, owners_out), 1)) {
        return HENGE_OK;
    }
    return lookup->search_all(lookup, hash, TABLE_OWNERS, owners_out);
}

#endif
