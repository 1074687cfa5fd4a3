/* henge/scan.h - lists the keys of a replicated store (henge/replica.h), a page at a time.
 *
 * There are two kinds of scan. One covers all keys, in the order of their hashes. The other covers
 * one group, which is the keys that share a hash, in key order. Any shard of any member accepts
 * either. Each page comes with the scan that continues after it:
 *
 *     static void listed(void *context, const struct henge_page *page) {
 *         ... check page->status, and use page->entries ...
 *         if (page->next != NULL) {
 *             status = henge_shard_scan(shard, page->next);
 *         }
 *     }
 *
 * The cluster keeps no state between pages. The cursor is just the bounds of `next`, so it survives
 * failovers, restarts and topology changes, and may be stored or passed to another member.
 *
 * A page is not a snapshot. It is as if each key in its range had been read by a get at some time
 * during the call. So a scan returns every key that exists throughout, no key twice, and none that
 * was deleted or had expired before its page was requested. docs/replication/scans.md is the
 * guide. */
#ifndef HENGE_SCAN_H
#define HENGE_SCAN_H

#include <henge/replica.h>

#ifdef __cplusplus
extern "C" {
#endif

enum henge_scan_kind {
    /* In order of hash, and then of key. A member returns up to its stream_bytes_per_s of keys and
     * values, and slows down while that delays other requests. */
    HENGE_SCAN_ALL = 0,
    /* In key order, which is that of memcmp, with a prefix before the keys that extend it. The
     * primary's storage needs `scan_group`. */
    HENGE_SCAN_GROUP
};

enum { HENGE_PAGE_KEYS_MAX = 4096 };

/* The bytes are valid during the callback. */
struct henge_entry {
    uint64_t hash;
    const void *key;
    size_t key_bytes;
    const void *value; /* NULL unless the scan has wants_values */
    size_t value_bytes;
    struct henge_record_version version; /* as in struct henge_key_info */
    uint64_t expires_ms;                 /* Unix time; 0: never */
};

struct henge_scan;

struct henge_page {
    /* A page that has failed has no entries, and may be requested again.
     *   HENGE_TIMEOUT      No primary or no quorum could be reached in time.
     *   HENGE_UNSUPPORTED  The primary's storage lacks scan_group, or an owner needs an upgrade.
     *   HENGE_FULL         There is no memory for the page.
     *   HENGE_SYSTEM       The primary's storage has failed.
     *   HENGE_INVALID      A bound exceeds the primary's limits.
     *   HENGE_STOPPED      This replica has stopped. */
    enum henge_status status;
    const struct henge_entry *entries;
    size_t count; /* may be 0 before the end */
    /* The same scan with the bounds of what remains, or NULL at the end. After a failure, the
     * bounds are unchanged. Valid during the callback. */
    const struct henge_scan *next;
};

/* Lower bounds are inclusive and upper bounds are exclusive. A bound that is 0 or empty is no
 * bound, so a scan with only `done` set covers all keys. */
struct henge_scan {
    size_t size_bytes;
    enum henge_scan_kind kind;
    /* GROUP: the group's hash. ALL: the first hash. To split a scan among workers, give each a
     * range of hashes. */
    uint64_t hash;
    uint64_t until_hash; /* ALL */
    const void *from;    /* the first key; with ALL, it applies only to the first hash */
    size_t from_bytes;
    const void *until; /* GROUP */
    size_t until_bytes;
    bool is_reverse; /* GROUP: begin at the upper bound */
    bool wants_values;
    /* ALL: a page never ends within a group, even if that exceeds keys_max. `from` then stays
     * empty, and `hash` alone is the cursor. Set it only if groups are small. */
    bool keeps_groups_whole;
    /* ALL: skip the keys whose primary is another member. Such scans on all members cover all keys
     * only if no primary changes meanwhile. */
    bool is_local;
    /* Per page; at most HENGE_PAGE_KEYS_MAX, to which it is lowered (100). A page also ends once it
     * has about 1 MiB. */
    uint32_t keys_max;
    uint32_t timeout_ms; /* per page; 0: that of the replica's options */
    /* Called exactly once, from henge_shard_poll. It may submit further scans and operations. */
    void (*done)(void *context, const struct henge_page *page);
    void *context;
};

/* Requests one page, and copies the bounds. Poll afterwards. After any status but HENGE_OK, `done`
 * is not called.
 *
 *   HENGE_FULL     Backpressure: retry after an earlier scan or operation of this shard has ended.
 *   HENGE_INVALID  A bound is longer than key_bytes_max, or a field does not apply to the kind.
 *   HENGE_STOPPED  The replica is stopping.
 *
 * [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_shard_scan(struct henge_shard *shard,
                                                                 const struct henge_scan *scan);

/* Like henge_shard_scan, but for any thread, under the rules of henge_replica_submit. A page that
 * the shard has no capacity for fails with HENGE_FULL. [non-blocking] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_replica_scan(struct henge_replica *replica,
                                                                   const struct henge_scan *scan);

#ifdef __cplusplus
}
#endif
#endif
