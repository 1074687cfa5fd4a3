/* listing.h - reads a range of the storage, a bounded listing at a time.
 *
 * A listing has whole hashes, in ascending order. A group, which is the keys that share a hash, may
 * be too large for that. If the engine has scan_group, such a group gets listings of its own, each
 * of which is a *slice* in key order. So a position in the storage is a hash and a key.
 *
 * Only the shard's thread may call these functions, except for listing_yield. */
#ifndef REPLICATION_LIB_REPLICA_RECORDS_LISTING_H
#define REPLICATION_LIB_REPLICA_RECORDS_LISTING_H

#include "replication/lib/replica/records/damage.h"
#include "replication/lib/replica/wire/wire.h"

/* A key, or a bound of a range of keys. An empty bound is no bound. */
struct key {
    const void *bytes;
    size_t size;
};

static inline struct key key_of_record(const struct henge_record *record) {
    return (struct key){record->key, record->key_bytes};
}

static inline struct key key_in(const struct byte_buffer *buffer) {
    return (struct key){buffer->bytes, buffer->size};
}

static inline int key_compare(struct key one, struct key other) {
    return henge_key_compare(one.bytes, one.size, other.bytes, other.size);
}

static inline bool key_is_between(struct key key, struct key from, struct key until) {
    return key_compare(key, from) >= 0 && (until.size == 0 || key_compare(key, until) < 0);
}

/* A key on the wire is a u32 size and its bytes. Returns false if out of memory. */
static inline bool wire_put_key(struct blocks *blocks, struct byte_buffer *buffer, struct key key) {
    const uint32_t size = htole32((uint32_t)key.size);
    return byte_buffer_append(blocks, buffer, &size, sizeof(size)) &&
           byte_buffer_append(blocks, buffer, key.bytes, key.size);
}

static inline struct key wire_get_key(struct bytes_reader *reader) {
    const size_t size = bytes_get_u32(reader);
    const void *bytes = bytes_get(reader, size);
    return (struct key){bytes, reader->failed ? 0 : size};
}

enum { LISTING_BYTES_MAX = 1 << 20 };

/* What to list. The limits are exceeded by one record, or to finish a hash that is not split. */
struct scan {
    uint64_t first, last;
    struct lane lane;     /* other records are examined, but not listed */
    uint32_t records_max; /* to examine */
    uint32_t values_max;  /* to list, which excludes tombstones; 0: no limit */
    uint32_t bytes_max;   /* 0: LISTING_BYTES_MAX */
    bool splits_groups;   /* the caller can continue after a slice */

    /* With is_slice or a bound, only the hash `first` is read. If the engine lacks scan_group, the
     * listing then has all keys between the bounds, in any order. */
    bool is_slice, is_reverse;
    bool wants_values; /* only a slice can have them: see has_values */
    struct key from, until;
};

/* The progress and the result of a scan. */
struct listing {
    struct scan scan;
    uint32_t examined, values;
    /* All hashes up to this one have been listed, except for `rest`. */
    uint64_t covered;
    /* If it is not empty, the listing is a slice and the group has more keys. It is then the next
     * `from`, or in reverse the next `until`. The caller may take the buffer. */
    struct byte_buffer rest;
    bool has_values;

    /* Private. */
    bool is_stopped, is_ordered, has_slices;
    bool needs_slice;       /* the first hash is too large, so the scan is repeated as a slice */
    size_t hash_at, key_at; /* where the last hash and the last record begin in the output */
    struct henge_group_range range; /* the engine's argument */
};

/* A listing is followed by a copy of its bounds. */
static inline size_t listing_bytes(const struct scan *scan) {
    return sizeof(struct listing) + scan->from.size + scan->until.size;
}
struct listing *listing_init(void *memory, const struct scan *scan);
/* Returns the hashes that the scan may read. */
static inline struct hash_range listing_range(const struct listing *listing) {
    return (struct hash_range){listing->scan.first, listing->scan.last};
}
/* Starts the scan, or starts it over. The output must be empty. */
void listing_issue(struct listing *listing, const struct henge_storage *engine,
                   struct henge_storage_call *call);
/* Takes a record from the engine, on any thread. Returns HENGE_OK, HENGE_STOPPED if the listing is
 * complete, HENGE_NO_MEMORY, or HENGE_CORRUPT if the record is out of order. */
enum henge_status listing_yield(struct listing *listing, struct blocks *blocks,
                                struct byte_buffer *output, const struct henge_record *record);
/* Call this when the engine has completed the scan. */
void listing_end(struct listing *listing);

/* Reads the next record of a listing, with its hash. */
static inline bool listing_next(struct bytes_reader *listing, struct henge_record *record_out) {
    const uint64_t hash = bytes_get_u64(listing);
    const bool has_record = wire_get_record(listing, record_out);
    record_out->hash = hash;
    return has_record;
}

/* A segment's digest is the sum of these over its records. */
uint64_t listing_digest(const struct henge_record *record, uint64_t seed);

/* Where a walk over the storage continues. A zeroed struct is the start. */
struct cursor {
    uint64_t hash;
    struct byte_buffer key; /* the first of that hash */
};

static inline bool cursor_is_at_start(const struct cursor *cursor) {
    return cursor->hash == 0 && cursor->key.size == 0;
}

/* Returns a scan of all lanes that begins at the cursor. */
static inline struct scan cursor_scan(const struct cursor *cursor, uint64_t last,
                                      uint32_t records_max) {
    return (struct scan){.first = cursor->hash,
                         .last = last,
                         .lane = LANE_ALL,
                         .records_max = records_max,
                         .splits_groups = true,
                         .from = key_in(&cursor->key)};
}

/* Moves the cursor past a listing, whose `rest` it takes. Returns false if that was the last. */
static inline bool cursor_pass(struct blocks *blocks, struct cursor *cursor,
                               struct listing *listing) {
    cursor->hash = listing->covered + (listing->rest.size == 0);
    byte_buffer_move(blocks, &cursor->key, &listing->rest);
    return cursor->key.size > 0 || listing->covered != listing->scan.last;
}

static inline void cursor_move(struct blocks *blocks, struct cursor *to, struct cursor *from) {
    to->hash = from->hash;
    byte_buffer_move(blocks, &to->key, &from->key);
}

/* Moves the cursor to the start of a hash, which frees its key. */
static inline void cursor_set(struct blocks *blocks, struct cursor *cursor, uint64_t hash) {
    cursor->hash = hash;
    byte_buffer_free(blocks, &cursor->key);
}

#endif
