/* garbage_index.h - knows when and where a shard's records become garbage, in bounded memory.
 *
 * As many keys as fit are *listed*, each once, so that reclaiming them needs no scan. For the
 * others, the index keeps only the earliest due time in each of 1,024 ranges of hashes. Only the
 * shard's thread may call these functions.
 *
 * Invariant: whatever has been added is taken again, as a key or within a range, once it is due,
 * unless a newer version of its key has been added. */
#ifndef REPLICATION_LIB_REPLICA_RULES_GARBAGE_INDEX_H
#define REPLICATION_LIB_REPLICA_RULES_GARBAGE_INDEX_H

#include "base/clock.h"
#include "replication/lib/replica/memory/blocks.h"
#include "replication/lib/replica/rules/record.h"

enum { GARBAGE_RANGE_BITS = 10, GARBAGE_RANGES = 1 << GARBAGE_RANGE_BITS };

/* A tombstone, or a record that expires. The storage may have replaced it since. */
struct garbage_key {
    struct garbage_key *next_in_bucket;
    uint64_t hash;
    struct henge_record_version version;
    uint64_t due_ns; /* while it is taken: TIME_NEVER, unless it has been added again */
    uint32_t key_bytes : 29;
    bool is_deleted : 1;
    bool is_taken : 1;
    bool is_superseded : 1; /* by another entry, so it is no longer in the table */
    uint8_t key[];
};

struct garbage_index {
    struct blocks *blocks;
    struct byte_buffer heap;      /* of the keys that are not taken */
    struct garbage_key **buckets; /* bucket_count of them, or NULL */
    size_t bucket_count, count;   /* of the keys in the table */
    uint64_t bytes, bytes_max;    /* of all keys; tests may lower the limit at any time */
    uint64_t keys_due_ns;         /* no listed key is due earlier; TIME_NEVER if there is none */
    uint64_t ranges_due_ns;       /* the earliest of them */
    uint32_t cursor;              /* the range after the last that was taken */
    uint64_t range_due_ns[GARBAGE_RANGES];
};

void garbage_index_init(struct garbage_index *index, struct blocks *blocks);
/* No key may still be taken. */
void garbage_index_free(struct garbage_index *index);

/* Lists the record's key if there is capacity for it, and otherwise marks its hash. The sooner a
 * key is due, the more of the capacity it may use, so long lifetimes cannot crowd out short ones.
 * A key that is listed with this version or a newer one keeps its entry. */
void garbage_index_add(struct garbage_index *index, const struct henge_record *record,
                       uint64_t due_ns, uint64_t now_ns);
/* These hashes may have garbage from this time on. */
void garbage_index_mark(struct garbage_index *index, uint64_t first, uint64_t last,
                        uint64_t due_ns);
/* Makes the listed tombstones due. It takes O(keys) time. */
void garbage_index_hasten(struct garbage_index *index);
/* Makes the ranges due that have any garbage which is not listed. */
void garbage_index_hasten_ranges(struct garbage_index *index, uint64_t now_ns);

/* Takes the key that is due first, or returns NULL if none is due. It stays listed until it is
 * returned with its next due time. TIME_NEVER frees it, unless it has been added meanwhile. */
struct garbage_key *garbage_index_take_key(struct garbage_index *index, uint64_t now_ns);
void garbage_index_return_key(struct garbage_index *index, struct garbage_key *key,
                              uint64_t due_ns);
/* Removes the marks of some adjacent ranges that are due, and returns false if there are none. The
 * caller has to add again whatever it finds there. The ranges take turns. */
bool garbage_index_take_range(struct garbage_index *index, uint64_t now_ns, uint64_t *first_out,
                              uint64_t *last_out);

/* Returns the record without its value. It points into the key. */
static inline struct henge_record garbage_key_record(const struct garbage_key *key) {
    return (struct henge_record){.hash = key->hash,
                                 .version = key->version,
                                 .key = key->key,
                                 .key_bytes = key->key_bytes,
                                 .is_deleted = key->is_deleted};
}

#endif
