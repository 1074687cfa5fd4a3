/* forward.c - sends a batch of operations to the shard that is the key's primary,
 * and returns their results.
 *
 * A batch is sent again only if it is known not to have been executed, or consists of reads. A
 * request with writes carries the key's token, and is executed under no other. It therefore cannot
 * take effect after a write of a later primary.
 *
 * A request's timeout is that of its most patient operation, so operations share it whatever their
 * timeouts. Its flags say how many milliseconds earlier the first write reaches its cutoff. A
 * primary that has not started the batch by then returns it, and that write is not left in doubt.
 *
 * Both messages have one record per operation, whose version holds these fields:
 *
 *                version.high          version.low, from its lowest bit
 *     request    unused                u32 command, u32 kind + 1
 *     answer     enum henge_outcome    u8 flags, u8 status, u16 unused, u32 code
 *
 * An operation without an argument is sent as a tombstone, and the records of an answer have no
 * key. With KIND_HAS_TERMS, the values of an operation and of its result end as operation_terms.h
 * describes, and neither is a tombstone. */
#include "replication/lib/replica/dispatch/forward.h"
#include "base/min_max.h"
#include "replication/lib/replica/network/routes.h"

enum {
    BATCH_BYTES = 1 << 20, /* request size limit; only the last operation may exceed it */
    BATCH_OPERATIONS = 1024,
    ANSWER_MS = 500 /* the request times out this long after the primary's deadline */
};

enum {
    FLAG_EXISTED = 1,
    FLAG_SAME_VALUE = 2, /* same as the previous value in this answer; omitted */
    FLAG_HAS_INFO = 4,
    FLAG_NO_VALUE = 8, /* other than the info */
    STATUS_SHIFT = 8,
    CODE_SHIFT = 32,
    KIND_SHIFT = 32
};

#define KIND_HAS_TERMS (UINT32_C(1) << 31)

/* --- The sender --- */

/* Returns false if the record is not a result. */
static bool result_of(struct henge_record *record, struct terms *terms,
                      struct henge_result *result_out) {
    if (record->version.high > HENGE_IN_DOUBT) {
        return false;
    }
    if ((record->version.low & FLAG_HAS_INFO) != 0 &&
        (terms == NULL || !info_take(record, &terms->info))) {
        return false;
    }
    record->is_deleted |= (record->version.low & FLAG_NO_VALUE) != 0;
    const uint8_t status = (uint8_t)(record->version.low >> STATUS_SHIFT);
    const enum henge_outcome outcome = (enum henge_outcome)record->version.high;
    if (outcome != HENGE_DONE) {
        /* A later release may know more causes. */
        const bool is_known = status != HENGE_OK && status < HENGE_STATUS_COUNT;
        *result_out = (struct henge_result){
            .outcome = outcome, .status = is_known ? (enum henge_status)status : HENGE_TIMEOUT};
        return true;
    }
    *result_out = (struct henge_result){.existed = (record->version.low & FLAG_EXISTED) != 0,
                                        .code = (uint32_t)(record->version.low >> CODE_SHIFT),
                                        .value = record->is_deleted ? NULL : record->value,
                                        .value_bytes = record->value_bytes};
    return true;
}

static void deliver(struct henge_shard *shard, struct key_queue *queue,
                    const struct answer *answer) {
    struct bytes_reader reader = bytes_reader_of(answer->body, answer->body_bytes);
    struct henge_result last = {.value = NULL};
    struct henge_record record;
    struct henge_result result;
    BATCH_FOR_EACH(operation, queue) {
        /* An answer is truncated if the primary ran out of memory. */
        if (!wire_get_record(&reader, &record) || !result_of(&record, operation->terms, &result)) {
            operation_fail(shard, queue, operation, true, HENGE_FULL);
            continue;
        }
        if ((record.version.low & FLAG_SAME_VALUE) != 0) {
            result.value = last.value;
            result.value_bytes = last.value_bytes;
        }
        last = result.value != NULL ? result : last;
        /* With HENGE_BUSY, this and all later operations stay queued for the next batch. */
        if (result.outcome != HENGE_NOT_EXECUTED || result.status != HENGE_BUSY) {
            operation_complete(shard, operation, &result);
        }
    }
    queue_advance(shard, queue);
}

void forward_abandon(struct henge_shard *shard, struct key_queue *queue) {
    if (batch_may_write(queue) && !MUTANT(FORWARD_REPEATED)) {
        queue_fail_batch(shard, queue, HENGE_GONE);
    } else {
        queue_retry(shard, queue);
    }
}

HOT_PATH static void forwarded(struct henge_shard *shard, void *owner,
                               const struct answer *answer) {
    struct key_queue *queue = owner;
    queue->forward = NULL;
    if (answer->status == ANSWER_DONE) {
        deliver(shard, queue, answer);
    } else if (answer->status == ANSWER_NONE && answer->is_in_doubt) {
        queue->stalls += answer->is_rerouted;
        forward_abandon(shard, queue);
    } else {
        /* On a busy key, some write is always about to expire. The next batch must have enough time
         * to start, or none ever would. */
        queue->lead_ns = min_of(2 * (shard->now_ns - queue->began_ns), CUTOFF_MARGIN_NS);
        queue->wanted_bytes = (uint32_t)min_of(answer->next, WIRE_MESSAGE_BYTES_MAX);
        queue_retry(shard, queue);
    }
}

static bool is_plain_put(const struct operation *operation) {
    return operation->kind == HENGE_OP_PUT && operation->terms == NULL;
}

/* Once the later put is done, each of the batch's has either taken effect before it or never will,
 * and then counts as immediately overwritten. So they are done too, without an answer. */
bool forward_supersede(struct henge_shard *shard, struct key_queue *queue) {
    struct operation *first = queue->first, *last = queue->batch_last, *put = last->next;
    if (put == NULL || !is_plain_put(put) || put->is_completed) {
        return false;
    }
    BATCH_FOR_EACH(operation, queue) {
        if (!is_plain_put(operation) && !operation->is_superseded) {
            return false;
        }
    }
    BATCH_FOR_EACH(operation, queue) {
        operation->kind = HENGE_OP_EXISTS;
        operation->is_superseded = true;
    }
    last->next = put->next;
    put->next = first;
    queue->first = put;
    queue_abandon(shard, queue);
    queue_advance(shard, queue);
    return true;
}

static size_t terms_bytes(const struct operation *operation) {
    return operation->terms != NULL ? TERMS_BYTES : 0;
}

/* The buffer has the capacity. */
static void put_operation(struct henge_shard *shard, struct byte_buffer *body,
                          const struct operation *operation) {
    const struct key_queue *queue = operation->queue;
    uint64_t kind = (uint64_t)operation->kind + 1;
    uint8_t terms[TERMS_BYTES];
    if (operation->terms != NULL) {
        kind |= KIND_HAS_TERMS;
        terms_write(&operation->terms->given, terms);
    }
    const struct henge_record record = {
        .version = {.low = kind << KIND_SHIFT | operation->command},
        .key = queue->key,
        .key_bytes = queue->key_bytes,
        .value = operation->argument,
        .value_bytes = operation->argument_bytes,
        .is_deleted = !operation_traits(operation->kind).has_argument && operation->terms == NULL};
    (void)wire_put_record_with(&shard->blocks, body, &record, terms, terms_bytes(operation));
}

struct batch_summary {
    uint32_t count;
    size_t bytes;
    uint64_t start_ns, end_ns; /* the first cutoff of a write, and the last deadline */
};

static struct batch_summary choose_batch(struct key_queue *queue) {
    struct batch_summary batch = {.start_ns = TIME_NEVER};
    for (struct operation *operation = queue->first;
         operation != NULL && batch.bytes < BATCH_BYTES && batch.count < BATCH_OPERATIONS;
         operation = operation->next) {
        queue->batch_last = operation;
        batch.count++;
        batch.bytes +=
            wire_record_bytes(queue->key_bytes, operation->argument_bytes + terms_bytes(operation));
        batch.end_ns = time_later(batch.end_ns, operation->deadline_ns);
        if (!operation_is_read(operation)) {
            batch.start_ns = time_earlier(batch.start_ns, operation->cutoff_ns);
        }
    }
    return batch;
}

static struct call *send_batch(struct henge_shard *shard, struct key_queue *queue,
                               struct route route, const struct batch_summary *batch) {
    const bool may_write = batch->start_ns != TIME_NEVER;
    const uint64_t remaining_ms =
        (time_later(batch->end_ns, shard->now_ns) - shard->now_ns) / NS_PER_MS;
    struct byte_buffer body = {0};
    if (byte_buffer_extend(&shard->blocks, &body, batch->bytes) == NULL) {
        return NULL;
    }
    body.size = 0;
    BATCH_FOR_EACH(operation, queue) {
        put_operation(shard, &body, operation);
    }
    const struct request request = {
        .kind = REQUEST_FORWARD,
        .token = may_write ? queue->token : 0,
        .flags = may_write ? (uint32_t)((batch->end_ns - batch->start_ns) / NS_PER_MS) : 0,
        .body = body.bytes,
        .body_bytes = body.size,
        .shared = byte_buffer_shared(&body),
        .timeout_ms = (uint32_t)min_of(remaining_ms + 1, INT32_MAX) + ANSWER_MS};
    route.is_repeatable = !may_write;
    route.patience_ns = OVERDUE_NS << queue->stalls;
    struct call *call = route_send(shard, &route, &request, forwarded, queue);
    byte_buffer_free(&shard->blocks, &body);
    return call;
}

HOT_PATH void forward_begin(struct henge_shard *shard, struct key_queue *queue) {
    const struct batch_summary batch = choose_batch(queue);
    const size_t bytes = max_of(operations_bytes(batch.count, batch.bytes), queue->wanted_bytes);
    const bool has_replica = peer_at(shard, queue->primary)->shards > 0;
    const struct route route = route_to(shard, queue->primary, queue->hash);
    if (has_replica &&
        !queue_reserve(shard, queue, charge_of(BUDGET_FORWARDING, route.user, bytes))) {
        return;
    }
    queue->forward = has_replica ? send_batch(shard, queue, route, &batch) : NULL;
    if (queue->forward == NULL) {
        queue_retry(shard, queue);
        return;
    }
    queue->state = QUEUE_FORWARDING;
    COUNT(shard, operations_forwarded, batch.count);
}

/* --- The primary --- */

/* Collects the results of one request. Its operations are adjacent in their queue and have the same
 * cutoff, so they complete in order. */
struct origin {
    struct list_link link;
    struct henge_shard *shard;
    struct respondent respondent;
    uint32_t remaining;
    bool may_write;
    bool is_final; /* the sender must not retry the batch */
    bool is_truncated;
    struct byte_buffer body;
    size_t value_at, value_bytes; /* of the last value in `body`; value_at is 0 without one */
    struct henge_key_info info;   /* of the operation that is being completed */
};

static void origin_free(struct henge_shard *shard, struct origin *origin) {
    list_remove(&origin->link);
    byte_buffer_free(&shard->blocks, &origin->body);
    blocks_release(&shard->blocks, origin, sizeof(*origin));
}

static void put_result(struct origin *origin, const struct henge_result *result, bool has_info) {
    struct byte_buffer *body = &origin->body;
    const bool is_same =
        result->value != NULL && origin->value_at > 0 &&
        origin->value_bytes == result->value_bytes &&
        memcmp(body->bytes + origin->value_at, result->value, result->value_bytes) == 0;
    /* To the sender, a primary that has stopped looks like one that is gone. */
    const enum henge_status status = result->status == HENGE_STOPPED ? HENGE_GONE : result->status;
    const bool has_value = result->value != NULL && !is_same;
    const size_t info_bytes = has_info ? INFO_BYTES : 0;
    uint8_t info[INFO_BYTES];
    struct henge_record record = {
        .version = {result->outcome,
                    (result->existed ? FLAG_EXISTED : 0u) | (is_same ? FLAG_SAME_VALUE : 0u) |
                        (uint64_t)status << STATUS_SHIFT | (uint64_t)result->code << CODE_SHIFT},
        .value = result->value,
        .value_bytes = has_value ? result->value_bytes : 0,
        .is_deleted = !has_value && !has_info};
    if (has_info) {
        record.version.low |= FLAG_HAS_INFO | (has_value ? 0u : FLAG_NO_VALUE);
        info_write(&origin->info, info);
    }
    const size_t at = body->size;
    origin->is_truncated =
        origin->is_truncated ||
        at + wire_record_bytes(0, record.value_bytes + info_bytes) >
            WIRE_MESSAGE_BYTES_MAX - WIRE_HEADER_BYTES ||
        !wire_put_record_with(&origin->shard->blocks, body, &record, info, info_bytes);
    if (!origin->is_truncated && has_value) {
        origin->value_at = at + WIRE_RECORD_HEADER_BYTES;
        origin->value_bytes = record.value_bytes;
    }
}

static void add_result(struct origin *origin, const struct henge_result *result, bool has_info) {
    struct henge_shard *shard = origin->shard;
    const bool may_retry = result->outcome == HENGE_NOT_EXECUTED &&
                           (result->status == HENGE_TIMEOUT || result->status == HENGE_GONE ||
                            result->status == HENGE_STOPPED);
    origin->is_final |= !may_retry;
    put_result(origin, result, has_info);
    if (--origin->remaining == 0) {
        const struct answer answer = {.body = origin->body.bytes,
                                      .body_bytes = origin->body.size,
                                      .shared = byte_buffer_shared(&origin->body),
                                      .is_repeatable = !origin->may_write};
        const bool is_final = origin->is_final && (origin->may_write || !origin->is_truncated);
        respond(shard, origin->respondent,
                is_final ? &answer : &(struct answer){.status = ANSWER_REJECTED});
        origin_free(shard, origin);
    }
}

HOT_PATH static void collect(void *origin, const struct henge_result *result) {
    add_result(origin, result, false);
}

static void collect_with_info(void *origin, const struct henge_result *result) {
    add_result(origin, result, true);
}

static bool is_part(const struct henge_record *record) {
    return record->version.low >> KIND_SHIFT == (uint64_t)OP_PART + 1;
}

/* A part's key is its request, which begins with the hash. */
static uint64_t routing_hash(const struct henge_shard *shard, const struct henge_record *record) {
    struct bytes_reader reader = bytes_reader_of(record->key, record->key_bytes);
    return is_part(record) ? bytes_get_u64(&reader) : key_hash(shard, record);
}

/* Returns the number of operations, or 0 if they do not all have the first one's key. */
static uint32_t count_operations(const struct request *request, struct henge_record *first_out) {
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    struct henge_record record;
    uint32_t count = wire_get_record(&reader, first_out);
    for (; count > 0 && wire_get_record(&reader, &record); count++) {
        if (!record_has_key(&record, first_out->key, first_out->key_bytes) ||
            is_part(&record) != is_part(first_out)) {
            return 0;
        }
    }
    return count;
}

/* An unknown kind is queued too, so that its failure is reported in order. */
static struct henge_operation operation_of(struct henge_record *record,
                                           struct henge_terms *terms_out) {
    uint32_t kind = (uint32_t)(record->version.low >> KIND_SHIFT);
    const bool has_terms = kind > KIND_HAS_TERMS && terms_take(record, terms_out);
    kind -= has_terms ? KIND_HAS_TERMS : 0;
    return (struct henge_operation){.kind = (enum henge_operation_kind)(kind - 1),
                                    .command = (uint32_t)record->version.low,
                                    .key = record->key,
                                    .key_bytes = record->key_bytes,
                                    .value = record->value,
                                    .value_bytes = record->value_bytes,
                                    .done = has_terms ? collect_with_info : collect};
}

/* The first operation holds the charge for all of them. */
static void enqueue(struct henge_shard *shard, const struct request *request, uint64_t hash,
                    struct origin *origin, struct charge charge) {
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    const uint32_t end_ms = request->timeout_ms - ANSWER_MS;
    const uint32_t start_ms = request->flags < end_ms ? end_ms - request->flags : end_ms > 0;
    struct operation *first = NULL;
    bool returns_value = false;
    struct henge_record record;
    while (wire_get_record(&reader, &record)) {
        struct henge_terms terms = {.info_out = &origin->info};
        struct henge_operation given = operation_of(&record, &terms);
        given.context = origin;
        struct operation *operation =
            queue_add_with(shard, hash, &given, given.done == collect ? NULL : &terms,
                           shard->now_ns + start_ms * NS_PER_MS);
        if (operation == NULL) {
            break;
        }
        operation->is_forwarded = true;
        operation->token = request->token;
        operation->deadline_ns = shard->now_ns + end_ms * NS_PER_MS;
        operation->charge = budget_take(&shard->budgets, charge);
        charge.bytes = 0;
        first = first != NULL ? first : operation;
        returns_value |= operation_traits(given.kind).returns_value;
        origin->may_write |= !operation_is_read(operation);
        origin->remaining++;
    }
    for (; first != NULL; first = first->next) {
        first->needs_answer = returns_value && origin->may_write;
    }
}

HOT_PATH void forward_receive(struct henge_shard *shard, const struct request *request,
                              struct respondent respondent) {
    struct henge_record first;
    const uint32_t count = count_operations(request, &first);
    const uint64_t hash = count > 0 ? routing_hash(shard, &first) : 0;
    const struct charge charge = charge_of(BUDGET_FORWARDED, sender_id(respondent.id),
                                           operations_bytes(count, request->body_bytes));
    struct origin *origin = NULL;
    shard->forwarded_ns = shard->now_ns;
    const uint32_t index = lane_index(hash, shard->replica->options.shards);
    const bool is_wanted = count > 0 && request->timeout_ms >= ANSWER_MS && !shard->is_stopping &&
                           henge_view_primary(shard->view, hash, NULL) == shard->self;
    if (is_wanted && index != shard->index && route_inward(shard, index, request, respondent)) {
        return;
    }
    if (is_wanted && index == shard->index && budget_admits(&shard->budgets, charge)) {
        origin = blocks_alloc(&shard->blocks, sizeof(*origin));
    }
    if (origin != NULL) {
        *origin = (struct origin){.shard = shard, .respondent = respondent};
        list_insert_last(&shard->origins, &origin->link);
        enqueue(shard, request, hash, origin, charge);
        if (origin->remaining > 0) {
            return;
        }
        origin_free(shard, origin);
    }
    respond_with(shard, respondent, ANSWER_REJECTED);
}

void forward_init(struct henge_shard *shard) {
    list_init(&shard->origins);
}

void forward_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->origins) {
        origin_free(shard, LIST_ITEM(link, struct origin, link));
    }
}
