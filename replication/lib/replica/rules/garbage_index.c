/* garbage_index.c - see garbage_index.h.
 *
 * The listed keys are in a hash table, and in a binary heap by due time. A slot of the heap never
 * changes. A key that has become due later is pushed again when its slot reaches the top, and one
 * that has become due earlier gets a new entry. */
#include "replication/lib/replica/rules/garbage_index.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/min_max.h"

enum { MEMORY_DIVISOR = 16, RESERVE_DIVISOR = 64, RANGE_SHIFT = 64 - GARBAGE_RANGE_BITS };
/* Each doubling of a key's delay, from a second on, denies it one of these parts of the list. */
enum { CAPACITY_PARTS = 32 };
enum { BUCKETS_MIN = 64, KEY_BYTES_MASK = (1 << 29) - 1 };
/* A scan that could not list a key is not worth repeating sooner. */
#define RESCAN_NS NS_PER_S

struct slot {
    uint64_t due_ns;
    struct garbage_key *key;
};

void garbage_index_init(struct garbage_index *index, struct blocks *blocks) {
    *index = (struct garbage_index){.blocks = blocks,
                                    .bytes_max = blocks->bytes_max / MEMORY_DIVISOR,
                                    .keys_due_ns = TIME_NEVER,
                                    .ranges_due_ns = TIME_NEVER};
    for (uint32_t i = 0; i < GARBAGE_RANGES; i++) {
        index->range_due_ns[i] = TIME_NEVER;
    }
}

/* --- Ranges --- */

void garbage_index_mark(struct garbage_index *index, uint64_t first, uint64_t last,
                        uint64_t due_ns) {
    for (uint64_t i = first >> RANGE_SHIFT; i <= last >> RANGE_SHIFT; i++) {
        index->range_due_ns[i] = time_earlier(index->range_due_ns[i], due_ns);
    }
    index->ranges_due_ns = time_earlier(index->ranges_due_ns, due_ns);
}

bool garbage_index_take_range(struct garbage_index *index, uint64_t now_ns, uint64_t *first_out,
                              uint64_t *last_out) {
    if (index->ranges_due_ns > now_ns) {
        return false;
    }
    uint64_t at = index->cursor;
    while (index->range_due_ns[at] > now_ns) {
        at = (at + 1) % GARBAGE_RANGES;
    }
    *first_out = at << RANGE_SHIFT;
    while (at < GARBAGE_RANGES && index->range_due_ns[at] <= now_ns) {
        index->range_due_ns[at++] = TIME_NEVER;
    }
    *last_out = (at << RANGE_SHIFT) - 1;
    index->cursor = (uint32_t)(at % GARBAGE_RANGES);
    index->ranges_due_ns = TIME_NEVER;
    for (uint32_t i = 0; i < GARBAGE_RANGES; i++) {
        index->ranges_due_ns = time_earlier(index->ranges_due_ns, index->range_due_ns[i]);
    }
    return true;
}

/* --- The heap --- */

static struct slot *slots_of(const struct garbage_index *index) {
    return (void *)index->heap.bytes;
}

static size_t count_of(const struct garbage_index *index) {
    return index->heap.size / sizeof(struct slot);
}

/* Returns false if out of memory. */
static bool push(struct garbage_index *index, struct slot slot) {
    size_t at = count_of(index);
    if (byte_buffer_extend(index->blocks, &index->heap, sizeof(slot)) == NULL) {
        return false;
    }
    struct slot *slots = slots_of(index);
    for (; at > 0 && slots[(at - 1) / 2].due_ns > slot.due_ns; at = (at - 1) / 2) {
        slots[at] = slots[(at - 1) / 2];
    }
    slots[at] = slot;
    index->keys_due_ns = slots[0].due_ns;
    return true;
}

static void pop(struct garbage_index *index) {
    struct slot *slots = slots_of(index);
    const size_t count = count_of(index) - 1;
    const struct slot last = slots[count];
    size_t at = 0;
    for (size_t child; (child = 2 * at + 1) < count; at = child) {
        child += child + 1 < count && slots[child + 1].due_ns < slots[child].due_ns;
        if (slots[child].due_ns >= last.due_ns) {
            break;
        }
        slots[at] = slots[child];
    }
    slots[at] = last;
    index->heap.size -= sizeof(last);
    index->keys_due_ns = count > 0 ? slots[0].due_ns : TIME_NEVER;
}

/* --- The table --- */

/* Any number of keys may share a record's hash. */
static struct garbage_key **bucket_of(const struct garbage_index *index, const void *key,
                                      size_t key_bytes) {
    return &index->buckets[hash64(key, key_bytes) & (index->bucket_count - 1)];
}

static struct garbage_key *find(const struct garbage_index *index,
                                const struct henge_record *record) {
    struct garbage_key *key =
        index->count > 0 ? *bucket_of(index, record->key, record->key_bytes) : NULL;
    while (key != NULL &&
           (key->hash != record->hash || !record_has_key(record, key->key, key->key_bytes))) {
        key = key->next_in_bucket;
    }
    return key;
}

static void link_key(struct garbage_index *index, struct garbage_key *key) {
    struct garbage_key **bucket = bucket_of(index, key->key, key->key_bytes);
    key->next_in_bucket = *bucket;
    *bucket = key;
}

static void unlink_key(struct garbage_index *index, struct garbage_key *key) {
    struct garbage_key **link = bucket_of(index, key->key, key->key_bytes);
    while (*link != key) {
        link = &(*link)->next_in_bucket;
    }
    *link = key->next_in_bucket;
    key->is_superseded = true;
    index->count--;
}

/* Returns false if out of memory. */
static bool grow_table(struct garbage_index *index) {
    struct garbage_key **old = index->buckets;
    const size_t old_count = index->bucket_count, count = max_of(2 * old_count, BUCKETS_MIN);
    struct garbage_key **buckets = blocks_alloc(index->blocks, count * sizeof(void *));
    if (buckets == NULL) {
        return false;
    }
    index->buckets = memset(buckets, 0, count * sizeof(void *));
    index->bucket_count = count;
    for (size_t i = 0; i < old_count; i++) {
        for (struct garbage_key *key = old[i], *next; key != NULL; key = next) {
            next = key->next_in_bucket;
            link_key(index, key);
        }
    }
    blocks_release(index->blocks, old, old_count * sizeof(void *));
    return true;
}

/* --- Keys --- */

static size_t block_bytes(size_t key_bytes) {
    return max_of(offsetof(struct garbage_key, key) + key_bytes, sizeof(struct garbage_key));
}

/* The heap and the table may have twice the capacity that they need. */
static size_t listed_bytes(size_t key_bytes) {
    return blocks_rounded(block_bytes(key_bytes)) + 2 * (sizeof(struct slot) + sizeof(void *));
}

static void key_free(struct garbage_index *index, struct garbage_key *key) {
    if (!key->is_superseded) {
        unlink_key(index, key);
    }
    index->bytes -= listed_bytes(key->key_bytes);
    blocks_release(index->blocks, key, block_bytes(key->key_bytes));
}

static void free_if_empty(struct garbage_index *index) {
    if (index->bytes == 0) {
        byte_buffer_free(index->blocks, &index->heap);
        blocks_release(index->blocks, index->buckets, index->bucket_count * sizeof(void *));
        index->buckets = NULL;
        index->bucket_count = 0;
    }
}

void garbage_index_free(struct garbage_index *index) {
    for (size_t i = 0; i < count_of(index); i++) {
        key_free(index, slots_of(index)[i].key);
    }
    ASSERT(index->bytes == 0);
    free_if_empty(index);
}

/* Puts a key in the heap, or else leaves it to a scan. */
static void keep(struct garbage_index *index, struct garbage_key *key, uint64_t due_ns,
                 bool has_capacity) {
    key->is_taken = false;
    key->due_ns = key->is_superseded ? TIME_NEVER : due_ns;
    if (key->due_ns == TIME_NEVER || !has_capacity || !push(index, (struct slot){due_ns, key})) {
        garbage_index_mark(index, key->hash, key->hash, key->due_ns);
        key_free(index, key);
        free_if_empty(index);
    }
}

/* A key that has to wait must not occupy the reserve. */
void garbage_index_return_key(struct garbage_index *index, struct garbage_key *key,
                              uint64_t due_ns) {
    keep(index, key, due_ns != TIME_NEVER ? due_ns : key->due_ns, index->bytes <= index->bytes_max);
}

struct garbage_key *garbage_index_take_key(struct garbage_index *index, uint64_t now_ns) {
    while (index->keys_due_ns <= now_ns) {
        struct garbage_key *key = slots_of(index)[0].key;
        pop(index);
        if (!key->is_superseded && key->due_ns <= now_ns) {
            key->is_taken = true;
            key->due_ns = TIME_NEVER;
            return key;
        }
        keep(index, key, key->due_ns, true);
    }
    return NULL;
}

void garbage_index_hasten(struct garbage_index *index) {
    for (size_t i = 0; i < count_of(index); i++) {
        struct slot *slot = &slots_of(index)[i];
        slot->due_ns = index->keys_due_ns = 0;
        slot->key->due_ns = slot->key->is_deleted ? 0 : slot->key->due_ns;
    }
}

void garbage_index_hasten_ranges(struct garbage_index *index, uint64_t now_ns) {
    for (uint64_t i = 0; i < GARBAGE_RANGES; i++) {
        if (index->range_due_ns[i] != TIME_NEVER) {
            garbage_index_mark(index, i << RANGE_SHIFT, i << RANGE_SHIFT, now_ns);
        }
    }
}

/* Keys that are due already, such as those that a scan has found, have a reserve. The one that
 * reaches its limit is still admitted, so that one of any size can be. */
static bool admits(const struct garbage_index *index, size_t key_bytes, uint64_t due_ns,
                   uint64_t now_ns) {
    if (due_ns <= now_ns) {
        return index->bytes < index->bytes_max + index->blocks->bytes_max / RESERVE_DIVISOR;
    }
    const uint64_t doublings = 63 - (uint64_t)__builtin_clzll((due_ns - now_ns) / NS_PER_S + 1);
    const uint64_t parts = CAPACITY_PARTS - min_of(doublings, CAPACITY_PARTS);
    return (index->bytes + listed_bytes(key_bytes)) * CAPACITY_PARTS <= index->bytes_max * parts;
}

/* Returns false if out of memory. */
static bool list(struct garbage_index *index, const struct henge_record *record, uint64_t due_ns) {
    struct garbage_key *key = index->count < index->bucket_count || grow_table(index)
                                  ? blocks_alloc(index->blocks, block_bytes(record->key_bytes))
                                  : NULL;
    if (key == NULL) {
        return false;
    }
    *key = (struct garbage_key){.hash = record->hash,
                                .version = record->version,
                                .key_bytes = record->key_bytes & KEY_BYTES_MASK,
                                .is_deleted = record->is_deleted};
    if (record->key_bytes > 0) {
        memcpy(key->key, record->key, record->key_bytes);
    }
    link_key(index, key);
    index->count++;
    index->bytes += listed_bytes(key->key_bytes);
    keep(index, key, due_ns, true);
    return true;
}

void garbage_index_add(struct garbage_index *index, const struct henge_record *record,
                       uint64_t due_ns, uint64_t now_ns) {
    struct garbage_key *key = find(index, record);
    if (key != NULL && !henge_record_version_is_newer(record->version, key->version)) {
        /* The taker may have removed the record just before a repair has brought it back. */
        key->due_ns = key->is_taken ? min_of(key->due_ns, due_ns) : key->due_ns;
        return;
    }
    if (key != NULL && !key->is_taken && due_ns >= key->due_ns) {
        key->version = record->version;
        key->is_deleted = record->is_deleted;
        key->due_ns = due_ns;
        return;
    }
    if (key != NULL) {
        unlink_key(index, key);
    }
    if (!admits(index, record->key_bytes, due_ns, now_ns) || !list(index, record, due_ns)) {
        garbage_index_mark(index, record->hash, record->hash,
                           due_ns > now_ns ? due_ns : now_ns + RESCAN_NS);
    }
}
