/* henge/load.h - latency, throughput, keys, disk space and hot keys of a node's replica.
 *
 *     struct henge_load load = {.size_bytes = sizeof(load)};
 *     if (henge_load_get(node, &load) == HENGE_OK) {
 *         export_histogram("get", &load.submitted[HENGE_LOAD_GET]);
 *     }
 *
 * The operator interface (henge/admin.h) already shows all this in `henge load`, on the status page
 * and at /metrics. Call it yourself to feed another monitoring system. */
#ifndef HENGE_LOAD_H
#define HENGE_LOAD_H

#include <henge/stats.h>

#ifdef __cplusplus
extern "C" {
#endif

enum henge_load_kind {
    HENGE_LOAD_GET = 0,
    HENGE_LOAD_EXISTS,
    HENGE_LOAD_PUT,
    HENGE_LOAD_DELETE,
    HENGE_LOAD_UPDATE,
    HENGE_LOAD_SCAN /* a page of henge/scan.h, or on a primary one shard's part of it */
};

enum { HENGE_LOAD_KINDS_MAX = 8, HENGE_HOT_KEYS_MAX = 8, HENGE_HOT_KEY_BYTES = 96 };

/* A key that has received at least 2% of the operations of its shard, and 10 per second, over a
 * recent period of about 5 seconds. The rates are estimated from a sample. */
struct henge_hot_key {
    uint64_t operations_per_s;
    uint64_t writes_per_s;            /* the operations among them that may write */
    uint64_t key_bytes;               /* of the whole key */
    uint8_t key[HENGE_HOT_KEY_BYTES]; /* its first bytes, which are user data */
};

enum henge_key_count {
    /* The first count has not finished, the member's ranges have just changed, it is being
     * refilled, or so many keys were added or deleted that counting has become slow. */
    HENGE_KEYS_UNKNOWN = 0,
    /* It is from a sample, typically within 2%, or there have been writes since counting began. */
    HENGE_KEYS_ESTIMATED,
    HENGE_KEYS_COUNTED /* exact */
};

/* The counters start at 0 when the replica is created. */
struct henge_load {
    size_t size_bytes; /* set by the caller */

    /* Indexed by enum henge_load_kind. `submitted` has the operations that this member's shards
     * have accepted from the application, whatever their outcome, so it is what its clients see.
     * `executed` has those that it has executed as the primary, wherever they were submitted. It
     * leaves out forwarding, so it shows which member is slow or busy. */
    struct henge_durations submitted[HENGE_LOAD_KINDS_MAX];
    struct henge_durations executed[HENGE_LOAD_KINDS_MAX];
    /* How many of those have failed, which a throughput must leave out. HENGE_STALE is the answer
     * to a condition, so it is not a failure. */
    uint64_t submitted_failures[HENGE_LOAD_KINDS_MAX];
    uint64_t executed_failures[HENGE_LOAD_KINDS_MAX];
    /* As the primary: the values that its reads have returned, and the arguments and replies of its
     * writes. Scans and failures do not count. */
    uint64_t read_bytes, written_bytes;
    uint64_t syncs, sync_ns; /* as in struct henge_replica_stats */

    /* The keys of which this member stores a copy. It excludes tombstones, but includes expired
     * keys until they are deleted. It may be a minute or two old. An application's own key hash
     * cannot be sampled, nor can records that are nearly all tombstones. A shard then lists them
     * all, which takes about 7 more minutes for each million. */
    uint64_t keys;
    enum henge_key_count key_count;

    /* As in struct henge_space; 0 if unknown. A full member rejects puts. */
    bool is_nearly_full, is_full;
    uint64_t capacity_bytes, free_bytes, stored_bytes;

    uint64_t hot_keys_count;
    struct henge_hot_key hot_keys[HENGE_HOT_KEYS_MAX]; /* of this primary; the hottest first */
};

/* Reads the current values. The result is not an atomic snapshot.
 *
 * It never reads the storage. The first call makes each shard count its keys in the background from
 * then on, with about ten short scans a second while there are writes, and none otherwise.
 *
 *   HENGE_NOT_FOUND  The node has no replica.
 *   HENGE_INVALID    size_bytes is not set.
 *
 * Any thread, even while the replica is being created or destroyed. [may block, briefly] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_load_get(struct henge_node *node,
                                                               struct henge_load *load_out);

#ifdef __cplusplus
}
#endif
#endif
