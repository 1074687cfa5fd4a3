/* dispatch.c - starts each attempt at a batch, locally or on another primary, and
 * enforces the deadlines.
 *
 * An operation must start before the last eighth of its timeout, or the last 250 ms if that is
 * shorter. Otherwise it fails as not executed. That margin lets one that has started report its
 * exact outcome. */
#include "replication/lib/replica/dispatch/dispatch.h"
#include "replication/lib/replica/dispatch/forward.h"
#include "replication/lib/replica/network/relay.h"
#include "replication/lib/replica/scans/read_part.h"

/* A key is reviewed after this fraction of the time that its batch has been waiting. So a long
 * outage costs little, and a short one is not prolonged by much. */
enum { REVIEW_DIVISOR = 8 };
/* How long a write may still take after a new epoch has made its attempt obsolete. A live member
 * answers by then, which is better than abandoning the attempt and leaving its outcome in doubt. */
#define OBSOLETE_NS (1500 * NS_PER_MS)
/* A primary that has gone silent may only be paused, and then still reports the exact outcome. It
 * is marked down after 0.4 s at the earliest, so this covers any pause of less than a second. */
#define PAUSED_NS (750 * NS_PER_MS)

/* --- Beginning --- */

/* Returns whether the owners that gossip still lists could form a quorum. */
static bool has_quorum_in_sight(struct henge_shard *shard, const struct henge_quorum *quorum) {
    struct henge_quorum trial = *quorum;
    for (uint32_t i = 0; i < trial.count; i++) {
        if (trial.slots[i] != shard->self && peer_at(shard, trial.slots[i])->shards == 0 &&
            henge_quorum_fail(&trial, trial.slots[i])) {
            return false;
        }
    }
    return true;
}

static void begin_as_primary(struct henge_shard *shard, struct key_queue *queue) {
    if (!queue->is_in_doubt) {
        queue->batch_last = queue->last;
    }
    if (shard->is_open && (queue->is_in_doubt || !shard->is_stopping) &&
        henge_quorum_begin(shard->view, queue->hash, &queue->quorum) == HENGE_OK &&
        has_quorum_in_sight(shard, &queue->quorum)) {
        (queue->is_part ? part_begin : primary_begin)(shard, queue);
    } else {
        queue_retry(shard, queue);
    }
}

static bool is_misdirected(struct henge_shard *shard, const struct key_queue *queue,
                           const struct operation *operation, bool is_own) {
    /* Its sender is not reading its answers. Once the operation has run, it would be too late. */
    if (operation->needs_answer &&
        !answers_admit(shard, operation->charge.user / WORK_CLASSES, LARGE_BYTES)) {
        return true;
    }
    return operation->is_forwarded && (!is_own || shard->is_stopping ||
                                       (operation->token != 0 && operation->token != queue->token));
}

/* Fails the operations that have expired, or that their senders should redirect to another member.
 * Returns whether any operation has completed. */
static bool fail_unwanted(struct henge_shard *shard, struct key_queue *queue, bool is_own) {
    const struct operation *last = queue->last; /* a callback may add more */
    bool has_completed = false;
    for (struct operation *operation = queue->first;; operation = operation->next) {
        const uint64_t lead_ns = operation_is_read(operation) ? 0 : queue->lead_ns;
        if (operation_has_expired(operation, shard->now_ns + lead_ns)) {
            operation_fail(shard, queue, operation, false, HENGE_TIMEOUT);
        } else if (is_misdirected(shard, queue, operation, is_own)) {
            operation_fail(shard, queue, operation, false, HENGE_GONE);
        }
        has_completed |= operation->is_completed;
        if (operation == last) {
            return has_completed;
        }
    }
}

static void begin(struct henge_shard *shard, struct key_queue *queue) {
    const bool is_first_attempt = queue->began_ns == 0;
    queue->primary = henge_view_primary(shard->view, queue->hash, &queue->token);
    queue->lead_ns = queue->epoch == shard->epoch ? queue->lead_ns : 0;
    queue->epoch = shard->epoch;
    queue->began_ns = shard->now_ns;
    queue->obsolete_ns = 0;
    const bool is_own = queue->primary == shard->self && shard_has(shard, queue->hash);
    if (!queue->is_in_doubt) {
        const bool needs_pruning = fail_unwanted(shard, queue, is_own) || !is_first_attempt;
        if ((needs_pruning && !queue_prune(shard, queue)) || !queue_unhold(shard, queue)) {
            return;
        }
    }
    if (is_own) {
        begin_as_primary(shard, queue);
    } else if (queue->is_in_doubt) {
        queue_fail_batch(shard, queue, HENGE_GONE);
    } else if (queue->primary != HENGE_NO_SLOT && henge_view_is_up(shard->view, queue->primary)) {
        forward_begin(shard, queue);
    } else {
        /* Sending to a suspected member would leave a write in doubt, so wait for a new epoch
         * instead. */
        queue_retry(shard, queue);
    }
}

/* If the engine has answered already, this continues while the queue is in the CPU's cache. */
static void begin_and_continue(struct henge_shard *shard, struct key_queue *queue) {
    begin(shard, queue);
    (void)storage_complete(shard);
}

bool dispatch_scheduled(struct henge_shard *shard) {
    struct list_link scheduled;
    bool has_any = queues_unblock(shard, begin_and_continue);
    list_take_all(&shard->queues.scheduled, &scheduled);
    has_any |= !list_is_empty(&scheduled);
    while (!list_is_empty(&scheduled)) {
        struct key_queue *queue = LIST_ITEM(scheduled.next, struct key_queue, pending);
        list_remove(&queue->pending);
        begin_and_continue(shard, queue);
    }
    return has_any;
}

void dispatch_turn(struct henge_shard *shard, const struct turn *turn) {
    struct key_queue *queue = turn->queue;
    if (queue->state == QUEUE_SCHEDULED && queue->first->context == turn) {
        list_remove(&queue->pending);
        begin(shard, queue);
    }
}

/* --- Reviews --- */

/* Fails the operations that expire by `until_ns`. Returns whether any operation of the batch
 * remains. */
static bool expire(struct henge_shard *shard, struct key_queue *queue, uint64_t until_ns,
                   enum henge_status status) {
    bool is_in_batch = queue->batch_last != NULL;
    bool has_batch = false;
    queue->expiry_ns = TIME_NEVER;
    for (struct operation *operation = queue->first; operation != NULL;
         operation = operation->next) {
        const bool is_in_flight =
            is_in_batch &&
            (queue->state == QUEUE_FORWARDING ||
             (queue->is_in_doubt && (operation->changes || !operation->is_cancelled)));
        const uint64_t due_ns = is_in_flight              ? operation->deadline_ns
                                : operation->is_cancelled ? 0
                                                          : operation->cutoff_ns;
        if (due_ns <= until_ns) {
            operation_fail(shard, queue, operation, is_in_batch, status);
        } else if (!operation->is_completed) {
            queue->expiry_ns = time_earlier(queue->expiry_ns, due_ns);
            has_batch |= is_in_batch;
        }
        is_in_batch &= operation != queue->batch_last;
    }
    return has_batch;
}

static bool may_write(const struct key_queue *queue) {
    return queue->state == QUEUE_WRITING ||
           (queue->state == QUEUE_FORWARDING && batch_may_write(queue));
}

/* Abandons an attempt that an epoch has made obsolete, instead of waiting for its timeout. */
static void follow_epoch(struct henge_shard *shard, struct key_queue *queue) {
    const bool is_forward = queue->state == QUEUE_FORWARDING;
    uint64_t token = 0;
    if ((henge_view_primary(shard->view, queue->hash, &token) == queue->primary &&
         (is_forward || token == queue->quorum.since_epoch)) ||
        (queue->state == QUEUE_READING && MUTANT(RECOVERY_CHANGES_TOKEN))) {
        queue->epoch = shard->epoch;
        const bool may_restart = queue->round != NULL && !MUTANT(RECOVERY_CHANGES_TOKEN);
        if (may_restart && round_has_failures(queue->round) && !MUTANT(AWAITS_SILENT_OWNER)) {
            queue_retry(shard, queue); /* the owners' votes may count differently now */
        }
        return;
    }
    queue->obsolete_ns = queue->obsolete_ns == 0 ? shard->now_ns : queue->obsolete_ns;
    const bool is_responsive = henge_view_is_up(shard->view, queue->primary) &&
                               !(is_forward && peer_is_silent(shard, queue->primary));
    if (is_forward && !is_responsive && forward_supersede(shard, queue)) {
        return;
    }
    const uint64_t end_ns = queue->obsolete_ns + (is_responsive ? OBSOLETE_NS : PAUSED_NS);
    if (shard->now_ns < end_ns && may_write(queue) &&
        (is_forward || !round_is_refused(queue->round))) {
        queue_review_at(shard, queue, time_earlier(end_ns, queue->review_tick * TICK_NS));
        return;
    }
    if (is_forward) {
        forward_abandon(shard, queue);
    } else {
        queue_retry(shard, queue);
    }
}

/* Leaves a failing link, once a request could use a relay. */
static void reroute(struct henge_shard *shard, struct key_queue *queue) {
    if (relay_has_better_path(shard, queue->forward)) {
        queue->stalls++;
        forward_abandon(shard, queue);
    } else if (queue->round != NULL && round_reroute(shard, queue->round)) {
        queue->stalls++;
        queue->began_ns = shard->now_ns;
    }
}

static void review_attempt(struct henge_shard *shard, struct key_queue *queue) {
    if (queue->epoch != shard->epoch) {
        follow_epoch(shard, queue);
        return;
    }
    if (queue->round != NULL) {
        round_repeat(shard, queue->round);
    }
    if (shard->now_ns >= queue->began_ns + (OVERDUE_NS << queue->stalls)) {
        counter_set(&shard->overdue_ns, shard->now_ns);
        reroute(shard, queue);
    }
}

static void review(struct henge_shard *shard, struct key_queue *queue) {
    if (shard->now_ns >= queue->expiry_ns) {
        if (!expire(shard, queue, shard->now_ns, HENGE_TIMEOUT)) {
            queue_review_at(shard, queue, 0);
            queue_abandon(shard, queue);
            queue_advance(shard, queue);
            return;
        }
        queue_free_completed(shard, queue);
    }
    const uint64_t waited_ns = shard->now_ns - time_earlier(shard->now_ns, queue->since_ns);
    queue_review_at(shard, queue,
                    time_earlier(shard->now_ns + waited_ns / REVIEW_DIVISOR, queue->expiry_ns));
    if (queue->state == QUEUE_SUSPENDED) {
        primary_resume(shard, queue);
    } else if (queue->state > QUEUE_WAITING) {
        review_attempt(shard, queue);
    } else if (queue->state == QUEUE_WAITING || queue->epoch != shard->epoch) {
        queue->state = QUEUE_SCHEDULED;
        list_remove(&queue->pending);
        list_insert_last(&shard->queues.scheduled, &queue->pending);
    }
}

void dispatch_tick(struct henge_shard *shard) {
    struct list_link due;
    queues_turn(&shard->queues, shard->now_ns);
    list_take_all(&shard->queues.due, &due);
    while (!list_is_empty(&due)) {
        blocks_prefetch(due.next->next, sizeof(struct key_queue));
        review(shard, LIST_ITEM(due.next, struct key_queue, review));
    }
}

/* Returns the list of all queues. */
static struct list_link *all_due(struct henge_shard *shard) {
    for (size_t i = 0; i < WHEEL_TICKS; i++) {
        LIST_FOR_EACH(link, &shard->queues.wheel[i]) {
            queue_review_now(shard, LIST_ITEM(link, struct key_queue, review));
        }
    }
    return &shard->queues.due;
}

void dispatch_wake_all(struct henge_shard *shard) {
    const struct list_link *all = all_due(shard);
    LIST_FOR_EACH(link, all) {
        LIST_ITEM(link, struct key_queue, review)->since_ns = shard->now_ns;
    }
}

/* --- Stopping --- */

bool dispatch_is_writing(const struct henge_shard *shard) {
    for (size_t i = 0; i < QUEUE_BUCKETS && shard->queues.count > 0; i++) {
        for (const struct key_queue *queue = shard->queues.buckets[i]; queue != NULL;
             queue = queue->next_in_bucket) {
            if (queue->is_in_doubt) {
                return true;
            }
        }
    }
    return false;
}

void dispatch_end_all(struct henge_shard *shard, enum henge_status status) {
    const struct list_link *all = all_due(shard);
    while (!list_is_empty(all)) {
        struct key_queue *queue = LIST_ITEM(all->next, struct key_queue, review);
        for (struct operation *operation = queue->first; status == HENGE_OK && operation != NULL;
             operation = operation->next) {
            operation->is_completed = true;
        }
        queue_abandon(shard, queue);
        (void)expire(shard, queue, TIME_NEVER, status);
        (void)queue_prune(shard, queue);
    }
}
