/* ring/lookup.c - finds the first owner of a key, and answers queries about a ring as a whole.
 *
 * A lookup hashes the key and calls the ring's kernel, which reads one cell (ring_internal.h). If
 * the cell is not conclusive, the kernel falls back to the exact search in this file. */
#include "ring/ring_internal.h"
#include "base/hash_inline.h"
#include "ring/point_search.h"
#include <string.h>

__attribute__((flatten)) uint64_t henge_ring_hash(const void *key, size_t key_bytes) {
    return hash64_inline(key, key_bytes);
}

uint32_t henge_ring_owner_hash(const struct henge_ring *ring, uint64_t hash) {
    return ring->kernel->owner(ring, hash);
}

bool henge_ring_has_own_hash(const struct henge_ring *ring) {
    return ring->has_own_hash;
}

uint32_t henge_ring_owner(const struct henge_ring *ring, const void *key, size_t key_bytes) {
    if (__builtin_expect(ring->has_own_hash, 0)) {
        return HENGE_NO_SLOT;
    }
    return ring->kernel->owner(ring, hash64(key, key_bytes));
}

void henge_ring_owner_many(const struct henge_ring *ring, const uint64_t *hashes, size_t count,
                           uint16_t *slots_out) {
    ring->kernel->owner_many(ring, hashes, count, slots_out);
}

bool henge_ring_is_mine(const struct henge_ring *ring, uint64_t hash, uint32_t slot) {
    return slot != HENGE_NO_SLOT && ring->kernel->owner(ring, hash) == slot;
}

enum henge_status henge_fence(const struct henge_ring *ring, uint64_t fingerprint, uint64_t hash,
                              uint32_t *owner_out) {
    *owner_out = ring->kernel->owner(ring, hash);
    return fingerprint == ring->fingerprint ? HENGE_OK : HENGE_STALE;
}

size_t ring_point_index(const struct henge_ring *ring, uint64_t hash) {
    const uint32_t *starts = &ring->starts[ring_cell_index(ring, hash)];
    const size_t index = point_search(ring->points, starts[0], starts[1], hash);
    return index < ring->points_count ? index : 0;
}

uint32_t ring_exact_owner(const struct henge_ring *ring, uint64_t hash) {
    return ring->points_count == 0 ? (uint32_t)HENGE_NO_SLOT
                                   : point_slot(ring->points[ring_point_index(ring, hash)]);
}

uint64_t henge_ring_fingerprint(const struct henge_ring *ring) {
    return ring->fingerprint;
}

uint64_t henge_ring_version(const struct henge_ring *ring) {
    return ring->version;
}

size_t henge_ring_members_count(const struct henge_ring *ring) {
    return ring->members_count;
}

size_t henge_ring_points_count(const struct henge_ring *ring) {
    return ring->points_count;
}

uint32_t henge_ring_partitions(const struct henge_ring *ring) {
    return ring->partitions;
}

const char *henge_ring_name(const struct henge_ring *ring, uint32_t slot) {
    const char *name = slot < ring->slots_count ? ring_name(ring, slot) : "";
    return name[0] == '\0' ? NULL : name;
}

uint32_t henge_ring_zone_number(const struct henge_ring *ring, uint32_t slot) {
    return henge_ring_name(ring, slot) != NULL ? ring->zone_of_slot[slot] : HENGE_NO_SLOT;
}

uint32_t henge_ring_slot_of(const struct henge_ring *ring, const char *name) {
    for (uint32_t slot = 0; slot < ring->slots_count && name[0] != '\0'; slot++) {
        if (strcmp(ring_name(ring, slot), name) == 0) {
            return slot;
        }
    }
    return HENGE_NO_SLOT;
}

static uint64_t token_before(const struct henge_ring *ring, size_t index) {
    const size_t before = index == 0 ? (size_t)ring->points_count - 1 : index - 1;
    return point_token(ring->points[before]);
}

double henge_ring_ownership(const struct henge_ring *ring, uint32_t slot) {
    const uint64_t circle = UINT64_C(1) << TOKEN_BITS;
    uint64_t owned = 0;
    for (size_t i = 0; i < ring->points_count; i++) {
        if (point_slot(ring->points[i]) == slot) {
            uint64_t width = (point_token(ring->points[i]) - token_before(ring, i)) & (circle - 1);
            /* The first point owns the whole circle if all points have the same token. */
            owned += i == 0 && width == 0 ? circle : width;
        }
    }
    return (double)owned / (double)circle;
}

size_t henge_ring_range_of(const struct henge_ring *ring, uint64_t hash) {
    return ring->points_count == 0 ? SIZE_MAX : ring_point_index(ring, hash);
}

enum henge_status henge_ring_range_at(const struct henge_ring *ring, size_t index,
                                      struct henge_ring_range *range_out) {
    if (index >= ring->points_count) {
        return HENGE_NOT_FOUND;
    }
    *range_out = (struct henge_ring_range){.after = last_hash_of(token_before(ring, index)),
                                           .until = last_hash_of(point_token(ring->points[index])),
                                           .slot = point_slot(ring->points[index])};
    return HENGE_OK;
}

size_t henge_ring_ranges_of(const struct henge_ring *ring, uint32_t slot, uint32_t *ranges_out,
                            size_t capacity) {
    size_t count = 0;
    for (uint32_t i = 0; i < ring->points_count; i++) {
        if (point_slot(ring->points[i]) == slot) {
            if (count < capacity) {
                ranges_out[count] = i;
            }
            count++;
        }
    }
    return count;
}
