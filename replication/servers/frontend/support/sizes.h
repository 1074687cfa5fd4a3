/* sizes.h - a cache of the sizes of a storage's records, which lets a write skip its lookup.
 *
 * A merge needs the old record for two things: its version, and its size, for the totals behind
 * DBSIZE and INFO. henge_record.is_newest settles the first, and this cache the second, in 8 bytes
 * per record. The hash selects a set of eight entries, each with a size and a 51-bit fingerprint of
 * the key. A false match occurs once in 2^48 misses.
 *
 * Invariant: an entry describes the current record of its key. So the engine notes every change,
 * and clears the cache when it loses records. Only the thread that has the write in flight uses it.
 *
 * Waiting for each key to be written once would take too long, and a scan at the start would make
 * every restart expensive. So the writes that miss pay for a scan, a few records at a time. */
#ifndef REPLICATION_SERVERS_FRONTEND_SUPPORT_SIZES_H
#define REPLICATION_SERVERS_FRONTEND_SUPPORT_SIZES_H

#include "replication/servers/frontend/frontend.h"

enum { SIZES_MB = 256 };         /* the default limit of a process */
enum { SIZES_VALUE_MAX = 8189 }; /* a lookup adds little to the cost of a larger value */
/* These take the place of the size of a value. */
enum { SIZE_UNKNOWN = -2, SIZE_OF_TOMBSTONE = -1 };

/* Set bytes_max in a zeroed struct. Without it, or without memory, every key is unknown. */
struct sizes {
    size_t bytes_max;
    struct size_set *sets;
    uint64_t count; /* of the sets */
    uint64_t seeds[2];
    bool has_missed; /* since the last write began */
    bool is_scanned; /* as far as that is worthwhile */
    uint64_t cursor; /* the hash from which the scan continues */
    uint64_t credit; /* the records that it may visit now */
};

/* Call it before each merge, with the keys that the storage has and the records that it receives.
 * Returns whether to pass the stored records from sizes->cursor on to sizes_visit first. */
bool sizes_begin_write(struct sizes *sizes, uint64_t keys, size_t records);
/* Returns false if the scan should pause. If it runs out of records instead, set is_scanned.
 * `read_bytes` is how much of the value the scan has had to read to get past the record. */
bool sizes_visit(struct sizes *sizes, uint64_t hash, struct slice key, int64_t size,
                 size_t read_bytes);

int64_t sizes_find(const struct sizes *sizes, uint64_t hash, struct slice key);
void sizes_prefetch(const struct sizes *sizes, uint64_t hash);
/* For a key that was removed, pass SIZE_UNKNOWN. */
void sizes_note(struct sizes *sizes, uint64_t hash, struct slice key, int64_t size);
/* A lookup has found a record of this size, which a hit would have spared it. */
static inline void sizes_note_miss(struct sizes *sizes, int64_t size) {
    sizes->has_missed |= size <= SIZES_VALUE_MAX;
}
void sizes_clear(struct sizes *sizes); /* also frees the memory */
#endif
