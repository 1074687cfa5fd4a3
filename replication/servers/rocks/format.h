/* format.h - how a shard's records are stored in RocksDB.
 *
 *     Key             Value
 *     'i' hash key    header, value    the index: an *inline* record, which is small,
 *                     header           or the header of a *split* record
 *     "js"            struct henge_storage_state
 *     "jt"            struct stored_totals
 *     'r' hash key    header, value    a split record, whose value scans and merges need not read
 *     "t"             FORMAT_MARK
 *
 * A key has an entry in 'r' exactly while its record is split. The state and the totals directly
 * follow the index, so that a table without split records does not reach into their key space.
 *
 * Releases up to 0.3.0 split every record, and each stays so until it is overwritten. They have the
 * state in "s" and the totals in "t", so the mark keeps them from opening this format.
 *
 * The hash is big-endian, so that keys sort by it. The structs are in the host's byte order. Each
 * write is one atomic batch, which keeps the index and the totals consistent with the records. */
#ifndef REPLICATION_SERVERS_ROCKS_FORMAT_H
#define REPLICATION_SERVERS_ROCKS_FORMAT_H

#include "replication/servers/frontend/frontend.h"

#include <endian.h>
#include <henge/storage.h>
#include <string.h>

enum { RECORD = 'r', INDEX = 'i', PREFIX_BYTES = 1 + sizeof(uint64_t) };
#define STATE_KEY "js"
#define TOTALS_KEY "jt"
#define OLDER_STATE_KEY "s"
#define OLDER_TOTALS_KEY "t"
#define FORMAT_MARK "inline"

/* Writing a second entry costs about as much as the first, but scans read all inline values. */
enum { INLINE_BYTES_MAX = 512 };
enum { IS_DELETED = 1, IS_INLINE = 2 };

struct header {
    struct henge_record_version version;
    uint32_t value_bytes;
    uint32_t flags;
};

struct storage_totals {
    uint64_t keys;  /* excluding tombstones */
    uint64_t bytes; /* of all keys and values, before compression */
};

struct stored_totals {
    struct storage_totals totals;
    uint64_t losses; /* writes that have erased records without subtracting them */
};

static inline struct header header_create(const struct henge_record *record) {
    const uint32_t value_bytes = record->is_deleted ? 0 : (uint32_t)record->value_bytes;
    return (struct header){record->version, value_bytes,
                           (record->is_deleted ? IS_DELETED : 0U) |
                               (value_bytes <= INLINE_BYTES_MAX ? IS_INLINE : 0U)};
}

/* Returns false if the entry is malformed. */
static inline bool header_decode(struct slice entry, struct header *header_out) {
    if (entry.size < sizeof(*header_out)) {
        return false;
    }
    memcpy(header_out, entry.bytes, sizeof(*header_out));
    return header_out->flags <= (IS_DELETED | IS_INLINE);
}

static inline bool is_split(const struct header *header) {
    return (header->flags & IS_INLINE) == 0;
}

struct prefix {
    char bytes[PREFIX_BYTES];
};

/* Sorts before all keys of this hash. `space` is RECORD or INDEX. */
static inline struct prefix prefix_of(char space, uint64_t hash) {
    const uint64_t sortable = htobe64(hash);
    struct prefix prefix = {{space}};
    memcpy(prefix.bytes + 1, &sortable, sizeof(sortable));
    return prefix;
}

/* Returns PREFIX_BYTES + record->key_bytes bytes, which the caller frees. */
static inline char *key_create(char space, const struct henge_record *record) {
    char *key = allocate(PREFIX_BYTES + record->key_bytes);
    memcpy(key, prefix_of(space, record->hash).bytes, PREFIX_BYTES);
    if (record->key_bytes > 0) {
        memcpy(key + PREFIX_BYTES, record->key, record->key_bytes);
    }
    return key;
}

/* The exclusive upper bound of the keys of this hash. */
static inline struct slice prefix_after(char space, uint64_t hash, struct prefix *buffer) {
    *buffer = prefix_of((char)(hash < UINT64_MAX ? space : space + 1), hash + 1);
    return (struct slice){buffer->bytes, hash < UINT64_MAX ? PREFIX_BYTES : 1};
}

static inline uint64_t hash_of(struct slice key) {
    uint64_t sortable;
    memcpy(&sortable, key.bytes + 1, sizeof(sortable));
    return be64toh(sortable);
}

/* `entry` starts with this header. */
static inline struct henge_record record_decode(struct slice key, struct slice entry,
                                                const struct header *header) {
    return (struct henge_record){.hash = hash_of(key),
                                 .version = header->version,
                                 .key = key.bytes + PREFIX_BYTES,
                                 .key_bytes = key.size - PREFIX_BYTES,
                                 .value = entry.bytes + sizeof(*header),
                                 .value_bytes = entry.size - sizeof(*header),
                                 .is_deleted = (header->flags & IS_DELETED) != 0};
}

/* Adds a record to the totals, or subtracts it if `sign` is -1. */
static inline void count_record(struct storage_totals *totals, size_t key_bytes,
                                const struct header *header, int sign) {
    totals->keys += (header->flags & IS_DELETED) != 0 ? 0 : (uint64_t)sign;
    totals->bytes += (uint64_t)sign * (key_bytes + header->value_bytes);
}
#endif
