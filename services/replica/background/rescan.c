/* rescan.c - closes the gap, by listing every stored record that is in it (rule 6).
 *
 *     flush     wait for the queued writes, whose entries may have been evicted
 *     scan      list a page of records, while the list has capacity
 *     confirm   wait until that page is durable, or a failure could uncover a record that it hides
 *
 * A page is repeated after a failure of the storage, and the whole rescan after an eviction. */
#include "services/replica/background/background.h"
#include "services/replica/recovery/list_file.h"

#define FAILURE_PAUSE_NS NS_PER_S

/* rescan_step schedules the next step. */
static void pause_until(struct henge_shard *shard, uint64_t due_ns) {
    shard->rescan.is_busy = false;
    shard->rescan.due_ns = due_ns;
}

static void close_gap(struct henge_shard *shard, struct gap_mark mark) {
    if (gap_close(&shard->gap, mark)) {
        floor_gap_closed(&shard->floor);
        shard->rescan.is_flushed = false;
    }
}

static void confirmed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct rescan *rescan = owner;
    if ((answer->status != ANSWER_DONE || rescan->failures != shard->commit.failures) &&
        !MUTANT(RESCAN_IGNORES_FAILURE)) {
        pause_until(shard, shard->now_ns + FAILURE_PAUSE_NS);
        return;
    }
    cursor_move(&shard->blocks, &rescan->cursor, &rescan->next);
    if (!rescan->has_next) {
        close_gap(shard, rescan->mark);
    }
    pause_until(shard, 0);
}

/* Other records are dropped before the member owns them again. */
static bool is_owned(const struct henge_shard *shard, uint64_t hash) {
    return ring_has_owner(shard->view, HENGE_RING_CURRENT, hash, shard->self) ||
           ring_has_owner(shard->view, HENGE_RING_NEXT, hash, shard->self);
}

/* Once the list is out of capacity, the page ends as soon as a cursor can: before the next key of a
 * slice, and otherwise before the next hash. Returns false if out of memory. */
static bool list_page(struct henge_shard *shard, struct rescan *rescan,
                      struct henge_storage_call *call) {
    struct bytes_reader listing = bytes_reader_of(call->output.bytes, call->output.size);
    const bool is_slice = call->listing->scan.is_slice;
    struct henge_record record;
    bool is_full = false;
    rescan->has_next = cursor_pass(&shard->blocks, &rescan->next, call->listing);
    for (uint64_t hash = 0; listing_next(&listing, &record); hash = record.hash) {
        if (is_full && (is_slice || record.hash != hash)) {
            rescan->has_next = true;
            cursor_set(&shard->blocks, &rescan->next, record.hash);
            return !is_slice || byte_buffer_append(&shard->blocks, &rescan->next.key, record.key,
                                                   record.key_bytes);
        }
        if (gap_has(&shard->gap, shard->floor.value, record.version) &&
            is_owned(shard, record.hash)) {
            (void)track_version(shard, &record, LINE_DUE);
            is_full = !unsettled_has_capacity(&shard->unsettled);
        }
    }
    return true;
}

static void scanned(struct henge_shard *shard, struct henge_storage_call *call) {
    struct rescan *rescan = call->owner;
    if (call->status != HENGE_OK || !list_page(shard, rescan, call)) {
        pause_until(shard, shard->now_ns + FAILURE_PAUSE_NS);
        return;
    }
    pacer_charge(shard, &shard->receiving, (uint64_t)call->listing->examined * SCAN_COST_BYTES);
    if (MUTANT(RESCAN_SKIPS_LAST_FLUSH)) {
        confirmed(shard, rescan, &(struct answer){.status = ANSWER_DONE});
    } else if (commit_call(shard, commit_unsynced(shard), confirmed, rescan) == NULL) {
        pause_until(shard, shard->now_ns + BACKGROUND_RETRY_NS);
    }
}

static void flushed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct rescan *rescan = owner;
    (void)answer; /* even a failed flush has waited for the queued writes */
    rescan->is_flushed = true;
    pause_until(shard, 0);
}

static void run(struct henge_shard *shard, struct task *task) {
    struct rescan *rescan = (struct rescan *)task;
    bool is_begun;
    if (!rescan->is_flushed || gap_has_grown(&shard->gap, rescan->mark)) {
        rescan->mark = gap_mark(&shard->gap);
        cursor_set(&shard->blocks, &rescan->cursor, 0);
        rescan->is_flushed = false;
        is_begun = commit_call(shard,
                               MUTANT(RESCAN_SKIPS_FIRST_FLUSH) ? commit_unsynced(shard)
                                                                : commit_open(shard, BATCH_WAIT, 0),
                               flushed, rescan) != NULL;
    } else {
        const struct scan scan =
            cursor_scan(&rescan->cursor, UINT64_MAX, page_records_paced(shard));
        rescan->failures = shard->commit.failures;
        is_begun = storage_scan(shard, &scan, 0, scanned, rescan) != NULL;
    }
    if (!is_begun) {
        pause_until(shard, shard->now_ns + BACKGROUND_RETRY_NS);
    }
}

static void take_saved_list(struct henge_shard *shard) {
    shard->rescan.has_begun = true;
    if (!list_file_load(shard)) {
        return;
    }
    continuity_note_saved_list(&shard->continuity);
    if (gap_is_open(&shard->gap)) {
        close_gap(shard, (struct gap_mark){0});
    }
}

void rescan_step(struct henge_shard *shard) {
    struct rescan *rescan = &shard->rescan;
    if (!rescan->has_begun && shard->view->topology != NULL) {
        take_saved_list(shard);
    }
    if (continuity_take_comparison(&shard->continuity)) {
        scrub_repair_soon(shard, 0, UINT64_MAX);
    }
    counter_set(STAT(shard, rescans_pending), gap_is_open(&shard->gap));
    if (rescan->is_busy || !gap_is_open(&shard->gap) || !shard->is_open ||
        shard->view->topology == NULL) {
        return;
    }
    if (gap_note_start(&shard->gap, fence_start_epoch(shard)) &&
        unsettled_has_capacity(&shard->unsettled)) {
        rescan->is_busy = true;
        task_init(&rescan->task, run);
        task_schedule_paced(shard, &rescan->task, rescan->due_ns, &shard->receiving, 0);
    }
}

void rescan_free(struct henge_shard *shard) {
    cursor_set(&shard->blocks, &shard->rescan.cursor, 0);
    cursor_set(&shard->blocks, &shard->rescan.next, 0);
}
