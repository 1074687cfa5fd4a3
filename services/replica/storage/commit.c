/* services/replica/storage/commit.c - the queue of writes, and the group commit.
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
 * tests/model/recovery/README.md).
 *
 * Invariant: DONE is answered only after a sync that started after the batch had been applied, and
 * with no storage failure in between. */
#include "services/replica/storage/commit.h"
#include "core/runtime/runtime_internal.h"
#include "services/replica/state/fence.h"
#include "services/replica/storage/engine.h"
#include "services/replica/tasks/tasks.h"

enum {
    BATCH_BYTES = 4 << 20, /* beyond this, further writes start a new batch */
    LARGE_WRITE_BYTES = 1 << 20,
    UNSYNCED_LARGE_BYTES = 16 << 20, /* large writes may share a sync up to this total */
    SPARE_BATCHES = 4,
    SPARE_BYTES = 512 << 10 /* the capacity that a spare batch may keep */
};

struct batch {
    struct list_link link;
    enum batch_kind kind;
    uint64_t hold;
    uint64_t opened_ns;   /* by the runtime's clock */
    uint64_t deadline_ns; /* the latest of its respondents' */
    uint64_t floor;       /* of its oldest listed record */
    bool is_lazy;         /* a save that leaves its sync to later writes */
    size_t large_bytes;   /* not 0: it has a single large write */
    bool may_overtake;    /* it has only small writes, and nobody waits in it for earlier batches */
    bool has_tombstones;
    bool has_background;        /* some of its records are copied or purged */
    enum henge_status status;   /* a sync has failed while the batch was being applied */
    struct byte_buffer records; /* struct henge_record, without pointers until it is applied */
    struct byte_buffer bytes;   /* their keys and values, or the state */
    struct byte_buffer lender;  /* or the buffer to which its large record points */
    struct byte_buffer respondents;
};

static void batch_free(struct henge_shard *shard, struct batch *batch) {
    byte_buffer_free(&shard->blocks, &batch->records);
    byte_buffer_free(&shard->blocks, &batch->bytes);
    byte_buffer_free(&shard->blocks, &batch->lender);
    byte_buffer_free(&shard->blocks, &batch->respondents);
    blocks_release(&shard->blocks, batch, sizeof(*batch));
}

static struct batch *batch_create(struct henge_shard *shard, struct list_link *list) {
    struct commit *commit = &shard->commit;
    struct batch *batch;
    if (commit->spare_count > 0) {
        batch = LIST_ITEM(commit->spare.next, struct batch, link);
        list_remove(&batch->link);
        commit->spare_count--;
        batch->records.size = batch->bytes.size = batch->respondents.size = 0;
    } else if ((batch = blocks_alloc(&shard->blocks, sizeof(*batch))) != NULL) {
        *batch = (struct batch){.hold = 0};
    } else {
        return NULL;
    }
    batch->kind = BATCH_WAIT;
    batch->opened_ns = shard->polled_ns;
    batch->status = HENGE_OK;
    batch->deadline_ns = 0;
    batch->large_bytes = 0;
    batch->floor = FLOOR_INFINITE;
    batch->is_lazy = batch->has_tombstones = batch->has_background = batch->may_overtake = false;
    list_insert_last(list, &batch->link);
    return batch;
}

static struct batch *last_of(const struct list_link *list) {
    ASSERT(list->previous != NULL);
    return list_is_empty(list) ? NULL : LIST_ITEM(list->previous, struct batch, link);
}

/* --- Adding --- */

/* A sync may exceed its limit by one batch, so those have to be smaller. */
static bool fits(const struct commit *commit, const struct batch *batch, enum batch_kind kind) {
    const uint64_t bytes_max = time_earlier(BATCH_BYTES, commit->limit.bytes_max / 4);
    return batch != NULL && (kind == BATCH_WAIT || batch->kind == BATCH_WAIT ||
                             (batch->kind == kind && kind != BATCH_SAVE &&
                              batch->large_bytes == 0 && batch->bytes.size < bytes_max));
}

static void batch_use(struct henge_shard *shard, struct batch *batch, enum batch_kind kind,
                      uint64_t epoch) {
    batch->kind = kind == BATCH_WAIT ? batch->kind : kind;
    batch->has_background |= epoch == 0 && (kind == BATCH_MERGE || kind == BATCH_REMOVE);
    if (epoch != 0 && (batch->hold == 0 || epoch < batch->hold) && !MUTANT(WRITE_NOT_HELD)) {
        const uint64_t later = batch->hold;
        batch->hold = fence_hold(shard, epoch);
        fence_release(shard, later);
    }
}

struct batch *commit_open(struct henge_shard *shard, enum batch_kind kind, uint64_t epoch) {
    struct list_link *queued = &shard->commit.queued;
    struct batch *batch = last_of(queued);
    if (!fits(&shard->commit, batch, kind) && (batch = batch_create(shard, queued)) == NULL) {
        return NULL;
    }
    batch->may_overtake = batch->is_lazy = false;
    batch_use(shard, batch, kind, epoch);
    return batch;
}

bool commit_add(struct henge_shard *shard, struct batch *batch, const struct henge_record *record) {
    const size_t size = record->key_bytes + record->value_bytes;
    uint8_t *bytes = byte_buffer_extend(&shard->blocks, &batch->bytes, size);
    if (bytes == NULL) {
        return false;
    }
    if (!byte_buffer_append(&shard->blocks, &batch->records, record, sizeof(*record))) {
        batch->bytes.size -= size;
        return false;
    }
    struct bytes_writer writer = bytes_writer_of(bytes, size);
    bytes_put(&writer, record->key, record->key_bytes);
    bytes_put(&writer, record->value, record->value_bytes);
    batch->has_tombstones |= record->is_deleted && batch->kind == BATCH_MERGE;
    return true;
}

void commit_note_listed(struct batch *batch, struct henge_record_version version) {
    if (!MUTANT(FLOOR_NOT_LOWERED)) {
        batch->floor = time_earlier(batch->floor, floor_of(version));
    }
}

/* Returns the last queued batch that has no large write, or NULL. */
static struct batch *last_small(const struct list_link *queued) {
    for (struct list_link *link = queued->previous; link != queued; link = link->previous) {
        if (LIST_ITEM(link, struct batch, link)->large_bytes == 0) {
            return LIST_ITEM(link, struct batch, link);
        }
    }
    return NULL;
}

struct batch *commit_write(struct henge_shard *shard, uint64_t epoch,
                           const struct henge_record *record, struct shared_bytes *shared) {
    const size_t size = record->key_bytes + record->value_bytes;
    const bool is_large = size >= LARGE_WRITE_BYTES;
    struct batch *batch = is_large ? NULL : last_small(&shard->commit.queued);
    if (!fits(&shard->commit, batch, BATCH_MERGE)) {
        if ((batch = batch_create(shard, &shard->commit.queued)) == NULL) {
            return NULL;
        }
        batch->large_bytes = is_large ? size : 0;
        batch->may_overtake = !is_large;
    }
    batch_use(shard, batch, BATCH_MERGE, epoch);
    commit_note_listed(batch, record->version);
    if (!is_large || shared == NULL) {
        return commit_add(shard, batch, record) ? batch : NULL;
    }
    batch->has_tombstones = record->is_deleted;
    return byte_buffer_hold(&shard->blocks, &batch->lender, shared) &&
                   byte_buffer_append(&shard->blocks, &batch->records, record, sizeof(*record))
               ? batch
               : NULL;
}

bool commit_add_state(struct henge_shard *shard, struct batch *batch,
                      const struct henge_storage_state *state) {
    shard->storage.engine.state = *state;
    return byte_buffer_append(&shard->blocks, &batch->bytes, state, sizeof(*state));
}

struct batch *commit_save(struct henge_shard *shard, bool syncs) {
    struct batch *batch = batch_create(shard, &shard->commit.queued);
    if (batch == NULL || !commit_add_state(shard, batch, &shard->storage.engine.state)) {
        return NULL;
    }
    batch->kind = BATCH_SAVE;
    batch->is_lazy = !syncs;
    return batch;
}

void commit_save_again(struct henge_shard *shard) {
    const struct commit *commit = &shard->commit;
    if (commit->applying == NULL && !commit->is_syncing && !commit_is_due(shard)) {
        (void)commit_save(shard, true);
    }
}

bool commit_wait(struct henge_shard *shard, struct batch *batch, struct respondent respondent) {
    if (batch == NULL) {
        return false;
    }
    batch->deadline_ns = respondent.deadline_ns == 0
                             ? TIME_NEVER
                             : time_later(batch->deadline_ns, respondent.deadline_ns);
    return byte_buffer_append(&shard->blocks, &batch->respondents, &respondent, sizeof(respondent));
}

/* A queued batch would survive a failure that rolls back what the caller has read, so this joins a
 * batch that fails with it. */
struct batch *commit_unsynced(struct henge_shard *shard) {
    struct commit *commit = &shard->commit;
    if (MUTANT(CONFIRMS_ROLLED_BACK)) {
        return commit_open(shard, BATCH_WAIT, 0);
    }
    if (commit->applying != NULL) {
        commit->applying->is_lazy = false;
        return commit->applying;
    }
    struct batch *batch = last_of(&commit->applied);
    return batch != NULL ? batch : batch_create(shard, &commit->applied);
}

struct call *commit_call(struct henge_shard *shard, struct batch *batch,
                         void (*ended)(struct henge_shard *, void *, const struct answer *),
                         void *owner) {
    struct call *call = call_create(shard, ended, owner);
    if (call != NULL && !commit_wait(shard, batch, (struct respondent){.call = call})) {
        call->owner = NULL;
        call_end(shard, call, &(struct answer){.status = ANSWER_REJECTED});
        return NULL;
    }
    return call;
}

static void cut(struct byte_buffer *buffer, size_t at, size_t size) {
    buffer->size -= size;
    memmove(buffer->bytes + at, buffer->bytes + at + size, buffer->size - at);
}

static bool will_answer(const struct batch *batch, const struct call *call) {
    const struct respondent *respondents = (const void *)batch->respondents.bytes;
    bool has_call = false;
    for (size_t i = 0; i < batch->respondents.size / sizeof(*respondents); i++) {
        has_call |= call != NULL && respondents[i].call == call;
    }
    return has_call;
}

/* Once the storage has the record, a copy from another owner may queue it a second time. So only
 * the batch of the original call counts. */
bool commit_withdraw(struct henge_shard *shard, const struct call *call, uint64_t hash,
                     struct henge_record_version version) {
    LIST_FOR_EACH(link, &shard->commit.queued) {
        struct batch *batch = LIST_ITEM(link, struct batch, link);
        const struct henge_record *records = (const void *)batch->records.bytes;
        const size_t count = will_answer(batch, call) ? batch->records.size / sizeof(*records) : 0;
        for (size_t i = 0, at = 0; i < count; i++) {
            const size_t size = records[i].key_bytes + records[i].value_bytes;
            if (records[i].hash == hash &&
                memcmp(&records[i].version, &version, sizeof(version)) == 0) {
                if (batch->lender.bytes == NULL) {
                    cut(&batch->bytes, at, size);
                }
                cut(&batch->records, i * sizeof(*records), sizeof(*records));
                return true;
            }
            at += size;
        }
    }
    return false;
}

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
    commit->tombstone_marks++;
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
    /* Count it no earlier than this, or a sweep that began in between would miss the tombstones. */
    commit->tombstone_marks += batch->has_tombstones;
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
    for (size_t i = 0; i < count && batch->lender.bytes == NULL; i++) {
        records[i].key = at;
        records[i].value = at + records[i].key_bytes;
        at += records[i].key_bytes + records[i].value_bytes;
    }
    shard->commit.limit.applied_bytes += batch->large_bytes == 0 ? batch->bytes.size : 0;
    if (batch->kind == BATCH_SAVE) {
        floor_save_began(&shard->floor, (void *)batch->bytes.bytes);
    } else {
        floor_write_began(&shard->floor, batch->floor);
    }
    call->argument = batch->kind == BATCH_SAVE ? (const void *)batch->bytes.bytes : records;
    call->count = count;
    storage_issue(shard, call);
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
    return batch->kind == BATCH_MERGE && !batch->has_background &&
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
        const uint64_t began_ns = batch->has_background ? slice_begin(shard) : TIME_NEVER;
        apply(shard, batch, call);
        slice_end(shard, began_ns);
    }
}

/* --- Syncing --- */

static void sync_ended(struct henge_shard *shard, struct henge_storage_call *call) {
    struct commit *commit = &shard->commit;
    commit->is_syncing = false;
    henge_watchdog_sync_end(shard->watchdog);
    COUNT(shard, syncs, 1);
    const uint64_t ended_ns = runtime_now_ns(shard->replica->node->runtime);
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
                   MUTANT(SYNCS_UNLIMITED) ? 0 : shard->replica->node->evidence.stall_ns / 3);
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
        commit->sync_began_ns = runtime_now_ns(shard->replica->node->runtime);
        henge_watchdog_sync_begin(shard->watchdog);
        storage_issue(shard, call);
    }
}

bool commit_is_due(const struct henge_shard *shard) {
    const struct commit *commit = &shard->commit;
    return next_batch(shard) != NULL || storage_needs_discard(&shard->storage) ||
           (!commit->is_syncing && !list_is_empty(&commit->applied));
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
