/* part_wire.h - the request for one part of a page, and its result.
 *
 * A part is what one shard of a primary contributes to a page of a scan (henge/scan.h). It is a
 * read operation of kind OP_PART, whose key is the request and whose result's value is the answer:
 *
 *     request  u64 hash, u64 last, u32 lane.first, u32 lane.last, u32 keys_max, u32 bytes_max,
 *              u32 flags, key from, key until
 *     answer   u32 the primary's shards, u32 enum part_end, u64 hash, key, entries
 *     entry    u64 hash, u64 version.high, u64 version.low, u64 expires_ms, key, key (the value)
 *     key      u32 size, bytes
 *
 * The operation is routed by `hash`, which is the first in the lane. Any thread may call these. */
#ifndef REPLICATION_LIB_REPLICA_SCANS_PART_WIRE_H
#define REPLICATION_LIB_REPLICA_SCANS_PART_WIRE_H

#include "henge/scan.h"
#include "replication/lib/replica/records/listing.h"

enum part_flag {
    PART_IS_GROUP = 1 << 0,
    PART_IS_REVERSE = 1 << 1,
    PART_WANTS_VALUES = 1 << 2,
    PART_KEEPS_GROUPS = 1 << 3,
    PART_FLAGS = (1 << 4) - 1
};

struct part_request {
    uint64_t hash, last;
    struct lane lane;
    uint32_t keys_max, bytes_max, flags;
    struct key from, until;
};

/* Returns false if out of memory. */
static inline bool part_put_request(struct blocks *blocks, struct byte_buffer *buffer,
                                    const struct part_request *request) {
    uint8_t fields[36];
    struct bytes_writer writer = bytes_writer_of(fields, sizeof(fields));
    bytes_put_u64(&writer, request->hash);
    bytes_put_u64(&writer, request->last);
    bytes_put_u32(&writer, request->lane.first);
    bytes_put_u32(&writer, request->lane.last);
    bytes_put_u32(&writer, request->keys_max);
    bytes_put_u32(&writer, request->bytes_max);
    bytes_put_u32(&writer, request->flags);
    return byte_buffer_append(blocks, buffer, fields, sizeof(fields)) &&
           wire_put_key(blocks, buffer, request->from) &&
           wire_put_key(blocks, buffer, request->until);
}

/* Returns false if it is malformed. */
static inline bool part_get_request(struct key key, struct part_request *request_out) {
    struct bytes_reader reader = bytes_reader_of(key.bytes, key.size);
    struct part_request request;
    request.hash = bytes_get_u64(&reader);
    request.last = bytes_get_u64(&reader);
    request.lane.first = bytes_get_u32(&reader);
    request.lane.last = bytes_get_u32(&reader);
    request.keys_max = bytes_get_u32(&reader);
    request.bytes_max = bytes_get_u32(&reader);
    request.flags = bytes_get_u32(&reader);
    request.from = wire_get_key(&reader);
    request.until = wire_get_key(&reader);
    *request_out = request;
    return !reader.failed && request.hash <= request.last && lane_has(request.lane, request.hash) &&
           request.keys_max >= 1 && request.keys_max <= HENGE_PAGE_KEYS_MAX &&
           request.bytes_max >= 1 && request.bytes_max <= LISTING_BYTES_MAX &&
           ((request.flags & PART_IS_GROUP) != 0 ||
            ((request.flags & PART_IS_REVERSE) == 0 && request.until.size == 0));
}

/* Returns false if the lane has no hash from `first` to `last`. */
static inline bool first_in_lane(struct lane lane, uint64_t first, uint64_t last,
                                 uint64_t *hash_out) {
    const uint64_t start = (first & ~(uint64_t)UINT32_MAX) | lane.first;
    *hash_out = lane_has(lane, first) ? first : start > first ? start : start + (UINT64_C(1) << 32);
    return *hash_out >= first && *hash_out <= last;
}

/* Returns the scan of the storage that the request calls for, up to this hash at most. */
static inline struct scan part_scan(const struct part_request *request, uint64_t last) {
    enum { EXAMINED_MIN = 1024 }; /* however few keys are wanted, because of tombstones */
    return (struct scan){.first = request->hash,
                         .last = last < request->last ? last : request->last,
                         .lane = request->lane,
                         .records_max =
                             request->keys_max > EXAMINED_MIN ? request->keys_max : EXAMINED_MIN,
                         .values_max = request->keys_max,
                         .bytes_max = request->bytes_max,
                         .splits_groups = (request->flags & PART_KEEPS_GROUPS) == 0,
                         .is_slice = (request->flags & PART_IS_GROUP) != 0,
                         .is_reverse = (request->flags & PART_IS_REVERSE) != 0,
                         .wants_values = (request->flags & PART_WANTS_VALUES) != 0,
                         .from = request->from,
                         .until = request->until};
}

/* A place in the order of a scan of all keys. */
struct position {
    uint64_t hash;
    struct key key;
};

static inline int position_compare(struct position one, struct position other) {
    return one.hash != other.hash ? (one.hash > other.hash) - (one.hash < other.hash)
                                  : key_compare(one.key, other.key);
}

/* Returns the bound that separates two adjacent keys. It has a key only within a hash. */
static inline struct position position_between(struct position before, struct position after,
                                               bool is_reverse) {
    return is_reverse                  ? before
           : before.hash == after.hash ? after
                                       : (struct position){.hash = after.hash};
}

enum part_end {
    PART_CONTINUES = 0, /* at `next`, which in reverse is the new upper bound */
    PART_IS_LAST,       /* it covers all that was requested */
    PART_OTHER_LANES    /* it covers nothing, because the lane spans several shards */
};

struct part_answer {
    uint32_t shards, end;
    struct position next;
    struct bytes_reader entries;
};

/* Puts all but the entries. Returns false if out of memory. */
static inline bool part_put_answer(struct blocks *blocks, struct byte_buffer *buffer,
                                   const struct part_answer *answer) {
    const uint64_t fields[] = {htole64((uint64_t)answer->end << 32 | answer->shards),
                               htole64(answer->next.hash)};
    return byte_buffer_append(blocks, buffer, fields, sizeof(fields)) &&
           wire_put_key(blocks, buffer, answer->next.key);
}

static inline bool part_get_answer(const struct byte_buffer *buffer,
                                   struct part_answer *answer_out) {
    struct bytes_reader reader = bytes_reader_of(buffer->bytes, buffer->size);
    answer_out->shards = bytes_get_u32(&reader);
    answer_out->end = bytes_get_u32(&reader);
    answer_out->next.hash = bytes_get_u64(&reader);
    answer_out->next.key = wire_get_key(&reader);
    answer_out->entries = reader;
    return !reader.failed && answer_out->end <= PART_OTHER_LANES && answer_out->shards >= 1 &&
           answer_out->shards <= HENGE_SHARDS_MAX;
}

enum { PART_ENTRY_BYTES = 40 }; /* without the key and the value */

static inline size_t part_entry_bytes(const struct henge_entry *entry) {
    return PART_ENTRY_BYTES + entry->key_bytes + entry->value_bytes;
}

static inline void part_put_entry(struct bytes_writer *writer, const struct henge_entry *entry) {
    bytes_put_u64(writer, entry->hash);
    bytes_put_u64(writer, entry->version.high);
    bytes_put_u64(writer, entry->version.low);
    bytes_put_u64(writer, entry->expires_ms);
    bytes_put_u32(writer, (uint32_t)entry->key_bytes);
    bytes_put(writer, entry->key, entry->key_bytes);
    bytes_put_u32(writer, (uint32_t)entry->value_bytes);
    bytes_put(writer, entry->value, entry->value_bytes);
}

/* Returns false at the end, or if the entry is truncated. */
static inline bool part_get_entry(struct bytes_reader *reader, struct henge_entry *entry_out) {
    entry_out->hash = bytes_get_u64(reader);
    entry_out->version.high = bytes_get_u64(reader);
    entry_out->version.low = bytes_get_u64(reader);
    entry_out->expires_ms = bytes_get_u64(reader);
    entry_out->key_bytes = bytes_get_u32(reader);
    entry_out->key = bytes_get(reader, entry_out->key_bytes);
    entry_out->value_bytes = bytes_get_u32(reader);
    entry_out->value = bytes_get(reader, entry_out->value_bytes);
    return !reader->failed;
}

static inline struct position position_of(const struct henge_entry *entry) {
    return (struct position){entry->hash, {entry->key, entry->key_bytes}};
}

#endif
