/* replication/lib/replica/requests/queue.c - the operations on one key, in order of arrival.
 *
 * One batch per key is in flight. That keeps pipelined operations in order across retries and
 * failovers, and lets those that arrive meanwhile on a hot key share the next round. */
#include "base/min_max.h"
#include "replication/lib/replica/load/load.h"
#include "replication/lib/replica/requests/requests.h"

/* The high and the low bits of a hash are the same for many of a shard's keys. */
static uint16_t bucket_of(const struct henge_shard *shard, const struct henge_record *key) {
    const uint64_t spread = key_spread(shard, key->hash, key->key, key->key_bytes);
    return (uint16_t)((spread ^ spread >> 32) % QUEUE_BUCKETS);
}

void queues_init(struct queues *queues) {
    list_init(&queues->due);
    list_init(&queues->scheduled);
    for (size_t i = 0; i < WHEEL_TICKS; i++) {
        list_init(&queues->wheel[i]);
    }
    for (size_t i = 0; i < sizeof(queues->blocked) / sizeof(queues->blocked[0]); i++) {
        list_init(&queues->blocked[i]);
    }
}

/* --- Reviews --- */

void queue_review_now(struct henge_shard *shard, struct key_queue *queue) {
    list_remove(&queue->review);
    list_insert_last(&shard->queues.due, &queue->review);
    queue->review_tick = 0;
}

void queue_review_at(struct henge_shard *shard, struct key_queue *queue, uint64_t ns) {
    struct queues *queues = &shard->queues;
    const uint64_t tick =
        min_of(max_of(ns / TICK_NS, queues->tick + 1), queues->tick + WHEEL_TICKS);
    list_remove(&queue->review);
    list_insert_last(&queues->wheel[tick % WHEEL_TICKS], &queue->review);
    queue->review_tick = tick;
}

void queues_turn(struct queues *queues, uint64_t now_ns) {
    const uint64_t tick = now_ns / TICK_NS;
    for (uint64_t i = queues->tick + 1; i <= min_of(tick, queues->tick + WHEEL_TICKS); i++) {
        struct list_link *slot = &queues->wheel[i % WHEEL_TICKS];
        /* This joins the two rings and then drops the slot's head, without visiting the queues. */
        struct list_link *last = slot->previous, *last_due = queues->due.previous;
        last_due->next = slot;
        slot->previous = last_due;
        last->next = &queues->due;
        queues->due.previous = last;
        list_remove(slot);
    }
    queues->tick = tick;
}

/* Leaves a queue that is due where it is. */
static void review_soon(struct henge_shard *shard, struct key_queue *queue) {
    if (queue->review_tick > shard->queues.tick + 1) {
        queue_review_at(shard, queue, 0);
    }
}

/* --- Keys --- */

static struct key_queue *find(struct key_queue *queue, const struct henge_record *key,
                              bool is_part) {
    while (queue != NULL && (queue->hash != key->hash || queue->is_part != is_part ||
                             !record_has_key(key, queue->key, queue->key_bytes))) {
        queue = queue->next_in_bucket;
    }
    return queue;
}

static struct key_queue *queue_for(struct henge_shard *shard, uint16_t index,
                                   const struct henge_record *key, bool is_part) {
    struct key_queue **bucket = &shard->queues.buckets[index];
    struct key_queue *queue = MUTANT(ROUNDS_OVERLAP) ? NULL : find(*bucket, key, is_part);
    if (queue == NULL &&
        (queue = blocks_alloc(&shard->blocks, sizeof(*queue) + key->key_bytes)) != NULL) {
        /* With a size that is not constant, GCC calls memset instead of its own slower loop. */
        memset(queue, 0, sizeof(*queue) + key->key_bytes);
        queue->next_in_bucket = *bucket;
        queue->hash = key->hash;
        queue->bucket = index;
        queue->is_part = is_part;
        queue->expiry_ns = TIME_NEVER;
        queue->since_ns = time_later(shard->now_ns, shard->submitted_ns);
        queue->key_bytes = key->key_bytes;
        memcpy(queue->key, key->key, key->key_bytes);
        *bucket = queue;
        shard->queues.count++;
        list_init(&queue->review);
        queue_review_at(shard, queue, 0);
        list_insert_last(&shard->queues.scheduled, &queue->pending);
    }
    return queue;
}

bool queue_exists(struct henge_shard *shard, const struct henge_record *key) {
    return find(shard->queues.buckets[bucket_of(shard, key)], key, false) != NULL;
}

static void queue_free(struct henge_shard *shard, struct key_queue *queue) {
    struct key_queue **link = &shard->queues.buckets[queue->bucket];
    while (*link != queue) {
        link = &(*link)->next_in_bucket;
    }
    *link = queue->next_in_bucket;
    shard->queues.count--;
    list_remove(&queue->review);
    list_remove(&queue->pending);
    blocks_release(&shard->blocks, queue, sizeof(*queue) + queue->key_bytes);
}

/* --- Operations --- */

static size_t terms_offset(size_t argument_bytes) {
    return (sizeof(struct operation) + argument_bytes + 7) & ~(size_t)7;
}

static size_t block_bytes(size_t argument_bytes, bool has_terms) {
    return has_terms ? terms_offset(argument_bytes) + sizeof(struct terms)
                     : sizeof(struct operation) + argument_bytes;
}

/* A large put's value has a block of its own, in its place within the record to be written. */
static size_t record_capacity(size_t key_bytes, size_t value_bytes) {
    return wire_record_bytes(key_bytes, value_bytes + EXPIRY_BYTES);
}

static uint8_t *record_of(const struct operation *operation) {
    return operation->argument != operation->bytes
               ? operation->argument - operation->queue->key_bytes - WIRE_RECORD_HEADER_BYTES
               : NULL;
}

static void operation_free(struct henge_shard *shard, struct operation *operation) {
    uint8_t *record = record_of(operation);
    if (record != NULL) {
        blocks_release(&shard->blocks, record,
                       record_capacity(operation->queue->key_bytes, operation->argument_bytes));
    }
    byte_buffer_free(&shard->blocks, &operation->value);
    byte_buffer_free(&shard->blocks, &operation->reply);
    blocks_release(
        &shard->blocks, operation,
        block_bytes(record != NULL ? 0 : operation->argument_bytes, operation->terms != NULL));
}

/* Returns the block that has this value in place, unless an earlier attempt still shares it. */
static struct shared_bytes *block_with(const struct key_queue *queue,
                                       const struct henge_record *record) {
    BATCH_FOR_EACH(operation, queue) {
        if (operation->argument == record->value && record_of(operation) != NULL) {
            struct shared_bytes *shared =
                blocks_shared(record_of(operation), operation->argument_bytes);
            return shared_bytes_is_exclusive(shared) ? shared : NULL;
        }
    }
    return NULL;
}

bool queue_put_record(struct henge_shard *shard, const struct key_queue *queue,
                      struct byte_buffer *buffer, const struct henge_record *record,
                      uint64_t expires_ms) {
    const uint64_t expiry = htole64(expires_ms);
    const size_t expiry_bytes = expires_ms != 0 ? EXPIRY_BYTES : 0;
    struct shared_bytes *shared =
        record->value_bytes >= BLOCK_SHARED_BYTES_MIN ? block_with(queue, record) : NULL;
    if (shared == NULL) {
        return wire_put_record_with(&shard->blocks, buffer, record, &expiry, expiry_bytes);
    }
    if (!byte_buffer_hold(&shard->blocks, buffer, shared)) {
        return false;
    }
    buffer->size = wire_record_bytes(record->key_bytes, record->value_bytes + expiry_bytes);
    memcpy(buffer->bytes + WIRE_RECORD_HEADER_BYTES, record->key, record->key_bytes);
    wire_frame_record(buffer->bytes, record, &expiry, expiry_bytes);
    return true;
}

HOT_PATH struct operation *queue_add_with(struct henge_shard *shard, uint64_t hash,
                                          const struct henge_operation *given,
                                          const struct henge_terms *terms, uint64_t cutoff_ns) {
    const bool is_large =
        given->value_bytes >= BLOCK_SHARED_BYTES_MIN && given->kind == HENGE_OP_PUT;
    const size_t inline_bytes = is_large ? 0 : given->value_bytes;
    const size_t size = block_bytes(inline_bytes, terms != NULL);
    const size_t capacity = record_capacity(given->key_bytes, given->value_bytes);
    const struct henge_record key = {hash, .key = given->key, .key_bytes = given->key_bytes};
    const uint16_t bucket = bucket_of(shard, &key);
    __builtin_prefetch(&shard->queues.buckets[bucket]);
    uint8_t *record = is_large ? blocks_alloc(&shard->blocks, capacity) : NULL;
    struct operation *operation =
        is_large && record == NULL ? NULL : blocks_alloc(&shard->blocks, size);
    struct key_queue *queue =
        operation != NULL ? queue_for(shard, bucket, &key, given->kind == OP_PART) : NULL;
    if (queue == NULL) {
        blocks_release(&shard->blocks, operation, size);
        blocks_release(&shard->blocks, record, capacity);
        return NULL;
    }
    *operation = (struct operation){
        .queue = queue,
        .kind = given->kind,
        .command = given->command,
        .cutoff_ns = cutoff_ns,
        .deadline_ns = cutoff_ns,
        .arrived_ns = time_later(shard->now_ns, shard->submitted_ns),
        .done = given->done,
        .context = given->context,
        .argument = is_large ? record + WIRE_RECORD_HEADER_BYTES + key.key_bytes : operation->bytes,
        .argument_bytes = given->value_bytes};
    if (given->value_bytes > 0) {
        memcpy(operation->argument, given->value, given->value_bytes);
    }
    if (terms != NULL) {
        operation->terms = (void *)((uint8_t *)operation + terms_offset(inline_bytes));
        *operation->terms = (struct terms){.given = *terms};
    }
    *(queue->first == NULL ? &queue->first : &queue->last->next) = operation;
    queue->last = operation;
    if (cutoff_ns < queue->expiry_ns) {
        queue->expiry_ns = cutoff_ns;
        review_soon(shard, queue);
    }
    if (!MUTANT(LEASE_CLOCK_CACHED)) {
        leases_note_arrival(&shard->leases);
    }
    return operation;
}

/* An operation that fails while it waits or is being forwarded has not been executed here. */
static bool is_executing(const struct key_queue *queue) {
    return queue->state > QUEUE_FORWARDING;
}

/* A condition that does not hold is an answer. */
static uint32_t failure_class(const struct henge_result *result) {
    return result->outcome == HENGE_DONE || result->status == HENGE_STALE ? 0 : LOAD_FAILED;
}

static void measure(struct henge_shard *shard, const struct operation *operation,
                    const struct henge_result *result) {
    const struct key_queue *queue = operation->queue;
    const struct operation_traits traits = operation_traits(operation->kind);
    const uint32_t kind = operation->is_superseded ? HENGE_LOAD_PUT : traits.load_kind;
    const uint32_t failed = failure_class(result);
    uint32_t roles = operation->is_forwarded ? 0 : LOAD_SUBMITTED;
    if (is_executing(queue)) {
        roles |= LOAD_EXECUTED;
        counter_add(traits.may_write ? &shard->load.written_bytes : &shard->load.read_bytes,
                    result->value_bytes);
        counter_add(&shard->load.written_bytes, failed == 0 ? operation->argument_bytes : 0);
        hot_keys_note(shard, (struct key){queue->key, queue->key_bytes}, traits.may_write);
    }
    latency_note(shard, kind | roles | failed, operation->arrived_ns);
}

/* The shards of a primary share its disks and links. */
SLOW_PATH static void share_timeout(struct henge_shard *shard, const struct operation *operation) {
    const uint32_t slot = operation->queue->primary;
    for (uint32_t i = 0; slot != HENGE_NO_SLOT && i < peer_at(shard, slot)->shards; i++) {
        const struct charge charge = charge_of_class(BUDGET_SUBMITTED, link_id(slot, i),
                                                     operation->charge.user % WORK_CLASSES, 0);
        flow_share_timeout(&shard->flows, shard->now_ns, charge, operation->submitted_ns);
    }
}

SLOW_PATH bool are_half_of_owners_down(const struct henge_shard *shard, uint64_t hash) {
    const struct henge_route route = current_owners(shard->view, hash);
    uint32_t down = 0;
    for (uint32_t i = 0; i < route.owners_count; i++) {
        down += roster_is_down(shard->view, route.owners[i].slot);
    }
    return down > 0 && 2 * down >= route.owners_count;
}

static void report(struct henge_shard *shard, struct operation *operation,
                   const struct henge_result *result) {
    if (operation->is_completed) {
        return;
    }
    operation->is_completed = true;
    if (operation->terms != NULL && operation->terms->given.info_out != NULL) {
        const bool has_info = result->outcome == HENGE_DONE || result->status == HENGE_STALE;
        *operation->terms->given.info_out =
            has_info ? operation->terms->info : (struct henge_key_info){.now_ms = 0};
    }
    if (operation->kind == OP_PART && is_executing(operation->queue)) {
        latency_note(shard, HENGE_LOAD_SCAN | LOAD_EXECUTED | failure_class(result),
                     operation->arrived_ns);
    }
    /* Background work and scans do not steer the flows and the throttle. */
    if (operation->duty != DUTY_NONE || operation->kind == OP_PART) {
        budget_release(&shard->budgets, &operation->charge);
        operation->done(operation->context, result);
        return;
    }
    measure(shard, operation, result);
    lag_note_operation(&shard->lag, operation->argument_bytes + result->value_bytes);
    if (operation->charge.budget == BUDGET_SUBMITTED &&
        !(result->status == HENGE_TIMEOUT && key_lacks_quorum(shard, operation->queue->hash))) {
        const bool had_whole_timeout =
            !operation->is_cancelled && operation->submitted_ns <= operation->arrived_ns;
        flow_note_end(&shard->flows, &shard->budgets, shard->now_ns, operation->charge,
                      operation->submitted_ns, result->status, had_whole_timeout);
        if (result->status == HENGE_TIMEOUT && had_whole_timeout &&
            operation->queue->began_ns != 0) {
            share_timeout(shard, operation);
        }
    }
    if (!operation->is_forwarded) {
        counter_add(result->outcome == HENGE_DONE       ? STAT(shard, operations_done)
                    : result->outcome == HENGE_IN_DOUBT ? STAT(shard, operations_in_doubt)
                                                        : STAT(shard, operations_not_executed),
                    1);
        if (result->outcome == HENGE_NOT_EXECUTED && failure_class(result) != 0) {
            counter_add(&shard->operations_failed, 1);
        }
    }
    budget_release(&shard->budgets, &operation->charge);
    if (result->outcome == HENGE_DONE) {
        throttle_note_latency(&shard->throttle, shard->now_ns, operation_is_read(operation),
                              shard->now_ns - time_earlier(operation->arrived_ns, shard->now_ns));
    }
    operation->done(operation->context, result);
}

SLOW_PATH static void report_superseded(struct henge_shard *shard, struct operation *first,
                                        const struct henge_result *result) {
    for (; first != NULL && first->is_superseded; first = first->next) {
        report(shard, first, result);
    }
}

HOT_PATH void operation_complete(struct henge_shard *shard, struct operation *operation,
                                 const struct henge_result *result) {
    static const struct henge_result doubt = {HENGE_IN_DOUBT, .status = HENGE_GONE};
    blocks_prefetch(operation, sizeof(*operation));
    blocks_prefetch(result->value, result->value_bytes);
    __builtin_prefetch(operation->context);
    __builtin_prefetch(&shard->queues.buckets[operation->queue->bucket]); /* for queue_free */
    if (!operation->is_superseded && operation->next != NULL) {
        report_superseded(shard, operation->next, result->outcome == HENGE_DONE ? result : &doubt);
    }
    report(shard, operation, operation->is_superseded ? &doubt : result);
}

void operation_fail(struct henge_shard *shard, const struct key_queue *queue,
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

void queue_abandon(struct henge_shard *shard, struct key_queue *queue) {
    call_abandon(&queue->forward);
    storage_abandon(&queue->load);
    if (queue->round != NULL) {
        round_abandon(shard, queue->round);
        queue->round = NULL;
    }
}

void queue_release(struct henge_shard *shard, struct key_queue *queue) {
    if (queue->part != NULL) {
        queue->part->release(shard, queue->part);
        queue->part = NULL;
    }
    if (queue->progress != NULL) {
        blocks_release(&shard->blocks, queue->progress, sizeof(*queue->progress));
        queue->progress = NULL;
    }
    byte_buffer_free(&shard->blocks, &queue->base);
    byte_buffer_free(&shard->blocks, &queue->write);
    byte_buffer_free(&shard->blocks, &queue->question);
    budget_release(&shard->budgets, &queue->charge);
    budget_release(&shard->budgets, &queue->write_charge);
}

void queue_free_completed(struct henge_shard *shard, struct key_queue *queue) {
    queue->last = queue->batch_last;
    for (struct operation **link = queue->last != NULL ? &queue->last->next : &queue->first;
         *link != NULL;) {
        struct operation *operation = *link;
        if (!operation->is_completed) {
            queue->last = operation;
            link = &operation->next;
            continue;
        }
        *link = operation->next;
        operation_free(shard, operation);
    }
}

bool queue_prune(struct henge_shard *shard, struct key_queue *queue) {
    queue_release(shard, queue);
    queue->is_in_doubt = false;
    queue->stalls = 0;
    queue->batch_last = NULL;
    queue_free_completed(shard, queue);
    if (queue->first == NULL) {
        queue_free(shard, queue);
        return false;
    }
    return true;
}

HOT_PATH void queue_advance(struct henge_shard *shard, struct key_queue *queue) {
    if (queue_prune(shard, queue)) {
        queue->state = QUEUE_SCHEDULED;
        queue->wanted_bytes = queue->awaited.bytes = 0;
        queue->since_ns = shard->now_ns;
        queue->lead_ns = 0;
        queue->was_suspended = false;
        list_remove(&queue->pending);
        list_insert_last(&shard->queues.scheduled, &queue->pending);
        review_soon(shard, queue);
    }
}

void queue_fail_batch(struct henge_shard *shard, struct key_queue *queue,
                      enum henge_status status) {
    queue_abandon(shard, queue);
    BATCH_FOR_EACH(operation, queue) {
        operation_fail(shard, queue, operation, true, status);
    }
    queue_advance(shard, queue);
}

uint32_t queue_remaining_ms(const struct henge_shard *shard, const struct key_queue *queue,
                            bool is_first) {
    uint64_t first_ns = TIME_NEVER;
    uint64_t last_ns = 0;
    BATCH_FOR_EACH(operation, queue) {
        first_ns = time_earlier(first_ns, operation->cutoff_ns);
        last_ns = time_later(last_ns, operation->deadline_ns);
    }
    const uint64_t ns = time_later(is_first ? first_ns : last_ns, shard->now_ns) - shard->now_ns;
    return (uint32_t)min_of(ns / NS_PER_MS + 1, INT32_MAX);
}
