/* plumbing.h - tasks, the fence, peers, storage calls and the group commit. Both
 * the requests and the background work of a shard are built on these. See state.h. */
#ifndef SERVICES_REPLICA_PLUMBING_PLUMBING_H
#define SERVICES_REPLICA_PLUMBING_PLUMBING_H

#include "services/replica/plumbing/legacy.h"
#include "services/replica/plumbing/listing.h"
#include "services/replica/plumbing/state.h"

/* --- tasks.c --- */

static inline double background_share(const struct henge_shard *shard) {
    return throttle_share(&shard->throttle, shard->now_ns);
}

/* A request can wait for a whole page, so pages shrink while the throttle is mostly closed. */
static inline uint32_t page_scaled(const struct henge_shard *shard, uint32_t size) {
    return (uint32_t)time_earlier((uint64_t)(4 * background_share(shard) * size), size);
}

void tasks_init(struct henge_shard *shard);
void task_init(struct task *task, void (*run)(struct henge_shard *shard, struct task *task));
/* Schedules the task, replacing any previous time. It runs in a later call of tasks_run, once the
 * pacer, if any, has no debt. A task that transfers a page is then charged its expected size, and
 * reserves memory for it until pacer_release. */
void task_schedule_paced(struct henge_shard *shard, struct task *task, uint64_t due_ns,
                         struct pacer *pacer, uint64_t page_bytes);
static inline void task_schedule(struct henge_shard *shard, struct task *task, uint64_t due_ns) {
    task_schedule_paced(shard, task, due_ns, NULL, 0);
}
static inline void task_cancel(struct task *task) {
    list_remove(&task->link);
}
static inline bool task_is_scheduled(const struct task *task) {
    return !list_is_empty(&task->link);
}
/* Runs a few of the tasks that are due, unless background work must yield to requests. */
void tasks_run(struct henge_shard *shard);
/* Returns when tasks_run will next have something to do. */
uint64_t tasks_due_ns(const struct henge_shard *shard);

/* These enclose background work that occupies the thread, such as a synchronous storage call.
 * slice_end takes the result of slice_begin. */
uint64_t slice_begin(const struct henge_shard *shard);
void slice_end(struct henge_shard *shard, uint64_t began_ns);
bool slice_is_over(const struct henge_shard *shard, uint64_t began_ns);
/* For work that also occupies the disk: returns the pause that keeps it within its share. */
uint64_t slice_rest_ns(const struct henge_shard *shard, uint64_t began_ns);
/* Returns true if the poll has taken so long that background work should continue as a task. */
bool must_yield(const struct henge_shard *shard);

/* The memory for the pages in each direction, and for the requests that are waiting for one. */
static inline uint64_t background_bytes_max(const struct henge_shard *shard) {
    return shard->blocks.bytes_max / 32;
}
/* These return this shard's part of stream_bytes_per_s, and what the throttle leaves of it. */
uint64_t pacer_ceiling(const struct henge_shard *shard);
uint64_t pacer_rate(const struct henge_shard *shard);
void pacer_charge(struct henge_shard *shard, struct pacer *pacer, uint64_t bytes);
/* Replaces what the task was charged by the actual size of its page. */
void pacer_settle(struct henge_shard *shard, struct pacer *pacer, struct task *task,
                  uint64_t bytes);
/* Call this for each page that is copied. It is throttled less while its keys lack a copy. */
void pacer_note_page(struct henge_shard *shard, uint64_t hash, bool is_restore);
/* Ends the task's reservation, and refunds a page that was not settled. */
void pacer_release(struct pacer *pacer, struct task *task);

/* --- fence.c ---
 *
 * A hold keeps this member from answering in any later epoch. It is identified by its epoch, and 0
 * is no hold. */

/* Returns the latest view, pinned, or NULL if the shard already has it. */
const struct henge_view *fence_next_view(struct henge_shard *shard);
/* Takes over the pin of that view. */
void fence_switch(struct henge_shard *shard, const struct henge_view *view);
uint64_t fence_hold(struct henge_shard *shard, uint64_t epoch);
void fence_release(struct henge_shard *shard, uint64_t hold);
/* Holds the current epoch, and keeps admitting writes under it until fence_end_handover. */
uint64_t fence_begin_handover(struct henge_shard *shard);
void fence_end_handover(struct henge_shard *shard, uint64_t hold);
/* Returns whether the hold has kept an old view pinned for a good part of topology.stall_ms. */
bool fence_is_overdue(const struct henge_shard *shard, uint64_t hold);
/* Returns the epoch under which a fenced request is admitted, or 0. Hold that epoch until the
 * storage engine has executed the request. */
uint64_t fence_admit(const struct henge_shard *shard, uint64_t hash, uint32_t sender,
                     uint64_t token, bool is_write);
/* Returns the latest epoch in which this member admits requests, or 0. */
uint64_t fence_ready_epoch(const struct henge_shard *shard);
/* Returns the epoch that has recorded the start of this process, or 0. */
uint64_t fence_start_epoch(const struct henge_shard *shard);
void fence_close(struct henge_shard *shard);

/* --- peers.c --- */

/* A member, as of shard->view. */
struct peer {
    uint64_t view_number;
    uint32_t faults; /* enum fault_flag, from its own report */
    uint16_t shards; /* 0 if the member is gone, or runs no replica */
    uint16_t service;
    enum shard_protocol protocol;
    bool is_hung;       /* according to its own report */
    bool loses_replies; /* it reports that its large packets to this member are dropped */
    enum { SILENCE_UNKNOWN = 0, SILENCE_REPORTED, SILENCE_NOT_REPORTED } silence;
};

/* relay.c: the way around a failing link. */
struct detour {
    uint32_t relay;      /* a slot */
    uint32_t cursor;     /* of the search in the roster */
    uint64_t valid_ns;   /* until when that relay is known to work */
    uint64_t test_ns;    /* when the next test is due */
    uint64_t patient_ns; /* until when requests wait for a relay */
    bool has_given_up;   /* the last search found none in that time */
};

/* A link to one shard of a member. It is freed only when this shard is. */
struct peer_link {
    uint32_t slot, index;
    uint32_t calls;          /* in flight */
    struct list_link writes; /* those that are a WRITE, oldest first */
    uint64_t served_ns;      /* when it last sent a request as a primary */
    uint64_t reached_epoch;  /* of the last join or return in which it accepted a connection */
    /* round.c: the ballots that the next barrier will decide, and those of the one in flight. */
    struct list_link unasked, asked;
    struct list_link due; /* in shard->barrier_links */
    bool is_asking;
    bool is_full; /* the last call_send has failed for lack of capacity */
    /* round.c: the ballots that wait for capacity, by enum work_class. */
    struct list_link blocked[WORK_LARGE + 1];
    struct list_link unblocked; /* in peers.unblocked */
    struct detour detour;
    struct link_times times;
    struct lease lease;
    struct link_lists lists;
    struct link_floor floor;
};

/* An outstanding request to another shard, or to this one. */
struct call {
    struct list_link link;
    void (*ended)(struct henge_shard *shard, void *owner, const struct answer *answer);
    void *owner; /* NULL if abandoned; `ended` is then not called */
    struct peer_link *target;
    uint32_t next_hop; /* the slot of the target, or of a relay */
    uint32_t bytes;    /* of the request */
    uint64_t sent_ns;
    bool is_write;
    enum request_kind timed_kind; /* the request's kind if lag_times_request, and otherwise 0 */
};

enum { CALL_BYTES = 128 }; /* what the pool allocates for one */
_Static_assert(sizeof(struct call) <= CALL_BYTES, "a call exceeds its charge");

/* Wraps a request on its way to or from a relay. */
struct envelope {
    enum request_kind kind;
    struct peer_link *next_hop;
    char name[HENGE_NAME_BYTES];
};

/* Where an answer goes: to a call of this shard, to another shard's parcel, or else to a request of
 * the messenger. */
struct respondent {
    struct call *call;
    struct parcel *parcel;
    uint64_t id;
    uint64_t deadline_ns; /* after which nobody waits for the answer; 0: unknown */
    struct charge charge; /* released by the answer */
};

/* Identifies a link, or the sender of a request, to the budgets. */
static inline uint32_t link_id(uint32_t slot, uint32_t index) {
    return slot + 13 * index;
}
static inline uint32_t sender_id(uint64_t request_id) {
    return (uint32_t)(request_id >> 32);
}
static inline uint64_t deadline_of(const struct henge_shard *shard, const struct request *request) {
    return shard->now_ns + request->timeout_ms * NS_PER_MS;
}

void links_init(struct henge_shard *shard);
const struct peer *peer_at(struct henge_shard *shard, uint32_t slot);
/* Returns whether a member that is marked down will not answer. It may instead be stopping or have
 * been set aside, and then its answers are worth waiting for. */
bool peer_is_silent(struct henge_shard *shard, uint32_t slot);
static inline bool peer_understands(struct henge_shard *shard, uint32_t slot,
                                    enum request_kind kind) {
    return protocol_has_request(peer_at(shard, slot)->protocol, kind);
}
/* Returns NULL if the member has no such shard, or if out of memory. */
struct peer_link *link_at(struct henge_shard *shard, uint32_t slot, uint32_t index);
/* Like link_at, for the shard that stores this hash. */
struct peer_link *link_for(struct henge_shard *shard, uint32_t slot, uint64_t hash);

/* Creates a call to be used as a respondent. Returns NULL if out of memory. */
struct call *call_create(struct henge_shard *shard,
                         void (*ended)(struct henge_shard *, void *, const struct answer *),
                         void *owner);
/* Sends a request, in an older form if necessary. Returns NULL if that fails, if the target's
 * protocol has no such request, or if `target` is NULL. */
struct call *call_send(struct henge_shard *shard, struct peer_link *target,
                       const struct request *request,
                       void (*ended)(struct henge_shard *, void *, const struct answer *),
                       void *owner);
static inline void note_missed_write(struct henge_shard *shard, uint64_t sent_ns) {
    COUNT(shard, writes_missed, 1);
    retry_budget_note_miss(&shard->retry_budget, sent_ns);
}
/* Frees the call, and then runs its callback. */
void call_end(struct henge_shard *shard, struct call *call, const struct answer *answer);
static inline void call_abandon(struct call **call) {
    if (*call != NULL) {
        (*call)->owner = NULL;
        *call = NULL;
    }
}
/* Handles a HENGE_REQUEST_ENDED event. Returns false if the request was the application's. */
bool calls_take(struct henge_shard *shard, const struct henge_message_event *event);
/* Notes that blocked ballots may be sent to this member. Call it after HENGE_MESSAGE_WRITABLE. */
void links_unblock(struct henge_shard *shard, uint32_t slot);
void peers_free(struct henge_shard *shard);

/* --- answers.c --- */

void answers_init(struct henge_shard *shard);
/* Returns false if the sender of this request has yet to read too many large answers. */
bool answers_admit(const struct henge_shard *shard, uint32_t sender, size_t bytes);
void respond(struct henge_shard *shard, struct respondent respondent, const struct answer *answer);
static inline void respond_with(struct henge_shard *shard, struct respondent respondent,
                                enum answer_status status) {
    respond(shard, respondent, &(struct answer){.status = status});
}
/* Sends the answers that were waiting. Call it after HENGE_MESSAGE_WRITABLE. */
void answers_resend(struct henge_shard *shard);
/* Drops the unsent answers whose deadline is before `until_ns`. */
void answers_expire(struct henge_shard *shard, uint64_t until_ns);

/* --- storage.c --- */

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
    struct henge_storage_call *next; /* in completed_elsewhere */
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
    _Alignas(struct listing) uint8_t bytes[]; /* the key, or the listing and its bounds */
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
bool storage_has_completions(const struct henge_shard *shard);
/* Call this at the end of each poll. */
void storage_watch(struct henge_shard *shard);
/* storage->restoring is this piece until more damage is reported within it. */
void storage_begin_restore(struct storage *storage, struct hash_range piece);
void storage_init(struct henge_shard *shard, const struct henge_storage *engine);
void storage_free(struct henge_shard *shard);

static inline enum answer_status answer_of(enum henge_status status) {
    return status == HENGE_OK          ? ANSWER_DONE
           : status == HENGE_FULL      ? ANSWER_FULL
           : status == HENGE_NO_MEMORY ? ANSWER_REJECTED
                                       : ANSWER_STORAGE_ERROR;
}

/* --- commit.c --- */

enum batch_kind { BATCH_WAIT /* writes nothing */, BATCH_MERGE, BATCH_REMOVE, BATCH_SAVE };

void commit_init(struct henge_shard *shard);
/* Returns a batch that is applied after all earlier ones, or NULL if out of memory. Add to it
 * immediately, before any other call. A nonzero `epoch` is held until it has been applied. */
struct batch *commit_open(struct henge_shard *shard, enum batch_kind kind, uint64_t epoch);
/* These copy their argument, and return false if out of memory. */
bool commit_add(struct henge_shard *shard, struct batch *batch, const struct henge_record *record);
bool commit_add_state(struct henge_shard *shard, struct batch *batch,
                      const struct henge_storage_state *state);
/* Call this for a listed record, unless it was added by commit_write. */
void commit_note_listed(struct batch *batch, struct henge_record_version version);
/* Queues the merge of a primary's record, and returns its batch, or NULL if out of memory. A small
 * record may overtake large ones. `shared`, unless it is NULL, contains the record's bytes. */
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
/* Saves the last state again, unless other writes are in flight. This tests the disk. */
void commit_save_again(struct henge_shard *shard);
bool commit_is_due(const struct henge_shard *shard);
/* Starts the next write and the next sync, unless one is already in flight. */
void commit_step(struct henge_shard *shard);
void commit_free(struct henge_shard *shard);

#endif
