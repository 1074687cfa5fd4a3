/* batch.c - collects writes, and those who wait for them, in the queue of batches. It implements
 * the functions of commit.h that add to that queue, and commit.c those that work it off. */
#include "replication/lib/replica/storage/batch.h"
#include "base/min_max.h"
#include "replication/lib/replica/state/fence.h"

enum {
    BATCH_BYTES = 4 << 20, /* beyond this, further writes start a new batch */
    LARGE_WRITE_BYTES = 1 << 20
};

void batch_release_lenders(struct henge_shard *shard, struct batch *batch) {
    struct byte_buffer *lenders = (void *)batch->lenders.bytes;
    for (size_t i = 0; i < batch->lenders.size / sizeof(*lenders); i++) {
        byte_buffer_free(&shard->blocks, &lenders[i]);
    }
    byte_buffer_free(&shard->blocks, &batch->lenders);
    batch->lent_bytes = 0;
}

void batch_free(struct henge_shard *shard, struct batch *batch) {
    byte_buffer_free(&shard->blocks, &batch->records);
    byte_buffer_free(&shard->blocks, &batch->bytes);
    batch_release_lenders(shard, batch);
    byte_buffer_free(&shard->blocks, &batch->respondents);
    blocks_release(&shard->blocks, batch, sizeof(*batch));
}

struct batch *batch_create(struct henge_shard *shard, struct list_link *list) {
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
    batch->class = TASK_TIMER;
    batch->writes = 0;
    batch->is_lazy = batch->may_overtake = false;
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
    const uint64_t bytes_max = min_of(BATCH_BYTES, commit->limit.bytes_max / 4);
    return batch != NULL && (kind == BATCH_WAIT || batch->kind == BATCH_WAIT ||
                             (batch->kind == kind && kind != BATCH_SAVE &&
                              batch->large_bytes == 0 && batch_bytes(batch) < bytes_max));
}

static void batch_use(struct henge_shard *shard, struct batch *batch, enum batch_kind kind,
                      uint64_t epoch) {
    batch->kind = kind == BATCH_WAIT ? batch->kind : kind;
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

struct batch *commit_open_as(struct henge_shard *shard, enum batch_kind kind,
                             enum task_class class) {
    struct batch *batch = commit_open(shard, kind, 0);
    if (batch != NULL) {
        batch->class = class;
    }
    return batch;
}

bool commit_add(struct henge_shard *shard, struct batch *batch, const struct henge_record *record) {
    const size_t size = record->key_bytes + record->value_bytes;
    uint8_t *bytes = byte_buffer_extend(&shard->blocks, &batch->bytes, size);
    if (bytes == NULL) {
        return false;
    }
    struct henge_record *copy =
        (void *)byte_buffer_extend(&shard->blocks, &batch->records, sizeof(*copy));
    if (copy == NULL) {
        batch->bytes.size -= size;
        return false;
    }
    *copy = *record;
    copy->key = copy->value = NULL;
    struct bytes_writer writer = bytes_writer_of(bytes, size);
    bytes_put(&writer, record->key, record->key_bytes);
    bytes_put(&writer, record->value, record->value_bytes);
    return true;
}

/* Adds a record whose bytes are in `shared`. */
static bool borrow(struct henge_shard *shard, struct batch *batch,
                   const struct henge_record *record, struct shared_bytes *shared) {
    struct byte_buffer lender = {0};
    if (!byte_buffer_hold(&shard->blocks, &lender, shared) ||
        !byte_buffer_append(&shard->blocks, &batch->lenders, &lender, sizeof(lender))) {
        byte_buffer_free(&shard->blocks, &lender);
        return false;
    }
    batch->lent_bytes += record->key_bytes + record->value_bytes;
    return byte_buffer_append(&shard->blocks, &batch->records, record, sizeof(*record));
}

void commit_note_listed(struct batch *batch, struct henge_record_version version) {
    if (!MUTANT(FLOOR_NOT_LOWERED)) {
        batch->floor = min_of(batch->floor, floor_of(version));
    }
}

/* Returns the last queued batch that a small write may not overtake, or NULL. Overtaking a removal
 * is the same as having arrived before it. Otherwise the collection of tombstones would split the
 * queue into a call for every few records. */
static struct batch *last_obstacle(const struct list_link *queued) {
    for (struct list_link *link = queued->previous; link != queued; link = link->previous) {
        struct batch *batch = LIST_ITEM(link, struct batch, link);
        if (batch->large_bytes == 0 && batch->kind != BATCH_REMOVE) {
            return batch;
        }
    }
    return NULL;
}

struct batch *commit_write(struct henge_shard *shard, uint64_t epoch,
                           const struct henge_record *record, struct shared_bytes *shared) {
    const size_t size = record->key_bytes + record->value_bytes;
    const bool is_large = size >= LARGE_WRITE_BYTES;
    struct batch *batch = is_large ? NULL : last_obstacle(&shard->commit.queued);
    if (!fits(&shard->commit, batch, BATCH_MERGE)) {
        if ((batch = batch_create(shard, &shard->commit.queued)) == NULL) {
            return NULL;
        }
        batch->large_bytes = is_large ? size : 0;
        batch->may_overtake = !is_large;
    }
    batch_use(shard, batch, BATCH_MERGE, epoch);
    commit_note_listed(batch, record->version);
    batch->writes++;
    const bool is_added = size >= BLOCK_SHARED_BYTES_MIN && shared != NULL
                              ? borrow(shard, batch, record, shared)
                              : commit_add(shard, batch, record);
    return is_added ? batch : NULL;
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

/* --- Withdrawing --- */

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
            const size_t size =
                records[i].key == NULL ? records[i].key_bytes + records[i].value_bytes : 0;
            if (records[i].hash == hash &&
                memcmp(&records[i].version, &version, sizeof(version)) == 0) {
                if (size > 0) {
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
