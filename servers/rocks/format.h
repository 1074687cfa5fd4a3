/* format.h - how a shard's records are stored in RocksDB.
 *
 *     Key             Value
 *     'r' hash key    header, value    the record, for gets
 *     'i' hash key    header           an index, so that scans and merges read no values
 *     's'             struct henge_storage_state
 *     't'             struct storage_totals
 *
 * The hash is big-endian, so that keys sort by it. The structs are in the host's byte order. Each
 * write is one atomic batch, which keeps the index and the totals consistent with the records. */
#ifndef SERVERS_ROCKS_FORMAT_H
#define SERVERS_ROCKS_FORMAT_H

#include "servers/frontend/frontend.h"

#include <endian.h>
#include <henge/storage.h>
#include <string.h>

enum { RECORD = 'r', INDEX = 'i', PREFIX_BYTES = 1 + sizeof(uint64_t) };
#define STATE_KEY "s"
#define TOTALS_KEY "t"

struct header {
    struct henge_record_version version;
    uint32_t value_bytes;
    uint32_t is_deleted;
};

struct storage_totals {
    uint64_t keys;  /* excluding tombstones */
    uint64_t bytes; /* of all keys and values, before compression */
};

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

/* Adds a record to the totals, or subtracts it if `sign` is -1. */
static inline void count_record(struct storage_totals *totals, size_t key_bytes,
                                const struct header *header, int sign) {
    totals->keys += header->is_deleted ? 0 : (uint64_t)sign;
    totals->bytes += (uint64_t)sign * (key_bytes + header->value_bytes);
}
#endif
