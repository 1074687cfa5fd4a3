/* membership/state/record_pool.c - interns records, so that equal encodings share one object.
 *
 * The records with the same name are chained, and compared bytewise. A chain has more than one
 * entry only while tables or views retain older records. */
#include "base/assert.h"
#include "base/hash.h"
#include "base/prefetch.h"
#include "membership/state/member_interning.h"
#include "membership/state/store_marker.h"
#include <string.h>

static const enum henge_memory_tag TAG = HENGE_MEMORY_MEMBER;

struct record_pool *record_pool_create(struct memory *memory) {
    struct record_pool *pool = memory_alloc_zeroed(memory, sizeof(*pool), TAG);
    if (pool == NULL) {
        return NULL;
    }
    pool->memory = memory;
    list_init(&pool->sorted);
    list_init(&pool->unsorted);
    list_init(&pool->topology_blobs);
    if (!names_init(&pool->names, memory, NAME_NONE, TAG) ||
        !names_init(&pool->zones, memory, NAME_NONE, TAG)) {
        record_pool_destroy(pool);
        return NULL;
    }
    return pool;
}

/* Also computes the two hashes that depend on the generation. The member's contribution to the
 * fingerprint covers the fields that must be equal on nodes that agree. Versions and suspicions are
 * excluded, because they change constantly. The endpoint ID is never 0. */
static void set_generation(struct record *record, uint64_t held_generation) {
    record->held_generation = held_generation;
    record->share =
        hash64_pair(record->name_hash, hash64_pair(held_generation, record->payload_version));
    const uint64_t seed = hash64_pair(record->name_hash, held_generation);
    record->endpoint_id = hash64_seeded(&record->address, sizeof(record->address), seed) | 1;
}

static void block_release(struct record_pool *pool, struct record *record) {
    memory_release(pool->memory, record, record->block_bytes, TAG);
}

static struct record *record_of(const struct list_link *link) {
    return LIST_ITEM(link, struct record, order);
}

static void release_all(struct record_pool *pool, struct list_link *list) {
    while (!list_is_empty(list)) {
        struct record *record = record_of(list->next);
        list_remove(&record->order);
        block_release(pool, record);
    }
}

void record_pool_destroy(struct record_pool *pool) {
    if (pool == NULL) {
        return;
    }
    release_all(pool, &pool->sorted);
    release_all(pool, &pool->unsorted);
    memory_release(pool->memory, pool->members.all,
                   pool->members.capacity * sizeof(*pool->members.all), TAG);
    names_deinit(&pool->names);
    names_deinit(&pool->zones);
    memory_release(pool->memory, pool, sizeof(*pool), TAG);
}

static const char *put_text(char **at, const char *text, size_t size) {
    char *start = *at;
    if (size > 0) {
        memcpy(start, text, size);
    }
    start[size] = '\0';
    *at = start + size + 1;
    return start;
}

static size_t text_bytes(const struct record_fields *fields) {
    size_t total = (size_t)fields->name_bytes + fields->role_bytes + fields->region_bytes +
                   fields->zone_bytes + 4;
    for (size_t i = 0; i < fields->metadata_count; i++) {
        total += (size_t)fields->metadata[i].key_bytes + fields->metadata[i].value_bytes + 2;
    }
    return total;
}

static struct record *record_make(struct record_pool *pool, const struct record_fields *fields,
                                  const uint8_t *encoded, size_t encoded_bytes) {
    size_t pointers = 2 * (size_t)fields->metadata_count * sizeof(char *);
    struct markers markers;
    markers_parse(fields, &markers);
    size_t parsed = markers.count * sizeof(struct marker);
    size_t bytes = sizeof(struct record) + pointers + parsed + encoded_bytes + text_bytes(fields);
    ASSERT(bytes <= UINT16_MAX);
    struct record *record = memory_alloc_zeroed(pool->memory, bytes, TAG);
    if (record == NULL) {
        return NULL;
    }
    record->block_bytes = (uint16_t)bytes;
    const char **metadata = (const char **)(void *)(record + 1);
    uint8_t *copy = (uint8_t *)(record + 1) + pointers + parsed;
    char *text = (char *)copy + encoded_bytes;
    memcpy(copy - parsed, markers.all, parsed);
    memcpy(copy, encoded, encoded_bytes);
    record->encoded = copy;
    record->encoded_bytes = (uint16_t)encoded_bytes;
    record->generation = fields->generation;
    record->payload_version = fields->payload_version;
    record->address = fields->address;
    record->weight = fields->weight;
    record->vnodes = fields->vnodes;
    record->ring_state = fields->ring_state;
    record->choices_bytes = fields->choices_bytes;
    record->boot_id_offset = (uint8_t)record_boot_id_offset(fields);
    record->name_bytes = fields->name_bytes;
    record->role_bytes = fields->role_bytes;
    record->region_bytes = fields->region_bytes;
    record->zone_bytes = fields->zone_bytes;
    record->name = put_text(&text, fields->name, fields->name_bytes);
    (void)put_text(&text, fields->role, fields->role_bytes);
    (void)put_text(&text, fields->region, fields->region_bytes);
    (void)put_text(&text, fields->zone, fields->zone_bytes);
    record->metadata_count = (uint8_t)fields->metadata_count;
    for (size_t i = 0; i < fields->metadata_count; i++) {
        const struct record_pair *pair = &fields->metadata[i];
        metadata[2 * i] = put_text(&text, pair->key, pair->key_bytes);
        metadata[2 * i + 1] = put_text(&text, pair->value, pair->value_bytes);
    }
    record->name_hash = hash64(record->name, fields->name_bytes);
    record->digest = hash64(encoded, encoded_bytes);
    set_generation(record, record->generation);
    record->references = 1;
    return record;
}

/* Adds a new record to the pool's indexes. If out of memory, frees it and returns NULL. */
static struct record *link_in(struct record_pool *pool, struct record *record) {
    if (record == NULL) {
        return NULL;
    }
    const uint64_t zone_hash =
        hash64_pair(hash64_text(record_region(record)), hash64_text(record_zone(record)));
    record->zone_number = names_hold(&pool->zones, zone_hash);
    if (record->zone_number != NAME_NONE) {
        record->name_number = names_hold(&pool->names, record->name_hash);
        if (record->name_number != NAME_NONE) {
            struct name *name = &pool->names.all[record->name_number];
            record->next = name->value.pointer;
            name->value.pointer = record;
            list_insert_last(&pool->unsorted, &record->order);
            return record;
        }
        names_release(&pool->zones, record->zone_number);
    }
    block_release(pool, record);
    return NULL;
}

static void link_out(struct record_pool *pool, struct record *record) {
    struct name *name = &pool->names.all[record->name_number];
    struct record *before = name->value.pointer;
    if (before == record) {
        name->value.pointer = record->next;
    } else {
        while (before->next != record) {
            before = before->next;
        }
        before->next = record->next;
    }
    list_remove(&record->order);
    names_release(&pool->names, record->name_number);
    names_release(&pool->zones, record->zone_number);
}

/* Prefetches the record that is likely to be looked up next, and the name after it. */
static void prefetch_next(const struct record_pool *pool) {
    const uint32_t next = names_next(&pool->names);
    if (next != NAME_NONE) {
        const struct name *name = &pool->names.all[next];
        record_prefetch(name->value.pointer);
        if (name->next < pool->names.count) {
            prefetch_bytes(&pool->names.all[name->next], sizeof(*name));
        }
    }
}

/* Skips the copies made by record_pool_get_later, which are not shared. */
struct record *record_pool_find(struct record_pool *pool, const uint8_t *encoded,
                                size_t encoded_bytes) {
    const uint32_t number = names_find(&pool->names, record_name_hash_of(encoded, encoded_bytes));
    struct record *record = number != NAME_NONE ? pool->names.all[number].value.pointer : NULL;
    prefetch_next(pool);
    while (record != NULL && (record->held_generation != record->generation ||
                              record->encoded_bytes != encoded_bytes ||
                              memcmp(record->encoded, encoded, encoded_bytes) != 0)) {
        record = record->next;
    }
    return record;
}

struct record *record_pool_get_decoded(struct record_pool *pool, const struct record_fields *fields,
                                       const uint8_t *encoded, size_t encoded_bytes) {
    struct record *record = record_pool_find(pool, encoded, encoded_bytes);
    return record != NULL ? record_retain(record)
                          : link_in(pool, record_make(pool, fields, encoded, encoded_bytes));
}

struct record *record_pool_get_later(struct record_pool *pool, const struct record *record,
                                     uint64_t held_generation) {
    struct record_fields fields;
    record_fields_of(record, &fields);
    struct record *later = record_make(pool, &fields, record->encoded, record->encoded_bytes);
    if (later != NULL) {
        set_generation(later, held_generation);
    }
    return link_in(pool, later);
}

struct record *record_pool_get(struct record_pool *pool, const struct record_fields *fields) {
    if (record_fields_check(fields) != NULL) {
        return NULL;
    }
    uint8_t encoded[RECORD_ENCODED_BYTES_MAX];
    struct bytes_writer writer = bytes_writer_of(encoded, sizeof(encoded));
    record_encode(&writer, fields);
    ASSERT(!writer.failed);
    return record_pool_get_decoded(pool, fields, encoded, bytes_written(&writer));
}

void record_release(struct record_pool *pool, struct record *record) {
    if (record == NULL) {
        return;
    }
    ASSERT(record->references > 0);
    if (--record->references == 0) {
        link_out(pool, record);
        block_release(pool, record);
    }
}

/* Sorting by name. */

/* Merges one sorted list into another. */
static void merge(struct list_link *into, struct list_link *from) {
    struct list_link *place = into;
    while (!list_is_empty(from)) {
        struct list_link *link = from->next;
        while (place->next != into &&
               strcmp(record_of(place->next)->name, record_of(link)->name) < 0) {
            place = place->next;
        }
        list_remove(link);
        list_insert_after(place, link);
        place = link;
    }
}

/* A bottom-up merge sort: runs[i] is either empty or has 2^i records. */
const struct list_link *record_pool_in_order(struct record_pool *pool) {
    enum { RUNS = 32 };
    struct list_link runs[RUNS], carry;
    list_init(&carry);
    for (size_t i = 0; i < RUNS; i++) {
        list_init(&runs[i]);
    }
    while (!list_is_empty(&pool->unsorted)) {
        struct list_link *link = pool->unsorted.next;
        list_remove(link);
        list_insert_last(&carry, link);
        size_t i = 0;
        for (; i + 1 < RUNS && !list_is_empty(&runs[i]); i++) {
            merge(&carry, &runs[i]);
        }
        merge(&runs[i], &carry);
    }
    for (size_t i = 0; i < RUNS; i++) {
        merge(&carry, &runs[i]);
    }
    merge(&pool->sorted, &carry);
    return &pool->sorted;
}
