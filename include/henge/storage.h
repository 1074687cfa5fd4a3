/* henge/storage.h - what a storage engine implements to be replicated by henge/replica.h.
 *
 * A storage holds records. Each is the newest known version of one key: a value, or a tombstone if
 * the key was deleted. The engine needs an index ordered by hash, and six callbacks. Check an
 * implementation with henge/storage_check.h. docs/replication/README.md is the guide.
 *
 * Every callback receives a `call`, which the engine completes exactly once, with
 * henge_storage_done. A simple engine does that before it returns:
 *
 *     static void get(void *engine, struct henge_storage_call *call,
 *                     const struct henge_record *key) {
 *         struct henge_record found;
 *         if (look_up(engine, key, &found)) {
 *             henge_storage_yield(call, &found);
 *         }
 *         henge_storage_done(call, HENGE_OK);
 *     }
 *
 * An asynchronous engine keeps the call and completes it later, on any thread and in any order.
 * The arguments of a callback stay valid until then. Callbacks run inside henge_shard_poll, so one
 * that blocks delays all requests of that shard.
 *
 * Concurrency. A storage has at most one write (merge, remove, discard or save) and one sync in
 * flight, which may overlap each other and any number of reads (get and scan). A read must see
 * every write that had completed when it began, whether or not it is synced. For each key that is
 * being written, it may see the old or the new record, but never a mixture of the two.
 *
 * Durability. A successful sync promises that every write that had succeeded when the sync began
 * survives a power failure. Other writes may be lost in a crash, each record as a whole. The
 * promise includes the unsynced writes of an earlier process, if they are still visible: sync them
 * when the storage is opened, or in its first sync.
 *
 * Errors. Complete a call with HENGE_FULL if there is no space, and with HENGE_SYSTEM after any
 * other failure. After a failed write or sync, henge assumes that all unsynced writes may or may
 * not have been lost, and goes on using the storage. An engine that cannot make a later sync keep
 * its promise, as after a failed fsync on Linux, must fail all further writes and syncs.
 * Its next process must not rely on the affected pages either: Linux keeps them in its cache,
 * marked as clean, so rewrite them or read them from the disk.
 *
 * Damage. An engine that has checksums sets `discard`, and calls henge_storage_damaged when a get,
 * scan, merge or remove finds data that is permanently corrupt or unreadable. henge records that
 * the range is incomplete, calls `discard`, repeats the call, and restores the range from the other
 * owners. The checksum must cover the key and the version as well as the value. Until `discard`,
 * the engine must keep the evidence: it never yields a damaged record, compares a version with it,
 * overwrites it or treats it as absent. If a range of several hashes has no other owner, the call
 * fails instead, and henge discards the range only once the operator has given it up. */
#ifndef HENGE_STORAGE_H
#define HENGE_STORAGE_H

#include <henge/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Orders the writes of one key. Both fields use all 64 bits, so store and compare them as unsigned
 * numbers. henge sets the top bit of `high`. Data from before the engine was replicated may have
 * any other version except zero: see "Replicating an existing store" in
 * docs/replication/README.md. */
struct henge_record_version {
    uint64_t high, low;
};

/* Returns whether `version` is strictly newer than `other`. Any thread. [wait-free] */
static inline bool henge_record_version_is_newer(struct henge_record_version version,
                                                 struct henge_record_version other) {
    return version.high != other.high ? version.high > other.high : version.low > other.low;
}

/* Keys and values are arbitrary bytes, and may be empty. Different keys may have the same hash. */
struct henge_record {
    uint64_t hash; /* of the key; uses all 64 bits */
    struct henge_record_version version;
    const void *key;
    size_t key_bytes;
    const void *value;
    size_t value_bytes;
    bool is_deleted; /* a tombstone, which is stored and returned like any other record */
    /* A hint in a merge, which an engine may ignore: no record of this key has this version or a
     * newer one, in the storage or earlier in the merge. So it may be stored without a lookup. The
     * key may or may not have an older record. henge ignores the hint in a yielded record. */
    bool is_newest;
};

/* Ties a storage to its member and shard, so that henge notices a missing, misplaced or outdated
 * volume. The engine stores these bytes without interpreting them. A new storage has all zeros. */
struct henge_storage_state {
    uint64_t disk_id, refill_epoch; /* as in struct henge_topology_status */
    uint32_t shard, shards;
    uint64_t epoch; /* a recent one of the topology */
    /* Despite the name, these say which records need checking after a restart. If the engine does
     * not store them, all do. */
    uint64_t unused[2];
};

/* The order of the keys in a group: that of memcmp, with a prefix before the keys that extend
 * it. */
static inline int henge_key_compare(const void *key, size_t key_bytes, const void *other,
                                    size_t other_bytes) {
    const size_t shared = key_bytes < other_bytes ? key_bytes : other_bytes;
    const int order = shared > 0 ? memcmp(key, other, shared) : 0;
    return order != 0 ? order : (key_bytes > other_bytes) - (key_bytes < other_bytes);
}

/* The keys of one hash with from <= key < until. An empty bound is no bound, and neither pointer is
 * NULL. The bounds need not be stored keys, and `from` is below an `until` that is not empty. */
struct henge_group_range {
    size_t size_bytes;
    uint64_t hash;
    const void *from;
    size_t from_bytes;
    const void *until;
    size_t until_bytes;
    bool is_reverse;   /* begin with the highest key */
    bool needs_values; /* otherwise they may be left empty */
};

/* Returns whether a key of the range's group lies within its bounds. Any thread. [wait-free] */
static inline bool henge_group_range_has(const struct henge_group_range *range, const void *key,
                                         size_t key_bytes) {
    return henge_key_compare(key, key_bytes, range->from, range->from_bytes) >= 0 &&
           (range->until_bytes == 0 ||
            henge_key_compare(key, key_bytes, range->until, range->until_bytes) < 0);
}

struct henge_storage_call; /* opaque */

struct henge_storage {
    size_t size_bytes;
    void *context;                    /* the first argument of each callback */
    struct henge_storage_state state; /* what `save` last stored */

    /* Yields the record of key->key, if there is one. Only the hash and the key are set. */
    void (*get)(void *context, struct henge_storage_call *call, const struct henge_record *key);
    /* Yields every record with first <= hash <= last, in ascending order of hash, until
     * henge_storage_yield returns false. The values are not needed, and may be left empty. */
    void (*scan)(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last);
    /* Stores each record, unless its key already has that version or a newer one. A key may occur
     * more than once. */
    void (*merge)(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count);
    /* Erases each of these keys, leaving no tombstone, unless it has a newer version than the one
     * given. Keys that are absent are not an error. */
    void (*remove)(void *context, struct henge_storage_call *call,
                   const struct henge_record *records, size_t count);
    /* Replaces the stored state, atomically. It is called about once a second while there are
     * writes, and need not be durable before the next sync. */
    void (*save)(void *context, struct henge_storage_call *call,
                 const struct henge_storage_state *state);
    /* Makes the completed writes durable. */
    void (*sync)(void *context, struct henge_storage_call *call);

    /* Optional. Erases the damaged data in a range that was passed to henge_storage_damaged, so
     * that it can be read and written again. It may also erase intact records of that range, but
     * none outside it, and must not uncover an earlier version of a key. The range may have been
     * discarded already, and may be a union of those that an earlier process has reported. */
    void (*discard)(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last);

    /* Set this if the engine stores values without interpreting them. Keys can expire once it is
     * set on all members, and then it must stay set. henge appends 8 bytes to the value of such a
     * key, also beyond value_bytes_max, and deletes it in the ordinary way. */
    bool allows_expiry;

    /* Optional. Yields every record in the range, in the order of henge_key_compare or its reverse,
     * until henge_storage_yield returns false. It counts as a scan in the rules above. With it,
     * applications can list a group (henge/scan.h), and any number of keys may share a hash,
     * because henge copies and repairs such a group a page at a time. */
    void (*scan_group)(void *context, struct henge_storage_call *call,
                       const struct henge_group_range *range);
};

/* Passes a record of a get or a scan to henge, which copies it. Returns false if a scan should
 * stop. One thread at a time may use a call. [non-blocking] */
HENGE_PUBLIC bool henge_storage_yield(struct henge_storage_call *call,
                                      const struct henge_record *record);

/* Reports that records with first <= hash <= last are damaged, or may be missing. Keep the range
 * as narrow as possible: pass one hash twice for a single record, or the hashes of the nearest
 * intact records on both sides if the key is unreadable too. It need not be related to the call.
 *
 * Then stop working on the call, and complete it with HENGE_OK. What it has yielded is ignored, and
 * a write may have been executed in part. Only a call's first report counts. Without `discard`, the
 * call fails as with HENGE_SYSTEM. [non-blocking] */
HENGE_PUBLIC void henge_storage_damaged(struct henge_storage_call *call, uint64_t first,
                                        uint64_t last);
/* Like henge_storage_damaged, but promises that `discard` erases no intact record of this range.
 * henge then discards it even if it has no other owner. [non-blocking] */
HENGE_PUBLIC void henge_storage_lost(struct henge_storage_call *call, uint64_t first,
                                     uint64_t last);

/* Completes a call, after which it and its arguments are invalid. Outside the shard's poll, it
 * makes the shard's descriptor readable. With `threads = 0`, call it only on the runtime's thread,
 * and poll the shard afterwards. [non-blocking] */
HENGE_PUBLIC void henge_storage_done(struct henge_storage_call *call, enum henge_status status);

#ifdef __cplusplus
}
#endif
#endif
