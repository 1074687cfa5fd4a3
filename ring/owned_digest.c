/* ring/owned_digest.c - see owned_digest.h. */
#include "ring/owned_digest.h"
#include "base/range_digest.h"
#include <string.h>

static uint64_t terms_of(const struct henge_ring_range *range) {
    if (range->after < range->until) {
        return range_digest_term(range->after + 1, range->until);
    }
    return range_digest_term(0, range->until) +
           (range->after == UINT64_MAX ? 0 : range_digest_term(range->after + 1, UINT64_MAX));
}

void owned_digests_compute(const struct henge_ring *ring, uint32_t replicas, uint32_t first_slot,
                           uint32_t count, uint32_t *digests_out) {
    struct henge_ring_range range;
    memset(digests_out, 0, count * sizeof(*digests_out));
    for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK; i++) {
        uint16_t owners[HENGE_ROUTE_OWNERS_MAX];
        /* Virtual nodes that share a token have an empty range between them. */
        const bool has_hashes = i == 0 || range.after != range.until;
        const size_t found = has_hashes ? henge_ring_walk(ring, range.until, replicas, owners) : 0;
        for (size_t k = 0; k < found; k++) {
            if (owners[k] - first_slot < count) {
                digests_out[owners[k] - first_slot] += (uint32_t)terms_of(&range);
            }
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        digests_out[i] |= 1;
    }
}

uint32_t owned_digest_replicas(const struct henge_ring *ring, uint32_t slot, uint32_t digest,
                               uint32_t expected) {
    for (uint32_t i = 0; i <= HENGE_ROUTE_OWNERS_MAX; i++) {
        const uint32_t replicas = i == 0 ? expected : i;
        uint32_t own;
        owned_digests_compute(ring, replicas, slot, 1, &own);
        if (own == digest) {
            return replicas;
        }
    }
    return 0;
}
