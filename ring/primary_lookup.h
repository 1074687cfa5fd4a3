/* ring/primary_lookup.h - what the ring's kernels read to find a key's primary and fencing token.
 *
 * core/managed/record/primary_table.h builds it from a topology record. Any thread may then read
 * it. */
#ifndef RING_PRIMARY_LOOKUP_H
#define RING_PRIMARY_LOOKUP_H

#include "ring/ring.h"
#include <stdatomic.h>

/* The owners of the hashes up to and including `until`, and above the previous fence, last changed
 * in `epoch`. The last fence ends at UINT64_MAX. */
struct topology_fence {
    uint64_t until, epoch;
};

struct primary_table {
    uint64_t *up_since;   /* by slot: the epoch since which the member is UP, or 0 if it is not */
    uint64_t *down_since; /* by slot: the epoch since which it is not UP, or 0 if it is */
    uint16_t *buckets;    /* by hash >> shift: the first fence that may cover the hash */
    const struct topology_fence *fences; /* borrowed from the record */
    uint32_t shift;
    uint32_t slots_count;
    uint16_t *index_by_slot; /* into the roster, or HENGE_NO_SLOT */
    const struct topology_record *record;
};

/* Returns the epoch of the fence that covers the hash. The first step is branchless, because the
 * side of a fence on which a hash falls is unpredictable. */
static inline uint64_t primary_table_fence(const struct primary_table *table, uint64_t hash) {
    size_t index = table->buckets[hash >> table->shift];
    index += table->fences[index].until < hash;
    while (__builtin_expect(table->fences[index].until < hash, 0)) {
        index++;
    }
    return table->fences[index].epoch;
}

/* Everything that a lookup reads, in one place. The two functions are henge_view_primary and
 * henge_view_admit, specialized for the ring's kernel. They are wait-free. */
struct primary_lookup {
    uint32_t (*primary)(const struct primary_lookup *lookup, uint64_t hash,
                        uint64_t *since_epoch_out);
    enum henge_status (*admit)(const struct primary_lookup *lookup, uint64_t hash, uint32_t sender,
                               uint64_t epoch);
    const struct henge_ring *ring;
    const _Atomic uint64_t *ready_epoch; /* the last epoch in which the node may answer */
    uint64_t epoch;
    bool has_second_owner;
    struct primary_table table; /* a shallow copy */
    /* The general cases, to which the fast paths of kernel_primary.h fall back. */
    uint32_t (*search)(const struct primary_lookup *lookup, uint64_t hash,
                       uint64_t *since_epoch_out);
    enum henge_status (*search_admit)(const struct primary_lookup *lookup, uint64_t hash,
                                      uint32_t sender, uint64_t epoch);
};

/* The fencing rule, given the key's token and the one in the request. Acquire: pairs with the
 * release store in node_topology_set_ready_epoch. */
static inline enum henge_status primary_check(const struct primary_lookup *lookup,
                                              uint64_t since_epoch, bool is_from_primary,
                                              uint64_t epoch) {
    /* A replica answers only in epochs that it has received and synced to disk. */
    if (__builtin_expect(epoch > lookup->epoch ||
                             since_epoch >
                                 atomic_load_explicit(lookup->ready_epoch, memory_order_acquire),
                         0)) {
        return HENGE_BUSY;
    }
    if (__builtin_expect(epoch < since_epoch || !is_from_primary, 0)) {
        return HENGE_STALE;
    }
    return HENGE_OK;
}

#endif
