/* purge.c - removes the old versions in a range, a page at a time.
 *
 * Each removal names the version that the scan has seen, so it does not affect any later write. A
 * scan also misses the records whose removal is not durable yet, and which a failure may bring
 * back. So each page is confirmed by a sync, even if it has nothing to remove. */
#include "replication/lib/replica/background/background.h"

struct purge {
    struct walker walker; /* must be first */
    struct purge_options options;
    uint64_t removed;
};

static uint32_t prepare(struct henge_shard *shard, struct walker *walker) {
    (void)walker;
    return page_scaled(shard, PAGE_RECORDS);
}

static void remove_old(struct henge_shard *shard, struct walker *walker,
                       struct henge_storage_call *page) {
    struct purge *purge = (struct purge *)walker;
    struct bytes_reader listing = bytes_reader_of(page->output.bytes, page->output.size);
    struct henge_record record;
    struct batch *batch = NULL;
    while (listing_next(&listing, &record)) {
        if (version_epoch(record.version) >= purge->options.drop_before &&
            !MUTANT(DROP_IGNORES_BOUND)) {
            continue;
        }
        batch = batch != NULL ? batch : commit_open_as(shard, BATCH_REMOVE, TASK_MOVES);
        if (batch == NULL || !commit_add(shard, batch, &record)) {
            walker_retry(shard, walker, HENGE_NO_MEMORY);
            return;
        }
        purge->removed++;
    }
    if (batch == NULL && MUTANT(DROP_IGNORES_ROLLBACK)) {
        walker_pass(shard, walker);
    } else {
        walker_confirm(shard, walker, batch != NULL ? batch : commit_open(shard, BATCH_WAIT, 0));
    }
}

static void passed(struct henge_shard *shard, struct walker *walker, bool has_more) {
    const struct purge *purge = (struct purge *)walker;
    counter_add(&shard->pages_done, 1);
    throttle_note_work(&shard->throttle, shard->now_ns);
    if (has_more) {
        walker_continue(shard, walker, 0);
    } else {
        purge->options.ended(shard, purge->options.owner, purge->removed);
    }
}

struct purge *purge_begin(struct henge_shard *shard, const struct purge_options *options) {
    static const struct walker_policy policy = {
        .prepare = prepare, .visit = remove_old, .passed = passed, .class = TASK_MOVES};
    struct purge *purge = blocks_alloc(&shard->blocks, sizeof(*purge));
    if (purge != NULL) {
        *purge = (struct purge){.options = *options};
        walker_init(&purge->walker, &policy, options->range);
        walker_continue(shard, &purge->walker, 0);
    }
    return purge;
}

void purge_destroy(struct henge_shard *shard, struct purge *purge) {
    if (purge != NULL) {
        walker_stop(shard, &purge->walker);
        blocks_release(&shard->blocks, purge, sizeof(*purge));
    }
}
