/* core/node/rings/shared_ring.h - one ring of one node, which consecutive views share until it
 * changes.
 *
 * Any thread that holds a view may read `ring` and `installed_version`, which are immutable.
 * Everything else belongs to the gossip thread. */
#ifndef CORE_NODE_RINGS_SHARED_RING_H
#define CORE_NODE_RINGS_SHARED_RING_H

#include "core/node/rings/ring_cache.h"

struct installed_members;

struct shared_ring {
    struct henge_ring *ring; /* the per-node header: version and live status */
    struct ring_table *table;
    uint32_t references;
    uint64_t installed_version;          /* 0: the ring follows the membership */
    struct installed_members *installed; /* NULL if that is 0; reserves its members' slots */
    struct memory *memory;
    struct ring_cache *cache;
};

/* The rings built from the members that have one role. Both are NULL in an unused entry. */
struct role_rings {
    const char *role; /* owned by the node */
    struct shared_ring *current;
    struct shared_ring *next;
    uint64_t version; /* of the current ring; node-local */
};

/* Takes over the reference to the table, even on failure. Returns NULL if out of memory. */
struct shared_ring *shared_ring_create(struct memory *memory, struct ring_cache *cache,
                                       struct ring_table *table,
                                       const struct ring_parameters *parameters,
                                       struct installed_members *installed);
/* Makes a new ring the successor of `current`, and of no other ring. See ring/moves.h. */
void shared_ring_follow(struct shared_ring *next, const struct shared_ring *current);

static inline struct shared_ring *shared_ring_retain(struct shared_ring *ring) {
    ring->references++;
    return ring;
}
/* NULL is ignored. */
void shared_ring_release(struct shared_ring *ring);

/* Returns whether either ring has a member in this slot. Both may be NULL. */
static inline bool shared_rings_have_slot(const struct shared_ring *current,
                                          const struct shared_ring *next, uint32_t shown_slot) {
    return current != NULL && (henge_ring_name(current->ring, shown_slot) != NULL ||
                               henge_ring_name(next->ring, shown_slot) != NULL);
}

#endif
