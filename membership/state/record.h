/* membership/state/record.h - a member's payload: immutable, reference-counted and shared.
 *
 * A record is everything that a member advertises about itself under one (name, generation, payload
 * version). Records with equal encodings are a single object in a pool, and one pool serves all
 * nodes of a runtime. Only the gossip thread changes reference counts. Other threads may read the
 * records that a live view retains. */
#ifndef MEMBERSHIP_STATE_RECORD_H
#define MEMBERSHIP_STATE_RECORD_H

#include "base/bytes.h"
#include "base/list.h"
#include "base/names.h"
#include "base/prefetch.h"
#include "henge/address.h"
#include "henge/config.h"
#include "henge/members.h"
#include "henge/ring.h"
#include <stdint.h>

enum {
    RECORD_BOOT_BYTES = 16,
    RECORD_PROOF_BYTES = 16,
    RECORD_ENCODED_BYTES_MAX = 1400 - 128,
    RECORD_WEIGHT_MAX = 100,
    RECORD_VNODES_MAX = 1000,
    PAIR_KEY_BYTES_MAX = 255, /* a metadata key has a one-byte length */
    PAIR_OVERHEAD_BYTES = 2,
    PAIR_ENCODED_OVERHEAD_BYTES = 1 + 2 /* the lengths of the key and the value */
};

enum record_label { LABEL_ROLE = 1, LABEL_REGION = 2, LABEL_ZONE = 4 };

/* The decoded form of a record. Strings point into the caller's bytes, and are NUL-terminated only
 * in a struct record. */
struct record_fields {
    const char *name, *role, *region, *zone;
    uint8_t name_bytes, role_bytes, region_bytes, zone_bytes;
    uint64_t generation;
    uint32_t payload_version;
    struct henge_address address;
    uint16_t weight, vnodes;
    uint8_t ring_state;     /* enum henge_ring_state */
    uint8_t choices_bytes;  /* 0..HENGE_RING_CHOICES_BYTES; the last byte is not 0 */
    const uint8_t *choices; /* the positions of its virtual nodes, see ring/ring.h */
    uint8_t boot_id[RECORD_BOOT_BYTES];
    uint8_t leave_commitment[RECORD_PROOF_BYTES]; /* of this generation, see leave_proof.h */
    uint16_t metadata_count;
    struct record_pair {
        const char *key, *value;
        uint8_t key_bytes;
        uint16_t value_bytes;
    } metadata[HENGE_METADATA_PAIRS_MAX]; /* sorted by key, without duplicates */
};

/* A record is the start of a single allocation:
 *
 *     struct record | metadata pointers | parsed markers (store_marker.h) | encoding |
 *     name, role, region, zone | metadata strings
 *
 * Strings are NUL-terminated. To save memory, since a daemon holds thousands of records, most parts
 * have no pointer and are located by the functions below. Table scans read the fields up to
 * `ring_state`, so those are kept together. */
struct record {
    uint64_t name_hash; /* hash64 of the name */
    uint64_t share;     /* its contribution to the fingerprint while live (table.h) */
    uint64_t ring_hash; /* used by the owner of the rings; 0 until set */
    /* The member's generation. Differs from `generation` only after record_pool_get_later. */
    uint64_t held_generation;
    uint32_t name_number;  /* in the pool's name table */
    uint32_t first_member; /* member_interning.h */
    uint16_t encoded_bytes;
    uint16_t weight, vnodes;
    uint8_t ring_state;
    uint8_t choices_bytes;
    uint32_t references;
    uint32_t zone_number; /* equal for records in one pool with the same region and zone */
    uint64_t generation;
    uint64_t endpoint_id; /* henge_endpoint.id; routing reads it together with the address */
    struct henge_address address;
    uint32_t payload_version;
    const uint8_t *encoded; /* the canonical encoding */
    uint8_t name_bytes, role_bytes, region_bytes, zone_bytes;
    uint8_t metadata_count;
    uint8_t boot_id_offset; /* in the encoding */
    uint16_t block_bytes;
    uint64_t digest;        /* hash64 of the encoding */
    struct record *next;    /* the pool's chain of records with the same name */
    struct list_link order; /* see record_pool_in_order */
    const char *name;
};

static inline const char *record_role(const struct record *record) {
    return record->name + record->name_bytes + 1;
}

static inline const char *record_region(const struct record *record) {
    return record_role(record) + record->role_bytes + 1;
}

static inline const char *record_zone(const struct record *record) {
    return record_region(record) + record->region_bytes + 1;
}

/* Key, value, key, value, ... */
static inline const char *const *record_metadata(const struct record *record) {
    return (const char *const *)(const void *)(record + 1);
}

/* Returns NULL if the record has no such key. */
static inline const char *record_metadata_get(const struct record *record, const char *key) {
    for (size_t i = 0; i < record->metadata_count; i++) {
        if (strcmp(record_metadata(record)[2 * i], key) == 0) {
            return record_metadata(record)[2 * i + 1];
        }
    }
    return NULL;
}

static inline const uint8_t *record_boot_id(const struct record *record) {
    return record->encoded + record->boot_id_offset;
}

static inline const uint8_t *record_leave_commitment(const struct record *record) {
    return record_boot_id(record) + RECORD_BOOT_BYTES;
}

static inline const uint8_t *record_choices(const struct record *record) {
    return record_boot_id(record) - record->choices_bytes;
}

/* Prefetches a whole record of typical size. NULL is ignored. */
static inline void record_prefetch(const struct record *record) {
    enum { ENCODING_AND_NAME_BYTES = 128 };
    if (record != NULL) {
        prefetch_bytes(record, sizeof(*record) + ENCODING_AND_NAME_BYTES);
    }
}

/* See member_interning.h. */
struct member_interning {
    struct interned_member *all; /* by ID */
    uint32_t used, capacity;
    uint32_t free_first;
};

struct record_pool {
    struct memory *memory;
    struct member_interning members;
    struct names names; /* the value of a name is its first record */
    struct names zones;
    struct list_link sorted, unsorted; /* each record is in one of the two */
    struct list_link topology_blobs;   /* topology_blob.h */
};

struct record_pool *record_pool_create(struct memory *memory);
void record_pool_destroy(struct record_pool *pool);
/* Returns a new reference to the record with this content, creating it if needed. Returns NULL if
 * out of memory or if a field exceeds a limit (record_fields_check says which). */
struct record *record_pool_get(struct record_pool *pool, const struct record_fields *fields);
/* Like record_pool_get, for fields that record_decode has just read from these bytes. Skips
 * validation and encoding. */
struct record *record_pool_get_decoded(struct record_pool *pool, const struct record_fields *fields,
                                       const uint8_t *encoded, size_t encoded_bytes);
/* Returns an unshared copy of the record with this `held_generation`, for a member that is DEAD or
 * LEFT in a later generation whose record never arrived. Returns NULL if out of memory. */
struct record *record_pool_get_later(struct record_pool *pool, const struct record *record,
                                     uint64_t held_generation);
/* Finds the record with this encoding without adding a reference, or returns NULL. Most records in
 * messages are already known, and then need not be decoded. */
struct record *record_pool_find(struct record_pool *pool, const uint8_t *encoded,
                                size_t encoded_bytes);
/* Returns a list of all records sorted by name, which stays sorted until the next record is
 * created. Only the records added since the last call need sorting. */
const struct list_link *record_pool_in_order(struct record_pool *pool);
/* Adds a reference. Returns the record; NULL is ignored. */
static inline struct record *record_retain(struct record *record) {
    if (record != NULL) {
        record->references++;
    }
    return record;
}
void record_release(struct record_pool *pool, struct record *record);

/* Returns NULL if all fields are within their limits, or else a message that names the bad
 * field. */
const char *record_fields_check(const struct record_fields *fields);
/* The same rules for a member of which only these are known. The address may also be all zero. */
bool record_identity_is_valid(const char *name, const char *zone,
                              const struct henge_address *address);
/* Reads the fields of a record. The strings point into the record. */
void record_fields_of(const struct record *record, struct record_fields *fields_out);

/* The canonical encoding, whose layout is in record.c. Each content has exactly one encoding, so
 * records can be compared bytewise. */
size_t record_encoding_bytes(const struct record_fields *fields);
/* The offset of the boot ID in the encoding, between the choices and the leave commitment. */
size_t record_boot_id_offset(const struct record_fields *fields);
void record_encode(struct bytes_writer *writer, const struct record_fields *fields);
/* The name hash of an unvalidated encoding. The result is arbitrary if it has no name. */
uint64_t record_name_hash_of(const uint8_t *encoded, size_t encoded_bytes);
/* Decodes and validates a record. If it is malformed, marks the reader as failed and returns false.
 * The strings point into the reader's bytes. */
bool record_decode(struct bytes_reader *reader, struct record_fields *fields_out);

#endif
