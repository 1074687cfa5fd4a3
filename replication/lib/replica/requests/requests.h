/* replication/lib/replica/requests/requests.h - the path of an operation through a shard. See
 * state.h. */
#ifndef REPLICATION_LIB_REPLICA_REQUESTS_REQUESTS_H
#define REPLICATION_LIB_REPLICA_REQUESTS_REQUESTS_H

#include "replication/lib/replica/recovery/recovery.h"
#include "replication/lib/replica/requests/clocks.h"
#include "replication/lib/replica/requests/operation_kinds.h"
#include "replication/lib/replica/requests/operation_terms.h"
#include "replication/lib/replica/space/space.h"

/* --- serve.c --- */

/* A page for which a COPY is in flight. Its answer may hold a version that a tombstone has since
 * replaced, so that tombstone has to stay. In shard->pulls. */
struct pull_window {
    struct list_link link;
    uint64_t first, last;
};

/* Returns the charge for a request with a body of this size. The ID is 0 for this shard's own. */
static inline struct charge serve_charge(uint64_t id, size_t bytes) {
    return charge_of(BUDGET_SERVED, sender_id(id),
                     bytes + sizeof(struct henge_record) + sizeof(struct respondent));
}
/* Executes a READ, CHECK, WRITE or FORGET from a primary, which may be this shard. */
void serve_fenced(struct henge_shard *shard, uint32_t sender, const struct request *request,
                  uint64_t hash, const struct henge_record *record, struct respondent respondent);
/* The same, for a request that has arrived from another member. */
void serve_received(struct henge_shard *shard, uint32_t sender, const struct request *request,
                    uint64_t id);
void serve_init(struct henge_shard *shard);
void serve_free(struct henge_shard *shard);

/* --- round.c --- */

struct round;

struct round_result {
    /* HENGE_OK if a quorum that includes this shard has executed the request, HENGE_BUSY if the
     * caller should retry, and HENGE_FULL or HENGE_SYSTEM if storage failures have prevented a
     * quorum. */
    enum henge_status status;
    bool is_same;                /* READ, CHECK: every owner that voted has the request's version */
    bool is_own_same;            /* READ: this shard has that version too */
    bool is_inconclusive;        /* READ in the background: a silent owner may have a newer one */
    uint16_t differing;          /* CHECK: a bit for each slot of the quorum that has another */
    uint32_t fenced;             /* the other owners that have not admitted the request */
    const struct call *own_call; /* NULL once this shard's own request has been answered */
    /* READ: the newest version above the request's, if any. The caller may take the buffer. */
    struct byte_buffer newer;
};

struct round_options {
    enum request_kind kind; /* READ, CHECK, WRITE, FORGET or BARRIER */
    const struct henge_quorum *quorum;
    uint64_t hash;
    const struct byte_buffer *record; /* unless it is a BARRIER; it must outlive the round */
    uint32_t timeout_ms;
    bool needs_all;     /* wait for every owner; a READ leaves out those that are marked down */
    bool is_persistent; /* the caller uses round_repeat, so a transient failure is not final */
    bool has_own_vote;  /* the caller has just read the local copy */
    bool is_background; /* READ: no client waits for it, so it needs conclusive votes (votes.h) */
    void (*ended)(struct henge_shard *shard, void *owner, struct round_result *result);
    void *owner;
};

void rounds_init(struct henge_shard *shard);
/* Starts a round, whose `ended` is called by a later rounds_complete. Returns NULL if out of
 * memory. */
struct round *round_start(struct henge_shard *shard, const struct round_options *options);
/* Frees a round whose `ended` has not been called. Its requests may still be executed. */
void round_abandon(struct henge_shard *shard, struct round *round);
/* Asks the owners that have failed a persistent round again, if it needs them. Also ends a READ
 * that is only waiting for owners which are no longer available. */
void round_repeat(struct henge_shard *shard, struct round *round);
/* Returns whether round_repeat might ask some owner. */
bool round_has_failures(const struct round *round);
/* Returns whether the round cannot succeed without round_repeat. */
bool round_is_refused(const struct round *round);
/* Sends again the requests for which relay_has_better_path. Returns false if there are none. */
bool round_reroute(struct henge_shard *shard, struct round *round);
/* Sends the requests whose links have capacity again. Returns false if no link was due. */
bool rounds_unblock(struct henge_shard *shard);
/* Fails the undecided rounds on these hashes with HENGE_BUSY, so that they are repeated. */
void rounds_fail(struct henge_shard *shard, struct hash_range range);
/* Runs the callbacks of the rounds that have been decided. Returns false if there were none. */
bool rounds_complete(struct henge_shard *shard);
/* Returns true if a write that started before `epoch` is in flight under a token that has been
 * replaced. */
bool rounds_have_old_write(const struct henge_shard *shard, uint64_t epoch);
void rounds_free(struct henge_shard *shard);

/* --- lag.c --- */

void lag_step(struct henge_shard *shard);
/* Answers a request with REQUEST_PROBES. */
void lag_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                 uint64_t id);
/* Returns whether any member reports this one as lagging. It takes O(members) time. */
bool lag_is_reported(const struct henge_view *view, const char *name);

/* --- handover.c --- */

void handover_init(struct henge_shard *shard);
/* Call this before the shard switches to a view with another epoch. */
void handover_begin(struct henge_shard *shard, const struct henge_view *view);
void handover_receive(struct henge_shard *shard, const struct request *request, uint64_t id);
/* Returns true if an epoch that this shard has yet to see is said to mark its member down. */
bool handover_is_deposed(const struct henge_shard *shard);
void handover_step(struct henge_shard *shard);
void handover_free(struct henge_shard *shard);

/* --- queue.c --- */

/* An operation does not start within this time of its deadline, or an eighth of its timeout. */
#define CUTOFF_MARGIN_NS (250 * NS_PER_MS)

/* An attempt that takes this long may be stuck on a failing link. It doubles with each stall. */
#define OVERDUE_NS NS_PER_S

/* What background work needs from its turn in a key's queue. DUTY_EXPIRE is a load, and a read if
 * the copy has expired. */
enum duty { DUTY_NONE = 0, DUTY_LOAD, DUTY_REWRITE, DUTY_EXPIRE, DUTY_READ };

struct operation {
    struct operation *next;
    struct key_queue *queue;
    enum henge_operation_kind kind;
    uint32_t command;
    bool is_forwarded; /* by another shard, which retries it if the primary changes */
    bool is_completed; /* `done` has been called */
    bool has_ticket, is_cancelled;
    bool needs_answer; /* forwarded, and its answer can neither be repeated nor known to be small */
    bool changes;      /* it changes the value in the write that was last prepared */
    /* A put that a former primary has not answered, and that now follows the put which overwrites
     * it. Its kind is EXISTS, and it shares that put's fate. See forward_supersede. */
    bool is_superseded;
    uint8_t duty;   /* enum duty; its kind is then EXISTS */
    uint64_t token; /* a forwarded write is executed only under this one; 0: under any */
    /* It fails at the cutoff or when it is cancelled, unless it is in flight by then. In that case
     * it has until the deadline, so that its outcome is usually exact. */
    uint64_t cutoff_ns, deadline_ns;
    uint64_t submitted_ns; /* 0 unless the application has submitted it */
    struct charge charge;
    uint64_t arrived_ns;
    void (*done)(void *context, const struct henge_result *result);
    void *context;
    struct henge_result result;      /* the result, if that write commits */
    struct byte_buffer value, reply; /* from the update function */
    struct terms *terms;             /* NULL if it has none */
    uint8_t *argument;               /* in `bytes`, unless it is the value of a large put */
    size_t argument_bytes;
    uint8_t bytes[];
};

enum queue_state {
    QUEUE_SCHEDULED = 0,
    QUEUE_BLOCKED, /* until a budget admits it */
    QUEUE_WAITING, /* until its next review */
    QUEUE_FORWARDING,
    QUEUE_SUSPENDED, /* partly applied, until its next review */
    QUEUE_LOADING,   /* the local copy */
    QUEUE_READING,   /* a READ or a BARRIER round */
    QUEUE_WRITING
};

/* What is known about the base of a batch. */
enum base_kind {
    BASE_OWN,     /* a local copy that may not have committed, or none if the batch needs none */
    BASE_TRUSTED, /* a trusted local copy */
    BASE_NEWEST,  /* the newest version on a quorum */
    BASE_FINAL    /* the same, and it needs no rewrite */
};

/* The start of a struct part (read_part.c), which the queue releases with its attempt. */
struct part_handle {
    void (*release)(struct henge_shard *shard, struct part_handle *handle);
};

/* The pending operations on one key. It exists only while there are any. Those up to batch_last are
 * being executed together. */
struct key_queue {
    struct list_link review;  /* in queues.wheel or queues.due */
    struct list_link pending; /* in queues.scheduled or queues.blocked */
    struct key_queue *next_in_bucket;
    uint64_t hash;
    struct operation *first, *last, *batch_last;
    uint64_t expiry_ns; /* a lower bound on the cutoffs */
    uint64_t review_tick;
    enum queue_state state;
    uint16_t bucket;
    bool is_part; /* its operations are of kind OP_PART, and its key is their request */

    /* These are reset when a batch ends. */
    uint32_t wanted_bytes; /* what earlier attempts have found it to need */
    uint64_t since_ns;     /* when it arrived, or when the epoch last changed */
    uint64_t lead_ns;      /* a write is sent only if its cutoff is at least this far away */
    struct charge awaited; /* what it has last waited for */
    bool was_suspended;

    /* The attempt in progress. At most one of the three pointers is set. */
    uint32_t primary;
    uint64_t token; /* of the key, when the attempt began */
    uint64_t began_ns;
    struct charge charge, write_charge;
    /* obsolete_ns is when a later epoch replaced the attempt's token, or 0. */
    uint64_t epoch, obsolete_ns;
    struct call *forward;
    struct henge_storage_call *load;
    struct round *round;

    /* These fields are used on the primary. */
    struct henge_quorum quorum;
    struct part_handle *part;
    struct progress *progress;   /* NULL unless the attempt has been suspended */
    struct byte_buffer base;     /* the record to which the batch is applied; empty: none */
    struct byte_buffer write;    /* the result */
    struct byte_buffer question; /* the key and version that a READ asks about */
    uint64_t write_token;
    uint32_t failures; /* the low bits of the storage's count, when the load began */
    uint32_t stalls;   /* requests of this batch that were abandoned on a failing link */
    bool has_expiry;   /* the quorum's epoch has enabled expiry */
    bool is_in_doubt;  /* `write` changes the value, and has been sent */
    uint8_t base_kind; /* enum base_kind, while it is suspended */

    size_t key_bytes;
    uint8_t key[];
};

#define BATCH_FOR_EACH(operation, queue)                                                           \
    for (struct operation *operation = (queue)->batch_last != NULL ? (queue)->first : NULL;        \
         operation != NULL; operation = operation == (queue)->batch_last ? NULL : operation->next)

/* Returns the key with the version of its base, and no value. */
static inline struct henge_record queue_copy(const struct key_queue *queue) {
    return (struct henge_record){.hash = queue->hash,
                                 .version = record_in(&queue->base).version,
                                 .key = queue->key,
                                 .key_bytes = queue->key_bytes,
                                 .is_deleted = true};
}

static inline bool operation_is_read(const struct operation *operation) {
    return !operation_traits(operation->kind).may_write;
}

/* Returns whether the batch is just one pending operation, and that is no background work. */
static inline bool is_single_request(const struct key_queue *queue) {
    return queue->first == queue->batch_last && queue->first->duty == DUTY_NONE &&
           !queue->first->is_completed;
}

static inline bool batch_may_write(const struct key_queue *queue) {
    BATCH_FOR_EACH(operation, queue) {
        if (!operation_is_read(operation)) {
            return true;
        }
    }
    return false;
}

/* Returns the memory that operations on one key occupy, given the size of their bytes. */
static inline size_t operations_bytes(uint32_t count, size_t bytes) {
    return blocks_rounded(sizeof(struct key_queue)) +
           (count > 0 ? count * blocks_rounded(sizeof(struct operation) + bytes / count) : 0);
}

static inline bool operation_has_expired(const struct operation *operation, uint64_t now_ns) {
    return operation->is_cancelled || now_ns >= operation->cutoff_ns;
}

void queues_init(struct queues *queues);
/* Appends a copy of the operation, without its times, to its key's queue. Returns NULL if out of
 * memory. */
struct operation *queue_add_with(struct henge_shard *shard, uint64_t hash,
                                 const struct henge_operation *given,
                                 const struct henge_terms *terms, uint64_t cutoff_ns);
static inline struct operation *queue_add(struct henge_shard *shard, uint64_t hash,
                                          const struct henge_operation *given, uint64_t cutoff_ns) {
    return queue_add_with(shard, hash, given, NULL, cutoff_ns);
}
/* Puts a record of the queue's key in an empty buffer, which may then only be freed. The value of
 * a large put in the batch is usually not copied. Returns false if out of memory. */
bool queue_put_record(struct henge_shard *shard, const struct key_queue *queue,
                      struct byte_buffer *buffer, const struct henge_record *record,
                      uint64_t expires_ms);
/* Returns whether the key has operations. */
bool queue_exists(struct henge_shard *shard, const struct henge_record *key);
bool are_half_of_owners_down(const struct henge_shard *shard, uint64_t hash);
/* Operations on such a key fail under any load. Taking that for overload would hold back the other
 * keys of its primary. */
static inline bool key_lacks_quorum(const struct henge_shard *shard, uint64_t hash) {
    return shard->has_down_member && are_half_of_owners_down(shard, hash);
}
/* Calls `done`, unless it has already been called. */
void operation_complete(struct henge_shard *shard, struct operation *operation,
                        const struct henge_result *result);
/* Completes an operation as either in doubt or not executed, depending on its current state. */
void operation_fail(struct henge_shard *shard, const struct key_queue *queue,
                    struct operation *operation, bool is_in_batch, enum henge_status status);
/* Stops waiting for the attempt in progress, if there is one. */
void queue_abandon(struct henge_shard *shard, struct key_queue *queue);
/* Frees the records of that attempt, and releases its charge. */
void queue_release(struct henge_shard *shard, struct key_queue *queue);
/* Frees the completed operations that follow the batch. */
void queue_free_completed(struct henge_shard *shard, struct key_queue *queue);
/* Forgets the batch and frees the completed operations. Returns false if that freed the queue. */
bool queue_prune(struct henge_shard *shard, struct key_queue *queue);
/* The same, and schedules the remaining operations. */
void queue_advance(struct henge_shard *shard, struct key_queue *queue);
void queue_fail_batch(struct henge_shard *shard, struct key_queue *queue, enum henge_status status);
/* Returns the time until the batch's last deadline, or its first cutoff. It is at least 1. */
uint32_t queue_remaining_ms(const struct henge_shard *shard, const struct key_queue *queue,
                            bool is_first);
/* Replace the time of the queue's next review. A distant one may come early. */
void queue_review_now(struct henge_shard *shard, struct key_queue *queue);
void queue_review_at(struct henge_shard *shard, struct key_queue *queue, uint64_t ns);
/* Makes the reviews up to this time due. */
void queues_turn(struct queues *queues, uint64_t now_ns);

/* --- waiting.c --- */

/* Returns the charge for an operation that occupies this much memory. Its user is the flow. */
struct charge flow_charge(struct henge_shard *shard, uint64_t hash, bool may_write, size_t bytes);
/* Ends the attempt. The next one starts at the queue's next review. */
void queue_retry(struct henge_shard *shard, struct key_queue *queue);
/* Returns true if the budget admits the charge. Otherwise ends the attempt, and the next one starts
 * once it does. The batch must not be in doubt. */
bool queue_admit_in_line(struct henge_shard *shard, struct key_queue *queue, struct charge charge);
static inline bool queue_admit(struct henge_shard *shard, struct key_queue *queue,
                               struct charge charge) {
    return (!shard->queues.has_blocked && budget_admits(&shard->budgets, charge)) ||
           queue_admit_in_line(shard, queue, charge);
}
/* Like queue_admit, and raises the attempt's charge to this one. */
bool queue_reserve(struct henge_shard *shard, struct key_queue *queue, struct charge charge);
/* Returns true if the key's flow admits the operations that are held. Otherwise they wait. */
bool queue_unhold(struct henge_shard *shard, struct key_queue *queue);
static inline bool queues_may_unblock(const struct henge_shard *shard) {
    return shard->queues.has_blocked && shard->budgets.has_released;
}
/* Calls `begin` for each blocked key that is admitted now. Returns false if there were none. */
bool queues_unblock(struct henge_shard *shard,
                    void (*begin)(struct henge_shard *shard, struct key_queue *queue));

/* --- background_turns.c --- */

struct turn;
/* `queue` is NULL if the turn has failed. After a load, it has the copy and the quorum. */
typedef void turn_ended(struct henge_shard *shard, struct turn *turn,
                        const struct key_queue *queue);

/* Embedded in its owner. */
struct turn {
    struct henge_shard *shard;
    struct key_queue *queue;
    turn_ended *ended;
    enum henge_status status; /* why it has failed */
};

/* Returns false if out of memory, or if the shard is stopping. Otherwise a later poll calls
 * `ended`, unless the shard is destroyed first. The turn fails unless this shard is the primary. */
bool turn_take(struct henge_shard *shard, struct turn *turn, const struct henge_record *key,
               enum duty duty, turn_ended *ended);
/* Returns whether no client is waiting for the batch. */
bool batch_is_background(const struct key_queue *queue);
/* Completes the batch's loads. Returns whether it has other operations. */
bool turns_end_loads(struct henge_shard *shard, struct key_queue *queue, bool is_damaged);

/* --- apply.c --- */

struct value {
    const void *bytes; /* NULL: the key is absent */
    size_t size;
    uint64_t expires_ms;
    struct henge_record_version version; /* as applications see it */
    bool is_new; /* the batch has assigned that version, which has never been written */
};

/* Returns the value of the record in a buffer, even if it has expired. */
static inline struct value value_in(const struct byte_buffer *buffer) {
    struct henge_record record = record_in(buffer);
    const uint64_t expires_ms = record_take_expiry(&record);
    if (record.is_deleted) {
        return (struct value){0};
    }
    return (struct value){record.value, record.value_bytes, expires_ms,
                          version_public(record.version), false};
}

/* How far a batch has been applied. */
struct progress {
    struct operation *last; /* NULL: no operation has been applied */
    struct value value;     /* after that operation; set when the batch is suspended */
    uint64_t until_ns;      /* from then on, a postponed update ends the batch */
    const void *returned;   /* the last value in a result */
    size_t results_bytes, arguments_bytes, shown_bytes;
    bool changes, has_existed, rewrites;
    /* A batch takes effect at one instant, so it keeps the time once it has read it. */
    bool has_time;
    struct judged_time time;
};

enum effect {
    EFFECT_NONE,
    EFFECT_TOMBSTONE, /* it deletes the key, which is absent throughout the batch */
    EFFECT_REWRITE,   /* its operations change nothing, but the key needs a new version */
    EFFECT_CHANGES,
    EFFECT_SUSPENDED, /* an update was postponed, and the next call continues with it */
    EFFECT_RETRY      /* there is no memory, or the batch needs a time that is not known yet */
};

/* Returns a version for the key that is newer than all that this shard has assigned. */
struct henge_record_version version_assign(struct henge_shard *shard,
                                           const struct key_queue *queue);
/* Returns why an operation is rejected whatever the key's value, or HENGE_OK. */
enum henge_status check_limits(struct henge_shard *shard, const struct key_queue *queue,
                               const struct operation *operation);
/* Prepares the results of the operations, and finds the final value. It may shorten the batch. */
enum effect batch_apply(struct henge_shard *shard, struct key_queue *queue,
                        struct value *value_out);

/* --- primary.c --- */

/* Starts an attempt at the batch. The caller has set queue->quorum. */
void primary_begin(struct henge_shard *shard, struct key_queue *queue);
/* Continues a suspended attempt, or ends it if its results are no longer valid. */
void primary_resume(struct henge_shard *shard, struct key_queue *queue);

#endif
