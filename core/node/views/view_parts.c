/* core/node/views/view_parts.c - see view_parts.h. The parts are in a chained hash table, which
 * doubles when it has as many parts as chains, and is freed with the last one. */
#include "core/node/views/view_parts.h"
#include "base/hash.h"
#include "core/node/views/view.h"
#include <string.h>

enum { CHAINS_MIN = 4 };

struct view_part {
    struct view_part *next;
    uint64_t hash;
    uint32_t references, count;
    struct view_member members[];
};

static_assert(sizeof(struct view_member) == sizeof(struct record *) + 8,
              "members are hashed and compared as bytes, so they must have no padding");

static size_t part_bytes(uint32_t count) {
    return sizeof(struct view_part) + count * sizeof(struct view_member);
}

static struct view_part *part_of(const struct view_member *members) {
    return (struct view_part *)((uintptr_t)members - offsetof(struct view_part, members));
}

static struct view_part **chain_of(const struct view_part_table *table, uint64_t hash) {
    return &table->chains[hash & (table->chains_count - 1)];
}

static void insert(struct view_part_table *table, struct view_part *part) {
    struct view_part **chain = chain_of(table, part->hash);
    part->next = *chain;
    *chain = part;
    table->count++;
}

static void table_free(struct ring_cache *cache) {
    struct view_part_table *table = &cache->view_parts;
    memory_release(cache->memory, (void *)table->chains,
                   table->chains_count * sizeof(struct view_part *), HENGE_MEMORY_MEMBER);
    *table = (struct view_part_table){0};
}

/* Makes space for one more part. Returns false if out of memory. */
static bool reserve(struct ring_cache *cache) {
    const struct view_part_table *table = &cache->view_parts;
    if (table->count < table->chains_count) {
        return true;
    }
    const uint32_t chains_count = table->count == 0 ? CHAINS_MIN : 2 * table->chains_count;
    struct view_part_table larger = {.chains = memory_alloc_array(cache->memory, chains_count,
                                                                  sizeof(struct view_part *),
                                                                  HENGE_MEMORY_MEMBER),
                                     .chains_count = chains_count};
    if (larger.chains == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < table->chains_count; i++) {
        for (struct view_part *part = table->chains[i], *next; part != NULL; part = next) {
            next = part->next;
            insert(&larger, part);
        }
    }
    table_free(cache);
    cache->view_parts = larger;
    return true;
}

const struct view_member *view_part_get(struct ring_cache *cache, const struct view_member *members,
                                        uint32_t count) {
    struct view_part_table *table = &cache->view_parts;
    const size_t bytes = count * sizeof(*members);
    const uint64_t hash = hash64(members, bytes);
    struct view_part *part = table->count > 0 ? *chain_of(table, hash) : NULL;
    for (; part != NULL; part = part->next) {
        if (part->hash == hash && part->count == count &&
            memcmp(part->members, members, bytes) == 0) {
            return view_part_retain(part->members);
        }
    }
    part = memory_alloc(cache->memory, part_bytes(count), HENGE_MEMORY_MEMBER);
    if (part == NULL || !reserve(cache)) {
        memory_release(cache->memory, part, part_bytes(count), HENGE_MEMORY_MEMBER);
        return NULL;
    }
    *part = (struct view_part){.hash = hash, .references = 1, .count = count};
    memcpy(part->members, members, bytes);
    for (uint32_t i = 0; i < count; i++) {
        record_retain(members[i].record);
    }
    insert(table, part);
    return part->members;
}

const struct view_member *view_part_retain(const struct view_member *members) {
    part_of(members)->references++;
    return members;
}

void view_part_release(struct ring_cache *cache, struct record_pool *pool,
                       const struct view_member *members) {
    struct view_part *part = members != NULL ? part_of(members) : NULL;
    if (part == NULL || --part->references > 0) {
        return;
    }
    struct view_part **link = chain_of(&cache->view_parts, part->hash);
    while (*link != part) {
        link = &(*link)->next;
    }
    *link = part->next;
    for (uint32_t i = 0; i < part->count; i++) {
        record_release(pool, members[i].record);
    }
    memory_release(cache->memory, part, part_bytes(part->count), HENGE_MEMORY_MEMBER);
    if (--cache->view_parts.count == 0) {
        table_free(cache);
    }
}
