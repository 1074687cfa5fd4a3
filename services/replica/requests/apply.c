/* apply.c - applies a batch of operations to a base value, and prepares their results. It runs on
 * the key's primary, and has no effect until primary.c writes the final value. */
#include "services/replica/plumbing/call_handler.h"
#include "services/replica/requests/requests.h"

/* The size limit for a batch's results. Only its last operation may exceed it. */
enum { RESULTS_BYTES = 1 << 20 };

/* A key that a quorum lacks may need one too: see delete_unknown in primary.c. */
static bool needs_tombstone(const struct queue *queue, const struct value *value) {
    return value->bytes != NULL || queue->base.size == 0;
}

/* --- The update function --- */

struct update {
    struct update_call call; /* must be first */
    struct henge_shard *shard;
    struct operation *operation;
    enum { UPDATE_KEEPS = 0, UPDATE_SETS, UPDATE_DELETES } effect;
    enum henge_status status;
};

static void update_copy(struct update *update, struct byte_buffer *to, const void *bytes,
                        size_t size) {
    struct blocks *blocks = &update->shard->blocks;
    struct byte_buffer copy = {0};
    if (size > update->shard->replica->options.value_bytes_max) {
        update->status = HENGE_INVALID;
    } else if (!byte_buffer_append(blocks, &copy, bytes, size)) {
        update->status = HENGE_NO_MEMORY;
    }
    byte_buffer_move(blocks, to, &copy);
}

static void update_act(struct update_call *call, enum update_action action, const void *bytes,
                       size_t size) {
    struct update *update = (struct update *)call;
    if (action == UPDATE_SET) {
        update_copy(update, &update->operation->value, bytes, size);
        update->effect = UPDATE_SETS;
    } else if (action == UPDATE_DELETE) {
        update->effect = UPDATE_DELETES;
    } else {
        update_copy(update, &update->operation->reply, bytes, size);
    }
}

void henge_update_set(struct henge_update *update, const void *value, size_t value_bytes) {
    struct update_call *call = (struct update_call *)update;
    call->act(call, UPDATE_SET, value, value_bytes);
}

void henge_update_delete(struct henge_update *update) {
    struct update_call *call = (struct update_call *)update;
    call->act(call, UPDATE_DELETE, NULL, 0);
}

void henge_update_reply(struct henge_update *update, const void *reply, size_t reply_bytes) {
    struct update_call *call = (struct update_call *)update;
    call->act(call, UPDATE_REPLY, reply, reply_bytes);
}

static enum henge_status run_update(struct henge_shard *shard, const struct queue *queue,
                                    struct operation *operation, struct value *value) {
    const struct henge_replica_options *options = &shard->replica->options;
    struct update update = {.call.act = update_act,
                            .call.input = {.command = operation->command,
                                           .argument = operation->argument,
                                           .argument_bytes = operation->argument_bytes,
                                           .key = queue->key,
                                           .key_bytes = queue->key_bytes,
                                           .value = value->bytes,
                                           .value_bytes = value->size},
                            .shard = shard,
                            .operation = operation};
    if (options->update == NULL) {
        return HENGE_UNSUPPORTED;
    }
    if (value->size > options->value_bytes_max) { /* written under a higher limit */
        return HENGE_INVALID;
    }
    byte_buffer_free(&shard->blocks, &operation->reply);
    operation->result.code = options->update(options->context, &update.call.input);
    if (update.status != HENGE_OK) {
        return update.status;
    }
    if (update.effect == UPDATE_SETS &&
        (value->bytes == NULL || operation->value.size > value->size) &&
        space_rejects_put(shard, &queue->quorum, queue->hash, operation->value.size)) {
        return HENGE_FULL;
    }
    operation->result.value = operation->reply.bytes;
    operation->result.value_bytes = operation->reply.size;
    operation->changes = update.effect == UPDATE_SETS ||
                         (update.effect == UPDATE_DELETES && needs_tombstone(queue, value));
    if (operation->changes) {
        *value = update.effect == UPDATE_SETS
                     ? (struct value){operation->value.bytes, operation->value.size}
                     : (struct value){0};
    }
    return HENGE_OK;
}

/* --- Applying the batch --- */

enum henge_status check_limits(struct henge_shard *shard, const struct queue *queue,
                               const struct operation *operation) {
    const struct henge_replica_options *options = &shard->replica->options;
    if (operation->is_cancelled) {
        return HENGE_TIMEOUT;
    }
    if (operation->duty != DUTY_NONE) { /* a load is still pending if the batch has needed none */
        return operation->duty == DUTY_LOAD ? HENGE_BUSY : HENGE_OK;
    }
    if (queue->key_bytes > options->key_bytes_max ||
        operation->argument_bytes > options->value_bytes_max) {
        return HENGE_INVALID;
    }
    return operation->kind == HENGE_OP_PUT &&
                   space_rejects_put(shard, &queue->quorum, queue->hash, operation->argument_bytes)
               ? HENGE_FULL
               : HENGE_OK;
}

static enum henge_status apply_kind(struct henge_shard *shard, const struct queue *queue,
                                    struct operation *operation, struct value *value) {
    switch (operation->kind) {
    case HENGE_OP_GET:
        operation->result.value = value->bytes;
        operation->result.value_bytes = value->size;
        return HENGE_OK;
    case HENGE_OP_EXISTS:
        return HENGE_OK;
    case HENGE_OP_PUT:
        operation->result.existed = false;
        operation->changes = true;
        *value = (struct value){operation->argument, operation->argument_bytes};
        return HENGE_OK;
    case HENGE_OP_DELETE:
        operation->changes = needs_tombstone(queue, value);
        *value = (struct value){0};
        return HENGE_OK;
    case HENGE_OP_UPDATE:
        return run_update(shard, queue, operation, value);
    }
    return HENGE_UNSUPPORTED; /* forwarded by a later release */
}

/* A rejected operation leaves the value as it was. */
static enum henge_status apply_one(struct henge_shard *shard, const struct queue *queue,
                                   struct operation *operation, struct value *value) {
    struct value next = *value;
    enum henge_status status = check_limits(shard, queue, operation);
    status = status == HENGE_OK ? apply_kind(shard, queue, operation, &next) : status;
    if (operation->changes && next.size > shard->replica->options.value_bytes_max) {
        operation->changes = false;
        return HENGE_INVALID;
    }
    *value = next;
    return status;
}

/* Ends the batch after `last`. All results of a forwarded request share one answer, so the rest of
 * such a request goes back to its sender, which submits it again. */
static void shorten_batch(struct queue *queue, struct operation *last) {
    while (last != queue->batch_last && last->is_forwarded && last->next->is_forwarded &&
           last->next->context == last->context) {
        last = last->next;
        last->changes = false;
        last->result = (struct henge_result){HENGE_NOT_EXECUTED, .status = HENGE_BUSY};
    }
    queue->batch_last = last;
}

enum effect batch_apply(struct henge_shard *shard, struct queue *queue, struct value *value_out) {
    const struct henge_record base = record_in(&queue->base);
    struct value value = {base.is_deleted ? NULL : base.value, base.value_bytes};
    const void *returned = NULL;
    const uint64_t arguments_bytes_max = shard->budgets.of[BUDGET_ATTEMPTS].shared / 2;
    size_t results_bytes = 0, arguments_bytes = 0;
    bool changes = false, rewrites = false, has_existed = value.bytes != NULL;
    BATCH_FOR_EACH(operation, queue) {
        operation->changes = false;
        operation->result = (struct henge_result){.existed = value.bytes != NULL};
        const enum henge_status status =
            operation->is_completed ? HENGE_OK : apply_one(shard, queue, operation, &value);
        if (status == HENGE_NO_MEMORY) {
            return EFFECT_NO_MEMORY;
        }
        if (status != HENGE_OK) {
            operation->result = (struct henge_result){HENGE_NOT_EXECUTED, .status = status};
        }
        changes |= operation->changes;
        rewrites |= operation->duty == DUTY_REWRITE && !operation->is_completed;
        has_existed |= value.bytes != NULL;
        /* Consecutive gets of one value share its bytes. */
        if (operation->result.value != NULL && operation->result.value != returned) {
            results_bytes += operation->result.value_bytes;
            returned = operation->result.value;
        }
        results_bytes += operation->value.size;
        arguments_bytes += operation->argument_bytes;
        if (operation != queue->batch_last &&
            (results_bytes >= RESULTS_BYTES || arguments_bytes >= arguments_bytes_max) &&
            !(operation_is_read(operation->next) && value.bytes == returned)) {
            shorten_batch(queue, operation);
            break;
        }
    }
    *value_out = value;
    return changes && has_existed ? EFFECT_CHANGES
           : rewrites             ? EFFECT_REWRITE
           : changes              ? EFFECT_TOMBSTONE
                                  : EFFECT_NONE;
}
