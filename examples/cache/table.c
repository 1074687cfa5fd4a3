/* table.c - see table.h.
 *
 * The high bits of a key's position select its shard, and the next ones its bucket. Doubling a
 * shard splits each bucket into two neighbors, so the order of the positions never changes, and a
 * position can serve as the cursor of a scan. */
#include "table.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

enum { SHARD_BITS = 6, SHARDS = 1 << SHARD_BITS, FIRST_BUCKET_BITS = 4, SCANNED_BUCKETS = 16 };

struct entry {
    struct entry *next;
    uint64_t hash;
    uint32_t stored_s; /* on the monotonic clock */
    bool is_evicted;
    /* The record follows. */
};

struct shard {
    pthread_mutex_t lock;
    struct entry **buckets;
    unsigned bucket_bits;
    size_t count;
    size_t hand;        /* the next bucket to tidy */
    uint64_t highest;   /* of all versions that it has seen */
    uint32_t evicted_s; /* when the following last changed */
    uint64_t evicted;   /* the highest version whose tombstone it has had to erase early */
    char padding[64];   /* keeps the shards out of each other's cache lines */
};

struct table {
    struct shard shards[SHARDS];
    atomic_size_t bytes;
    size_t bytes_max;
};

static uint32_t monotonic_s(void) {
    return (uint32_t)(read_clock_ns(CLOCK_MONOTONIC_COARSE) / 1000000000);
}

/* A member of a cluster has only some ranges of the hashes, so their high bits are not uniform. */
static uint64_t position_of(uint64_t hash) {
    return hash << 32 | hash >> 32;
}

static struct shard *lock_shard(struct table *table, uint64_t position) {
    struct shard *shard = &table->shards[position >> (64 - SHARD_BITS)];
    pthread_mutex_lock(&shard->lock);
    return shard;
}

static struct entry **bucket_of(const struct shard *shard, uint64_t position) {
    return &shard->buckets[position << SHARD_BITS >> (64 - shard->bucket_bits)];
}

static struct record *record_of(struct entry *entry) {
    return (struct record *)(entry + 1);
}

/* Includes about what the allocator and the buckets need for it. */
static size_t bytes_of(const struct record *record) {
    return sizeof(struct entry) + record_size(record) + 32;
}

/* Returns the link to the key's entry, or else the NULL at the end of its bucket. */
static struct entry **find(const struct shard *shard, uint64_t hash, const struct record *key) {
    struct entry **link = bucket_of(shard, position_of(hash));
    while (*link != NULL && ((*link)->hash != hash || record_of(*link)->key_size != key->key_size ||
                             memcmp(record_of(*link)->bytes, key->bytes, key->key_size) != 0)) {
        link = &(*link)->next;
    }
    return link;
}

static void erase(struct table *table, struct shard *shard, struct entry **link) {
    struct entry *entry = *link;
    *link = entry->next;
    shard->count--;
    table->bytes -= bytes_of(record_of(entry));
    free(entry);
}

static void resize(struct shard *shard, unsigned bucket_bits) {
    struct entry **old = shard->buckets;
    const size_t old_count = old == NULL ? 0 : (size_t)1 << shard->bucket_bits;
    const size_t size = sizeof(struct entry *) << bucket_bits;
    shard->buckets = memset(allocate(size), 0, size);
    shard->bucket_bits = bucket_bits;
    for (size_t i = 0; i < old_count; i++) {
        for (struct entry *entry = old[i], *next; entry != NULL; entry = next) {
            struct entry **bucket = bucket_of(shard, position_of(entry->hash));
            next = entry->next;
            entry->next = *bucket;
            *bucket = entry;
        }
    }
    free(old);
}

struct table *table_create(size_t bytes_max) {
    struct table *table = memset(allocate(sizeof(*table)), 0, sizeof(*table));
    table->bytes_max = bytes_max;
    for (size_t i = 0; i < SHARDS; i++) {
        pthread_mutex_init(&table->shards[i].lock, NULL);
        resize(&table->shards[i], FIRST_BUCKET_BITS);
    }
    return table;
}

/* Frees the value, but keeps the version. */
static void leave_tombstone(struct table *table, struct entry **link) {
    struct record *record = record_of(*link);
    table->bytes -= bytes_of(record);
    *record = (struct record){
        .version = record->version, .key_size = record->key_size, .is_tombstone = true};
    table->bytes += bytes_of(record);
    *link = reallocate(*link, sizeof(struct entry) + record_size(record));
    (*link)->is_evicted = true;
}

/* Erases the next bucket's old tombstones and expired values, and evicts while memory is short. An
 * older copy of a recent record may still be in flight, so that is evicted in two rounds. */
static void tidy(struct table *table, struct shard *shard, uint32_t now_s) {
    do {
        struct entry **link = &shard->buckets[shard->hand++ & ((1UL << shard->bucket_bits) - 1)];
        while (*link != NULL) {
            const struct record *record = record_of(*link);
            const bool is_short = table->bytes > table->bytes_max;
            if (now_s - (*link)->stored_s > TOMBSTONE_S &&
                (is_short || !record_has_value(record))) {
                erase(table, shard, link);
            } else if (is_short && (*link)->is_evicted) {
                shard->evicted =
                    record->version > shard->evicted ? record->version : shard->evicted;
                shard->evicted_s = now_s;
                erase(table, shard, link);
            } else {
                if (is_short) {
                    leave_tombstone(table, link);
                }
                link = &(*link)->next;
            }
        }
    } while (table->bytes > table->bytes_max && shard->count > 0);
}

/* Replaces the entry that `link` leads to, if there is one. */
static void store(struct table *table, struct shard *shard, struct entry **link, uint64_t hash,
                  const struct record *record) {
    const uint32_t now_s = monotonic_s();
    if (*link != NULL) {
        erase(table, shard, link);
    }
    table->bytes += bytes_of(record);
    tidy(table, shard, now_s);
    if (++shard->count > (size_t)1 << shard->bucket_bits) {
        resize(shard, shard->bucket_bits + 1);
    }
    struct entry **bucket = bucket_of(shard, position_of(hash));
    struct entry *entry = allocate(sizeof(*entry) + record_size(record));
    *entry = (struct entry){.next = *bucket, .hash = hash, .stored_s = now_s};
    memcpy(record_of(entry), record, record_size(record));
    *bucket = entry;
}

/* A new version exceeds all that this table has seen, whatever the clock says. */
struct record *table_execute(struct table *table, uint64_t hash, struct record *request) {
    struct shard *shard = lock_shard(table, position_of(hash));
    struct entry **link = find(shard, hash, request);
    struct record *result;
    if (*link != NULL && request->kind != WRITE) {
        result = record_copy(record_of(*link));
    } else {
        const bool had_value = *link != NULL && record_has_value(record_of(*link));
        result = record_create(&(struct record){.is_tombstone = !had_value}, "", "");
    }
    if (request->kind == WRITE) {
        const uint64_t now_ns = read_clock_ns(CLOCK_REALTIME);
        request->version = shard->highest = now_ns > shard->highest ? now_ns : shard->highest + 1;
        store(table, shard, link, hash, request);
    }
    pthread_mutex_unlock(&shard->lock);
    return result;
}

/* A missing key may have lost its tombstone, in which case only a later version may add it. */
void table_merge(struct table *table, uint64_t hash, const struct record *record, bool may_add) {
    struct shard *shard = lock_shard(table, position_of(hash));
    struct entry **link = find(shard, hash, record);
    shard->highest = record->version > shard->highest ? record->version : shard->highest;
    if (shard->evicted != 0 && monotonic_s() - shard->evicted_s > TOMBSTONE_S) {
        shard->evicted = 0;
    }
    if (*link != NULL ? record_is_newer(record, record_of(*link))
                      : may_add && record->version > shard->evicted) {
        store(table, shard, link, hash, record);
    }
    pthread_mutex_unlock(&shard->lock);
}

bool table_scan(struct table *table, uint64_t *cursor, table_visitor *visit, void *context) {
    struct shard *shard = lock_shard(table, *cursor);
    const uint64_t width = UINT64_C(1) << (64 - SHARD_BITS - shard->bucket_bits);
    for (int i = 0; i < SCANNED_BUCKETS; i++, *cursor += width) {
        for (struct entry **link = bucket_of(shard, *cursor); *link != NULL;) {
            if (visit(context, (*link)->hash, record_of(*link))) {
                link = &(*link)->next;
            } else {
                erase(table, shard, link);
            }
        }
    }
    pthread_mutex_unlock(&shard->lock);
    return *cursor != 0;
}

size_t table_records(struct table *table) {
    size_t count = 0;
    for (uint64_t i = 0; i < SHARDS; i++) {
        struct shard *shard = lock_shard(table, i << (64 - SHARD_BITS));
        count += shard->count;
        pthread_mutex_unlock(&shard->lock);
    }
    return count;
}
