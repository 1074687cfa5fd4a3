/* replication/lib/replica/storage/commit.c - the group commit of the queued batches (batch.c).
 *
 *     queued --> applying --> applied --> syncing --> answered
 *
 * One batch is applied at a time, in order, while the previous ones are being synced. So whatever
 * arrives meanwhile shares the next write and the next sync, and a removal never overtakes a merge.
 *
 * There is one exception to the order, so that a small write waits for at most one large value. A
 * large write has a dedicated batch, which is held back while another one awaits its sync. Small
 * writes overtake it meanwhile, which is safe because merges commute.
 *
 * A batch with a listed record below the floor waits until a lower floor is durable (rule 5 of
 * replication/tests/model/recovery/README.md).
 *
 * Invariant: DONE is answered only after a sync that started after the batch had been applied, and
 * with no storage failure in between. */
#include "replication/lib/replica/storage/commit.h"
#include "replication/lib/replica/state/fence.h"
#include "replication/lib/replica/storage/engine.h"
#include "replication/lib/replica/storage/garbage.h"
#include "replication/lib/replica/tasks/tasks.h"

enum {
    UNSYNCED_LARGE_BYTES = 16 << 20, /* large writes may share a sync up to this total */
    SPARE_BATCHES = 4,
    SPARE_BYTES = 512 << 10 /* the capacity that a spare batch may keep */
};

/* --- Answering --- */

static void answer_all(struct henge_shard *shard, struct list_link *list,
                       enum henge_status status) {
    struct commit *commit = &shard->commit;
    const struct answer answer = {.status = answer_of(status)};
    struct list_link batches;
    list_take_all(list, &batches);
    LIST_FOR_EACH(link, &batches) {
        struct batch *batch = LIST_ITEM(link, struct batch, link);
        const struct respondent *respondents = (const void *)batch->respondents.bytes;
        if (batch == commit->lowering) {
            commit->lowering = NULL;
            commit->lowering_status = status;
        }
        for (size_t i = 0; i < batch->respondents.size / sizeof(*respondents); i++) {
            respond(shard, respondents[i], &answer);
        }
        if (commit->spare_count < SPARE_BATCHES && batch->large_bytes == 0 &&
            batch->bytes.capacity + batch->records.capacity <= SPARE_BYTES) {
            batch_release_lenders(shard, batch);
            list_insert_last(&commit->spare, &batch->link);
            commit->spare_count++;
        } else {
            batch_free(shard, batch);
        }
    }
}

static void answer_one(struct henge_shard *shard, struct batch *batch, enum henge_status status) {
    struct list_link list;
    fence_release(shard, batch->hold);
    batch->hold = 0;
    list_init(&list);
    list_remove(&batch->link);
    list_insert_last(&list, &batch->link);
    answer_all(shard, &list, status);
}

/* The engine may have rolled back everything that was not durable. */
static void fail_unsynced(struct henge_shard *shard, enum henge_status status) {
    struct commit *commit = &shard->commit;
    commit->failures++;
    floor_roll_back(&shard->floor);
    commit->is_dirty = true;
    if (commit->applying != NULL) {
        commit->applying->status = status;
    }
    answer_all(shard, &commit->syncing, status);
    if (!MUTANT(FAILURE_SPARES_UNSYNCED)) {
        answer_all(shard, &commit->applied, status);
    }
}

/* --- Applying --- */

static void applied(struct henge_shard *shard, struct batch *batch) {
    fence_release(shard, batch->hold);
    batch->hold = 0;
    list_insert_last(&shard->commit.applied, &batch->link);
}

static void write_ended(struct henge_shard *shard, struct henge_storage_call *call) {
    struct commit *commit = &shard->commit;
    struct batch *batch = commit->applying;
    const enum henge_status status = call->status != HENGE_OK ? call->status : batch->status;
    commit->applying = NULL;
    commit->is_dirty = true;
    applied(shard, batch);
    if (status != HENGE_OK) {
        floor_write_failed(&shard->floor);
        fail_unsynced(shard, status);
        return;
    }
    if (batch->kind == BATCH_SAVE) {
        floor_save_ended(&shard->floor);
    } else {
        floor_write_ended(&shard->floor);
    }
    if (batch->is_lazy) {
        answer_one(shard, batch, HENGE_OK);
    } else if (MUTANT(ANSWERS_UNSYNCED)) {
        answer_all(shard, &commit->applied, HENGE_OK);
    }
}

static void apply(struct henge_shard *shard, struct batch *batch, struct henge_storage_call *call) {
    struct henge_record *records = (void *)batch->records.bytes;
    const size_t count = batch->records.size / sizeof(*records);
    const uint8_t *at = batch->bytes.bytes;
    for (size_t i = 0; i < count; i++) {
        if (records[i].key == NULL) {
            records[i].key = at;
            records[i].value = at + records[i].key_bytes;
            at += records[i].key_bytes + records[i].value_bytes;
        }
        if (records[i].is_deleted && batch->kind == BATCH_MERGE) {
            ledger_note_tombstone(&shard->issuer.ledger, tombstone_written_ns(records[i].version));
        }
    }
    shard->commit.limit.applied_bytes += batch->large_bytes == 0 ? batch_bytes(batch) : 0;
    if (batch->kind == BATCH_SAVE) {
        floor_save_began(&shard->floor, (void *)batch->bytes.bytes);
    } else {
        floor_write_began(&shard->floor, batch->floor);
    }
    call->argument = batch->kind == BATCH_SAVE ? (const void *)batch->bytes.bytes : records;
    call->count = count;
    const uint64_t began_ns = batch->class != TASK_TIMER ? slice_begin(shard) : 0;
    storage_issue(shard, call);
    if (batch->class != TASK_TIMER && count > batch->writes) {
        const uint64_t elapsed_ns = slice_begin(shard) - began_ns;
        slice_charge(shard, batch->class, elapsed_ns * (count - batch->writes) / count);
    }
}

static void discard_ended(struct henge_shard *shard, struct henge_storage_call *call) {
    shard->commit.is_dirty = true;
    if (call->status != HENGE_OK) {
        fail_unsynced(shard, call->status);
    }
    (void)commit_open(shard, BATCH_WAIT, 0); /* which causes a sync */
}

static size_t large_bytes_in(const struct list_link *list) {
    size_t bytes = 0;
    LIST_FOR_EACH(link, list) {
        bytes += LIST_ITEM(link, struct batch, link)->large_bytes;
    }
    return bytes;
}

static bool is_held_back(const struct commit *commit, const struct batch *batch) {
    const size_t unsynced_bytes = batch->large_bytes == 0 ? 0
                                                          : large_bytes_in(&commit->applied) +
                                                                large_bytes_in(&commit->syncing);
    return unsynced_bytes > 0 && unsynced_bytes + batch->large_bytes > UNSYNCED_LARGE_BYTES;
}

/* Returns the batch to apply now, or NULL. A discard goes before all queued batches, and before the
 * rest of one that it has interrupted. */
static struct batch *next_batch(const struct henge_shard *shard) {
    const struct commit *commit = &shard->commit;
    if (commit->applying != NULL || list_is_empty(&commit->queued) ||
        shard->storage.discard != DISCARD_NONE ||
        (sync_limit_is_reached(&commit->limit) && !list_is_empty(&commit->applied))) {
        return NULL;
    }
    struct batch *first = LIST_ITEM(commit->queued.next, struct batch, link);
    if (commit->lowering != NULL) {
        return first == commit->lowering ? first : NULL;
    }
    if (!is_held_back(commit, first)) {
        return first;
    }
    LIST_FOR_EACH(link, &commit->queued) {
        struct batch *batch = LIST_ITEM(link, struct batch, link);
        if (batch->large_bytes == 0) {
            return batch->may_overtake ? batch : NULL;
        }
    }
    return NULL;
}

/* Small writes that have been applied start their sync before a large one can join it. */
static bool needs_sync_first(const struct commit *commit, const struct batch *batch) {
    return batch->large_bytes > 0 && !commit->is_syncing && !list_is_empty(&commit->applied) &&
           large_bytes_in(&commit->applied) == 0;
}

/* Writes that nobody waits for any longer would only delay those that still count. A backlog from
 * an earlier epoch would keep the member from answering in this one, so it is sent again. */
static bool has_expired(const struct henge_shard *shard, const struct batch *batch) {
    return batch->kind == BATCH_MERGE && batch->class == TASK_TIMER &&
           (shard->now_ns > batch->deadline_ns || fence_is_overdue(shard, batch->hold));
}

/* Puts a save and a sync ahead of the queue, or only a sync if the saved floor is low enough. */
static bool lower_floor(struct henge_shard *shard, enum floor_admission admission) {
    struct commit *commit = &shard->commit;
    if (admission == FLOOR_NEEDS_SYNC) {
        commit->lowering = batch_create(shard, &commit->applied);
        commit->is_dirty = true;
    } else if ((commit->lowering = commit_save(shard, true)) != NULL) {
        list_remove(&commit->lowering->link);
        list_insert_after(&commit->queued, &commit->lowering->link);
    }
    return commit->lowering != NULL;
}

/* Returns HENGE_OK if the batch may be applied, HENGE_BUSY if it has to wait, or why it fails. */
static enum henge_status admit(struct henge_shard *shard, const struct batch *batch) {
    const enum henge_status lowering_status = shard->commit.lowering_status;
    shard->commit.lowering_status = HENGE_OK;
    if (has_expired(shard, batch)) {
        return HENGE_NO_MEMORY;
    }
    const enum floor_admission admission = floor_admit(&shard->floor, batch->floor);
    if (admission == FLOOR_ADMITS) {
        return HENGE_OK;
    }
    return lowering_status != HENGE_OK     ? lowering_status
           : lower_floor(shard, admission) ? HENGE_BUSY
                                           : HENGE_NO_MEMORY;
}

static void apply_next(struct henge_shard *shard) {
    static const enum storage_kind kinds[] = {[BATCH_MERGE] = STORAGE_MERGE,
                                              [BATCH_REMOVE] = STORAGE_REMOVE,
                                              [BATCH_SAVE] = STORAGE_SAVE};
    struct commit *commit = &shard->commit;
    struct henge_storage_call *discard =
        storage_needs_discard(&shard->storage)
            ? storage_begin(shard, STORAGE_DISCARD, discard_ended, shard)
            : NULL;
    if (discard != NULL) {
        storage_issue(shard, discard);
    }
    for (struct batch *batch;
         (batch = next_batch(shard)) != NULL && !needs_sync_first(commit, batch);) {
        if ((batch->kind == BATCH_SAVE ? batch->bytes.size : batch->records.size) == 0) {
            list_remove(&batch->link);
            applied(shard, batch);
            continue;
        }
        const enum henge_status status = admit(shard, batch);
        if (status != HENGE_OK) {
            if (status != HENGE_BUSY) {
                answer_one(shard, batch, status);
            }
            continue;
        }
        struct henge_storage_call *call =
            storage_begin(shard, kinds[batch->kind], write_ended, shard);
        if (call == NULL) {
            return;
        }
        list_remove(&batch->link);
        commit->applying = batch;
        apply(shard, batch, call);
    }
}

/* --- Syncing --- */

static void sync_ended(struct henge_shard *shard, struct henge_storage_call *call) {
    struct commit *commit = &shard->commit;
    commit->is_syncing = false;
    henge_watchdog_sync_end(shard->watchdog);
    COUNT(shard, syncs, 1);
    const uint64_t ended_ns = env_now_ns(shard->replica->env);
    COUNT(shard, sync_ns, ended_ns - commit->sync_began_ns);
    if (!list_is_empty(&commit->syncing)) {
        const struct batch *oldest = LIST_ITEM(commit->syncing.next, struct batch, link);
        lag_note_commit(&shard->lag, shard->now_ns, ended_ns - oldest->opened_ns);
    }
    if (call->status != HENGE_OK) {
        fail_unsynced(shard, call->status);
        return;
    }
    floor_sync_ended(&shard->floor);
    sync_limit_end(&commit->limit, ended_ns - commit->sync_began_ns,
                   MUTANT(SYNCS_UNLIMITED) ? 0 : shard->replica->env->evidence.stall_ns / 3);
    answer_all(shard, &commit->syncing, HENGE_OK);
    if (MUTANT(SYNC_COVERS_LATER_WRITES)) {
        answer_all(shard, &commit->applied, HENGE_OK);
    }
}

static void sync_next(struct henge_shard *shard) {
    struct commit *commit = &shard->commit;
    if (commit->is_syncing || list_is_empty(&commit->applied)) {
        return;
    }
    if (!commit->is_dirty) {
        answer_all(shard, &commit->applied, HENGE_OK);
        return;
    }
    struct henge_storage_call *call = storage_begin(shard, STORAGE_SYNC, sync_ended, shard);
    if (call != NULL) {
        list_take_all(&commit->applied, &commit->syncing);
        commit->is_dirty = false;
        commit->is_syncing = true;
        floor_sync_began(&shard->floor);
        sync_limit_begin(&commit->limit);
        commit->sync_began_ns = env_now_ns(shard->replica->env);
        henge_watchdog_sync_begin(shard->watchdog);
        storage_issue(shard, call);
    }
}

bool commit_is_due(const struct henge_shard *shard) {
    const struct commit *commit = &shard->commit;
    return next_batch(shard) != NULL || storage_needs_discard(&shard->storage) ||
           (!commit->is_syncing && !list_is_empty(&commit->applied));
}

void commit_save_again(struct henge_shard *shard) {
    const struct commit *commit = &shard->commit;
    if (commit->applying == NULL && !commit->is_syncing && !commit_is_due(shard)) {
        (void)commit_save(shard, true);
    }
}

void commit_step(struct henge_shard *shard) {
    const struct batch *next = next_batch(shard);
    if (next != NULL && needs_sync_first(&shard->commit, next)) {
        sync_next(shard);
    }
    apply_next(shard);
    /* If the engine has completed that write already, the sync should cover it too. */
    if (shard->commit.applying != NULL && storage_complete(shard)) {
        apply_next(shard);
    }
    sync_next(shard);
}

void commit_init(struct henge_shard *shard) {
    /* The storage may still have unsynced writes of an earlier process. */
    shard->commit.is_dirty = !MUTANT(RESTART_TRUSTS_CACHE);
    shard->commit.limit.bytes_max = SYNC_BYTES_FIRST;
    list_init(&shard->commit.queued);
    list_init(&shard->commit.applied);
    list_init(&shard->commit.syncing);
    list_init(&shard->commit.spare);
}

void commit_free(struct henge_shard *shard) {
    struct commit *commit = &shard->commit;
    struct list_link *lists[] = {&commit->queued, &commit->applied, &commit->syncing,
                                 &commit->spare};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        LIST_FOR_EACH(link, lists[i]) {
            batch_free(shard, LIST_ITEM(link, struct batch, link));
        }
    }
    if (commit->applying != NULL) {
        batch_free(shard, commit->applying);
    }
}
