/* rescan.c - closes the gap, by listing every stored record that is in it (rule 6).
 *
 *     flush     wait for the queued writes, whose entries may have been evicted
 *     scan      list a page of records, while the list has capacity
 *     confirm   wait until that page is durable, or a failure could uncover a record that it hides
 *
 * A page is repeated after a failure of the storage, and the whole rescan after an eviction. */
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/recovery/list_file.h"

struct rescan {
    struct walker walker; /* must be first */
    bool has_begun, is_flushing, is_flushed;
    struct gap_mark mark; /* when it began */
    uint64_t due_ns;      /* of the next step */
};

static void close_gap(struct henge_shard *shard, struct gap_mark mark) {
    if (gap_close(&shard->gap, mark)) {
        floor_gap_closed(&shard->floor);
        shard->rescan->is_flushed = false;
    }
}

/* Other records are dropped before the member owns them again. */
static bool is_owned(const struct henge_shard *shard, uint64_t hash) {
    return ring_has_owner(shard->view, HENGE_RING_CURRENT, hash, shard->self) ||
           ring_has_owner(shard->view, HENGE_RING_NEXT, hash, shard->self);
}

/* Once the list is out of capacity, the page ends as soon as a cursor can: before the next key of a
 * slice, and otherwise before the next hash. Returns false if out of memory. */
static bool list_page(struct henge_shard *shard, struct walker *walker,
                      const struct henge_storage_call *page) {
    struct bytes_reader listing = bytes_reader_of(page->output.bytes, page->output.size);
    const bool is_slice = page->listing->scan.is_slice;
    struct henge_record record;
    bool is_full = false;
    for (uint64_t hash = 0; listing_next(&listing, &record); hash = record.hash) {
        if (is_full && (is_slice || record.hash != hash)) {
            return walker_cut(shard, walker, record.hash,
                              is_slice ? key_of_record(&record) : (struct key){0});
        }
        if (gap_has(&shard->gap, shard->floor.value, record.version) &&
            is_owned(shard, record.hash)) {
            (void)track_version(shard, &record, LINE_DUE);
            is_full = !unsettled_has_capacity(&shard->unsettled);
        }
    }
    return true;
}

static void visit(struct henge_shard *shard, struct walker *walker,
                  struct henge_storage_call *page) {
    if (!list_page(shard, walker, page)) {
        walker_retry(shard, walker, HENGE_NO_MEMORY);
    } else if (MUTANT(RESCAN_SKIPS_LAST_FLUSH)) {
        walker_pass(shard, walker);
    } else {
        walker_confirm(shard, walker, commit_unsynced(shard));
    }
}

/* rescan_step continues the walk, once the list has capacity. */
static void passed(struct henge_shard *shard, struct walker *walker, bool has_more) {
    if (!has_more) {
        close_gap(shard, ((struct rescan *)walker)->mark);
    }
}

static void flushed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct rescan *rescan = owner;
    (void)shard, (void)answer; /* even a failed flush has waited for the queued writes */
    rescan->is_flushing = false;
    rescan->is_flushed = true;
}

static void start_over(struct henge_shard *shard, struct rescan *rescan) {
    struct batch *batch = MUTANT(RESCAN_SKIPS_FIRST_FLUSH) ? commit_unsynced(shard)
                                                           : commit_open(shard, BATCH_WAIT, 0);
    rescan->mark = gap_mark(&shard->gap);
    walker_seek(shard, &rescan->walker, 0);
    rescan->is_flushed = false;
    rescan->is_flushing = commit_call(shard, batch, flushed, rescan) != NULL;
    rescan->due_ns = rescan->is_flushing ? 0 : shard->now_ns + BACKGROUND_RETRY_NS;
}

static uint32_t prepare(struct henge_shard *shard, struct walker *walker) {
    struct rescan *rescan = (struct rescan *)walker;
    if (!rescan->is_flushed || gap_has_grown(&shard->gap, rescan->mark)) {
        start_over(shard, rescan);
        return 0;
    }
    return page_records_paced(shard);
}

bool rescan_create(struct henge_shard *shard) {
    static const struct walker_policy policy = {.prepare = prepare,
                                                .visit = visit,
                                                .passed = passed,
                                                .class = TASK_RECOVERY,
                                                .is_paced = true};
    shard->rescan = blocks_alloc(&shard->blocks, sizeof(*shard->rescan));
    if (shard->rescan == NULL) {
        return false;
    }
    *shard->rescan = (struct rescan){.has_begun = false};
    walker_init(&shard->rescan->walker, &policy, ALL_HASHES);
    return true;
}

static void take_saved_list(struct henge_shard *shard) {
    shard->rescan->has_begun = true;
    bool is_sealed = false;
    /* An accepted copy may lack writes, however it was stopped. */
    if (!list_file_load(shard, &is_sealed) || shard->receipt_file.origin == ORIGIN_ACCEPTED) {
        return;
    }
    continuity_note_saved_list(&shard->continuity, is_sealed);
    if (gap_is_open(&shard->gap)) {
        close_gap(shard, (struct gap_mark){0});
    }
}

void rescan_step(struct henge_shard *shard) {
    struct rescan *rescan = shard->rescan;
    if (!rescan->has_begun && shard->view->topology != NULL) {
        take_saved_list(shard);
    }
    if (rescan->has_begun && continuity_take_comparison(&shard->continuity)) {
        scrub_repair_soon(shard, 0, UINT64_MAX);
    }
    counter_set(STAT(shard, rescans_pending), gap_is_open(&shard->gap));
    counter_set(STAT(shard, storages_unverified), !continuity_is_verified(&shard->continuity));
    if (!gap_is_open(&shard->gap) || rescan->is_flushing || !walker_is_idle(&rescan->walker) ||
        !shard->is_open || shard->view->topology == NULL) {
        return;
    }
    if (gap_note_start(&shard->gap, fence_start_epoch(shard)) &&
        unsettled_has_capacity(&shard->unsettled)) {
        walker_continue(shard, &rescan->walker, rescan->due_ns);
    }
}

void rescan_postpone(struct henge_shard *shard, uint64_t until_ns) {
    shard->rescan->due_ns = until_ns;
}

void rescan_free(struct henge_shard *shard) {
    if (shard->rescan != NULL) {
        walker_stop(shard, &shard->rescan->walker);
        blocks_release(&shard->blocks, shard->rescan, sizeof(*shard->rescan));
    }
}
