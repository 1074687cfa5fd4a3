/* tools/sim/impact/key_shares.c - see key_shares.h. */
#include "tools/sim/impact/key_shares.h"
#include "base/min_max.h"

enum { REPLICAS = 3 };

/* A key stays if and only if its first owner among the members of either ring is in both. */
double key_share_moved(const uint64_t *before, const uint64_t *after, size_t words) {
    int in_one = 0;
    int in_either = 0;
    for (size_t i = 0; i < words; i++) {
        in_one += __builtin_popcountll(before[i] ^ after[i]);
        in_either += __builtin_popcountll(before[i] | after[i]);
    }
    return in_either > 0 ? (double)in_one / in_either : 0;
}

/* The ways to choose `spread` members from different zones, and then any others up to
 * `replicas`. */
static uint64_t placements(const uint32_t *members, uint32_t zones, uint32_t spread,
                           uint32_t replicas) {
    uint64_t ways[REPLICAS + 1] = {1};
    uint32_t total = 0;
    for (uint32_t zone = 0; zone < zones; zone++) {
        for (uint32_t chosen = REPLICAS; chosen > 0; chosen--) {
            ways[chosen] += ways[chosen - 1] * members[zone];
        }
        total += members[zone];
    }
    uint64_t result = ways[spread];
    for (uint32_t chosen = spread; chosen < replicas; chosen++) {
        result *= total > chosen ? total - chosen : 0;
    }
    return result;
}

double key_share_down(const uint32_t *down, const uint32_t *owners, uint32_t zones) {
    uint32_t spread = 0;
    uint32_t total = 0;
    for (uint32_t zone = 0; zone < zones; zone++) {
        spread += owners[zone] > 0 && spread < REPLICAS;
        total += owners[zone];
    }
    if (total == 0) {
        return 0;
    }
    const uint32_t replicas = min_of(total, (uint32_t)REPLICAS);
    return (double)placements(down, zones, spread, replicas) /
           (double)placements(owners, zones, spread, replicas);
}
