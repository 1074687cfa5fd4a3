/* core/node/rings/ring_cache.c - see ring_cache.h. */
#include "core/node/rings/ring_cache.h"
#include "base/assert.h"
#include <string.h>

enum { SCRATCH_SPARE_PART = 2 }; /* so that a growing cluster seldom needs a new array */

struct ring_cache *ring_cache_create(struct memory *memory) {
    struct ring_cache *cache = memory_alloc_zeroed(memory, sizeof(*cache), HENGE_MEMORY_RING);
    if (cache == NULL) {
        return NULL;
    }
    cache->memory = memory;
    if (!names_init(&cache->slots, memory, SHARED_SLOTS_MAX, HENGE_MEMORY_RING)) {
        ring_cache_destroy(cache);
        return NULL;
    }
    return cache;
}

static void table_destroy(struct ring_cache *cache, struct ring_table *table) {
    if (table != NULL) {
        ring_destroy(cache->memory, table->ring);
        memory_release(cache->memory, table, sizeof(*table), HENGE_MEMORY_RING);
    }
}

static struct ring_table *unused_pop(struct ring_cache *cache) {
    struct ring_table *table = cache->unused;
    if (table != NULL) {
        cache->unused = table->next;
        cache->unused_count--;
    }
    return table;
}

static void oldest_unused_destroy(struct ring_cache *cache) {
    struct ring_table **link = &cache->unused;
    while ((*link)->next != NULL) {
        link = &(*link)->next;
    }
    table_destroy(cache, *link);
    *link = NULL;
    cache->unused_count--;
}

static void unused_destroy(struct ring_cache *cache) {
    while (cache->unused != NULL) {
        table_destroy(cache, unused_pop(cache));
    }
}

static void scratch_release(struct ring_cache *cache) {
    memory_release(cache->memory, cache->scratch, cache->scratch_capacity * sizeof(*cache->scratch),
                   HENGE_MEMORY_RING);
    cache->scratch = NULL;
    cache->scratch_capacity = 0;
}

void ring_cache_destroy(struct ring_cache *cache) {
    if (cache == NULL) {
        return;
    }
    ASSERT(cache->tables == NULL);
    struct memory *memory = cache->memory;
    unused_destroy(cache);
    names_deinit(&cache->slots);
    scratch_release(cache);
    memory_release(memory, cache, sizeof(*cache), HENGE_MEMORY_RING);
}

struct ring_member *ring_cache_scratch(struct ring_cache *cache, uint32_t count) {
    if (cache->scratch_capacity < count) {
        const uint32_t capacity = count + count / SCRATCH_SPARE_PART;
        scratch_release(cache);
        cache->scratch =
            memory_alloc(cache->memory, capacity * sizeof(*cache->scratch), HENGE_MEMORY_RING);
        cache->scratch_capacity = cache->scratch != NULL ? capacity : 0;
    }
    return cache->scratch;
}

struct ring_table *ring_cache_share(struct ring_cache *cache, uint64_t fingerprint,
                                    uint64_t slots_sum) {
    struct ring_table *table = cache->tables;
    while (table != NULL &&
           (henge_ring_fingerprint(table->ring) != fingerprint || table->slots_sum != slots_sum)) {
        table = table->next;
    }
    if (table != NULL) {
        table->references++;
        cache->is_busy = true;
    }
    return table;
}

static bool has_table(const struct ring_cache *cache, uint64_t members_fingerprint) {
    const struct ring_table *table = cache->tables;
    for (int i = 0; i < RING_CACHE_NEWEST && table != NULL; i++, table = table->next) {
        if (table->members_fingerprint == members_fingerprint) {
            return true;
        }
    }
    return false;
}

/* Counts a request. Returns true if many nodes have asked for these members. */
static bool vote(struct ring_cache *cache, uint64_t members_fingerprint) {
    const uint32_t enough = 1 + cache->nodes / RING_CACHE_NODES_PER_VOTE;
    if (cache->wanted_lead == 0) {
        cache->wanted_fingerprint = members_fingerprint;
    }
    if (cache->wanted_fingerprint != members_fingerprint) {
        cache->wanted_lead--;
        return false;
    }
    cache->wanted_lead += cache->wanted_lead < enough;
    return cache->wanted_lead >= enough;
}

bool ring_cache_allows(struct ring_cache *cache, uint64_t members_fingerprint, uint64_t now_ns) {
    cache->now_ns = now_ns;
    if (!cache->has_budget || has_table(cache, members_fingerprint)) {
        return true;
    }
    cache->is_rare = !vote(cache, members_fingerprint);
    const uint64_t from_ns =
        time_later(cache->paid_until_ns, cache->is_rare ? cache->rare_from_ns : 0);
    return from_ns <= now_ns + RING_CACHE_BURST_NS;
}

static void pay(struct ring_cache *cache, size_t members, uint64_t member_ns) {
    const uint64_t price_ns = members * member_ns;
    cache->paid_until_ns = time_later(cache->paid_until_ns, cache->now_ns) + price_ns;
    if (cache->is_rare) {
        const uint64_t rare_ns =
            cache->paid_until_ns + price_ns * (cache->nodes / RING_CACHE_NODES_PER_VOTE);
        cache->rare_from_ns = time_later(cache->rare_from_ns, rare_ns);
    }
}

static bool is_of_salt(const struct ring_table *table, const struct ring_request *request) {
    return memcmp(table->salt, request->parameters->salt, sizeof(table->salt)) == 0;
}

/* Updates and returns the most recently released table, if possible. */
static struct ring_table *unused_take(struct ring_cache *cache,
                                      const struct ring_request *request) {
    struct ring_table *table = unused_pop(cache);
    if (table != NULL &&
        (!is_of_salt(table, request) || ring_apply(cache->memory, table->ring, request->parameters,
                                                   request->members, request->count) != HENGE_OK)) {
        table_destroy(cache, table);
        return NULL;
    }
    return table;
}

/* Chooses the better base for a copy: the node's own last ring, or the newest of all. A node that
 * was partitioned has a ring that contains only itself. */
static const struct ring_table *nearest(const struct ring_cache *cache,
                                        const struct ring_request *request,
                                        const struct ring_table *like) {
    const struct ring_table *newest = cache->tables;
    if (newest == NULL || !is_of_salt(newest, request)) {
        return like;
    }
    return like == NULL || ring_difference(newest->ring, request->members, request->count) <
                               ring_difference(like->ring, request->members, request->count)
               ? newest
               : like;
}

static struct ring_table *make(struct ring_cache *cache, const struct ring_request *request,
                               const struct ring_table *like) {
    struct ring_table *table =
        memory_alloc_zeroed(cache->memory, sizeof(*table), HENGE_MEMORY_RING);
    if (table == NULL) {
        return NULL;
    }
    memcpy(table->salt, request->parameters->salt, sizeof(table->salt));
    like = nearest(cache, request, like);
    const enum henge_status status =
        like != NULL ? ring_copy_changed(cache->memory, like->ring, request->parameters,
                                         request->members, request->count, &table->ring)
                     : ring_build(cache->memory, request->parameters, request->members,
                                  request->count, &table->ring);
    if (status != HENGE_OK) {
        memory_release(cache->memory, table, sizeof(*table), HENGE_MEMORY_RING);
        return NULL;
    }
    return table;
}

struct ring_table *ring_cache_get(struct ring_cache *cache, const struct ring_request *request,
                                  const struct ring_table *like) {
    struct ring_table *table = ring_cache_share(cache, request->fingerprint, request->slots_sum);
    if (table != NULL) {
        return table;
    }
    cache->is_busy = true;
    table = unused_take(cache, request);
    pay(cache, request->count, table != NULL ? RING_CACHE_CHANGE_NS : RING_CACHE_MAKE_NS);
    table = table != NULL ? table : make(cache, request, like);
    if (table != NULL) {
        table->slots_sum = request->slots_sum;
        table->references = 1;
        table->next = cache->tables;
        cache->tables = table;
    }
    return table;
}

void ring_cache_release(struct ring_cache *cache, struct ring_table *table) {
    ASSERT(table->references > 0);
    if (--table->references > 0) {
        return;
    }
    struct ring_table **link = &cache->tables;
    while (*link != table) {
        link = &(*link)->next;
    }
    *link = table->next;
    cache->is_busy = true;
    table->next = cache->unused;
    cache->unused = table;
    if (++cache->unused_count > RING_CACHE_UNUSED_MAX) {
        oldest_unused_destroy(cache);
    }
}

uint64_t ring_cache_evict(struct ring_cache *cache, uint64_t now_ns) {
    if (cache->is_busy) {
        cache->is_busy = false;
        cache->unused_until_ns = now_ns + RING_CACHE_UNUSED_KEPT_NS;
    } else if (now_ns >= cache->unused_until_ns) {
        unused_destroy(cache);
        scratch_release(cache);
    }
    return cache->unused != NULL || cache->scratch != NULL ? cache->unused_until_ns : TIME_NEVER;
}
