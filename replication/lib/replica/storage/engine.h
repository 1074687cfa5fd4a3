/* engine.h - calls to the storage engine. They may complete on any thread, but their callbacks run
 * in a poll. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_STORAGE_ENGINE_H
#define REPLICATION_LIB_REPLICA_STORAGE_ENGINE_H

#include "replication/lib/replica/state/state.h"

enum storage_kind {
    STORAGE_GET,
    STORAGE_SCAN,
    STORAGE_SYNC,
    STORAGE_MERGE, /* this and the rest are writes */
    STORAGE_REMOVE,
    STORAGE_SAVE,
    STORAGE_DISCARD
};

typedef void storage_ended(struct henge_shard *shard, struct henge_storage_call *call);

struct get {
    size_t reserved_bytes; /* for the result, which may be larger if there is memory to spare */
    bool wants_newer_only; /* the value is left out unless it is newer than the key's version */
    struct charge charge;  /* a load's, which the call takes and holds until it completes */
};

struct henge_storage_call {
    const struct call_handler *handler; /* must be first, and NULL: see call_handler.h */
    struct list_link link, completed;
    struct mail mail; /* in completed_elsewhere */
    struct henge_shard *shard;
    enum storage_kind kind;
    uint64_t number, hold;
    storage_ended *ended;
    void *owner; /* NULL if abandoned; `ended` is then not called */

    /* The result. HENGE_NO_MEMORY does not come from the storage engine, so the call can be
     * retried. */
    enum henge_status status;
    /* For a get, the record, if one was found. For a scan, a listing (see listing_next). */
    struct byte_buffer output;
    size_t needed_bytes; /* to reserve, if a get has failed with HENGE_NO_MEMORY */
    bool spares_intact;  /* a discard of its damage would erase nothing else */
    bool is_incomplete;  /* the read overlaps a damaged range, so it may lack records */

    bool has_damage, is_repeated;
    struct hash_range damaged;
    uint64_t discard_steps; /* when the engine last received the call */
    const void *argument;   /* of a write: the records, or the state */
    size_t count;
    struct get get;
    size_t unreserved_bytes; /* its part of storage.unreserved_bytes */
    struct listing *listing; /* of a scan */
    struct henge_record key; /* of a get; key_bytes is the size of `bytes` in any call */
    alignas(struct listing) uint8_t bytes[]; /* the key, or the listing and its bounds */
};

/* These return NULL if out of memory. Otherwise `ended` is called by a later storage_complete.
 * A nonzero `epoch` is held until then. */
struct henge_storage_call *storage_get_with(struct henge_shard *shard,
                                            const struct henge_record *key, struct get get,
                                            uint64_t epoch, storage_ended *ended, void *owner);
static inline struct henge_storage_call *storage_get(struct henge_shard *shard,
                                                     const struct henge_record *key, uint64_t epoch,
                                                     storage_ended *ended, void *owner) {
    return storage_get_with(shard, key, (struct get){0}, epoch, ended, owner);
}
struct henge_storage_call *storage_scan(struct henge_shard *shard, const struct scan *scan,
                                        uint64_t epoch, storage_ended *ended, void *owner);
/* Creates a write or a sync. The caller sets its argument, and passes it to storage_issue. A
 * discard may be issued only if storage_needs_discard, and other writes only if none is pending. */
struct henge_storage_call *storage_begin(struct henge_shard *shard, enum storage_kind kind,
                                         storage_ended *ended, void *owner);
void storage_issue(struct henge_shard *shard, struct henge_storage_call *call);
static inline bool storage_needs_discard(const struct storage *storage) {
    return storage->discard == DISCARD_DUE && !storage->is_writing;
}
static inline void storage_abandon(struct henge_storage_call **call) {
    if (*call != NULL) {
        (*call)->owner = NULL;
        *call = NULL;
    }
}
/* Runs the callbacks of the calls that have completed so far. Returns false if there were none. */
bool storage_complete(struct henge_shard *shard);
/* Returns whether the engine has completed the call that was issued last before it returned. */
static inline bool storage_was_immediate(const struct henge_shard *shard,
                                         const struct henge_storage_call *call) {
    return shard->storage.completed.previous == &call->completed;
}
bool storage_has_completions(const struct henge_shard *shard);
/* Call this at the end of each poll. */
void storage_watch(struct henge_shard *shard);
/* storage->restoring is this piece until more damage is reported within it. */
void storage_begin_restore(struct storage *storage, struct hash_range piece);
void storage_init(struct henge_shard *shard, const struct henge_storage *engine);
bool storage_load_damage(struct henge_shard *shard); /* blocks; false if out of memory */
void storage_free(struct henge_shard *shard);

static inline enum answer_status answer_of(enum henge_status status) {
    return status == HENGE_OK          ? ANSWER_DONE
           : status == HENGE_FULL      ? ANSWER_FULL
           : status == HENGE_NO_MEMORY ? ANSWER_REJECTED
                                       : ANSWER_STORAGE_ERROR;
}

#endif
