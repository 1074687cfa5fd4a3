/* unsettled.c - see unsettled.h.
 *
 * The table is indexed by the top bits of an entry's ID, which depend only on its key. So a
 * position in it keeps its meaning when it grows. Most buckets are empty, because each step along a
 * chain is a cache miss. */
#include "replication/lib/replica/rules/unsettled.h"
#include "base/assert.h"
#include "base/hash.h"
#include "replication/lib/mutant.h"
#include "replication/lib/replica/memory/lists.h"
#include <limits.h>

enum { MEMORY_DIVISOR = 16, BITS_MIN = 6, SPARE_BITS = 2 };
/* After this many attempts in an epoch, an entry is parked between attempts. */
enum { PROMPT_ATTEMPTS = 3 }; /* must fit in entry.attempts */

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
uint64_t entry_id(const struct unsettled *list, const struct henge_record *key, uint32_t serial) {
    const uint64_t spread = list->has_groups ? hash64(key->key, key->key_bytes) : key->hash;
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

static void table_insert(struct unsettled *list, struct entry *entry) {
    const size_t index = index_of(list, entry->id);
    entry->next_in_bucket = first_of(list, entry->id);
    list->buckets[index] = entry;
    *byte_of(list, index) |= (uint8_t)(1U << index % CHAR_BIT);
}

static void table_remove(struct unsettled *list, const struct entry *entry) {
    const size_t index = index_of(list, entry->id);
    struct entry **link = &list->buckets[index];
    while (*link != entry) {
        ASSERT(*link != NULL);
        link = &(*link)->next_in_bucket;
    }
    *link = entry->next_in_bucket;
    if (list->buckets[index] == NULL) {
        *byte_of(list, index) &= (uint8_t) ~(1U << index % CHAR_BIT);
    }
}

/* Without memory, the chains get longer instead. */
static void grow(struct unsettled *list) {
    const uint32_t bits = list->buckets != NULL ? list->bits + 1 : BITS_MIN;
    struct entry **buckets = blocks_alloc(list->blocks, table_bytes(bits));
    if (buckets == NULL) {
        return;
    }
    blocks_release(list->blocks, list->buckets, table_bytes(list->bits));
    list->buckets = memset(buckets, 0, table_bytes(bits));
    list->bits = bits;
    for (size_t i = 0; i < LINES_COUNT; i++) {
        LIST_FOR_EACH(link, &list->lines[i]) {
            table_insert(list, LIST_ITEM(link, struct entry, link));
        }
    }
}

static bool table_reserve(struct unsettled *list) {
    if (list->buckets == NULL || list->count >> (list->bits - SPARE_BITS) != 0) {
        grow(list);
    }
    return list->buckets != NULL;
}

/* --- Finding entries --- */

HOT_PATH struct entry *unsettled_find(const struct unsettled *list,
                                      const struct henge_record *key) {
    struct entry *entry = first_of(list, entry_id(list, key, 0));
    while (entry != NULL &&
           (entry->hash != key->hash || !record_has_key(key, entry->key, entry->key_bytes))) {
        entry = entry->next_in_bucket;
    }
    return entry;
}

void unsettled_prefetch_bucket(const struct unsettled *list, uint64_t id) {
    if (list->buckets != NULL) {
        __builtin_prefetch(&list->buckets[index_of(list, id)]);
    }
}

void unsettled_prefetch_entry(const struct unsettled *list, uint64_t id) {
    blocks_prefetch(first_of(list, id), sizeof(struct entry));
}

struct entry *unsettled_find_id(const struct unsettled *list, uint64_t id) {
    struct entry *entry = first_of(list, id);
    while (entry != NULL && entry->id != id) {
        entry = entry->next_in_bucket;
    }
    return entry;
}

struct entry *unsettled_next_bucket(const struct unsettled *list, uint64_t *cursor) {
    if (list->count == 0) {
        *cursor = 0;
        return NULL;
    }
    const uint64_t index = *cursor >> (64 - list->bits);
    *cursor = (index + 1) << (64 - list->bits);
    return list->buckets[index];
}

struct henge_record_version unsettled_oldest(const struct unsettled *list) {
    struct henge_record_version oldest = VERSION_INFINITE;
    for (size_t i = 0; i < LINES_COUNT; i++) {
        LIST_FOR_EACH(link, &list->lines[i]) {
            oldest = version_older(oldest, LIST_ITEM(link, struct entry, link)->oldest);
        }
    }
    return oldest;
}

/* --- Adding and removing --- */

static void move(struct unsettled *list, struct entry *entry, enum line line, uint64_t due_ns) {
    list_remove(&entry->link);
    list_insert_last(&list->lines[line], &entry->link);
    entry->due_ns = due_ns;
}

static void enqueue(struct unsettled *list, struct entry *entry, enum line line, uint64_t now_ns) {
    ASSERT(line != LINE_PARKED);
    move(list, entry, line, line == LINE_WAITING ? now_ns + SETTLE_WAIT_NS : 0);
}

static size_t entry_bytes(size_t key_bytes) {
    return blocks_rounded(sizeof(struct entry) + key_bytes);
}

static enum line first_line(const struct unsettled *list) {
    enum line line = LINE_PARKED;
    while (line < LINE_DUE && list_is_empty(&list->lines[line])) {
        line++;
    }
    return line;
}

/* One entry is allowed whatever its size. */
struct entry *unsettled_victim(const struct unsettled *list, size_t key_bytes) {
    if (list->count == 0 || list->bytes + entry_bytes(key_bytes) <= list->bytes_max) {
        return NULL;
    }
    return LIST_ITEM(list->lines[first_line(list)].next, struct entry, link);
}

/* An entry that was waiting keeps its due time. */
bool unsettled_spare(struct unsettled *list, struct entry *victim) {
    const enum line line = first_line(list);
    ASSERT(list->lines[line].next == &victim->link);
    if (line == LINE_DUE) {
        return false;
    }
    move(list, victim, LINE_DUE, line == LINE_PARKED ? 0 : victim->due_ns);
    return true;
}

struct entry *unsettled_add(struct unsettled *list, const struct henge_record *record,
                            enum line line, uint64_t now_ns) {
    struct entry *entry =
        table_reserve(list) ? blocks_alloc(list->blocks, sizeof(*entry) + record->key_bytes) : NULL;
    if (entry == NULL) {
        return NULL;
    }
    *entry = (struct entry){.hash = record->hash,
                            .oldest = record->version,
                            .newest = record->version,
                            .id = entry_id(list, record, ++list->last_id),
                            .key_bytes = (uint32_t)record->key_bytes};
    if (record->key_bytes > 0) {
        memcpy(entry->key, record->key, record->key_bytes);
    }
    list_init(&entry->link);
    enqueue(list, entry, line, now_ns);
    table_insert(list, entry);
    list->count++;
    list->bytes += entry_bytes(record->key_bytes);
    return entry;
}

void unsettled_extend(struct unsettled *list, struct entry *entry,
                      struct henge_record_version version, enum line line, uint64_t now_ns) {
    if (henge_record_version_is_newer(version, entry->newest)) {
        entry->newest = version;
        if (entry->due_ns == TIME_NEVER) {
            enqueue(list, entry, line, now_ns);
        }
    }
    entry->oldest = MUTANT(FLOOR_OF_NEWEST) ? entry->newest : version_older(entry->oldest, version);
}

bool unsettled_settle(struct unsettled *list, struct entry *entry,
                      struct henge_record_version version, uint64_t now_ns) {
    if (!henge_record_version_is_newer(entry->newest, version) || MUTANT(SETTLED_IGNORES_VERSION)) {
        return true;
    }
    if (!henge_record_version_is_newer(entry->oldest, version)) {
        entry->oldest = (struct henge_record_version){version.high + (version.low == UINT64_MAX),
                                                      version.low + 1};
        entry->attempts = 0;
        unsettled_postpone(list, entry, now_ns); /* a hot key that keeps up needs no review */
    }
    return false;
}

void unsettled_remove(struct unsettled *list, struct entry *entry) {
    table_remove(list, entry);
    list_remove(&entry->link);
    list->count--;
    list->bytes -= entry_bytes(entry->key_bytes);
    blocks_release(list->blocks, entry, sizeof(*entry) + entry->key_bytes);
}

/* --- This shard's writes as a primary --- */

void unsettled_note_doubt(struct unsettled *list, struct henge_record_version newest) {
    if (!MUTANT(EVICTION_LEAVES_NO_DOUBT)) {
        list->doubt = version_newer(list->doubt, newest);
    }
}

bool unsettled_is_committed(const struct unsettled *list, const struct entry *entry,
                            struct henge_record_version version) {
    return henge_record_version_is_newer(version, list->doubt) &&
           (entry == NULL || entry->uncommitted == 0 || version.low < entry->uncommitted ||
            MUTANT(FAILED_WRITE_TRUSTED));
}

/* Rule 3: a failed write of this shard may still be in flight, so agreement would prove nothing. */
bool unsettled_may_check(const struct unsettled *list, const struct entry *entry,
                         struct henge_record_version version, uint64_t token) {
    const struct henge_record_version doubt = list->doubt;
    const bool has_doubt =
        version_epoch(doubt) >= token && !henge_record_version_is_newer(version, doubt);
    return (entry->uncommitted == 0 || MUTANT(CHECK_IGNORES_FAILURE)) &&
           (!has_doubt || MUTANT(CHECK_IGNORES_DOUBT));
}

/* --- Reviews --- */

/* A missed write goes before the backlog of a rescan. */
struct entry *unsettled_next_due(const struct unsettled *list, uint64_t now_ns,
                                 uint64_t *due_ns_out) {
    const struct list_link *waiting = &list->lines[LINE_WAITING];
    const struct list_link *due = &list->lines[LINE_DUE];
    struct entry *entry =
        list_is_empty(waiting) ? NULL : LIST_ITEM(waiting->next, struct entry, link);
    *due_ns_out = entry != NULL ? entry->due_ns : TIME_NEVER;
    if (*due_ns_out > now_ns && !list_is_empty(due)) {
        *due_ns_out = 0;
        return LIST_ITEM(due->next, struct entry, link);
    }
    return entry;
}

void unsettled_postpone(struct unsettled *list, struct entry *entry, uint64_t now_ns) {
    enqueue(list, entry, LINE_WAITING, now_ns);
}

void unsettled_note_review(struct unsettled *list, struct entry *entry, uint64_t epoch,
                           uint64_t now_ns) {
    unsettled_postpone(list, entry, now_ns);
    if (entry->epoch != (uint8_t)epoch) {
        entry->attempts = 0;
    }
    entry->epoch = (uint8_t)epoch;
}

bool unsettled_note_attempt(struct unsettled *list, struct entry *entry) {
    if (entry->attempts < PROMPT_ATTEMPTS) {
        entry->attempts++;
    }
    if (entry->attempts < PROMPT_ATTEMPTS) {
        return false;
    }
    move(list, entry, LINE_PARKED, TIME_NEVER);
    return true;
}

void unsettled_park(struct unsettled *list, struct entry *entry) {
    entry->is_sent = false; /* an owner that returns has caught up */
    move(list, entry, LINE_PARKED, TIME_NEVER);
}

void unsettled_unpark(struct unsettled *list) {
    struct list_link *parked = &list->lines[LINE_PARKED];
    struct list_link *due = &list->lines[LINE_DUE];
    if (!list_is_empty(parked)) {
        parked->next->previous = due->previous;
        due->previous->next = parked->next;
        parked->previous->next = due;
        due->previous = parked->previous;
        list_init(parked);
    }
}

/* --- The whole list --- */

void unsettled_init(struct unsettled *list, struct blocks *blocks, bool has_groups) {
    *list = (struct unsettled){.blocks = blocks,
                               .has_groups = has_groups,
                               .bytes_max = blocks->bytes_max / MEMORY_DIVISOR};
    for (size_t i = 0; i < LINES_COUNT; i++) {
        list_init(&list->lines[i]);
    }
}

void unsettled_free(struct unsettled *list) {
    while (list->count > 0) {
        unsettled_remove(list, LIST_ITEM(list->lines[first_line(list)].next, struct entry, link));
    }
    ASSERT(list->bytes == 0);
    blocks_release(list->blocks, list->buckets, table_bytes(list->bits));
}

void unsettled_verify(const struct unsettled *list) {
    uint64_t count = 0, bytes = 0;
    for (size_t i = 0; i < LINES_COUNT; i++) {
        LIST_FOR_EACH(link, &list->lines[i]) {
            const struct entry *entry = LIST_ITEM(link, struct entry, link);
            ASSERT(unsettled_find_id(list, entry->id) == entry);
            ASSERT(!henge_record_version_is_newer(entry->oldest, entry->newest));
            ASSERT(i == LINE_DUE || (i == LINE_PARKED) == (entry->due_ns == TIME_NEVER));
            count++;
            bytes += entry_bytes(entry->key_bytes);
        }
    }
    ASSERT(count == list->count && bytes == list->bytes);
}
