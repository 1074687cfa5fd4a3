/* core/node/rings/shared_ring.c - see shared_ring.h. */
#include "core/node/rings/shared_ring.h"
#include "base/assert.h"
#include "core/node/rings/installed_members.h"
#include "ring/moves.h"

struct shared_ring *shared_ring_create(struct memory *memory, struct ring_cache *cache,
                                       struct ring_table *table,
                                       const struct ring_parameters *parameters,
                                       struct installed_members *installed) {
    struct shared_ring *shared = memory_alloc(memory, sizeof(*shared), HENGE_MEMORY_RING);
    struct henge_ring *header = ring_share(memory, table->ring, parameters);
    if (shared != NULL && header != NULL) {
        *shared =
            (struct shared_ring){.ring = header,
                                 .table = table,
                                 .references = 1,
                                 .installed_version = installed != NULL ? installed->version : 0,
                                 .installed = installed_members_retain(installed),
                                 .memory = memory,
                                 .cache = cache};
        return shared;
    }
    ring_destroy(memory, header);
    memory_release(memory, shared, sizeof(*shared), HENGE_MEMORY_RING);
    ring_cache_release(cache, table);
    return NULL;
}

void shared_ring_follow(struct shared_ring *next, const struct shared_ring *current) {
    ring_moves_attach(next->cache->memory, &next->table->moves, current->ring, next->ring);
}

void shared_ring_release(struct shared_ring *ring) {
    if (ring == NULL) {
        return;
    }
    ASSERT(ring->references > 0);
    if (--ring->references == 0) {
        ring_moves_detach(ring->cache->memory, &ring->table->moves, ring->ring);
        ring_destroy(ring->memory, ring->ring);
        ring_cache_release(ring->cache, ring->table);
        installed_members_release(ring->cache, ring->installed);
        memory_release(ring->memory, ring, sizeof(*ring), HENGE_MEMORY_RING);
    }
}
