/* forward.c - sends a batch of operations to the key's primary, and returns their results.
 *
 * A batch is sent again only if it is known not to have been executed, or consists of reads. */
#include "examples/kv/managed.h"

#include <stdlib.h>
#include <string.h>

enum {
    BATCH_BYTES = 1024 * 1024, /* request size limit, exceeded only by the last operation */
    REPLY_MS = 500 /* added to the deadline, so that the primary can report its own timeout */
};

/* Both messages are a sequence of records. In the request, `time` is the operation_kind. In the
 * reply, `time` is the outcome, `writer` has these flags, and the key is empty. */
enum { EXISTED = 1, SAME_VALUE = 2 /* as the last value in this reply, which is not repeated */ };

/* --- The sender --- */
static void deliver(struct queue *queue, const char *bytes, size_t size) {
    const struct queued_operation *operation = queue->first;
    struct slice last = {0};
    for (size_t i = 0, at = 0; i < queue->batch; i++, operation = operation->next) {
        const struct record *record = record_read(bytes + at, size - at);
        struct result result = {.outcome = IN_DOUBT};
        if (record != NULL && record->time < MOVED) {
            result.outcome = (enum outcome)record->time;
            result.existed = (record->writer & EXISTED) != 0;
            result.value = (record->writer & SAME_VALUE) != 0 ? last : record_value(record);
            last = result.value.bytes != NULL ? result.value : last;
            at += record_size(record);
        }
        /* A primary that predates INCR_BY skips it, and reports success without a value. */
        if (operation->kind == INCR_BY && result.outcome == SUCCEEDED &&
            result.value.bytes == NULL) {
            result.outcome = NEEDS_UPGRADE;
        }
        operation->done(operation->context, &result);
    }
    queue_advance(queue);
}

static void forwarded(struct call *call, const struct answer *answer, size_t size, bool in_doubt) {
    struct queue *queue = (struct queue *)call;
    const struct queued_operation *operation = queue->first;
    bool has_writes = false;
    if (answer != NULL && answer->status == DONE) {
        deliver(queue, (const char *)(answer + 1), size - sizeof(*answer));
        return;
    }
    for (size_t i = 0; i < queue->batch; i++, operation = operation->next) {
        has_writes |= !is_read(operation->kind);
    }
    if (answer == NULL && in_doubt && has_writes) {
        queue_fail(queue, IN_DOUBT);
    } else {
        queue_retry(queue);
    }
}

void forward_begin(struct queue *queue) {
    static struct buffer message; /* reused across calls */
    round_message(&message, FORWARD, 0);
    queue->batch = 0;
    for (const struct queued_operation *operation = queue->first;
         operation != NULL && buffer_size(&message) < BATCH_BYTES; operation = operation->next) {
        const struct record *record = record_in_buffer(&operation->record);
        record_append(&message, operation->kind, 0, record_key(record), record_value(record));
        queue->batch++;
    }
    queue->state = FORWARDING;
    queue->call.ended = forwarded;
    messages_ask(queue->cluster, queue->primary, buffer_bytes(&message), buffer_size(&message),
                 queue_remaining_ms(queue) + REPLY_MS, &queue->call);
}

void forward_abandon(struct queue *queue) {
    if (messages_cancel(queue->cluster, &queue->call)) {
        forwarded(&queue->call, NULL, 0, true);
    }
}

/* --- The primary --- */
/* Collects the results for one request. Its operations are adjacent in the queue and have the same
 * deadline, so they complete in order, and if one has MOVED, all have. */
struct collector {
    struct cluster *cluster;
    uint64_t id;
    size_t remaining;
    struct buffer reply;
    size_t last_value; /* offset in `reply` of the last record with a value, or 0 */
};

static void reject(struct cluster *cluster, uint64_t id) {
    messages_reply(cluster, id, &(struct answer){.status = REJECTED}, sizeof(struct answer));
}

static void collect(void *context, const struct result *result) {
    struct collector *collector = context;
    struct buffer *reply = &collector->reply;
    struct slice value = result->value;
    uint64_t flags = result->existed ? EXISTED : 0;
    if (value.bytes != NULL && collector->last_value > 0) {
        const struct slice last =
            record_value((const struct record *)(buffer_bytes(reply) + collector->last_value));
        if (last.bytes != NULL && last.size == value.size &&
            memcmp(last.bytes, value.bytes, value.size) == 0) {
            flags |= SAME_VALUE;
            value = (struct slice){0};
        }
    }
    collector->last_value = value.bytes != NULL ? buffer_size(reply) : collector->last_value;
    record_append(reply, result->outcome, flags, (struct slice){"", 0}, value);
    if (--collector->remaining > 0) {
        return;
    }
    if (result->outcome == MOVED) {
        reject(collector->cluster, collector->id);
    } else {
        messages_reply(collector->cluster, collector->id, buffer_bytes(reply), buffer_size(reply));
    }
    buffer_free(reply);
    free(collector);
}

static bool is_primary(struct cluster *cluster, const struct record *key) {
    const struct henge_view *view;
    henge_reader_begin(cluster->reader, &view);
    const uint32_t primary = henge_view_primary(view, record_hash(key), NULL);
    henge_reader_end(cluster->reader);
    return cluster->is_managed && primary == cluster->self;
}

void forward_answer(struct cluster *cluster, const struct henge_message_event *event) {
    const char *bytes = event->payload;
    size_t at = sizeof(struct request);
    const struct record *record = record_read(bytes + at, event->payload_bytes - at);
    if (record == NULL || event->timeout_ms < REPLY_MS || !is_primary(cluster, record)) {
        reject(cluster, event->id);
        return;
    }
    const uint64_t deadline_ns = now_ns() + (uint64_t)(event->timeout_ms - REPLY_MS) * 1000000;
    struct collector *collector = allocate(sizeof(*collector));
    *collector = (struct collector){.cluster = cluster, .id = event->id};
    buffer_append(&collector->reply, &(struct answer){.status = DONE}, sizeof(struct answer));
    do {
        struct queued_operation *operation =
            queue_add(cluster, (enum operation_kind)record->time, record_key(record),
                      record_value(record), collect, collector);
        operation->is_forwarded = true;
        operation->deadline_ns = deadline_ns;
        collector->remaining++;
        at += record_size(record);
    } while ((record = record_read(bytes + at, event->payload_bytes - at)) != NULL);
}
