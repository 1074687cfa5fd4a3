/* ring/kernel_locate.h - the fast paths of endpoint_lookup.h, compiled into each kernel.
 *
 * A lookup first tries the one owner that it would choose if all were up, then the three owners in
 * the ring's tables, and only then the general search. Each stage reaches the next through a tail
 * call, which keeps the first one short.
 *
 * A kernel includes this file after defining owner() and route_three(); find_owner() and
 * find_owners(), which return false if the hash needs a search; and prefetch_owner() and
 * prefetch_replicas() for what those read. */
#ifndef RING_KERNEL_LOCATE_H
#define RING_KERNEL_LOCATE_H

#include "ring/ring_internal.h"

static inline bool is_serving(const struct endpoint_lookup *lookup, uint32_t slot) {
    return ring_slot_state(lookup->up_by_slot, slot) == SLOT_SERVING;
}

/* A state may be newer than the view, so a serving owner need not be listed in it. */
static inline bool is_usable(const struct endpoint_lookup *lookup, uint32_t slot) {
    return is_serving(lookup, slot) && lookup->entries[slot].id != 0;
}

/* Forces a slot into a register, and hides its origin. It is unpredictable which owner is down or
 * nearby, and gcc selects without a branch only if the candidates and the result are opaque. */
static inline size_t opaque(size_t slot) {
    __asm__ volatile("" : "+r"(slot));
    return slot;
}

static inline uint32_t select_slot(bool condition, uint32_t if_true, uint32_t if_false) {
    return (uint32_t)opaque(henge_inline_select(condition, if_true, if_false));
}

/* --- The first usable owner --- */

/* Called if the first owner is not usable, or the hash needs a search. */
__attribute__((noinline)) static enum henge_status
retry_first(const struct endpoint_lookup *lookup, uint64_t hash, size_t replicas,
            struct henge_endpoint *endpoint_out) {
    struct three_owners owners;
    if (replicas > 1 && lookup->has_three_owners && find_owners(lookup->ring, hash, &owners)) {
        const uint32_t last = replicas == 2 ? owners.second : owners.third;
        const uint32_t slot = select_slot(is_serving(lookup, owners.second), owners.second, last);
        if (__builtin_expect(is_usable(lookup, slot), 1)) {
            return endpoint_put(&lookup->entries[slot], slot, endpoint_out);
        }
    }
    return lookup->search(lookup, hash, replicas, endpoint_out, ENDPOINT_NO_ZONE);
}

/* The first owner is usually up, and then the cache line with the other owners is never read. */
static enum henge_status locate_first(const struct endpoint_lookup *lookup, uint64_t hash,
                                      size_t replicas, struct henge_endpoint *endpoint_out) {
    uint32_t slot = 0;
    if (__builtin_expect(find_owner(lookup->ring, hash, &slot) && is_usable(lookup, slot), 1)) {
        return endpoint_put(&lookup->entries[slot], slot, endpoint_out);
    }
    return retry_first(lookup, hash, replicas, endpoint_out);
}

/* --- A usable owner in the caller's zone --- */

/* Returns the first of three owners that is in the zone, or else the first. */
static inline uint32_t nearest_of(const struct endpoint_lookup *lookup,
                                  struct three_owners owners) {
    const struct endpoint_entry *entries = lookup->entries;
    const uint32_t zone = lookup->zone;
    const size_t first = opaque(owners.first), second = opaque(owners.second);
    size_t slot = opaque(owners.third);
    slot = opaque(entries[slot].zone == zone ? slot : first);
    slot = opaque(entries[second].zone == zone ? second : slot);
    return (uint32_t)opaque(entries[first].zone == zone ? first : slot);
}

__attribute__((noinline)) static uint32_t search_nearest(const struct endpoint_lookup *lookup,
                                                         uint64_t hash) {
    struct henge_route found;
    (void)route_three(lookup->ring, hash, &found);
    return nearest_of(lookup, (struct three_owners){found.owners[0].slot, found.owners[1].slot,
                                                    found.owners[2].slot});
}

static inline uint32_t nearest_owner(const struct endpoint_lookup *lookup, uint64_t hash) {
    struct three_owners owners;
    return __builtin_expect(find_owners(lookup->ring, hash, &owners), 1)
               ? nearest_of(lookup, owners)
               : search_nearest(lookup, hash);
}

static inline uint32_t if_serving_nearby(const struct endpoint_lookup *lookup, uint32_t slot,
                                         uint32_t otherwise) {
    const uint32_t if_nearby = select_slot(is_serving(lookup, slot), slot, otherwise);
    return select_slot(lookup->entries[slot].zone == lookup->zone, if_nearby, otherwise);
}

__attribute__((noinline)) static enum henge_status
retry_nearby(const struct endpoint_lookup *lookup, uint64_t hash, size_t replicas,
             struct henge_endpoint *endpoint_out) {
    struct three_owners owners;
    if (!find_owners(lookup->ring, hash, &owners)) {
        return lookup->search(lookup, hash, replicas, endpoint_out, lookup->zone);
    }
    uint32_t slot = HENGE_NO_SLOT;
    slot = replicas > 2 ? if_serving_nearby(lookup, owners.third, slot) : slot;
    slot = replicas > 1 ? if_serving_nearby(lookup, owners.second, slot) : slot;
    slot = if_serving_nearby(lookup, owners.first, slot);
    if (slot == HENGE_NO_SLOT && replicas <= TABLE_OWNERS) {
        return locate_first(lookup, hash, replicas, endpoint_out);
    }
    return slot != HENGE_NO_SLOT && lookup->entries[slot].id != 0
               ? endpoint_put(&lookup->entries[slot], slot, endpoint_out)
               : lookup->search(lookup, hash, replicas, endpoint_out, lookup->zone);
}

static enum henge_status locate_nearby(const struct endpoint_lookup *lookup, uint64_t hash,
                                       size_t replicas, struct henge_endpoint *endpoint_out) {
    if (__builtin_expect(replicas != TABLE_OWNERS, 0)) {
        return retry_nearby(lookup, hash, replicas, endpoint_out);
    }
    prefetch_replicas(lookup->ring, hash);
    const uint32_t slot = nearest_owner(lookup, hash);
    if (__builtin_expect(is_usable(lookup, slot), 1)) {
        return endpoint_put(&lookup->entries[slot], slot, endpoint_out);
    }
    return retry_nearby(lookup, hash, TABLE_OWNERS, endpoint_out);
}

/* --- Nearby lookups in batches. kernel_batch.h has the others. --- */

enum { GROUP_AHEAD = 12 }; /* the prefetch distance, in lookups */
static_assert(GROUP_HASHES <= 32, "a word has one bit for each hash");

__attribute__((always_inline)) static inline void prefetch_owners(const struct henge_ring *ring,
                                                                  uint64_t hash) {
    prefetch_owner(ring, hash);
    prefetch_replicas(ring, hash);
}

/* The lookups that need more than the first stage come last. */
static inline void locate_nearest_of_three(const struct endpoint_lookup *restrict lookup,
                                           const uint64_t *hashes, size_t count,
                                           struct henge_endpoint *restrict endpoints_out) {
    uint32_t slots[GROUP_HASHES];
    uint32_t retries = 0;
    for (size_t i = 0; i < count && i < GROUP_AHEAD; i++) {
        prefetch_owners(lookup->ring, hashes[i]);
    }
    for (size_t i = 0; i < count; i++) {
        if (i + GROUP_AHEAD < count) {
            prefetch_owners(lookup->ring, hashes[i + GROUP_AHEAD]);
        }
        slots[i] = nearest_owner(lookup, hashes[i]);
    }
    /* A copy stays in registers despite the atomic loads. */
    const struct endpoint_lookup copy = {.entries = lookup->entries,
                                         .up_by_slot = lookup->up_by_slot};
    for (size_t i = 0; i < count; i++) {
        const uint32_t slot = slots[i];
        if (__builtin_expect(is_usable(&copy, slot), 1)) {
            (void)endpoint_put(&copy.entries[slot], slot, &endpoints_out[i]);
        } else {
            retries |= 1u << i;
        }
    }
    for (; retries != 0; retries &= retries - 1) {
        const int i = __builtin_ctz(retries);
        struct henge_endpoint *endpoint = &endpoints_out[i];
        endpoint_clear_if_failed(retry_nearby(lookup, hashes[i], TABLE_OWNERS, endpoint), endpoint);
    }
}

static void locate_nearby_group(const struct endpoint_lookup *lookup, const uint64_t *hashes,
                                size_t count, size_t replicas,
                                struct henge_endpoint *endpoints_out) {
    if (replicas == TABLE_OWNERS) {
        locate_nearest_of_three(lookup, hashes, count, endpoints_out);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        prefetch_owners(lookup->ring, hashes[i]);
    }
    for (size_t i = 0; i < count; i++) {
        struct henge_endpoint *endpoint = &endpoints_out[i];
        endpoint_clear_if_failed(retry_nearby(lookup, hashes[i], replicas, endpoint), endpoint);
    }
}

#endif
