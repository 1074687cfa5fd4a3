/* services/replica/background/purge.c - removes the old versions in a range, a page at a time.
 *
 * Each removal names the version that the scan has seen, so it does not affect any later write. A
 * scan also misses the records whose removal is not durable yet, and which a failure may bring
 * back. So each page ends with a sync, and is repeated if the storage has failed since its scan
 * started. */
#include "services/replica/background/background.h"

/* A purge transfers no bytes, so it is paced by the time that its pages take. */
#define REST_NS_MAX NS_PER_S

static void retry(struct henge_shard *shard, struct purge *purge) {
    task_schedule(shard, &purge->task, shard->now_ns + BACKGROUND_RETRY_NS);
}

static void next_page(struct henge_shard *shard, struct purge *purge) {
    counter_add(&shard->pages_done, 1);
    cursor_move(&shard->blocks, &purge->cursor, &purge->next);
    if (!purge->has_next) {
        purge->ended(shard, purge);
    } else {
        task_schedule(shard, &purge->task, shard->purge_ns);
    }
}

static void removed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct purge *purge = owner;
    purge->commit = NULL;
    if (purge->began_ns != TIME_NEVER) {
        shard->purge_ns =
            shard->now_ns + time_earlier(slice_rest_ns(shard, purge->began_ns), REST_NS_MAX);
        throttle_note_work(&shard->throttle, shard->now_ns);
    }
    if (answer->status == ANSWER_DONE && purge->failures == shard->commit.failures) {
        next_page(shard, purge);
    } else {
        retry(shard, purge);
    }
}

static void scanned(struct henge_shard *shard, struct henge_storage_call *call) {
    struct purge *purge = call->owner;
    struct bytes_reader listing = bytes_reader_of(call->output.bytes, call->output.size);
    struct henge_record record;
    struct batch *batch = NULL;
    bool is_ok = call->status == HENGE_OK;
    purge->scan = NULL;
    purge->has_next = cursor_pass(&shard->blocks, &purge->next, call->listing);
    purge->began_ns = call->listing->examined > 0 ? purge->began_ns : TIME_NEVER;
    while (is_ok && listing_next(&listing, &record)) {
        if (version_epoch(record.version) < purge->drop_before || MUTANT(DROP_IGNORES_BOUND)) {
            batch = batch != NULL ? batch : commit_open(shard, BATCH_REMOVE, 0);
            is_ok = batch != NULL && commit_add(shard, batch, &record);
            purge->removed++;
        }
    }
    if (is_ok && batch == NULL && MUTANT(DROP_IGNORES_ROLLBACK)) {
        next_page(shard, purge);
        return;
    }
    if (is_ok && batch == NULL) {
        batch = commit_open(shard, BATCH_WAIT, 0);
    }
    if (!is_ok || (purge->commit = commit_call(shard, batch, removed, purge)) == NULL) {
        retry(shard, purge);
    }
}

static void scan_page(struct henge_shard *shard, struct task *task) {
    struct purge *purge = (struct purge *)task;
    const struct scan scan =
        cursor_scan(&purge->cursor, purge->last, page_scaled(shard, PAGE_RECORDS));
    purge->failures = shard->commit.failures;
    purge->began_ns = slice_begin(shard);
    purge->scan = storage_scan(shard, &scan, 0, scanned, purge);
    if (purge->scan == NULL) {
        retry(shard, purge);
    }
}

void purge_begin(struct henge_shard *shard, struct purge *purge) {
    task_init(&purge->task, scan_page);
    task_schedule(shard, &purge->task, shard->purge_ns);
}

void purge_cancel(struct henge_shard *shard, struct purge *purge) {
    if (purge->task.run != NULL) {
        task_cancel(&purge->task);
    }
    storage_abandon(&purge->scan);
    call_abandon(&purge->commit);
    cursor_set(&shard->blocks, &purge->cursor, 0);
    cursor_set(&shard->blocks, &purge->next, 0);
}
