/* wire.h - the messages between shards. docs/internals/protocol.md describes each kind.
 *
 *     request  u64 token, u32 kind, u32 flags, body
 *     answer   u32 status, u32 flags, u64 next, body
 *     record   u64 version.high, u64 version.low, u32 key bytes, u32 value bytes (all ones for a
 *              tombstone), key, value, zeros up to a multiple of 8 bytes
 *     envelope u32 kind, u32 index of the target's shard, a name padded with zeros to 64 bytes
 *
 * Integers are little-endian. */
#ifndef REPLICATION_LIB_REPLICA_WIRE_WIRE_H
#define REPLICATION_LIB_REPLICA_WIRE_WIRE_H

#include "base/bytes.h"
#include "henge/storage.h"
#include "replication/lib/replica/memory/blocks.h"
#include "replication/lib/replica/rules/pieces.h"
#include "replication/lib/replica/rules/record.h"

enum { WIRE_HEADER_BYTES = 16, WIRE_RECORD_HEADER_BYTES = 24, WIRE_ENVELOPE_BYTES = 72 };
enum { WIRE_MESSAGE_BYTES_MAX = 96 << 20 }; /* fits the largest key and value */

enum request_kind {
    REQUEST_READ = 3,    /* fenced; a record without a value */
    REQUEST_WRITE,       /* fenced; a record */
    REQUEST_FORGET,      /* fenced; a tombstone to remove; see forget_flags */
    REQUEST_FORWARD,     /* one record per operation */
    REQUEST_COMPARE = 9, /* a page and its digests; the token is the receiver's epoch */
    REQUEST_COPY,        /* a page and keys; likewise */
    REQUEST_BARRIER,     /* `next` of the answer is the epoch in which the member admits requests */
    REQUEST_HANDOVER,    /* answered once no write from before the token's epoch is in flight */
    REQUEST_LEASE = 14,  /* see lease.c */
    REQUEST_RELAY,       /* an envelope that names the target, and the body of another request */
    REQUEST_RELAYED,     /* the same, but it names the original sender */
    REQUEST_CHECK = 18,  /* fenced; a record without a value, to compare with the durable one */
    REQUEST_SETTLED,     /* records without values, whose versions are settled */
    REQUEST_REPORT,      /* the same, for entries that an owner still has in its list */
    REQUEST_LIST,        /* see collect.c */
    REQUEST_SERIAL,      /* the token is the serial, and the flags are the index of its shard */
    REQUEST_COMPARE_SLICE, /* a COMPARE that may begin and end within a hash */
    REQUEST_SURVEY,        /* fenced; see survey.h */
    REQUEST_WITNESS,       /* see witness.c */
    REQUEST_RECEIPT        /* see issuer.c and announcements.c */
};

static inline bool request_is_known(uint32_t kind) {
    return (kind >= REQUEST_READ && kind <= REQUEST_FORWARD) ||
           (kind >= REQUEST_COMPARE && kind <= REQUEST_HANDOVER) ||
           (kind >= REQUEST_LEASE && kind <= REQUEST_RELAYED) ||
           (kind >= REQUEST_CHECK && kind <= REQUEST_RECEIPT);
}

enum request_flag {
    REQUEST_RESTORES = 1 << 0,    /* COMPARE and COPY: see restore.c */
    REQUEST_PROBES = 1 << 1,      /* BARRIER: see lag.c */
    REQUEST_WANTS_FLOOR = 1 << 2, /* COPY: the answer's records are followed by a u64 floor */
    REQUEST_WANTS_TIME = 1 << 3   /* BARRIER: see clocks.h */
};

/* The flags of a FORGET give the sender's epoch, relative to the token, or 0 if it does not fit. */
static inline uint32_t forget_flags(uint64_t token, uint64_t epoch) {
    return epoch - token < UINT32_MAX ? (uint32_t)(epoch - token) + 1 : 0;
}

static inline bool request_serves_clients(uint32_t kind) {
    return kind == REQUEST_READ || kind == REQUEST_WRITE || kind == REQUEST_FORWARD ||
           kind == REQUEST_BARRIER;
}

struct request {
    enum request_kind kind;
    uint64_t token;
    const void *body;
    size_t body_bytes;
    struct shared_bytes *shared; /* contains the body, which then need not be copied; or NULL */
    bool is_ordered;             /* it must not overtake a large request on its link */
    uint32_t flags;              /* enum request_flag, or see forward.c */
    uint32_t timeout_ms;
    const struct envelope *envelope; /* NULL: it goes straight to its target */
};

enum answer_status {
    ANSWER_DONE = 0,
    ANSWER_REJECTED = 2, /* try again later */
    ANSWER_FULL,
    ANSWER_STORAGE_ERROR,
    ANSWER_DIFFERENT,  /* COMPARE */
    ANSWER_INCOMPLETE, /* REQUEST_RESTORES: like DONE, but the page overlaps a damaged range */
    ANSWER_NONE = 255  /* the request has failed; only a relay sends this, if it is in doubt */
};

enum answer_flag { ANSWER_IS_UNVERIFIED = 1 << 0, ANSWER_MAY_BE_OUTDATED = 1 << 1 };

struct answer {
    uint32_t status; /* enum answer_status */
    uint64_t next;
    const uint8_t *body;
    size_t body_bytes;
    struct shared_bytes *shared; /* as in a request */
    /* The request has had no effect. If the answer would have to wait and its budget is used up,
     * it is replaced by a REJECTED whose `next` is its size. */
    bool is_repeatable;
    bool is_in_doubt;     /* ANSWER_NONE: the member may have executed the request */
    bool is_unverified;   /* the storage of its sender may have lost writes: see votes.h */
    bool may_be_outdated; /* it is unverified, or was verified without some owner */
    bool is_rerouted;     /* ANSWER_NONE: a gateway has abandoned it on a failing link */
};

static inline size_t wire_record_bytes(size_t key_bytes, size_t value_bytes) {
    return (WIRE_RECORD_HEADER_BYTES + key_bytes + value_bytes + 7) & ~(size_t)7;
}

struct wire_record_header {
    uint64_t high, low;
    uint32_t key_bytes, value_bytes;
};

static_assert(sizeof(struct wire_record_header) == WIRE_RECORD_HEADER_BYTES, "it has no padding");

/* Writes all of a record but its key and its value, which `tail` follows. */
static inline void wire_frame_record(uint8_t *bytes, const struct henge_record *record,
                                     const void *tail, size_t tail_bytes) {
    const size_t value_bytes = record->is_deleted ? 0 : record->value_bytes;
    const struct wire_record_header header = {
        htole64(record->version.high), htole64(record->version.low),
        htole32((uint32_t)record->key_bytes),
        htole32(record->is_deleted ? UINT32_MAX : (uint32_t)(value_bytes + tail_bytes))};
    size_t at = sizeof(header) + record->key_bytes + value_bytes;
    memcpy(bytes, &header, sizeof(header));
    if (tail_bytes > 0) {
        memcpy(bytes + at, tail, tail_bytes);
    }
    for (at += tail_bytes; at % 8 != 0; at++) {
        bytes[at] = 0;
    }
}

/* Like wire_put_record, and appends `tail` to the value. A tombstone must have none. */
static inline bool wire_put_record_with(struct blocks *blocks, struct byte_buffer *buffer,
                                        const struct henge_record *record, const void *tail,
                                        size_t tail_bytes) {
    const size_t value_bytes = record->is_deleted ? 0 : record->value_bytes;
    uint8_t *bytes = byte_buffer_extend(
        blocks, buffer, wire_record_bytes(record->key_bytes, value_bytes + tail_bytes));
    if (bytes == NULL) {
        return false;
    }
    if (record->key_bytes > 0) {
        memcpy(bytes + WIRE_RECORD_HEADER_BYTES, record->key, record->key_bytes);
    }
    if (value_bytes > 0) {
        memcpy(bytes + WIRE_RECORD_HEADER_BYTES + record->key_bytes, record->value, value_bytes);
    }
    wire_frame_record(bytes, record, tail, tail_bytes);
    return true;
}

/* Decodes a record's header. The caller checks that the rest is there. */
static inline struct henge_record wire_record_at(const uint8_t *bytes) {
    struct wire_record_header header;
    memcpy(&header, bytes, sizeof(header));
    const bool is_deleted = header.value_bytes == UINT32_MAX;
    return (struct henge_record){.version = {le64toh(header.high), le64toh(header.low)},
                                 .key = bytes + sizeof(header),
                                 .key_bytes = le32toh(header.key_bytes),
                                 .value = bytes + sizeof(header) + le32toh(header.key_bytes),
                                 .value_bytes = is_deleted ? 0 : le32toh(header.value_bytes),
                                 .is_deleted = is_deleted};
}

/* Returns false if out of memory. The hash is not sent. */
static inline bool wire_put_record(struct blocks *blocks, struct byte_buffer *buffer,
                                   const struct henge_record *record) {
    return wire_put_record_with(blocks, buffer, record, NULL, 0);
}

/* Returns false at the end, or if the record is truncated. The hash is left 0. */
static inline bool wire_get_record(struct bytes_reader *reader, struct henge_record *record_out) {
    const uint8_t *bytes = bytes_get(reader, WIRE_RECORD_HEADER_BYTES);
    if (reader->failed) {
        return false;
    }
    const struct henge_record record = wire_record_at(bytes);
    (void)bytes_get(reader, wire_record_bytes(record.key_bytes, record.value_bytes) -
                                WIRE_RECORD_HEADER_BYTES);
    if (reader->failed) {
        return false;
    }
    *record_out = record;
    return true;
}

/* Reads the whole record that a buffer holds. An empty buffer gives a tombstone of version zero. */
static inline struct henge_record record_in(const struct byte_buffer *buffer) {
    return buffer->size > 0 ? wire_record_at(buffer->bytes)
                            : (struct henge_record){.is_deleted = true};
}

/* The page that a COMPARE or COPY refers to. Their bodies start with it:
 *
 *     u64 first, u64 last, u32 lane.first, u32 lane.last, u64 seed, u32 bytes_max, u32 is_probe
 *
 * A COMPARE continues with segments that cover the page: u64 last hash, u64 digest. A
 * COMPARE_SLICE has two keys (listing.h) before them, which bound the page within its first hash.
 * Its answer begins with the key before which the source's listing has ended, or an empty one. */
struct page {
    uint64_t first, last;
    struct lane lane;
    uint64_t seed;      /* of the digests */
    uint32_t bytes_max; /* the answer's limit; only its last record may exceed it */
    bool is_probe;      /* only report whether the digests differ */
};

enum { WIRE_PAGE_BYTES = 40, WIRE_PAGE_ANSWER_BYTES_MAX = 1 << 20 };

/* Returns false if out of memory. */
static inline bool wire_put_page(struct blocks *blocks, struct byte_buffer *buffer,
                                 const struct page *page) {
    uint8_t *bytes = byte_buffer_extend(blocks, buffer, WIRE_PAGE_BYTES);
    if (bytes == NULL) {
        return false;
    }
    struct bytes_writer writer = bytes_writer_of(bytes, WIRE_PAGE_BYTES);
    bytes_put_u64(&writer, page->first);
    bytes_put_u64(&writer, page->last);
    bytes_put_u32(&writer, page->lane.first);
    bytes_put_u32(&writer, page->lane.last);
    bytes_put_u64(&writer, page->seed);
    bytes_put_u32(&writer, page->bytes_max);
    bytes_put_u32(&writer, page->is_probe);
    return true;
}

static inline struct page wire_get_page(struct bytes_reader *reader) {
    struct page page;
    page.first = bytes_get_u64(reader);
    page.last = bytes_get_u64(reader);
    page.lane.first = bytes_get_u32(reader);
    page.lane.last = bytes_get_u32(reader);
    page.seed = bytes_get_u64(reader);
    page.bytes_max = bytes_get_u32(reader);
    page.is_probe = bytes_get_u32(reader) != 0;
    return page;
}

#endif
