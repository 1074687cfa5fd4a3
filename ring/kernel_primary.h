/* ring/kernel_primary.h - the fast paths of primary_lookup.h, compiled into each kernel.
 *
 * A kernel includes this file after defining owner(); find_owner(), which returns false if the hash
 * needs a search; and second_owner() for the hashes that do not. Usually the first owner is up, so
 * it is the primary and no other owner matters. Other cases leave through a tail call, which keeps
 * the common one free of a stack frame. */
#ifndef RING_KERNEL_PRIMARY_H
#define RING_KERNEL_PRIMARY_H

#include "ring/primary_lookup.h"

static inline uint64_t with_fence(const struct primary_lookup *lookup, uint64_t hash,
                                  uint64_t since_epoch) {
    const uint64_t fence = primary_table_fence(&lookup->table, hash);
    return since_epoch > fence ? since_epoch : fence;
}

/* Returns the epoch since which the first owner has been up, or 0 if it is not up or a search is
 * needed. */
static inline uint64_t try_first(const struct primary_lookup *lookup, uint64_t hash,
                                 uint32_t *slot_out) {
    const bool is_found = find_owner(lookup->ring, hash, slot_out);
    return __builtin_expect(is_found, 1) ? lookup->table.up_since[*slot_out] : 0;
}

/* After try_first has failed: searches for the first owner, or takes the second if that is up. */
__attribute__((always_inline)) static inline uint64_t
retry_lookup(const struct primary_lookup *lookup, uint64_t hash, uint32_t *slot_out) {
    if (!find_owner(lookup->ring, hash, slot_out)) {
        *slot_out = owner(lookup->ring, hash);
        return lookup->table.up_since[*slot_out];
    }
    if (!lookup->has_second_owner) {
        return 0;
    }
    const uint64_t down_since = lookup->table.down_since[*slot_out];
    *slot_out = second_owner(lookup->ring, hash);
    const uint64_t up_since = lookup->table.up_since[*slot_out];
    const uint64_t later = up_since > down_since ? up_since : down_since;
    return up_since != 0 ? later : 0;
}

static inline uint32_t answer(uint32_t slot, uint64_t since_epoch, uint64_t *since_epoch_out) {
    if (__builtin_expect(since_epoch_out != NULL, 1)) {
        *since_epoch_out = since_epoch;
    }
    return slot;
}

__attribute__((noinline)) static uint32_t primary_retry(const struct primary_lookup *lookup,
                                                        uint64_t hash, uint64_t *since_epoch_out) {
    uint32_t slot = 0;
    const uint64_t since_epoch = retry_lookup(lookup, hash, &slot);
    return since_epoch == 0 ? lookup->search(lookup, hash, since_epoch_out)
                            : answer(slot, with_fence(lookup, hash, since_epoch), since_epoch_out);
}

static uint32_t primary(const struct primary_lookup *lookup, uint64_t hash,
                        uint64_t *since_epoch_out) {
    uint32_t slot = 0;
    const uint64_t since_epoch = try_first(lookup, hash, &slot);
    if (__builtin_expect(since_epoch == 0, 0)) {
        return primary_retry(lookup, hash, since_epoch_out);
    }
    return answer(slot, with_fence(lookup, hash, since_epoch), since_epoch_out);
}

__attribute__((noinline)) static enum henge_status
admit_retry(const struct primary_lookup *lookup, uint64_t hash, uint32_t sender, uint64_t epoch) {
    uint32_t slot = 0;
    const uint64_t since_epoch = retry_lookup(lookup, hash, &slot);
    return since_epoch == 0 ? lookup->search_admit(lookup, hash, sender, epoch)
                            : primary_check(lookup, with_fence(lookup, hash, since_epoch),
                                            sender == slot, epoch);
}

static enum henge_status admit(const struct primary_lookup *lookup, uint64_t hash, uint32_t sender,
                               uint64_t epoch) {
    uint32_t slot = 0;
    const uint64_t since_epoch = try_first(lookup, hash, &slot);
    if (__builtin_expect(since_epoch == 0, 0)) {
        return admit_retry(lookup, hash, sender, epoch);
    }
    return primary_check(lookup, with_fence(lookup, hash, since_epoch), sender == slot, epoch);
}

#endif
