/* entries.c - the hash table that finds the entries of the list.
 *
 * It is indexed by the top bits of an entry's ID, which depend only on its key. So a position in it
 * keeps its meaning when it grows. Most buckets are empty, because each step along a chain is a
 * cache miss. */
#include "services/replica/recovery/recovery.h"
#include <limits.h>

enum { BITS_MIN = 6, SPARE_BITS = 2 };

/* The buckets are followed by a bit for each, which is set if it has entries. Unlike the buckets,
 * the bits stay in the cache, and most searches are for a key that is not listed. */
static size_t table_bytes(uint32_t bits) {
    return (sizeof(struct entry *) << bits) + ((size_t)1 << bits) / CHAR_BIT;
}

static uint8_t *byte_of(const struct unsettled *list, size_t index) {
    return (uint8_t *)(list->buckets + ((size_t)1 << list->bits)) + index / CHAR_BIT;
}

/* Many of a shard's keys have the same high and low bits (Knuth's multiplicative hashing). */
uint64_t entry_id(const struct henge_shard *shard, const struct henge_record *key,
                  uint32_t serial) {
    const uint64_t spread = key_spread(shard, key->hash, key->key, key->key_bytes);
    return (spread * UINT64_C(0x9e3779b97f4a7c15) & ~(uint64_t)UINT32_MAX) | serial;
}

static size_t index_of(const struct unsettled *list, uint64_t id) {
    return (size_t)(id >> (64 - list->bits));
}

static struct entry *first_of(const struct unsettled *list, uint64_t id) {
    if (list->buckets == NULL) {
        return NULL;
    }
    const size_t index = index_of(list, id);
    return (*byte_of(list, index) >> index % CHAR_BIT & 1) != 0 ? list->buckets[index] : NULL;
}

void entries_insert(struct unsettled *list, struct entry *entry) {
    const size_t index = index_of(list, entry->id);
    entry->next_in_bucket = first_of(list, entry->id);
    list->buckets[index] = entry;
    *byte_of(list, index) |= (uint8_t)(1U << index % CHAR_BIT);
}

void entries_remove(struct unsettled *list, const struct entry *entry) {
    const size_t index = index_of(list, entry->id);
    struct entry **link = &list->buckets[index];
    while (*link != entry) {
        link = &(*link)->next_in_bucket;
    }
    *link = entry->next_in_bucket;
    if (list->buckets[index] == NULL) {
        *byte_of(list, index) &= (uint8_t) ~(1U << index % CHAR_BIT);
    }
}

/* Without memory, the chains get longer instead. */
static void grow(struct henge_shard *shard) {
    struct unsettled *list = &shard->unsettled;
    const uint32_t bits = list->buckets != NULL ? list->bits + 1 : BITS_MIN;
    struct entry **buckets = blocks_alloc(&shard->blocks, table_bytes(bits));
    if (buckets == NULL) {
        return;
    }
    blocks_release(&shard->blocks, list->buckets, table_bytes(list->bits));
    list->buckets = memset(buckets, 0, table_bytes(bits));
    list->bits = bits;
    for (size_t i = 0; i < LINES_COUNT; i++) {
        LIST_FOR_EACH(link, &list->lines[i]) {
            entries_insert(list, LIST_ITEM(link, struct entry, link));
        }
    }
}

bool entries_reserve(struct henge_shard *shard) {
    const struct unsettled *list = &shard->unsettled;
    if (list->buckets == NULL || list->count >> (list->bits - SPARE_BITS) != 0) {
        grow(shard);
    }
    return list->buckets != NULL;
}

void entries_free(struct henge_shard *shard) {
    blocks_release(&shard->blocks, shard->unsettled.buckets, table_bytes(shard->unsettled.bits));
}

struct entry *unsettled_find(const struct henge_shard *shard, const struct henge_record *key) {
    struct entry *entry = first_of(&shard->unsettled, entry_id(shard, key, 0));
    while (entry != NULL &&
           (entry->hash != key->hash || !record_has_key(key, entry->key, entry->key_bytes))) {
        entry = entry->next_in_bucket;
    }
    return entry;
}

void unsettled_prefetch_bucket(const struct henge_shard *shard, uint64_t id) {
    const struct unsettled *list = &shard->unsettled;
    if (list->buckets != NULL) {
        __builtin_prefetch(&list->buckets[index_of(list, id)]);
    }
}

void unsettled_prefetch_entry(const struct henge_shard *shard, uint64_t id) {
    blocks_prefetch(first_of(&shard->unsettled, id), sizeof(struct entry));
}

struct entry *unsettled_find_id(const struct henge_shard *shard, uint64_t id) {
    struct entry *entry = first_of(&shard->unsettled, id);
    while (entry != NULL && entry->id != id) {
        entry = entry->next_in_bucket;
    }
    return entry;
}

struct entry *unsettled_next_bucket(const struct henge_shard *shard, uint64_t *cursor) {
    const struct unsettled *list = &shard->unsettled;
    if (list->count == 0) {
        *cursor = 0;
        return NULL;
    }
    const uint64_t index = *cursor >> (64 - list->bits);
    *cursor = (index + 1) << (64 - list->bits);
    return list->buckets[index];
}
