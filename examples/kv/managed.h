/* managed.h - the modules that serve commands under a managed topology, from the bottom up.
 *
 * An operation waits in the queue of its key (queue.c). The queue's operations are forwarded to the
 * key's primary (forward.c) or, on the primary, executed as one batch (primary.c) in one or two
 * rounds of fenced requests to the owners (round.c). */
#ifndef EXAMPLES_KV_MANAGED_H
#define EXAMPLES_KV_MANAGED_H

#include "examples/kv/kv.h"

/* A version is (epoch, counter), stored as time = MANAGED | epoch and writer = counter. That makes
 * it newer than anything written in gossip mode, so a conversion rewrites no records. */
#define MANAGED ((uint64_t)1 << 63)

static inline uint64_t record_epoch(const struct record *record) {
    return record->time >= MANAGED ? record->time - MANAGED : 0;
}

/* --- round.c: one fenced request to all owners of a key --- */
struct round;

struct round_result {
    bool is_ok;   /* a quorum that includes this process has executed the request */
    bool is_full; /* an owner could not store the write */
    bool is_same; /* every owner that replied has exactly the version in the request */
    const struct record *newer; /* FENCED_READ: the newest version above it, or NULL */
};

struct round_options {
    const struct henge_quorum *quorum;
    const struct buffer *message; /* from round_message */
    uint32_t timeout_ms;
    bool needs_all; /* wait for every owner instead of a quorum */
    void (*ended)(void *context, const struct round_result *result);
    void *context;
};

/* Fills `message` with a request header. The caller appends a record. */
void round_message(struct buffer *message, enum request_kind kind, uint64_t token);
/* `ended` is called once, and never from within round_start. */
struct round *round_start(struct cluster *cluster, const struct round_options *options);
void round_abandon(struct round *round); /* ends it as failed */
/* Replica side: checks the fence, and reads or writes the local copy. */
void round_answer(struct cluster *cluster, uint32_t sender, const struct request *request,
                  size_t size, struct buffer *reply);

/* --- queue.c: the operations on one key, in order --- */
struct queued_operation {
    struct queued_operation *next;
    enum operation_kind kind;
    bool is_forwarded; /* by another process, which retries it if the primary changes */
    uint64_t deadline_ns;
    operation_done done;
    void *context;
    struct buffer record; /* the key and the argument */
    char digits[24];      /* INCR: the new value */
};

/* Exists while the key has operations. The first `batch` of them are being executed. */
struct queue {
    struct call call; /* must be first: the FORWARD in flight */
    struct cluster *cluster;
    struct queue *next_in_bucket, *next_scheduled;
    LIST_ENTRY(queue) all;
    uint64_t hash;
    struct queued_operation *first, **end;
    size_t batch;
    enum { SCHEDULED = 0, WAITING /* for a retry */, FORWARDING, READING, WRITING } state;
    uint32_t primary;      /* the primary when the current attempt began */
    uint64_t overtaken_ns; /* when a new epoch made the attempt obsolete, or 0 */
    /* On the primary: */
    struct henge_quorum quorum;
    struct round *round;
    struct buffer base;  /* the record to which the batch is applied */
    struct buffer write; /* the FENCED_WRITE that holds the result */
    bool is_in_doubt;    /* `write` changes the value and has been sent */
};

/* Adds an operation. It starts at the next queues_turn, together with others on its key. */
struct queued_operation *queue_add(struct cluster *cluster, enum operation_kind kind,
                                   struct slice key, struct slice value, operation_done done,
                                   void *context);
/* Removes and frees the batch, whose callbacks have been called, and schedules the next one. */
void queue_advance(struct queue *queue);
void queue_fail(struct queue *queue, enum outcome outcome); /* fails the batch, and advances */
void queue_retry(struct queue *queue);                      /* after RETRY_NS */
uint32_t queue_remaining_ms(const struct queue *queue);     /* until the batch's deadline */
/* Starts new batches. `retries`: RETRY_NS have passed. */
void queues_turn(struct cluster *cluster, bool retries);

/* --- primary.c: executes a batch on the key's primary --- */
void primary_begin(struct queue *queue); /* queue->quorum is set */

/* --- forward.c: sends a batch to the key's primary --- */
void forward_begin(struct queue *queue);
void forward_abandon(struct queue *queue);
void forward_answer(struct cluster *cluster, const struct henge_message_event *event);

/* --- fetch.c: copies a range from other owners --- */
void fetch_begin(struct cluster *cluster, const struct henge_topology_event *event);
void fetch_cancel(struct cluster *cluster, uint64_t id);
void fetches_turn(struct cluster *cluster, bool retries);
void fetch_answer(struct cluster *cluster, const struct request *request, size_t size,
                  struct buffer *reply);

/* --- tombstones.c: discards old tombstones --- */
void tombstones_turn(struct cluster *cluster);

/* --- placement.c: rejects records that were stored under another ring salt --- */
/* Call it after henge_topology_create. Fails like topology_open. */
bool placement_check(struct cluster *cluster, uint32_t replicas, char *reason);

/* --- topology.c: the henge_topology and its events --- */
/* On failure, returns false with an explanation in `reason`, which has HENGE_REASON_BYTES. */
bool topology_open(struct cluster *cluster, const struct henge_config *config, char *reason);
void topology_reject_old_records(struct cluster *cluster); /* stops the process with an error */
/* A member that cannot write reports HENGE_FAILING, so that others take over as primaries. */
void topology_report_health(struct cluster *cluster, uint64_t now);
void topology_turn(struct cluster *cluster, uint64_t now);
struct henge_topology_status topology_status(struct cluster *cluster); /* zero without a topology */
#endif
