/* bench/ring/lookup_peers.h - other ways to find the owner of a hash, to be compared with.
 *
 *   eytzinger  the ring's own points in the order of a breadth-first search: Khuong and Morin,
 *              Array Layouts for Comparison-Based Searching, ACM JEA 2017, section 3
 *   maglev     a table of members: Eisenbud et al., Maglev, NSDI 2016, section 3.4
 *   jump       a calculation without a table: Lamping and Veach, A Fast, Minimal Memory, Consistent
 *              Hash Algorithm, 2014
 *
 * The first answers as the ring does. Maglev moves a few keys too many when members change, and
 * jump can only remove the last member; neither has replicas. */
#ifndef BENCH_RING_LOOKUP_PEERS_H
#define BENCH_RING_LOOKUP_PEERS_H

#include "henge/ring.h"

struct peers {
    uint64_t *tree; /* token << 16 | slot; the children of i are 2i and 2i + 1, and 0 is unused */
    size_t points_count;
    uint16_t *maglev;
    uint32_t maglev_size;
    uint32_t members;
};

/* False: no memory. Release them in any case. */
bool peers_prepare(struct peers *peers, const struct henge_ring *ring);
void peers_release(struct peers *peers);
/* Builds only Maglev's table, from `members` and `maglev_size`. False if out of memory. */
bool maglev_build(struct peers *peers);

/* By a multiplication instead of the paper's remainder, which takes longer than the load. */
static inline size_t maglev_entry(const struct peers *peers, uint64_t hash) {
    return (size_t)((hash >> 32) * peers->maglev_size >> 32);
}

uint32_t eytzinger_owner(const struct peers *peers, uint64_t hash);
uint32_t maglev_owner(const struct peers *peers, uint64_t hash);
uint32_t jump_owner(const struct peers *peers, uint64_t hash);

#endif
