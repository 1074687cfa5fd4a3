/* sweep.c - decides when garbage is reclaimed, and scans the ranges in which it is not listed.
 *
 *     writes --> index --(keys that are due)--> reclaim.c
 *                 | ^
 *     (ranges that are due) --> scan --(what it finds)
 *
 * Keys are reclaimed within the share of TASK_GARBAGE, and beyond it as far as writes have paid for
 * that (garbage_debt.h). A range is scanned if the index had no capacity for some of its keys, or
 * if this shard has just become its primary. */
#include "base/min_max.h"
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/background/reclaim.h"

/* With all of the shard's time, this many keys are reclaimed concurrently. */
enum { WINDOW_KEYS = 1024 };
/* A scan rests this long for each record, unless one in DENSE_RECORDS is garbage that is due. So
 * its cost follows what it finds, and up to that much garbage may remain. */
enum { REST_NS_PER_RECORD = 25000, DENSE_RECORDS = 8 };
/* While writes are limited, each set of owners may have at most one in flight for this many keys
 * that can be reclaimed concurrently. */
enum { RECLAIMS_PER_WRITE = 32 };
enum { PIECES_PER_STEP = 1024 };
/* An idle shard lets keys become due for this long, so that they share a sync. */
#define WAKE_NS (250 * NS_PER_MS)
/* A new primary has more urgent things to read first. */
#define TAKEOVER_NS NS_PER_S

/* A walk over the ring that marks the pieces which the shard has taken over. */
struct takeovers {
    struct task task; /* must be first */
    uint64_t epoch;   /* of the last walk that has ended, when that began */
    uint64_t walk_epoch, cursor;
};

struct sweep {
    struct walker walker; /* must be first */
    bool has_range;       /* that the walker has yet to finish */
    bool is_dense;        /* its last page was */
    uint64_t due_ns;      /* since when some range had been due, when it took that one */
    uint64_t visited_ns;  /* when it last had a page, by shard_steady_ns */
    uint64_t rested_ns;   /* when it may read the next one */
    struct takeovers takeovers;
    struct task task;   /* reclaims within the share */
    uint64_t behind_ns; /* since when there has always been work; 0: there is none */
};

static uint64_t reclaims_max(const struct henge_shard *shard) {
    return background_bytes_max(shard) / reclaim_bytes(0);
}

static bool has_due_key(const struct henge_shard *shard) {
    return shard->garbage.index.keys_due_ns <= shard_steady_ns(shard);
}

/* --- Takeovers --- */

static void mark_takeovers(struct henge_shard *shard, struct task *task) {
    struct takeovers *takeovers = (struct takeovers *)task;
    const struct pieces ranges = current_pieces(shard->view);
    for (uint32_t i = 0; i < PIECES_PER_STEP; i++) {
        const uint64_t first = pieces_skip_others(ranges, shard->self, takeovers->cursor);
        uint64_t token = 0;
        const bool is_own = henge_view_primary(shard->view, first, &token) == shard->self;
        const uint64_t last = pieces_last(is_own ? fenced_pieces(shard->view) : ranges, first);
        if (is_own && token > takeovers->epoch && !MUTANT(TAKEOVER_NOT_SWEPT)) {
            garbage_index_mark(&shard->garbage.index, first, last,
                               shard_steady_ns(shard) + TAKEOVER_NS);
        }
        takeovers->cursor = last + 1;
        if (last == UINT64_MAX) {
            takeovers->epoch = takeovers->walk_epoch;
            return;
        }
    }
    task_schedule(shard, task, 0);
}

static void follow_epoch(struct henge_shard *shard, struct takeovers *takeovers) {
    if (takeovers->epoch != shard->epoch && !task_is_scheduled(&takeovers->task)) {
        takeovers->walk_epoch = shard->epoch;
        task_schedule(shard, &takeovers->task, 0);
    }
}

/* --- Scanning --- */

/* Moves the cursor past the pieces of other primaries. Returns false if no others remain. */
static bool skip_others(struct henge_shard *shard, struct walker *walker) {
    const struct pieces ranges = current_pieces(shard->view);
    uint64_t hash = walker->cursor.hash;
    for (uint32_t i = 0; i < PIECES_PER_STEP; i++) {
        hash = pieces_skip_others(ranges, shard->self, hash);
        if (henge_view_primary(shard->view, hash, NULL) == shard->self) {
            break;
        }
        hash = pieces_last(ranges, hash);
        if (hash++ >= walker->range.last) {
            return false;
        }
    }
    if (hash != walker->cursor.hash && hash <= walker->range.last) {
        walker_seek(shard, walker, hash);
    }
    return hash <= walker->range.last;
}

/* Writes pay for a scan only while that finds enough. */
static uint64_t steps_owed(const struct henge_shard *shard, const struct sweep *sweep) {
    return sweep->is_dense ? min_of(shard->garbage.debt.steps, reclaims_max(shard)) : 0;
}

/* A page has to find as many keys as the writes have paid for meanwhile. */
static uint32_t prepare(struct henge_shard *shard, struct walker *walker) {
    struct sweep *sweep = (struct sweep *)walker;
    sweep->has_range = skip_others(shard, walker);
    if (!sweep->has_range) {
        walker_stop(shard, walker);
        return 0;
    }
    return (uint32_t)max_of(page_scaled(shard, PAGE_RECORDS), steps_owed(shard, sweep));
}

/* Returns whether the record can be reclaimed now. One from a clock that is far ahead has to be
 * read to find that out, and usually cannot. */
static bool examine(struct henge_shard *shard, const struct henge_record *record) {
    struct garbage_index *index = &shard->garbage.index;
    const uint64_t now_ns = shard_steady_ns(shard);
    uint64_t due_ns = garbage_due_ns(shard, record);
    due_ns = due_ns <= now_ns ? reclaim_ready_ns(shard, record) : due_ns;
    if (due_ns != TIME_NEVER) {
        garbage_index_add(index, record, due_ns, now_ns);
    }
    return due_ns == now_ns && tombstone_written_ns(record->version) <= now_ns;
}

static void visit(struct henge_shard *shard, struct walker *walker,
                  struct henge_storage_call *page) {
    struct sweep *sweep = (struct sweep *)walker;
    struct bytes_reader listing = bytes_reader_of(page->output.bytes, page->output.size);
    const uint64_t examined = page->listing->examined;
    struct henge_record record;
    uint64_t own = 0, found = 0;
    while (listing_next(&listing, &record)) {
        if (garbage_is_own(shard, record.hash)) {
            own++;
            found += record_is_garbage(&record) && examine(shard, &record);
        }
    }
    /* Garbage is not worth slowing writes down for until it exceeds the data. */
    if (2 * found < own) {
        garbage_debt_forgive(&shard->garbage.debt, found);
    }
    sweep->is_dense = own > 0 ? found * DENSE_RECORDS >= own : sweep->is_dense;
    const uint64_t in_vain = examined - min_of(found * DENSE_RECORDS, examined);
    sweep->rested_ns = shard->now_ns + in_vain * REST_NS_PER_RECORD;
    sweep->visited_ns = shard_steady_ns(shard);
    walker_pass(shard, walker);
}

static void passed(struct henge_shard *shard, struct walker *walker, bool has_more) {
    (void)shard;
    ((struct sweep *)walker)->has_range = has_more;
}

static const struct walker_policy policy = {.prepare = prepare,
                                            .visit = visit,
                                            .passed = passed,
                                            .class = TASK_GARBAGE,
                                            .is_housekeeping = true};

static bool take_range(struct henge_shard *shard, struct sweep *sweep) {
    const bool may_have_garbage = expiry_is_enabled(shard) || garbage_age_ns(shard) != TIME_NEVER;
    struct hash_range range;
    sweep->due_ns = sweep->has_range ? sweep->due_ns : shard->garbage.index.ranges_due_ns;
    while (!sweep->has_range &&
           garbage_index_take_range(&shard->garbage.index, shard_steady_ns(shard), &range.first,
                                    &range.last)) {
        walker_init(&sweep->walker, &policy, range);
        sweep->has_range = may_have_garbage;
    }
    return sweep->has_range;
}

/* Returns whether it is about to find much more garbage. */
static bool scan_step(struct henge_shard *shard, struct sweep *sweep) {
    struct walker *walker = &sweep->walker;
    if (!walker_is_idle(walker)) {
        return sweep->is_dense && walker->backoff_ns == 0;
    }
    if (!take_range(shard, sweep)) {
        return false;
    }
    if (shard->now_ns < sweep->rested_ns) {
        shard_wake_at(shard, sweep->rested_ns);
        return false;
    }
    /* The keys of the last page go first. */
    if (shard->garbage.index.keys_due_ns > sweep->visited_ns) {
        walker->class = steps_owed(shard, sweep) > 0 ? TASK_TIMER : TASK_GARBAGE;
        walker_continue(shard, walker, 0);
    }
    return sweep->is_dense;
}

/* --- Reclaiming --- */

/* Returns false if no key is due, or if too many are in flight. */
static bool reclaim_next(struct henge_shard *shard, uint64_t window) {
    struct garbage *garbage = &shard->garbage;
    struct garbage_key *key =
        garbage->reclaims.count < window && garbage->reclaims.bytes < background_bytes_max(shard)
            ? garbage_index_take_key(&garbage->index, shard_steady_ns(shard))
            : NULL;
    if (key != NULL) {
        reclaim_begin(shard, key);
    }
    return key != NULL;
}

/* Most of the cost of a key is in its rounds, so the share also applies to their number. */
static uint64_t shared_window(const struct henge_shard *shard) {
    return (uint64_t)(WINDOW_KEYS * background_share(shard));
}

static bool may_work(struct henge_shard *shard) {
    return shard->view->topology != NULL && fence_ready_epoch(shard) != 0 && !shard->is_stopping;
}

static void reclaim_within_share(struct henge_shard *shard, struct task *task) {
    const uint64_t began_ns = slice_begin(shard);
    (void)task;
    while (may_work(shard) && reclaim_next(shard, shared_window(shard)) &&
           !slice_is_over(shard, TASK_GARBAGE, began_ns)) {
    }
    if (has_due_key(shard)) {
        throttle_note_work(&shard->throttle, shard->now_ns);
    }
}

/* Returns whether keys are waiting. */
static bool reclaim_step(struct henge_shard *shard, struct sweep *sweep) {
    struct garbage *garbage = &shard->garbage;
    while (garbage->debt.steps > 0 && !MUTANT(WRITES_DO_NOT_PAY) &&
           reclaim_next(shard, UINT64_MAX)) {
        garbage_debt_pay(&garbage->debt, 1);
    }
    if (!has_due_key(shard)) {
        return false;
    }
    if (garbage->reclaims.count < shared_window(shard) &&
        garbage->reclaims.bytes < background_bytes_max(shard) && !task_is_scheduled(&sweep->task)) {
        task_schedule_as(shard, &sweep->task, TASK_GARBAGE, 0);
    }
    return true;
}

/* --- The shard's entry points --- */

static void limit_writes(struct henge_shard *shard) {
    const uint64_t bytes =
        garbage_debt_write_limit(&shard->garbage.debt, 2 * reclaims_max(shard),
                                 background_bytes_max(shard) / RECLAIMS_PER_WRITE);
    budgets_limit_writes(&shard->budgets, MUTANT(WRITES_NOT_LIMITED) ? UINT64_MAX : bytes);
    counter_set(STAT(shard, shards_limiting_writes), bytes != UINT64_MAX);
}

static uint64_t overdue_ns(const struct henge_shard *shard, const struct sweep *sweep) {
    const uint64_t due_ns = time_earlier(shard->garbage.index.keys_due_ns,
                                         sweep->is_dense ? sweep->due_ns : TIME_NEVER);
    return shard_steady_ns(shard) - time_earlier(due_ns, shard_steady_ns(shard));
}

static void wake_when_due(struct henge_shard *shard, uint64_t due_ns) {
    if (due_ns > shard_steady_ns(shard) && due_ns < TIME_NEVER - WAKE_NS) {
        shard_wake_at(shard, (due_ns / WAKE_NS + 1) * WAKE_NS - shard->wall_offset_ns);
    }
}

void sweep_step(struct henge_shard *shard) {
    struct garbage *garbage = &shard->garbage;
    struct sweep *sweep = garbage->sweep;
    bool is_behind = false;
    reclaims_step(shard);
    if (may_work(shard)) {
        follow_epoch(shard, &sweep->takeovers);
        is_behind = reclaim_step(shard, sweep);
        is_behind |= scan_step(shard, sweep);
        wake_when_due(shard, garbage->index.keys_due_ns);
        wake_when_due(shard, garbage->index.ranges_due_ns);
    }
    if (!is_behind) {
        garbage_debt_forgive(&garbage->debt, 0);
    }
    if (is_behind || sweep->behind_ns != 0) {
        const uint64_t since_ns = sweep->behind_ns != 0 ? sweep->behind_ns : shard->now_ns;
        sweep->behind_ns = is_behind ? since_ns : 0;
        counter_set(STAT(shard, garbage_lag_ms),
                    is_behind ? (shard->now_ns - since_ns) / NS_PER_MS : 0);
        garbage_debt_note_backlog(&garbage->debt, is_behind ? overdue_ns(shard, sweep) : 0);
        limit_writes(shard);
    }
}

bool sweep_create(struct henge_shard *shard) {
    struct sweep *sweep = shard->garbage.sweep = blocks_alloc(&shard->blocks, sizeof(*sweep));
    if (sweep == NULL) {
        return false;
    }
    *sweep = (struct sweep){.has_range = false};
    walker_init(&sweep->walker, &policy, ALL_HASHES);
    task_init(&sweep->takeovers.task, mark_takeovers);
    task_init(&sweep->task, reclaim_within_share);
    return true;
}

void sweep_free(struct henge_shard *shard) {
    struct sweep *sweep = shard->garbage.sweep;
    if (sweep != NULL) {
        walker_stop(shard, &sweep->walker);
        task_cancel(&sweep->takeovers.task);
        task_cancel(&sweep->task);
        blocks_release(&shard->blocks, sweep, sizeof(*sweep));
    }
}
