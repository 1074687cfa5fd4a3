/* ring/moves.h - a map of the hashes whose owners may differ between a current and a next ring.
 *
 * One join changes the owners of few keys, but can take hours. The map spares all other keys the
 * lookup in the next ring. It divides the hash space into equal segments, with one bit for each. A
 * clear bit proves that the owners are the same in both rings, whereas a set bit proves nothing.
 *
 * The thread that publishes the rings attaches and detaches a map. Any thread may read it. */
#ifndef RING_MOVES_H
#define RING_MOVES_H

#include "ring/route_prefetch.h"

enum { MOVES_SEGMENT_BITS = 15, MOVES_WORDS = (1 << MOVES_SEGMENT_BITS) / 64 };

/* All pairs of rings with the same two tables share one. */
struct ring_moves {
    struct ring_moves *next;   /* in the list of the next ring's table */
    uint64_t from_fingerprint; /* of the current ring */
    uint32_t references;
    uint32_t owners;               /* the most that it knows about; at least TABLE_OWNERS */
    uint64_t bits[2][MOVES_WORDS]; /* for up to TABLE_OWNERS owners, and for more */
};

/* Gives `next` a map from the list of its table, or adds one. It must come from ring_share, and may
 * then be paired only with `current`. If memory runs out, the ring does without. */
void ring_moves_attach(struct memory *memory, struct ring_moves **list,
                       const struct henge_ring *current, struct henge_ring *next);
/* No reader may hold the ring. Has no effect if it has no map. */
void ring_moves_detach(struct memory *memory, struct ring_moves **list, struct henge_ring *next);

/* Returns NULL if the owners of any hash may differ. */
static inline const uint64_t *ring_moves_bits(const struct henge_ring *next, size_t count) {
    const struct ring_moves *moves = next->moves;
    return moves != NULL && count <= moves->owners ? moves->bits[count > TABLE_OWNERS] : NULL;
}

static inline bool ring_moves_has(const uint64_t *bits, uint64_t hash) {
    const uint64_t segment = hash >> (64 - MOVES_SEGMENT_BITS);
    return bits == NULL || (bits[segment / 64] >> segment % 64 & 1) != 0;
}

/* Returns false if the hash has the same `count` owners in the ring that `next` is paired with. */
static inline bool ring_may_move(const struct henge_ring *next, uint64_t hash, size_t count) {
    return ring_moves_has(ring_moves_bits(next, count), hash);
}

/* The same for up to GROUP_HASHES hashes, with one bit for each. It prefetches the next owners of
 * those that may move. */
static inline uint32_t ring_find_moving(const struct henge_ring *next, const uint64_t *hashes,
                                        size_t hashes_count, size_t count) {
    const uint64_t *bits = ring_moves_bits(next, count);
    uint32_t moving = 0;
    for (size_t i = hashes_count; i-- > 0;) {
        moving = 2 * moving + ring_moves_has(bits, hashes[i]);
    }
    ring_route_prefetch_some(next, hashes, moving);
    return moving;
}

#endif
