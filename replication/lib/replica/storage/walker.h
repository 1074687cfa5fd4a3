/* walker.h - pages through a range of the storage, for background work.
 *
 *            walker_continue          prepare, scan          walker_pass, walker_confirm
 *     idle -----------------> waiting -------------> visit -----------------------------> idle
 *                                ^                     |
 *                                +------ backoff ------+  the scan or the page has failed
 *
 * The walker has the cursor, the calls in flight, the charges for time and bytes, and the backoff.
 * Its owner decides what to do with a page, and when to continue. Only the shard's thread may call
 * these functions.
 *
 * Invariant: the cursor moves past a page only once that page has succeeded. */
#ifndef REPLICATION_LIB_REPLICA_STORAGE_WALKER_H
#define REPLICATION_LIB_REPLICA_STORAGE_WALKER_H

#include "replication/lib/replica/storage/commit.h"
#include "replication/lib/replica/storage/engine.h"

/* What a repair is charged for each record that it reads, which limits its use of the disk. */
enum { SCAN_COST_BYTES = 256 };

/* A page that fails is repeated after a pause, which doubles with each failure in a row.
 *
 * Each error of the engine marks the member as failing for 10 s, and so moves its primaries away.
 * If the cluster is waiting for the walk, that is the truth, and the pause stays short so that the
 * walk resumes as soon as the disk does. But housekeeping must not keep a member out of service
 * over one bad block, so its pause grows until the mark covers less than 2% of the time. */
#define WALKER_BACKOFF_MIN_NS (100 * NS_PER_MS)
#define WALKER_BACKOFF_MAX_NS NS_PER_S
#define WALKER_HOUSEKEEPING_BACKOFF_MAX_NS (600 * NS_PER_S)

struct walker;

/* Any callback but `prepare` may stop the walker and free it. */
struct walker_policy {
    /* Returns how many records the page may examine, or 0 to leave the walker idle instead. */
    uint32_t (*prepare)(struct henge_shard *shard, struct walker *walker);
    /* Takes a successful scan, whose output it may keep. The owner then ends the page, now or
     * later, with walker_pass, walker_confirm or walker_retry. */
    void (*visit)(struct henge_shard *shard, struct walker *walker,
                  struct henge_storage_call *page);
    /* The cursor is past the page, and the walker is idle. */
    void (*passed)(struct henge_shard *shard, struct walker *walker, bool has_more);
    /* Unless this is NULL, a page that fails is reported here instead of being repeated. */
    void (*failed)(struct henge_shard *shard, struct walker *walker, enum henge_status status);
    enum task_class class;
    bool is_paced;        /* pages also wait for the shard's byte budget, and are charged to it */
    bool is_housekeeping; /* no request and no topology change waits for the walk */
};

/* Embedded in its owner, which may read all of it, and set `class` for the next page. */
struct walker {
    struct task task; /* must be first */
    const struct walker_policy *policy;
    enum task_class class;
    struct hash_range range;
    struct cursor cursor; /* the start of the page; that of the range after the last page */
    uint64_t backoff_ns;  /* the last pause, or 0 after a success */

    /* The page in progress. */
    bool has_page, has_next;
    struct cursor next;
    uint64_t failures; /* commit.failures when its scan began */
    struct henge_storage_call *scan;
    struct call *confirmation;
};

void walker_init(struct walker *walker, const struct walker_policy *policy,
                 struct hash_range range);
/* Reads the next page no earlier than `due_ns`, which replaces any previous time. No page may be in
 * progress. */
void walker_continue(struct henge_shard *shard, struct walker *walker, uint64_t due_ns);
/* Moves the cursor to the start of a hash. No page may be in progress. */
void walker_seek(struct henge_shard *shard, struct walker *walker, uint64_t hash);
/* Abandons any page, frees the walker's memory, and leaves it idle at the start of its range. */
void walker_stop(struct henge_shard *shard, struct walker *walker);

static inline bool walker_is_waiting(const struct walker *walker) {
    return !list_is_empty(&walker->task.link);
}

static inline bool walker_is_idle(const struct walker *walker) {
    return !walker->has_page && !walker_is_waiting(walker);
}

/* --- Ending a page --- */

/* Leaves the rest of the page to the next one, which begins at this hash and key. An empty key is
 * the start of the hash, and only a slice may be cut elsewhere. Returns false if out of memory. */
bool walker_cut(struct henge_shard *shard, struct walker *walker, uint64_t hash, struct key key);
void walker_pass(struct henge_shard *shard, struct walker *walker);
/* Passes the page once the batch is durable. A scan also sees unsynced writes, and a failure of the
 * storage may uncover the records that those hide. So the page is repeated if there has been one
 * since its scan began, or if `batch` is NULL. */
void walker_confirm(struct henge_shard *shard, struct walker *walker, struct batch *batch);
/* Repeats the page after the backoff. `status` is HENGE_NO_MEMORY, or an error of the engine. */
void walker_retry(struct henge_shard *shard, struct walker *walker, enum henge_status status);

#endif
