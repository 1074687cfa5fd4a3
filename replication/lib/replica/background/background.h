/* background.h - the background work that moves, repairs and removes data, and the
 * work that shard 0 does for the whole member. See state.h.
 *
 * A driver with a _create function keeps its state private. That function returns false if out of
 * memory, and _free may be called even then. */
#ifndef REPLICATION_LIB_REPLICA_BACKGROUND_BACKGROUND_H
#define REPLICATION_LIB_REPLICA_BACKGROUND_BACKGROUND_H

#include "base/min_max.h"
#include "replication/lib/replica/dispatch/dispatch.h"
#include "replication/lib/replica/storage/walker.h"

enum {
    PAGE_RECORDS = 1024, /* examined per local scan; bounds the delay of requests */
    PAGE_BYTES_MIN = 4 << 10,
    PAGE_BYTES_MAX = 512 << 10
};

#define BACKGROUND_RETRY_NS (100 * NS_PER_MS)

/* Returns the size of a page of values at the present rate. A copy has one page in flight, so it
 * reaches that rate even if each page takes a sixteenth of a second in a busy cluster. */
static inline uint32_t page_bytes_paced(const struct henge_shard *shard, uint32_t bytes_max) {
    const uint64_t bytes = min_of(pacer_rate(shard) / 16, PAGE_BYTES_MAX);
    return (uint32_t)min_of(max_of(bytes, PAGE_BYTES_MIN), bytes_max);
}

/* Returns the length of a scan that is charged to the budget. Tasks take turns by the page, so it
 * has to shrink with the pages of values, or it would take most of a small budget from them. */
static inline uint32_t page_records_paced(const struct henge_shard *shard) {
    const uint32_t records = page_bytes_paced(shard, PAGE_BYTES_MAX) / (SCAN_COST_BYTES / 2);
    return min_of(records, page_scaled(shard, PAGE_RECORDS));
}

/* --- source.c --- */

void source_init(struct henge_shard *shard);
/* Handles a COMPARE, COMPARE_SLICE or COPY. */
void source_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                    uint64_t id);
void source_free(struct henge_shard *shard);

/* --- copy.c --- */

struct copy;

struct copy_options {
    uint32_t source; /* a slot */
    uint64_t first, last;
    uint64_t epoch;   /* the epoch that the source must have adopted */
    bool is_catch_up; /* the listed keys suffice, where catch_up_covers */
    bool is_repair;   /* it fails if the rings change */
    bool is_restore;  /* it also takes what is left of the source's damaged ranges */
    bool is_scrub;    /* no copy is known to be missing, so it has the lowest priority */
    _Atomic uint64_t *received_bytes; /* incremented, unless NULL */
    /* Unless NULL, it is called between pages, where the copy may be split. It gets an estimate of
     * the pages that remain, and the shortest time that the source has taken to answer. */
    void (*advanced)(struct henge_shard *shard, void *owner, uint64_t pages_left,
                     uint64_t round_trip_ns);
    void (*ended)(struct henge_shard *shard, void *owner, bool is_complete);
    void *owner;
};

void copies_init(struct henge_shard *shard);
/* Returns NULL if out of memory. */
struct copy *copy_create(struct henge_shard *shard, const struct copy_options *options);
/* Starts the copy, or resumes it where the last run failed. `ended` is called once, by a later
 * poll. When the copy is complete, the records that it has merged are durable, but those that it
 * has only compared may not be. */
void copy_run(struct henge_shard *shard, struct copy *copy);
/* Divides the rest of the range into 2 to pages_left parts, and moves the last to a new copy, which
 * is not running yet. Only `advanced` may call it. Returns NULL if out of memory. */
struct copy *copy_split(struct henge_shard *shard, struct copy *copy, uint64_t parts, void *owner);
bool copy_had_intact_source(const struct copy *copy);
bool copy_had_verified_source(const struct copy *copy);
/* Merges that it has queued are still applied. NULL is ignored. */
void copy_destroy(struct henge_shard *shard, struct copy *copy);

/* --- purge.c --- */

struct purge;

struct purge_options {
    struct hash_range range;
    uint64_t drop_before; /* the versions of earlier epochs are removed */
    void (*ended)(struct henge_shard *shard, void *owner, uint64_t removed);
    void *owner;
};

/* Returns NULL if out of memory. The purge retries until it is done, and `ended` is called by a
 * later poll. */
struct purge *purge_begin(struct henge_shard *shard, const struct purge_options *options);
/* Removals that it has queued are still applied. NULL is ignored. */
void purge_destroy(struct henge_shard *shard, struct purge *purge);

/* --- jobs.c --- */

enum order_kind {
    ORDER_FETCH,
    ORDER_DELETE,
    ORDER_SAVE,    /* save the state */
    ORDER_INSPECT, /* find out whether the storage has any record */
    ORDER_DIGEST   /* sum up the records from before the storage was replicated */
};

/* Work for every shard. In replica->orders, until shard 0 finds that all have finished. */
struct order {
    struct list_link link;
    uint64_t number;
    enum order_kind kind;
    struct henge_topology_event event;
    struct henge_storage_state state;
    struct existing_records question; /* of a DIGEST, which fails if the ring has changed */
    /* Relaxed, and followed by a change of orders_version or of `unfinished`. */
    _Atomic bool is_cancelled, has_failed, has_records, has_strays;
    _Atomic uint64_t received_bytes, contents, balance;
    _Atomic uint32_t unfinished; /* shards; release and acquire */
};

void jobs_init(struct henge_shard *shard);
/* Takes new orders and cancellations, and begins the jobs that may run. */
void jobs_step(struct henge_shard *shard);
void jobs_free(struct henge_shard *shard);

/* --- digest.c --- */

struct digest;

/* Adds this shard's records to the sums of a DIGEST, or fails the order. Returns NULL if out of
 * memory. `ended` is called by a later poll, and must destroy the digest. */
struct digest *digest_begin(struct henge_shard *shard, struct order *order,
                            void (*ended)(struct henge_shard *shard, void *owner), void *owner);
/* NULL is ignored. */
void digest_destroy(struct henge_shard *shard, struct digest *digest);

/* --- rescan.c --- */

bool rescan_create(struct henge_shard *shard);
void rescan_step(struct henge_shard *shard);
/* For tests: no further step is scheduled for an earlier time. */
void rescan_postpone(struct henge_shard *shard, uint64_t until_ns);
void rescan_free(struct henge_shard *shard);

/* --- restore.c --- */

void restore_step(struct henge_shard *shard);
void restore_free(struct henge_shard *shard);

/* --- scrub.c --- */

bool scrub_create(struct henge_shard *shard);
void scrub_step(struct henge_shard *shard);
/* Compares a range with its other owners within seconds, even while the periodic pass is paused. */
void scrub_repair_soon(struct henge_shard *shard, uint64_t first, uint64_t last);
/* Any thread. Whether a requested pass has yet to end, and whether a comparison keeps failing. */
bool scrub_is_pending(const struct henge_shard *shard);
bool scrub_is_failing(const struct henge_shard *shard);
void scrub_free(struct henge_shard *shard);

/* --- settle.c --- */

void settle_init(struct henge_shard *shard);
void settle_step(struct henge_shard *shard);
void settle_free(struct henge_shard *shard);

/* --- sweep.c --- */

bool sweep_create(struct henge_shard *shard);
void sweep_step(struct henge_shard *shard);
void sweep_free(struct henge_shard *shard);

/* --- orders.c; shard 0 only, like all that follows --- */

/* Copies the order, and wakes the shards. Returns NULL if out of memory. */
struct order *order_issue(struct henge_replica *replica, const struct order *order);
static inline bool order_is_finished(const struct order *order) {
    /* Acquire: pairs with job_finish. */
    return atomic_load_explicit(&order->unfinished, memory_order_acquire) == 0;
}
void order_free(struct henge_replica *replica, struct order *order);
void orders_cancel_fetch(struct henge_replica *replica, uint64_t id);
/* Reports the fetches that have arrived, and frees them and the finished deletions. Returns whether
 * the topology has to be polled. */
bool orders_collect(struct henge_replica *replica);

/* --- stamp.c --- */

/* Gives each shard its floor. Call it after the topology has been created. It blocks. */
void stamp_open(struct henge_replica *replica);

/* --- identity.c --- */

/* Checks that the storages belong together, and describes them in the topology's options. */
enum henge_status identity_check(struct henge_replica *replica,
                                 struct henge_topology_options *options,
                                 char reason[HENGE_REASON_BYTES]);
/* Call it after polling the topology. Returns whether the topology has to be polled again. */
bool identity_step(struct henge_replica *replica);
/* Returns false, and ends the replica, if a refill would be merged with old records. */
bool identity_allows_fetch(struct henge_replica *replica);

/* --- stop.c --- */

enum stop_step {
    STOP_NONE = 0,
    STOP_QUIET,   /* the shard has no write in flight as a primary, and begins none */
    STOP_IDLE,    /* it has no primaries and no operations, and other shards know that */
    STOP_FINISHED /* it has also made its last save */
};

/* Any shard. */
void stop_shard_step(struct henge_shard *shard);
void stop_member_step(struct henge_shard *shard);

/* --- monitor.c --- */

void monitor_step(struct henge_shard *shard);
void monitor_close(struct henge_replica *replica);

/* --- member.c --- */

/* Sets REPLICA_METADATA_KEY. Fails like henge_node_set_metadata. */
enum henge_status member_advertise(struct henge_replica *replica, bool wants_expiry);
/* `is_idle` means that the poll found no messages, so the topology may have woken the shard. */
void member_step(struct henge_shard *shard, bool is_idle);

/* --- shard.c --- */

enum henge_status shard_create(struct henge_replica *replica, uint32_t index,
                               const struct henge_storage *storage);
/* Releases everything with which a shard that no longer runs could block its member. Its operations
 * complete with `status`; with HENGE_OK, their callbacks do not run. */
void shard_close(struct henge_shard *shard, enum henge_status status);
void shard_destroy(struct henge_shard *shard);

#endif
