/* walker.c - see walker.h. */
#include "replication/lib/replica/storage/walker.h"
#include "base/min_max.h"
#include "replication/lib/replica/tasks/tasks.h"

/* --- Ending a page --- */

bool walker_cut(struct henge_shard *shard, struct walker *walker, uint64_t hash, struct key key) {
    ASSERT(walker->has_page);
    walker->has_next = true;
    cursor_set(&shard->blocks, &walker->next, hash);
    return key.size == 0 ||
           byte_buffer_append(&shard->blocks, &walker->next.key, key.bytes, key.size);
}

void walker_pass(struct henge_shard *shard, struct walker *walker) {
    ASSERT(walker->has_page);
    walker->has_page = false;
    walker->backoff_ns = 0;
    cursor_move(&shard->blocks, &walker->cursor, &walker->next);
    if (!walker->has_next) {
        walker_seek(shard, walker, walker->range.first);
    }
    walker->policy->passed(shard, walker, walker->has_next);
}

void walker_retry(struct henge_shard *shard, struct walker *walker, enum henge_status status) {
    const struct walker_policy *policy = walker->policy;
    ASSERT(walker->has_page && status != HENGE_OK);
    walker->has_page = false;
    if (policy->failed != NULL) {
        policy->failed(shard, walker, status);
        return;
    }
    /* A lack of memory does not mark the member as failing. */
    const uint64_t max_ns = policy->is_housekeeping && status != HENGE_NO_MEMORY
                                ? WALKER_HOUSEKEEPING_BACKOFF_MAX_NS
                                : WALKER_BACKOFF_MAX_NS;
    walker->backoff_ns = min_of(max_of(2 * walker->backoff_ns, WALKER_BACKOFF_MIN_NS), max_ns);
    walker_continue(shard, walker, shard->now_ns + walker->backoff_ns);
}

static void confirmed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct walker *walker = owner;
    walker->confirmation = NULL;
    if ((answer->status == ANSWER_DONE && walker->failures == shard->commit.failures) ||
        MUTANT(RESCAN_IGNORES_FAILURE)) {
        walker_pass(shard, walker);
    } else {
        walker_retry(shard, walker, HENGE_SYSTEM);
    }
}

void walker_confirm(struct henge_shard *shard, struct walker *walker, struct batch *batch) {
    ASSERT(walker->has_page && walker->confirmation == NULL);
    walker->confirmation = commit_call(shard, batch, confirmed, walker);
    if (walker->confirmation == NULL) {
        walker_retry(shard, walker, HENGE_NO_MEMORY);
    }
}

/* --- Reading a page --- */

static void scanned(struct henge_shard *shard, struct henge_storage_call *call) {
    struct walker *walker = call->owner;
    walker->scan = NULL;
    if (walker->policy->is_paced) {
        pacer_charge(shard, pacer_of(shard, PACER_RECEIVING),
                     (uint64_t)call->listing->examined * SCAN_COST_BYTES);
    }
    if (call->status != HENGE_OK) {
        walker_retry(shard, walker, call->status);
        return;
    }
    const enum task_class class = walker->class; /* the visit may free the walker */
    const uint64_t began_ns = slice_begin(shard);
    walker->has_next = cursor_pass(&shard->blocks, &walker->next, call->listing);
    walker->policy->visit(shard, walker, call);
    slice_end(shard, class, began_ns);
}

static void scan_page(struct henge_shard *shard, struct task *task) {
    struct walker *walker = (struct walker *)task;
    const uint32_t records = walker->policy->prepare(shard, walker);
    if (records == 0) {
        return;
    }
    const struct scan scan = cursor_scan(&walker->cursor, walker->range.last, records);
    walker->has_page = true;
    walker->failures = shard->commit.failures;
    walker->scan = storage_scan(shard, &scan, 0, scanned, walker);
    if (walker->scan == NULL) {
        walker_retry(shard, walker, HENGE_NO_MEMORY);
    }
}

/* --- Between pages --- */

void walker_init(struct walker *walker, const struct walker_policy *policy,
                 struct hash_range range) {
    ASSERT(range.first <= range.last);
    *walker = (struct walker){
        .policy = policy, .class = policy->class, .range = range, .cursor.hash = range.first};
    task_init(&walker->task, scan_page);
}

void walker_continue(struct henge_shard *shard, struct walker *walker, uint64_t due_ns) {
    ASSERT(!walker->has_page);
    task_schedule_paced(shard, &walker->task, walker->class, due_ns,
                        walker->policy->is_paced ? pacer_of(shard, PACER_RECEIVING) : NULL, 0);
}

void walker_seek(struct henge_shard *shard, struct walker *walker, uint64_t hash) {
    ASSERT(!walker->has_page && hash >= walker->range.first && hash <= walker->range.last);
    cursor_set(&shard->blocks, &walker->cursor, hash);
}

void walker_stop(struct henge_shard *shard, struct walker *walker) {
    task_cancel(&walker->task);
    storage_abandon(&walker->scan);
    call_abandon(&walker->confirmation);
    walker->has_page = false;
    cursor_set(&shard->blocks, &walker->next, 0);
    walker_seek(shard, walker, walker->range.first);
}
