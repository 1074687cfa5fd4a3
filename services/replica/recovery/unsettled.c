/* unsettled.c - the list: a bounded hash table of the keys that may be unsettled.
 *
 * The table is indexed by the top bits of a scrambled hash, so a position in it keeps its meaning
 * when it grows. */
#include "services/replica/recovery/recovery.h"
#include <limits.h>

enum { MEMORY_DIVISOR = 16, BITS_MIN = 6 };
/* Most buckets are empty, because each step along a chain is a cache miss. */
enum { SPARE_BITS = 2 };

void unsettled_init(struct henge_shard *shard) {
    struct unsettled *list = &shard->unsettled;
    list->bytes_max = shard->blocks.bytes_max / MEMORY_DIVISOR;
    for (size_t i = 0; i < LINES_COUNT; i++) {
        list_init(&list->lines[i]);
    }
}

/* --- The table --- */

/* The buckets are followed by a bit for each, which is set if it has entries. Unlike the buckets,
 * the bits stay in the cache, and most searches are for a key that is not listed. */
static size_t table_bytes(uint32_t bits) {
    return (sizeof(struct entry *) << bits) + ((size_t)1 << bits) / CHAR_BIT;
}

static uint8_t *byte_of(const struct unsettled *list, size_t index) {
    return (uint8_t *)(list->buckets + ((size_t)1 << list->bits)) + index / CHAR_BIT;
}

/* Many of a shard's keys have the same high and low bits (Knuth's multiplicative hashing). */
static size_t index_of(const struct unsettled *list, uint64_t hash) {
    return (size_t)(hash * UINT64_C(0x9e3779b97f4a7c15) >> (64 - list->bits));
}

static struct entry *first_of(const struct unsettled *list, uint64_t hash) {
    if (list->buckets == NULL) {
        return NULL;
    }
    const size_t index = index_of(list, hash);
    return (*byte_of(list, index) >> index % CHAR_BIT & 1) != 0 ? list->buckets[index] : NULL;
}

static void chain(struct unsettled *list, struct entry *entry) {
    const size_t index = index_of(list, entry->hash);
    entry->next_in_bucket = first_of(list, entry->hash);
    list->buckets[index] = entry;
    *byte_of(list, index) |= (uint8_t)(1U << index % CHAR_BIT);
}

static void unchain(struct unsettled *list, const struct entry *entry) {
    const size_t index = index_of(list, entry->hash);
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
            chain(list, LIST_ITEM(link, struct entry, link));
        }
    }
}

struct entry *unsettled_find(const struct henge_shard *shard, const struct henge_record *key) {
    struct entry *entry = first_of(&shard->unsettled, key->hash);
    while (entry != NULL &&
           (entry->hash != key->hash || !record_has_key(key, entry->key, entry->key_bytes))) {
        entry = entry->next_in_bucket;
    }
    return entry;
}

void unsettled_prefetch_bucket(const struct henge_shard *shard, uint64_t hash) {
    const struct unsettled *list = &shard->unsettled;
    if (list->buckets != NULL) {
        __builtin_prefetch(&list->buckets[index_of(list, hash)]);
    }
}

void unsettled_prefetch_entry(const struct henge_shard *shard, uint64_t hash) {
    blocks_prefetch(first_of(&shard->unsettled, hash), sizeof(struct entry));
}

struct entry *unsettled_find_id(const struct henge_shard *shard, uint64_t hash, uint64_t id) {
    struct entry *entry = first_of(&shard->unsettled, hash);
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

struct henge_record_version unsettled_oldest(const struct henge_shard *shard) {
    struct henge_record_version oldest = VERSION_INFINITE;
    for (size_t i = 0; i < LINES_COUNT; i++) {
        LIST_FOR_EACH(link, &shard->unsettled.lines[i]) {
            oldest = version_older(oldest, LIST_ITEM(link, struct entry, link)->oldest);
        }
    }
    return oldest;
}

/* --- Entries --- */

void unsettled_move(struct henge_shard *shard, struct entry *entry, enum line line) {
    list_remove(&entry->link);
    list_insert_last(&shard->unsettled.lines[line], &entry->link);
    entry->due_ns = line == LINE_WAITING ? shard->now_ns + SETTLE_WAIT_NS
                    : line == LINE_DUE   ? 0
                                         : TIME_NEVER;
}

void unsettled_unpark(struct henge_shard *shard) {
    struct list_link *parked = &shard->unsettled.lines[LINE_PARKED];
    struct list_link *due = &shard->unsettled.lines[LINE_DUE];
    if (!list_is_empty(parked)) {
        parked->next->previous = due->previous;
        due->previous->next = parked->next;
        parked->previous->next = due;
        due->previous = parked->previous;
        list_init(parked);
    }
}

static void drop(struct henge_shard *shard, struct entry *entry) {
    struct unsettled *list = &shard->unsettled;
    unchain(list, entry);
    list_remove(&entry->link);
    list->count--;
    list->bytes -= blocks_rounded(sizeof(*entry) + entry->key_bytes);
    blocks_release(&shard->blocks, entry, sizeof(*entry) + entry->key_bytes);
}

static void note_eviction(struct henge_shard *shard, const struct entry *entry) {
    if (trust_depends_on(shard, entry) || MUTANT(ANY_EVICTION_RESETS)) {
        trust_forget(shard, entry->newest);
    }
    if (!MUTANT(EVICTION_LEAVES_NO_GAP)) {
        gap_extend(shard, entry->oldest, entry->newest);
    }
}

/* An entry on which the readiness depends moves to the last line instead, keeping its due time. */
static void evict_or_spare(struct henge_shard *shard) {
    struct list_link *lines = shard->unsettled.lines;
    size_t line = 0;
    while (line < LINE_DUE && list_is_empty(&lines[line])) {
        line++;
    }
    struct entry *entry = LIST_ITEM(lines[line].next, struct entry, link);
    if (line != LINE_DUE && trust_depends_on(shard, entry)) {
        list_remove(&entry->link);
        list_insert_last(&lines[LINE_DUE], &entry->link);
        entry->due_ns = line == LINE_PARKED ? 0 : entry->due_ns;
    } else {
        note_eviction(shard, entry);
        drop(shard, entry);
    }
}

/* One entry is allowed whatever its size. */
static struct entry *create(struct henge_shard *shard, const struct henge_record *record) {
    struct unsettled *list = &shard->unsettled;
    const size_t size = sizeof(struct entry) + record->key_bytes;
    const size_t bytes = blocks_rounded(size);
    const struct entry fields = {.hash = record->hash,
                                 .oldest = record->version,
                                 .newest = record->version,
                                 .id = ++list->last_id,
                                 .key_bytes = (uint32_t)record->key_bytes};
    while (list->count > 0 && list->bytes + bytes > list->bytes_max) {
        evict_or_spare(shard);
    }
    if (list->buckets == NULL || list->count >> (list->bits - SPARE_BITS) != 0) {
        grow(shard);
    }
    struct entry *entry = list->buckets != NULL ? blocks_alloc(&shard->blocks, size) : NULL;
    if (entry == NULL) {
        struct entry lost = fields;
        lost.uncommitted = 1; /* it may be about to be sent */
        note_eviction(shard, &lost);
        return NULL;
    }
    *entry = fields;
    if (record->key_bytes > 0) {
        memcpy(entry->key, record->key, record->key_bytes);
    }
    list_init(&entry->link);
    chain(list, entry);
    list->count++;
    list->bytes += bytes;
    return entry;
}

struct entry *unsettled_add(struct henge_shard *shard, const struct henge_record *record,
                            enum line line) {
    struct entry *entry = unsettled_find(shard, record);
    if (entry == NULL) {
        if ((entry = create(shard, record)) != NULL) {
            unsettled_move(shard, entry, line);
        }
        return entry;
    }
    if (henge_record_version_is_newer(record->version, entry->newest)) {
        entry->newest = record->version;
        if (entry->due_ns == TIME_NEVER) {
            unsettled_move(shard, entry, line);
        }
    }
    entry->oldest =
        MUTANT(FLOOR_OF_NEWEST) ? entry->newest : version_older(entry->oldest, record->version);
    return entry;
}

void unsettled_settle(struct henge_shard *shard, struct entry *entry,
                      struct henge_record_version version) {
    if (!henge_record_version_is_newer(entry->newest, version) || MUTANT(SETTLED_IGNORES_VERSION)) {
        drop(shard, entry);
    } else if (!henge_record_version_is_newer(entry->oldest, version)) {
        entry->oldest = (struct henge_record_version){version.high + (version.low == UINT64_MAX),
                                                      version.low + 1};
        entry->attempts = 0;
        unsettled_move(shard, entry, LINE_WAITING); /* a hot key that keeps up needs no review */
    }
}

void unsettled_free(struct henge_shard *shard) {
    struct unsettled *list = &shard->unsettled;
    for (size_t i = 0; i < LINES_COUNT; i++) {
        LIST_FOR_EACH(link, &list->lines[i]) {
            drop(shard, LIST_ITEM(link, struct entry, link));
        }
    }
    blocks_release(&shard->blocks, list->buckets, table_bytes(list->bits));
}
