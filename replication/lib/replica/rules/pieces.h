/* pieces.h - divides the hashes among owners and shards. These functions have no state.
 *
 * A *piece* is a run of consecutive hashes that have the same owners, so a walk over the ring looks
 * them up once for each piece. Unlike a range of the ring, a piece never wraps around. */
#ifndef REPLICATION_LIB_REPLICA_RULES_PIECES_H
#define REPLICATION_LIB_REPLICA_RULES_PIECES_H

#include "henge/ring.h"

struct topology_record;

/* What ends a piece. */
struct pieces {
    const struct henge_ring *ring;
    const struct henge_ring *next_ring;   /* or NULL */
    const struct topology_record *record; /* its fences, where the token may change; or NULL */
};

/* Returns the last hash of the piece that has this one. */
uint64_t pieces_last(struct pieces pieces, uint64_t hash);
/* Returns the first hash from this one on that the member may own in a ring, or else UINT64_MAX. */
uint64_t pieces_skip_others(struct pieces pieces, uint32_t slot, uint64_t from);

/* A shard stores the hashes whose low 32 bits lie in its lane. So every range of the ring is spread
 * over all shards, and a shard shares keys with only a few shards of another member. */
struct lane {
    uint32_t first, last;
};

#define LANE_ALL ((struct lane){0, UINT32_MAX})

static inline uint32_t lane_index(uint64_t hash, uint32_t shards) {
    return (uint32_t)((hash & UINT32_MAX) * shards >> 32);
}

static inline struct lane lane_of(uint32_t index, uint32_t shards) {
    return (struct lane){(uint32_t)((((uint64_t)index << 32) + shards - 1) / shards),
                         (uint32_t)(((((uint64_t)index + 1) << 32) - 1) / shards)};
}

static inline bool lane_has(struct lane lane, uint64_t hash) {
    return (uint32_t)hash >= lane.first && (uint32_t)hash <= lane.last;
}

/* The indexes of consecutive shards of a member. */
struct shard_span {
    uint32_t first, last;
};

/* Returns the shards that store a part of the lane, on a member with this many. */
static inline struct shard_span lane_span(struct lane lane, uint32_t shards) {
    return (struct shard_span){lane_index(lane.first, shards), lane_index(lane.last, shards)};
}

/* Returns the part of the lane that one of those shards stores. */
struct lane lane_part(struct lane lane, uint32_t index, uint32_t shards);

#endif
