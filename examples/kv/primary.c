/* primary.c - executes a batch of operations on one key, on that key's primary.
 *
 * The batch is applied to a base value, and the result is written to a quorum as one version. No
 * operation completes before that, so no reply exposes a value that could still be lost.
 *
 * The local copy is a valid base if this process wrote it under the current fencing token, even if
 * that write failed: the new version then makes it take effect. A batch that starts with SET needs
 * no base. Those two cases take one round. Otherwise the base is the newest version on a quorum.
 *
 * A batch that changes nothing only needs a quorum to confirm that it has the base. If an owner
 * differs, or the base is from an earlier token, the base is rewritten under a new version, so that
 * no failed write of an earlier primary can supersede it later. */
#include "examples/kv/managed.h"

#include <inttypes.h>
#include <stdio.h>

static enum outcome increment(struct slice *value, struct queued_operation *operation) {
    const struct slice argument = record_value(record_in_buffer(&operation->record));
    int64_t number = 0, amount = 1;
    if ((value->bytes != NULL && !resp_parse_integer(*value, &number)) ||
        (operation->kind == INCR_BY && !resp_parse_integer(argument, &amount))) {
        return NOT_AN_INTEGER;
    }
    if (__builtin_add_overflow(number, amount, &number)) {
        return WOULD_OVERFLOW;
    }
    const int size = snprintf(operation->digits, sizeof(operation->digits), "%" PRId64, number);
    *value = (struct slice){operation->digits, (size_t)size};
    return SUCCEEDED;
}

/* Applies the batch to the base, and returns whether it changes anything. It runs once to compute
 * the value to write, and again, with `completes`, to deliver the results. */
static bool apply(struct queue *queue, bool completes, struct slice *value_out) {
    struct slice value = record_value(record_in_buffer(&queue->base));
    struct queued_operation *operation = queue->first;
    bool changes = false;
    for (size_t i = 0; i < queue->batch; i++, operation = operation->next) {
        const enum operation_kind kind = operation->kind;
        struct result result = {.existed = value.bytes != NULL};
        if (kind == SET || kind == (result.existed ? DELETE : SET_NX)) {
            value = record_value(record_in_buffer(&operation->record));
            changes = true;
        } else if (is_increment(kind)) {
            result.outcome = increment(&value, operation);
            changes |= result.outcome == SUCCEEDED;
        }
        if (kind == GET || (is_increment(kind) && result.outcome == SUCCEEDED)) {
            result.value = value;
        }
        if (completes) {
            operation->done(operation->context, &result);
        }
    }
    *value_out = value;
    return changes;
}

static void complete(struct queue *queue) {
    struct slice value;
    apply(queue, true, &value);
    queue_advance(queue);
}

static void send_round(struct queue *queue, const struct buffer *message,
                       void (*ended)(void *, const struct round_result *)) {
    const struct round_options options = {.quorum = &queue->quorum,
                                          .message = message,
                                          .timeout_ms = queue_remaining_ms(queue),
                                          .ended = ended,
                                          .context = queue};
    queue->round = round_start(queue->cluster, &options);
}

static const struct request *last_write(const struct queue *queue) {
    return (const struct request *)buffer_bytes(&queue->write);
}

static void write_ended(void *context, const struct round_result *result) {
    struct queue *queue = context;
    if (result->is_ok) {
        complete(queue);
    } else if (result->is_full) {
        queue_fail(queue, queue->is_in_doubt ? FULL_IN_DOUBT : FULL);
    } else {
        queue_retry(queue);
    }
}

static void write_version(struct queue *queue, struct slice value, bool changes) {
    round_message(&queue->write, FENCED_WRITE, queue->quorum.since_epoch);
    record_append(&queue->write, MANAGED | queue->quorum.epoch, cluster_next_time(queue->cluster),
                  record_key(record_in_buffer(&queue->first->record)), value);
    queue->is_in_doubt = changes;
    queue->state = WRITING;
    send_round(queue, &queue->write, write_ended);
}

static void set_base(struct queue *queue, const struct record *record) {
    buffer_free(&queue->base);
    buffer_append(&queue->base, record, record == NULL ? 0 : record_size(record));
}

static bool is_base_current(const struct queue *queue) {
    const struct record *base = record_in_buffer(&queue->base);
    return base != NULL && record_epoch(base) >= queue->quorum.since_epoch;
}

static void read_ended(void *context, const struct round_result *result) {
    struct queue *queue = context;
    struct slice value;
    if (!result->is_ok) {
        queue_retry(queue);
        return;
    }
    if (result->newer != NULL && queue->is_in_doubt) {
        queue_fail(queue, IN_DOUBT); /* another primary may or may not have built on the write */
        return;
    }
    if (result->newer != NULL) {
        set_base(queue, result->newer);
    }
    const bool changes = apply(queue, false, &value);
    /* A key that a whole quorum lacks has never had a value that could be seen: write nothing. */
    if (!changes && result->is_same && (is_base_current(queue) || buffer_size(&queue->base) == 0)) {
        complete(queue);
    } else {
        write_version(queue, value, changes);
    }
}

/* Asks the owners how their version compares with `known`. Only newer values are transferred. */
static void read_versions(struct queue *queue, const struct record *known) {
    static struct buffer message; /* reused across calls */
    round_message(&message, FENCED_READ, queue->quorum.since_epoch);
    record_append(&message, known == NULL ? 0 : known->time, known == NULL ? 0 : known->writer,
                  record_key(record_in_buffer(&queue->first->record)), (struct slice){0});
    queue->state = READING;
    send_round(queue, &message, read_ended);
}

void primary_begin(struct queue *queue) {
    const struct record *key = record_in_buffer(&queue->first->record);
    const bool is_blind = queue->first->kind == SET;
    struct slice value;
    /* A batch that may have taken effect is never applied to another base. Its version is sent
     * again or, under a new token, is rewritten provided that nothing newer exists. */
    if (queue->is_in_doubt && last_write(queue)->token == queue->quorum.since_epoch) {
        queue->state = WRITING;
        send_round(queue, &queue->write, write_ended);
    } else if (queue->is_in_doubt) {
        read_versions(queue, (const struct record *)(last_write(queue) + 1));
    } else {
        set_base(queue, is_blind ? NULL : store_find(&queue->cluster->store, queue->hash, key));
        if ((is_blind || is_base_current(queue)) && apply(queue, false, &value)) {
            write_version(queue, value, true);
        } else {
            read_versions(queue, record_in_buffer(&queue->base));
        }
    }
}
