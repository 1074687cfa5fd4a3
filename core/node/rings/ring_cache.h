/* core/node/rings/ring_cache.h - the ring tables that the nodes of one gossip thread share. Gossip
 * thread only.
 *
 * Nodes that agree on the members hold the same table, so a thousand nodes in one process build and
 * store a single ring. The per-node state, its version and live status, is in a separate header
 * (struct shared_ring). Tables are looked up by fingerprint and by the members' shown slots
 * (slot_map.h).
 *
 * While a thousand nodes discover each other, hardly two of them have the same members at any
 * moment, and building a ring for each step would dominate the thread's work. A ring that does not
 * exist yet therefore waits for a process-wide budget, and meanwhile accumulates more changes. A
 * single node with ten thousand members never hits the budget. */
#ifndef CORE_NODE_RINGS_RING_CACHE_H
#define CORE_NODE_RINGS_RING_CACHE_H

#include "base/clock.h"
#include "base/names.h"
#include "ring/ring.h"

enum { SHARED_SLOTS_MAX = 65534 }; /* distinct names in all views of a thread */

struct ring_table {
    struct henge_ring *ring;
    uint8_t salt[16];
    uint64_t slots_sum;           /* of the slot of each member, which is not in the fingerprint */
    uint64_t members_fingerprint; /* of the last node to take it */
    struct shared_nearby_table *nearby_tables; /* held by the views of this ring */
    struct ring_moves *moves;                  /* held by the nodes whose next ring this is */
    uint32_t references;
    struct ring_table *next;
};

/* The budget is a twentieth of a CPU, so each member is charged 20 times its actual cost: either
 * for updating an unused table, or for building a new one, whose memory the kernel must clear
 * first. The burst is limited because a build delays the packets and probes of all nodes of the
 * thread. */
#define RING_CACHE_CHANGE_NS (6 * NS_PER_US)
#define RING_CACHE_MAKE_NS (80 * NS_PER_US)
#define RING_CACHE_BURST_NS (50 * NS_PER_MS)
static_assert(10000 * RING_CACHE_CHANGE_NS < 250 * NS_PER_MS,
              "one node of ten thousand members has a ring each publish.window_ms");

/* Updating an unused table costs a hundredth as much as a copy into fresh memory, which is mostly
 * kernel time. Unused tables are freed when no ring has changed for a while. */
enum { RING_CACHE_UNUSED_MAX = 32, RING_CACHE_NEWEST = 16 };
/* The more nodes there are, the less worthwhile it is to build a ring that few of them want. For
 * each multiple of this many nodes, a ring needs one more vote, or else its wait grows by its cost
 * again. */
enum { RING_CACHE_NODES_PER_VOTE = 100 };
#define RING_CACHE_UNUSED_KEPT_NS (5 * NS_PER_S)

/* See core/node/views/view_parts.h. */
struct view_part_table {
    struct view_part **chains;
    uint32_t chains_count; /* a power of two, or 0 */
    uint32_t count;
};

struct ring_cache {
    struct memory *memory;
    struct names slots;
    struct endpoint_table *endpoints; /* held by a view, newest first */
    struct view_part_table view_parts;
    struct view_topology *topologies; /* held by a node or a view, newest first */
    struct ring_table *tables;        /* held by a node */
    struct ring_table *unused;        /* free list, most recently released first */
    uint32_t unused_count;
    bool is_busy; /* a table was taken or released since the last ring_cache_evict */
    uint64_t unused_until_ns;
    struct ring_member *scratch;
    uint32_t scratch_capacity;
    uint64_t shown_members; /* in the current views of all nodes */
    bool has_budget;        /* its nodes share a process and a clock */
    uint64_t now_ns;        /* of the last request */
    uint64_t paid_until_ns; /* when the builds so far are paid off */
    uint64_t rare_from_ns;  /* the same for the rings that few nodes want */
    bool is_rare;           /* the last request was for such a ring */
    /* The member set that most waiting nodes have, by majority vote (Boyer and Moore). */
    uint64_t wanted_fingerprint;
    uint32_t wanted_lead;
    uint32_t nodes; /* that have a view */
};

/* The inputs for building a table. */
struct ring_request {
    const struct ring_parameters *parameters;
    const struct ring_member *members;
    size_t count;
    uint64_t fingerprint;
    uint64_t slots_sum;
};

/* Returns NULL if out of memory. */
struct ring_cache *ring_cache_create(struct memory *memory);
/* All nodes must have been destroyed. NULL is ignored. */
void ring_cache_destroy(struct ring_cache *cache);

/* A node's current view had `before` members, and now has `after`. 0 means that it has no view. */
static inline void ring_cache_view_replaced(struct ring_cache *cache, uint32_t before,
                                            uint32_t after) {
    cache->shown_members = cache->shown_members + after - before;
    cache->nodes = cache->nodes + (after > 0) - (before > 0);
}

/* Returns whether a node may have a ring of these members now: if there is budget, or if a node
 * with the same members has taken one of the newest tables. Each waiting node asks several times a
 * second, so the cost does not depend on the number of members. */
bool ring_cache_allows(struct ring_cache *cache, uint64_t members_fingerprint, uint64_t now_ns);

/* Returns an array for `count` members, valid until the next call or ring_cache_evict, or NULL if
 * out of memory. */
struct ring_member *ring_cache_scratch(struct ring_cache *cache, uint32_t count);

/* Returns a new reference to the table with these sums, or NULL if there is none. */
struct ring_table *ring_cache_share(struct ring_cache *cache, uint64_t fingerprint,
                                    uint64_t slots_sum);
/* Returns a new reference to the table for these members, or NULL if out of memory. In order of
 * preference, it shares an existing table, updates an unused one, modifies a copy of `like` (same
 * salt, may be NULL) or of the newest, or builds a new one. */
struct ring_table *ring_cache_get(struct ring_cache *cache, const struct ring_request *request,
                                  const struct ring_table *like);
/* Releasing the last reference makes a table unused: no ring points to it, so it has no readers. */
void ring_cache_release(struct ring_cache *cache, struct ring_table *table);

/* Frees the unused tables and the scratch array after RING_CACHE_UNUSED_KEPT_NS. Returns when to
 * call it again. */
uint64_t ring_cache_evict(struct ring_cache *cache, uint64_t now_ns);

#endif
