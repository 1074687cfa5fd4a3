/* membership/state/record_store.c - records with equal encodings share one object.
 *
 * A record is found by the digest of its encoding and then compared byte by byte. */
#include "core/base/assert.h"
#include "core/base/hash.h"
#include "membership/state/record.h"
#include <string.h>

enum { BUCKETS_FIRST = 64 };

struct record_block {
    size_t bytes; /* of the whole block */
    struct record record;
};

struct record_store {
    struct memory *memory;
    struct record **buckets; /* chains */
    /* Follows from the store's address, so that a sender cannot choose records of one bucket. */
    uint64_t multiplier;
    uint32_t buckets_count; /* a power of two */
    uint32_t count;
};

struct record_store *record_store_create(struct memory *memory) {
    struct record_store *store = memory_alloc_zeroed(memory, sizeof(*store), HENGE_MEMORY_MEMBER);
    if (store == NULL) {
        return NULL;
    }
    store->memory = memory;
    store->multiplier = hash64_pair((uintptr_t)store, 0) | 1;
    store->buckets_count = BUCKETS_FIRST;
    store->buckets =
        memory_alloc_array(memory, BUCKETS_FIRST, sizeof(*store->buckets), HENGE_MEMORY_MEMBER);
    if (store->buckets == NULL) {
        memory_release(memory, store, sizeof(*store), HENGE_MEMORY_MEMBER);
        return NULL;
    }
    return store;
}

/* Calculates the member's share of the fingerprint from what must be equal on nodes that agree.
 * Versions and suspicions are left out, because they differ from moment to moment. */
static void set_generation(struct record *record, uint64_t held_generation) {
    record->held_generation = held_generation;
    record->share =
        hash64_pair(record->name_hash, hash64_pair(held_generation, record->payload_version));
}

static struct record_block *block_of(struct record *record) {
    return (struct record_block *)(void *)((char *)record - offsetof(struct record_block, record));
}

static void block_release(struct record_store *store, struct record *record) {
    struct record_block *block = block_of(record);
    memory_release(store->memory, block, block->bytes, HENGE_MEMORY_MEMBER);
}

static struct record **bucket_of(const struct record_store *store, uint64_t digest) {
    return &store->buckets[(digest * store->multiplier >> 32) * store->buckets_count >> 32];
}

static void link_in(struct record_store *store, struct record *record) {
    struct record **first = bucket_of(store, record->digest);
    record->next = *first;
    *first = record;
}

static void buckets_release(struct record_store *store) {
    memory_release(store->memory, store->buckets, store->buckets_count * sizeof(*store->buckets),
                   HENGE_MEMORY_MEMBER);
}

void record_store_destroy(struct record_store *store) {
    if (store == NULL) {
        return;
    }
    for (uint32_t i = 0; i < store->buckets_count; i++) {
        while (store->buckets[i] != NULL) {
            struct record *record = store->buckets[i];
            store->buckets[i] = record->next;
            block_release(store, record);
        }
    }
    buckets_release(store);
    memory_release(store->memory, store, sizeof(*store), HENGE_MEMORY_MEMBER);
}

/* Without memory the chains only get longer. */
static void grow(struct record_store *store) {
    struct record_store bigger = *store;
    bigger.buckets_count *= 2;
    bigger.buckets = memory_alloc_array(store->memory, bigger.buckets_count,
                                        sizeof(*bigger.buckets), HENGE_MEMORY_MEMBER);
    if (bigger.buckets == NULL) {
        return;
    }
    for (uint32_t i = 0; i < store->buckets_count; i++) {
        while (store->buckets[i] != NULL) {
            struct record *record = store->buckets[i];
            store->buckets[i] = record->next;
            link_in(&bigger, record);
        }
    }
    buckets_release(store);
    *store = bigger;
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

/* The token choices are stored after the texts. */
static size_t text_bytes(const struct record_fields *fields) {
    size_t total = (size_t)fields->name_bytes + fields->role_bytes + fields->region_bytes +
                   fields->zone_bytes + 4 + fields->choices_bytes;
    for (size_t i = 0; i < fields->metadata_count; i++) {
        total += (size_t)fields->metadata[i].key_bytes + fields->metadata[i].value_bytes + 2;
    }
    return total;
}

/* Allocates a record as one block: head, metadata pointers, encoding, texts. */
static struct record *record_make(struct record_store *store, const struct record_fields *fields,
                                  const uint8_t *encoded, size_t encoded_bytes) {
    size_t pointers = 2 * (size_t)fields->metadata_count * sizeof(char *);
    size_t bytes = sizeof(struct record_block) + pointers + encoded_bytes + text_bytes(fields);
    struct record_block *block = memory_alloc_zeroed(store->memory, bytes, HENGE_MEMORY_MEMBER);
    if (block == NULL) {
        return NULL;
    }
    block->bytes = bytes;
    struct record *record = &block->record;
    const char **metadata = (const char **)(void *)(block + 1);
    uint8_t *copy = (uint8_t *)(block + 1) + pointers;
    char *text = (char *)copy + encoded_bytes;
    memcpy(copy, encoded, encoded_bytes);
    record->encoded = copy;
    record->encoded_bytes = (uint16_t)encoded_bytes;
    record->generation = fields->generation;
    record->payload_version = fields->payload_version;
    record->address = fields->address;
    record->weight = fields->weight;
    record->vnodes = fields->vnodes;
    record->ring_state = fields->ring_state;
    memcpy(record->boot_id, fields->boot_id, RECORD_BOOT_BYTES);
    memcpy(record->leave_commitment, fields->leave_commitment, RECORD_PROOF_BYTES);
    record->name_bytes = fields->name_bytes;
    record->role_bytes = fields->role_bytes;
    record->region_bytes = fields->region_bytes;
    record->zone_bytes = fields->zone_bytes;
    record->name = put_text(&text, fields->name, fields->name_bytes);
    record->role = put_text(&text, fields->role, fields->role_bytes);
    record->region = put_text(&text, fields->region, fields->region_bytes);
    record->zone = put_text(&text, fields->zone, fields->zone_bytes);
    record->metadata_count = fields->metadata_count;
    for (size_t i = 0; i < fields->metadata_count; i++) {
        const struct record_pair *pair = &fields->metadata[i];
        metadata[2 * i] = put_text(&text, pair->key, pair->key_bytes);
        metadata[2 * i + 1] = put_text(&text, pair->value, pair->value_bytes);
    }
    record->metadata = metadata;
    record->choices_bytes = fields->choices_bytes;
    record->choices = (const uint8_t *)text;
    if (fields->choices_bytes > 0) {
        memcpy(text, fields->choices, fields->choices_bytes);
    }
    record->name_hash = hash64(record->name, fields->name_bytes);
    set_generation(record, record->generation);
    record->references = 1;
    return record;
}

static struct record *find(const struct record_store *store, uint64_t digest,
                           const uint8_t *encoded, size_t encoded_bytes) {
    struct record *record = *bucket_of(store, digest);
    while (record != NULL && (record->digest != digest || record->encoded_bytes != encoded_bytes ||
                              memcmp(record->encoded, encoded, encoded_bytes) != 0)) {
        record = record->next;
    }
    return record;
}

struct record *record_store_find(const struct record_store *store, const uint8_t *encoded,
                                 size_t encoded_bytes) {
    return find(store, hash64(encoded, encoded_bytes), encoded, encoded_bytes);
}

struct record *record_store_get_decoded(struct record_store *store,
                                        const struct record_fields *fields, const uint8_t *encoded,
                                        size_t encoded_bytes) {
    uint64_t digest = hash64(encoded, encoded_bytes);
    struct record *record = find(store, digest, encoded, encoded_bytes);
    if (record != NULL) {
        return record_retain(record);
    }
    record = record_make(store, fields, encoded, encoded_bytes);
    if (record == NULL) {
        return NULL;
    }
    record->digest = digest;
    record->is_shared = true;
    if (++store->count > store->buckets_count) {
        grow(store);
    }
    link_in(store, record);
    return record;
}

struct record *record_store_get_later(struct record_store *store, const struct record *record,
                                      uint64_t held_generation) {
    struct record_fields fields;
    record_fields_of(record, &fields);
    struct record *later = record_make(store, &fields, record->encoded, record->encoded_bytes);
    if (later != NULL) {
        later->digest = record->digest;
        set_generation(later, held_generation);
    }
    return later;
}

struct record *record_store_get(struct record_store *store, const struct record_fields *fields) {
    if (record_fields_check(fields) != NULL) {
        return NULL;
    }
    uint8_t encoded[RECORD_ENCODED_BYTES_MAX];
    struct bytes_writer writer = bytes_writer_of(encoded, sizeof(encoded));
    record_encode(&writer, fields);
    ASSERT(!writer.failed);
    return record_store_get_decoded(store, fields, encoded, bytes_written(&writer));
}

struct record *record_retain(struct record *record) {
    if (record != NULL) {
        record->references++;
    }
    return record;
}

void record_release(struct record_store *store, struct record *record) {
    if (record == NULL) {
        return;
    }
    ASSERT(record->references > 0);
    if (--record->references > 0) {
        return;
    }
    if (record->is_shared) {
        struct record **link = bucket_of(store, record->digest);
        while (*link != record) {
            link = &(*link)->next;
        }
        *link = record->next;
        store->count--;
    }
    block_release(store, record);
}
