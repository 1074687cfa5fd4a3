/* services/replica/requests/queue.c - the operations on one key, in order of arrival.
 *
 * One batch per key is in flight. That keeps pipelined operations in order across retries and
 * failovers, and lets those that arrive meanwhile on a hot key share the next round. */
#include "services/replica/requests/requests.h"

/* The high and the low bits of a hash are the same for many of a shard's keys. */
static struct queue **bucket_of(struct henge_shard *shard, uint64_t hash) {
    return &shard->queues.buckets[(hash ^ hash >> 32) % QUEUE_BUCKETS];
}

static void enlist(struct list_link *list, struct queue *queue, enum queue_state state) {
    queue->state = state;
    list_remove(&queue->pending);
    list_insert_last(list, &queue->pending);
}

static struct queue *queue_for(struct henge_shard *shard, uint64_t hash, const void *key,
                               size_t key_bytes) {
    struct queue **bucket = bucket_of(shard, hash);
    struct queue *queue = *bucket;
    while (queue != NULL &&
           (MUTANT(ROUNDS_OVERLAP) || queue->hash != hash || queue->key_bytes != key_bytes ||
            memcmp(queue->key, key, key_bytes) != 0)) {
        queue = queue->next_in_bucket;
    }
    if (queue == NULL &&
        (queue = blocks_alloc(&shard->blocks, sizeof(*queue) + key_bytes)) != NULL) {
        *queue = (struct queue){.next_in_bucket = *bucket,
                                .hash = hash,
                                .expiry_ns = TIME_NEVER,
                                .key_bytes = key_bytes};
        memcpy(queue->key, key, key_bytes);
        *bucket = queue;
        list_insert_last(&shard->queues.all, &queue->all);
        list_insert_last(&shard->queues.scheduled, &queue->pending);
    }
    return queue;
}

bool queue_exists(struct henge_shard *shard, uint64_t hash) {
    const struct queue *queue = *bucket_of(shard, hash);
    while (queue != NULL && queue->hash != hash) {
        queue = queue->next_in_bucket;
    }
    return queue != NULL;
}

static void queue_free(struct henge_shard *shard, struct queue *queue) {
    struct queue **link = bucket_of(shard, queue->hash);
    while (*link != queue) {
        link = &(*link)->next_in_bucket;
    }
    *link = queue->next_in_bucket;
    list_remove(&queue->all);
    list_remove(&queue->pending);
    blocks_release(&shard->blocks, queue, sizeof(*queue) + queue->key_bytes);
}

/* --- Operations --- */

struct operation *queue_add(struct henge_shard *shard, uint64_t hash,
                            const struct henge_operation *given, uint64_t cutoff_ns) {
    const size_t size = sizeof(struct operation) + given->value_bytes;
    struct operation *operation = blocks_alloc(&shard->blocks, size);
    struct queue *queue =
        operation != NULL ? queue_for(shard, hash, given->key, given->key_bytes) : NULL;
    if (queue == NULL) {
        blocks_release(&shard->blocks, operation, size);
        return NULL;
    }
    *operation = (struct operation){.kind = given->kind,
                                    .command = given->command,
                                    .cutoff_ns = cutoff_ns,
                                    .deadline_ns = cutoff_ns,
                                    .done = given->done,
                                    .context = given->context,
                                    .argument_bytes = given->value_bytes};
    if (given->value_bytes > 0) {
        memcpy(operation->argument, given->value, given->value_bytes);
    }
    *(queue->first == NULL ? &queue->first : &queue->last->next) = operation;
    queue->last = operation;
    queue->expiry_ns = time_earlier(queue->expiry_ns, cutoff_ns);
    shard->queues.operations++;
    if (!MUTANT(LEASE_CLOCK_CACHED)) {
        leases_note_arrival(&shard->leases);
    }
    return operation;
}

static void report(struct henge_shard *shard, struct operation *operation,
                   const struct henge_result *result) {
    if (operation->is_completed) {
        return;
    }
    operation->is_completed = true;
    shard->queues.operations--;
    if (!operation->is_forwarded) {
        counter_add(result->outcome == HENGE_DONE       ? STAT(shard, operations_done)
                    : result->outcome == HENGE_IN_DOUBT ? STAT(shard, operations_in_doubt)
                                                        : STAT(shard, operations_not_executed),
                    1);
    }
    operation->done(operation->context, result);
}

void operation_complete(struct henge_shard *shard, struct operation *operation,
                        const struct henge_result *result) {
    const struct henge_result doubt = {HENGE_IN_DOUBT, .status = HENGE_GONE};
    if (operation->is_superseded) {
        report(shard, operation, &doubt);
        return;
    }
    for (struct operation *earlier = operation->next; earlier != NULL && earlier->is_superseded;
         earlier = earlier->next) {
        report(shard, earlier, result->outcome == HENGE_DONE ? result : &doubt);
    }
    report(shard, operation, result);
}

void operation_fail(struct henge_shard *shard, const struct queue *queue,
                    struct operation *operation, bool is_in_batch, enum henge_status status) {
    const bool may_have_happened = queue->state == QUEUE_FORWARDING
                                       ? !operation_is_read(operation)
                                       : queue->is_in_doubt && operation->changes;
    const struct henge_result result = {.outcome = is_in_batch && may_have_happened &&
                                                           !MUTANT(DOUBT_NOT_REPORTED)
                                                       ? HENGE_IN_DOUBT
                                                       : HENGE_NOT_EXECUTED,
                                        .status = status};
    operation_complete(shard, operation, &result);
}

/* --- Batches --- */

static void record_doubt(struct henge_shard *shard, const struct queue *queue) {
    struct doubts *doubts = &shard->doubts[queue->hash % DOUBT_STRIPES];
    const struct henge_record_version base = record_in(&queue->base).version;
    const uint64_t base_sequence = version_epoch(base) >= queue->write_token ? base.low : 0;
    const uint64_t sequence = record_in(&queue->write).version.low;
    const bool ignores_base = queue->first->kind == HENGE_OP_PUT && queue->first->changes;
    if (!ignores_base && doubts->last > base_sequence && doubts->last != sequence) {
        doubts->fork_base =
            doubts->fork_last == 0 ? base_sequence : time_earlier(doubts->fork_base, base_sequence);
        doubts->fork_last = time_later(doubts->fork_last, sequence);
    }
    doubts->last = time_later(doubts->last, sequence);
    shard->last_doubt = time_later(shard->last_doubt, sequence);
}

void queue_abandon(struct henge_shard *shard, struct queue *queue) {
    call_abandon(&queue->forward);
    storage_abandon(&queue->load);
    if (queue->round != NULL) {
        round_abandon(shard, queue->round);
        queue->round = NULL;
    }
    if (queue->state == QUEUE_WRITING && !MUTANT(FAILED_WRITE_TRUSTED)) {
        record_doubt(shard, queue);
    }
}

bool queue_prune(struct henge_shard *shard, struct queue *queue) {
    byte_buffer_free(&shard->blocks, &queue->base);
    byte_buffer_free(&shard->blocks, &queue->write);
    queue->is_in_doubt = false;
    queue->stalls = 0;
    queue->batch_last = queue->last = NULL;
    for (struct operation **link = &queue->first; *link != NULL;) {
        struct operation *operation = *link;
        if (!operation->is_completed) {
            queue->last = operation;
            link = &operation->next;
            continue;
        }
        *link = operation->next;
        byte_buffer_free(&shard->blocks, &operation->value);
        byte_buffer_free(&shard->blocks, &operation->reply);
        blocks_release(&shard->blocks, operation, sizeof(*operation) + operation->argument_bytes);
    }
    if (queue->first == NULL) {
        queue_free(shard, queue);
        return false;
    }
    return true;
}

void queue_advance(struct henge_shard *shard, struct queue *queue) {
    if (queue_prune(shard, queue)) {
        enlist(&shard->queues.scheduled, queue, QUEUE_SCHEDULED);
    }
}

void queue_fail_batch(struct henge_shard *shard, struct queue *queue, enum henge_status status) {
    queue_abandon(shard, queue);
    BATCH_FOR_EACH(operation, queue) {
        operation_fail(shard, queue, operation, true, status);
    }
    queue_advance(shard, queue);
}

void queue_retry(struct henge_shard *shard, struct queue *queue) {
    queue_abandon(shard, queue);
    /* The next attempt starts over, and other keys may be waiting for this memory. */
    if (!queue->is_in_doubt) {
        byte_buffer_free(&shard->blocks, &queue->base);
        BATCH_FOR_EACH(operation, queue) {
            byte_buffer_free(&shard->blocks, &operation->value);
            byte_buffer_free(&shard->blocks, &operation->reply);
        }
    }
    enlist(&shard->queues.waiting, queue, QUEUE_WAITING);
}

uint32_t queue_remaining_ms(const struct henge_shard *shard, const struct queue *queue,
                            bool is_first) {
    uint64_t first_ns = TIME_NEVER;
    uint64_t last_ns = 0;
    BATCH_FOR_EACH(operation, queue) {
        first_ns = time_earlier(first_ns, operation->cutoff_ns);
        last_ns = time_later(last_ns, operation->cutoff_ns);
    }
    const uint64_t ns = time_later(is_first ? first_ns : last_ns, shard->now_ns) - shard->now_ns;
    return (uint32_t)time_earlier(ns / NS_PER_MS + 1, INT32_MAX);
}
