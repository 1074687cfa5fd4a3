/* batch.h - queues writes for the storage engine, in batches that each share one call.
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_STORAGE_BATCH_H
#define REPLICATION_LIB_REPLICA_STORAGE_BATCH_H

#include "replication/lib/replica/network/answers.h"

enum batch_kind { BATCH_WAIT /* writes nothing */, BATCH_MERGE, BATCH_REMOVE, BATCH_SAVE };

/* Only batch.c and commit.c use its fields. */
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
    enum task_class class;      /* of the records that are copied or purged, if it has any */
    uint32_t writes;            /* the records from commit_write */
    enum henge_status status;   /* a sync has failed while the batch was being applied */
    struct byte_buffer records; /* struct henge_record */
    /* The state, or the keys and values that were copied. Their records have no pointers until the
     * batch is applied. */
    struct byte_buffer bytes;
    struct byte_buffer lenders; /* a struct byte_buffer for each record that was not copied */
    size_t lent_bytes;          /* of those keys and values */
    struct byte_buffer respondents;
};

/* Returns a batch that is applied after all earlier ones, or NULL if out of memory. Add to it
 * immediately, before any other call. A nonzero `epoch` is held until it has been applied. */
struct batch *commit_open(struct henge_shard *shard, enum batch_kind kind, uint64_t epoch);
/* The same for background work, which is charged for the time that its records take to apply. */
struct batch *commit_open_as(struct henge_shard *shard, enum batch_kind kind,
                             enum task_class class);
/* These copy their argument, and return false if out of memory. */
bool commit_add(struct henge_shard *shard, struct batch *batch, const struct henge_record *record);
bool commit_add_state(struct henge_shard *shard, struct batch *batch,
                      const struct henge_storage_state *state);
/* Call this for a listed record, unless it was added by commit_write. */
void commit_note_listed(struct batch *batch, struct henge_record_version version);
/* Queues the merge of a primary's record, and returns its batch, or NULL if out of memory. A small
 * record may overtake large ones and removals. `shared`, unless it is NULL, contains its bytes. */
struct batch *commit_write(struct henge_shard *shard, uint64_t epoch,
                           const struct henge_record *record, struct shared_bytes *shared);
/* Answers the respondent once the batch and those ahead of it are durable, or when the batch fails.
 * A batch is rejected instead of being applied if the deadlines of all its respondents have passed.
 * Returns false, and does not answer, if `batch` is NULL or out of memory. */
bool commit_wait(struct henge_shard *shard, struct batch *batch, struct respondent respondent);
/* Returns a batch that is answered once everything that a read could have seen so far is durable,
 * or when the storage fails before that. Returns NULL if out of memory. */
struct batch *commit_unsynced(struct henge_shard *shard);
static inline bool commit_confirm(struct henge_shard *shard, struct respondent respondent) {
    return commit_wait(shard, commit_unsynced(shard), respondent);
}
/* Like commit_wait, but answers a new call. Returns NULL if out of memory. */
struct call *commit_call(struct henge_shard *shard, struct batch *batch,
                         void (*ended)(struct henge_shard *, void *, const struct answer *),
                         void *owner);
/* Takes a record out of the merge that will answer this call. Returns false if that merge is no
 * longer queued, or the call is NULL. */
bool commit_withdraw(struct henge_shard *shard, const struct call *call, uint64_t hash,
                     struct henge_record_version version);
/* Queues a save of the last state, with the floor as of then. Returns NULL if out of memory. */
struct batch *commit_save(struct henge_shard *shard, bool syncs);

/* --- For commit.c --- */

/* Appends an empty batch to one of the lists in struct commit. Returns NULL if out of memory. */
struct batch *batch_create(struct henge_shard *shard, struct list_link *list);
void batch_release_lenders(struct henge_shard *shard, struct batch *batch);
static inline size_t batch_bytes(const struct batch *batch) {
    return batch->bytes.size + batch->lent_bytes;
}
void batch_free(struct henge_shard *shard, struct batch *batch);

#endif
