/* henge/copier.h - moves a storage engine's data when the ring changes.
 *
 * The transfers (henge/transfers.h) decide what has to be copied. A copier does the copying, for an
 * engine that can scan, merge and drop its records. It chooses the sources, requests pages from
 * them, retries, cancels, and reports the arrivals. Records are opaque to it.
 *
 * Every member of the store runs this loop, in place of henge_transfers_poll and its events:
 *
 *     struct henge_task *task;
 *     while (is_running) {
 *         if (henge_copier_next(copier, 100, &task) != HENGE_OK) {
 *             continue;
 *         }
 *         switch (task->type) {
 *         case HENGE_TASK_SCAN: // set page, cursor and is_finished
 *             scan(table, task);
 *             break;
 *         case HENGE_TASK_MERGE:
 *             merge(table, task->page, task->page_bytes);
 *             break;
 *         case HENGE_TASK_DROP: // set cursor and is_finished
 *             drop(table, task);
 *             break;
 *         case HENGE_TASK_DRAINED:
 *             is_running = false;
 *         }
 *     }
 *
 * There is one task at a time, and asking for the next one declares the previous one done. So the
 * engine may carry out a task on any thread, and calls again when its changes are as durable as an
 * acknowledged write. Keep tasks short, because the transfers are not polled meanwhile, and after
 * about five seconds the member counts as hung.
 *
 * docs/caches.md and docs/storage-engines.md are the guides, and examples/cache is a complete
 * engine. The setting transfers.mb_per_s limits or pauses the copying.
 *
 * One application thread at a time may use a copier and its transfers. It need not be the one that
 * created them. */
#ifndef HENGE_COPIER_H
#define HENGE_COPIER_H

#include <henge/transfers.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_copier; /* opaque */

/* A page is handed to the engine within this time of being scanned, or not at all. */
enum { HENGE_PAGE_DEADLINE_MS = 10000 };

enum { HENGE_CURSOR_WORDS = 32 };

struct henge_copier_options {
    size_t size_bytes;
    /* The engine keeps its records in the order of their hashes. A cursor means the same on every
     * member, and a scan returns only durable records. A member then scans its own copy of each
     * page first, and the source sends the page only if it differs, so a restarted member receives
     * little more than what it has missed. Sets have at most the transfers' fetches_max ranges.
     *
     * Without it, a scan is assumed to visit the whole table, so sets have up to 1024 ranges. */
    bool is_ordered;
    uint8_t unused[7]; /* 0 */
};

/* The hashes from `first` to `last`, including both. It never wraps around. */
struct henge_hash_range {
    uint64_t first, last;
};

enum henge_task_type {
    /* Continue at `cursor`, and collect the records in the ranges, including tombstones, until
     * there are about page_bytes of them. Then set `page` and page_bytes, which may be 0, and
     * either advance the cursor or set is_finished. Include records that are no longer owned.
     *
     * The table changes between the pages of a scan. A record that is there throughout must be in
     * at least one page, in any of its versions since the scan began. Others may be missed. */
    HENGE_TASK_SCAN = 0,
    /* Store each record of `page` unless its key has the same or a newer version. Records can
     * arrive more than once, and in any order.
     *
     * The ranges are those in which the source's copy is complete. Any other record is from a
     * former owner or a partial copy, and may be long outdated. An engine that evicts keys, or
     * drops tombstones after a time, must let such a record update a key, but never add one. */
    HENGE_TASK_MERGE,
    /* Continue at `cursor`, and delete records in the ranges. Either advance the cursor or set
     * is_finished. No other task comes until the drop is finished.
     *
     * The member may own a range again at any time, so spare the writes that are accepted after the
     * drop was first handed out. The simplest way is to drop everything in one task, on the thread
     * that commits the writes. An engine need not spare a write that a complete copy on another
     * member has stored first, because that is copied again. */
    HENGE_TASK_DROP,
    HENGE_TASK_DRAINED /* see HENGE_TRANSFER_DRAINED */
};

/* The copier owns it, and later versions may append fields. */
struct henge_task {
    enum henge_task_type type;
    bool is_finished; /* SCAN, DROP: set it when the cursor has reached the end */
    bool has_failed;  /* SCAN, MERGE: set it if that was not possible; it is tried again later */
    /* A set of ranges, sorted and disjoint. An ordered store walks them, and a hash
     * table tests each key with henge_task_covers. A scan's set can shrink between its pages, so
     * the cursor must not be an index into it. */
    const struct henge_hash_range *ranges;
    size_t ranges_count;
    /* SCAN, DROP: the engine's position, in any encoding. It is all zeros at the start. henge keeps
     * no other state for a scan, and may repeat a page or abandon the scan without notice. */
    uint64_t cursor[HENGE_CURSOR_WORDS];
    /* MERGE: a page that a scan has produced, 8-byte aligned. SCAN: the engine's buffer, which must
     * stay valid until the next henge_copier_next has returned. It may exceed the requested size,
     * up to 512 MiB. */
    const void *page;
    size_t page_bytes;
};

/* Creates a copier, which takes over the transfers' polls and events, and restarts any fetches that
 * are in flight. `options` may be NULL. Every member of the store needs one, or no data can be
 * copied from it.
 *
 * It has a dedicated messenger, whose service is derived from the store's name and is at least
 * 32768, and fails as henge_messenger_create does. Its memory does not grow with the data: it holds
 * at most five incoming pages, and one outgoing page for each member that is copying from it.
 * Pages are requested in sizes of 256 KiB. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_copier_create(struct henge_transfers *transfers, const struct henge_copier_options *options,
                    struct henge_copier **copier_out);

/* Frees the copier. Its last task does not count as done. Call it before henge_transfers_destroy.
 * The transfers may be polled again, unless a drop is unfinished, and then repeat the unfinished
 * fetches as events. [may block] */
HENGE_PUBLIC void henge_copier_destroy(struct henge_copier *copier);

/* Declares the previous task done, polls the transfers, and returns the next task, which is valid
 * until the next call.
 *
 * Returns HENGE_EMPTY if there is none within timeout_ms. An event loop passes 0, takes one task in
 * each iteration, and waits for henge_copier_fd only after HENGE_EMPTY. Otherwise it fails as
 * henge_transfers_poll does. [may block, for timeout_ms and as henge_transfers_poll does] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_copier_next(struct henge_copier *copier, unsigned timeout_ms, struct henge_task **task_out);

/* Returns a descriptor for poll, epoll or io_uring. After HENGE_EMPTY, it becomes readable when
 * henge_copier_next has to be called again, so there is no deadline to keep. Do not read from it or
 * close it. [wait-free] */
HENGE_PUBLIC int henge_copier_fd(const struct henge_copier *copier);

/* Returns whether the hash is in one of the task's ranges. Any thread. O(log ranges). [wait-free]
 */
HENGE_PUBLIC bool henge_task_covers(const struct henge_task *task, uint64_t hash);

#ifdef __cplusplus
}
#endif
#endif
