/* dispatch.c - starts each attempt at a batch, locally or on another primary, and
 * enforces the deadlines. */
#include "services/replica/plumbing/relay.h"
#include "services/replica/requests/requests.h"

#define TICK_NS (5 * NS_PER_MS)
/* How long a write may still take after a new epoch has made its attempt obsolete. A live member
 * answers by then, which is better than abandoning the attempt and leaving its outcome in doubt. */
#define OBSOLETE_NS (1500 * NS_PER_MS)
/* A primary that has gone silent may only be paused, and then still reports the exact outcome. It
 * is marked down after 0.4 s at the earliest, so this covers any pause of less than a second. */
#define PAUSED_NS (750 * NS_PER_MS)
/* Just after a failover, an owner may reject a round that it would admit a moment later, while the
 * failed member never answers. Such a round is repeated, after a wait that doubles so that an owner
 * which is merely slow still gets to vote. */
#define STALLED_NS (500 * NS_PER_MS)
enum { SILENT_DIVISOR = 64 }; /* shortens that wait if an owner is known to be silent */

/* --- Beginning --- */

/* Returns whether the owners that gossip still lists could form a quorum. */
static bool has_quorum_in_sight(struct henge_shard *shard, const struct henge_quorum *quorum) {
    struct henge_quorum trial = *quorum;
    for (uint32_t i = 0; i < trial.count; i++) {
        if (peer_at(shard, trial.slots[i])->shards == 0 && trial.slots[i] != shard->self &&
            henge_quorum_fail(&trial, trial.slots[i])) {
            return false;
        }
    }
    return true;
}

static void begin_as_primary(struct henge_shard *shard, struct queue *queue) {
    if (!queue->is_in_doubt) {
        queue->batch_last = queue->last;
    }
    if (shard->is_open && (queue->is_in_doubt || !shard->is_stopping) &&
        henge_quorum_begin(shard->view, queue->hash, &queue->quorum) == HENGE_OK &&
        has_quorum_in_sight(shard, &queue->quorum)) {
        primary_begin(shard, queue);
    } else {
        queue_retry(shard, queue);
    }
}

static bool is_misdirected(struct henge_shard *shard, const struct queue *queue,
                           const struct operation *operation, bool is_own) {
    /* An older primary might execute the later put under a token that precedes this one's. */
    if (operation->is_superseded) {
        return queue->primary != HENGE_NO_SLOT && !forward_is_fenced(shard, queue->primary);
    }
    return operation->is_forwarded && (!is_own || shard->is_stopping ||
                                       (operation->token != 0 && operation->token != queue->token));
}

/* Fails the operations that have expired, that their senders should redirect to another member, or
 * that the primary's release lacks. */
static void fail_unwanted(struct henge_shard *shard, struct queue *queue, bool is_own) {
    const struct operation *last = queue->last; /* a callback may add more */
    for (struct operation *operation = queue->first;; operation = operation->next) {
        if (shard->now_ns >= operation->cutoff_ns) {
            operation_fail(shard, queue, operation, false, HENGE_TIMEOUT);
        } else if (is_misdirected(shard, queue, operation, is_own)) {
            operation_fail(shard, queue, operation, false, HENGE_GONE);
        } else if (!is_own && !forward_is_supported(shard, queue->primary, operation->kind)) {
            operation_fail(shard, queue, operation, false, HENGE_UNSUPPORTED);
        }
        if (operation == last) {
            return;
        }
    }
}

static void begin(struct henge_shard *shard, struct queue *queue) {
    queue->primary = henge_view_primary(shard->view, queue->hash, &queue->token);
    queue->epoch = shard->epoch;
    queue->began_ns = shard->now_ns;
    queue->obsolete_ns = 0;
    const bool is_own = queue->primary == shard->self && shard_has(shard, queue->hash);
    if (!queue->is_in_doubt) {
        fail_unwanted(shard, queue, is_own);
        if (!queue_prune(shard, queue)) {
            return;
        }
    }
    if (is_own) {
        begin_as_primary(shard, queue);
    } else if (queue->is_in_doubt) {
        queue_fail_batch(shard, queue, HENGE_GONE);
    } else if (queue->primary != HENGE_NO_SLOT && henge_view_is_up(shard->view, queue->primary)) {
        forward_begin(shard, queue, link_for(shard, queue->primary, queue->hash));
    } else {
        /* Sending to a suspected member would leave a write in doubt, so wait for a new epoch
         * instead. */
        queue_retry(shard, queue);
    }
}

bool dispatch_scheduled(struct henge_shard *shard) {
    struct list_link scheduled;
    list_take_all(&shard->queues.scheduled, &scheduled);
    const bool has_any = !list_is_empty(&scheduled);
    while (!list_is_empty(&scheduled)) {
        struct queue *queue = LIST_ITEM(scheduled.next, struct queue, pending);
        list_remove(&queue->pending);
        begin(shard, queue);
        /* If the engine has answered already, continue while the queue is in the CPU's cache. */
        (void)storage_complete(shard);
    }
    return has_any;
}

/* --- Ticks --- */

/* Fails the operations that expire by `until_ns`. Returns whether any operation of the batch
 * remains. */
static bool expire(struct henge_shard *shard, struct queue *queue, uint64_t until_ns,
                   enum henge_status status) {
    bool is_in_batch = queue->batch_last != NULL;
    bool has_batch = false;
    queue->expiry_ns = TIME_NEVER;
    for (struct operation *operation = queue->first; operation != NULL;
         operation = operation->next) {
        const uint64_t due_ns = is_in_batch && queue->state == QUEUE_FORWARDING
                                    ? operation->deadline_ns
                                    : operation->cutoff_ns;
        if (due_ns <= until_ns) {
            operation_fail(shard, queue, operation, is_in_batch, status);
        } else if (!operation->is_completed) {
            queue->expiry_ns = time_earlier(queue->expiry_ns, operation->cutoff_ns);
            has_batch |= is_in_batch;
        }
        is_in_batch &= operation != queue->batch_last;
    }
    return has_batch;
}

static bool may_write(const struct queue *queue) {
    return queue->state == QUEUE_WRITING ||
           (queue->state == QUEUE_FORWARDING && batch_may_write(queue));
}

/* Abandons an attempt that an epoch has made obsolete, instead of waiting for its timeout. */
static void review(struct henge_shard *shard, struct queue *queue) {
    const bool is_forward = queue->state == QUEUE_FORWARDING;
    uint64_t token = 0;
    if ((henge_view_primary(shard->view, queue->hash, &token) == queue->primary &&
         (is_forward || token == queue->quorum.since_epoch)) ||
        (queue->state == QUEUE_READING && MUTANT(RECOVERY_CHANGES_TOKEN))) {
        queue->epoch = shard->epoch;
        return;
    }
    queue->obsolete_ns = queue->obsolete_ns == 0 ? shard->now_ns : queue->obsolete_ns;
    const bool is_responsive = henge_view_is_up(shard->view, queue->primary) &&
                               !(is_forward && peer_is_silent(shard, queue->primary));
    if (is_forward && !is_responsive && forward_supersede(shard, queue)) {
        return;
    }
    if (shard->now_ns < queue->obsolete_ns + (is_responsive ? OBSOLETE_NS : PAUSED_NS) &&
        may_write(queue)) {
        return;
    }
    if (is_forward) {
        forward_abandon(shard, queue);
    } else {
        queue_retry(shard, queue);
    }
}

static bool is_stalled(struct henge_shard *shard, const struct queue *queue) {
    const uint64_t wait_ns = STALLED_NS << queue->stalls;
    if (!round_is_stalled(shard, queue->round, wait_ns / SILENT_DIVISOR)) {
        return false;
    }
    for (uint32_t i = 0; i < queue->quorum.count; i++) {
        if (peer_is_silent(shard, queue->quorum.slots[i])) {
            return true;
        }
    }
    return round_is_stalled(shard, queue->round, wait_ns);
}

/* Abandons an attempt that is stuck on a failing link, once the next one could use a relay. */
static void reroute(struct henge_shard *shard, struct queue *queue) {
    if (relay_has_better_path(shard, queue->forward)) {
        queue->stalls++;
        forward_abandon(shard, queue);
    } else if (queue->round != NULL && relay_is_needed(shard, &queue->quorum) &&
               round_has_better_path(shard, queue->round)) {
        queue->stalls++;
        queue_retry(shard, queue);
    }
}

void dispatch_tick(struct henge_shard *shard) {
    struct queues *queues = &shard->queues;
    if (shard->now_ns < queues->tick_ns) {
        return;
    }
    queues->tick_ns = shard->now_ns + TICK_NS;
    LIST_FOR_EACH(link, &queues->all) {
        struct queue *queue = LIST_ITEM(link, struct queue, all);
        if (shard->now_ns >= queue->expiry_ns &&
            !expire(shard, queue, shard->now_ns, HENGE_TIMEOUT)) {
            queue_abandon(shard, queue);
            queue_advance(shard, queue);
        } else if (queue->state > QUEUE_WAITING && queue->epoch != shard->epoch) {
            review(shard, queue);
        } else if (queue->round != NULL && is_stalled(shard, queue)) {
            queue->stalls++;
            queue_retry(shard, queue);
        } else if (queue->state > QUEUE_WAITING &&
                   shard->now_ns >= queue->began_ns + (2 * STALLED_NS << queue->stalls)) {
            counter_set(&shard->overdue_ns, shard->now_ns);
            reroute(shard, queue);
        }
    }
    LIST_FOR_EACH(link, &queues->waiting) {
        LIST_ITEM(link, struct queue, pending)->state = QUEUE_SCHEDULED;
        list_remove(link);
        list_insert_last(&queues->scheduled, link);
    }
}

/* --- Stopping --- */

bool dispatch_is_writing(const struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->queues.all) {
        if (LIST_ITEM(link, struct queue, all)->is_in_doubt) {
            return true;
        }
    }
    return false;
}

void dispatch_end_all(struct henge_shard *shard, enum henge_status status) {
    LIST_FOR_EACH(link, &shard->queues.all) {
        struct queue *queue = LIST_ITEM(link, struct queue, all);
        for (struct operation *operation = queue->first; status == HENGE_OK && operation != NULL;
             operation = operation->next) {
            operation->is_completed = true;
        }
        queue_abandon(shard, queue);
        (void)expire(shard, queue, TIME_NEVER, status);
        (void)queue_prune(shard, queue);
    }
}
