/* apply.c - applies a batch of operations to a base value, and prepares their results. It runs on
 * the key's primary, and has no effect until primary.c writes the final value.
 *
 * An expired base counts as absent, but the batch then has to write a version, even under a lease.
 * So no result shows an expiry that a primary with a slower clock could undo.
 *
 * Only a batch that meets or sets an expiry time, or shows the time, depends on the clocks
 * (clocks.h).
 *
 * A postponed update suspends its batch. Ending the batch there instead would cost a round of
 * replication, and another of forwarding, for each postponement. */
#include "base/min_max.h"
#include "replication/lib/replica/requests/absences.h"
#include "replication/lib/replica/storage/call_handler.h"

/* The size limit for a batch's results. Only its last operation may exceed it. */
enum { RESULTS_BYTES = 1 << 20 };
/* Likewise for the values that its updates are shown, since each may read all of it. */
enum { SHOWN_BYTES = 32 << 20 };
/* A batch may stay suspended for this fraction of the time until its first cutoff. */
enum { SUSPENSION_DIVISOR = 4 };

/* A key that a quorum lacks may need one too: see delete_unknown in primary.c. */
static bool needs_tombstone(const struct key_queue *queue, const struct value *value) {
    return value->bytes != NULL || queue->base.size == 0;
}

/* --- Time and versions --- */

/* A batch that is being applied. */
struct application {
    struct henge_shard *shard;
    const struct key_queue *queue;
    struct value value;
    bool has_time;     /* it has been read, which happens on first use */
    bool lacks_time;   /* a result depends on it while it is unknown, so the batch is repeated */
    bool is_postponed; /* by the update function's last call */
    struct judged_time time;
};

/* Every time that the batch uses or shows comes from here. */
static const struct judged_time *time_of(struct application *batch) {
    if (!batch->has_time) {
        batch->time = shard_time(batch->shard);
        batch->has_time = true;
        batch->lacks_time = batch->time.certainty == TIME_UNKNOWN && !MUTANT(CLOCK_NOT_AWAITED);
    }
    return &batch->time;
}

/* The time from which a lifetime is counted. */
static uint64_t now_ms_of(struct application *batch) {
    return MUTANT(CLOCK_DISPUTE_IGNORED) ? time_of(batch)->earliest_ms : time_of(batch)->latest_ms;
}

/* Every expiry time that the batch meets or sets passes through here. */
static bool has_expired(struct application *batch, uint64_t expires_ms) {
    return expires_ms != 0 && is_expired(expires_ms, time_of(batch)->earliest_ms);
}

static struct henge_record_version version_of(const struct application *batch) {
    return batch->value.bytes != NULL ? batch->value.version : (struct henge_record_version){0};
}

static struct henge_key_info info_of(struct application *batch) {
    return (struct henge_key_info){version_of(batch), batch->value.expires_ms, now_ms_of(batch)};
}

static struct henge_record_version track_absence(const struct application *batch) {
    struct henge_record_version version = absence_find(batch->shard, batch->queue);
    if (version.high == 0) {
        version = version_assign(batch->shard, batch->queue);
    }
    absence_remember(batch->shard, batch->queue, version);
    return version;
}

/* While the time is disputed, a read shows how long the key will live if it stays so. A write shows
 * only what is certain, since the holder of a lock relies on that. */
static struct henge_key_info result_info_of(struct application *batch,
                                            const struct operation *operation) {
    struct henge_key_info info = info_of(batch);
    if (operation->terms->given.tracks_absence && batch->value.bytes == NULL) {
        info.version = track_absence(batch);
    }
    if (!operation->changes) {
        info.now_ms = time_of(batch)->earliest_ms;
    } else if (info.expires_ms != 0) {
        info.now_ms = time_earlier(info.now_ms, info.expires_ms);
    }
    return info;
}

/* The sequence doubles as the age of a record. */
struct henge_record_version version_assign(struct henge_shard *shard,
                                           const struct key_queue *queue) {
    const uint64_t unused = queue->has_expiry ? LIFETIME_MASK : 0;
    const uint64_t sequence =
        max_of((shard->sequence | unused) + 1, shard_steady_ns(shard) & ~unused);
    shard->sequence = sequence;
    return (struct henge_record_version){VERSION_MANAGED |
                                             (MUTANT(VERSION_OF_CLOCK) ? 1 : queue->quorum.epoch),
                                         sequence | (queue->has_expiry ? VERSION_MARKED : 0)};
}

/* Replaces the value, or deletes it if `next` is absent or has expired. Each change has its own
 * version, although only the batch's last one is stored. `next` may have that version already. */
static enum henge_status change(struct application *batch, struct operation *operation,
                                struct value next) {
    if (next.size > batch->shard->replica->options.value_bytes_max) {
        return HENGE_INVALID;
    }
    if (next.bytes == NULL || has_expired(batch, next.expires_ms)) {
        /* A put or an update may have both created and deleted the key. */
        if (batch->value.bytes != NULL || operation->kind != HENGE_OP_DELETE) {
            absence_forget(batch->shard, batch->queue);
        }
        operation->changes = needs_tombstone(batch->queue, &batch->value);
        batch->value = (struct value){0};
        return HENGE_OK;
    }
    if (next.expires_ms != 0 && !expiry_is_possible(batch->shard)) {
        return HENGE_UNSUPPORTED;
    }
    if (!next.is_new) {
        next.version = batch->value.is_new && MUTANT(VERSION_SHARED_BY_BATCH)
                           ? batch->value.version
                           : version_assign(batch->shard, batch->queue);
        next.is_new = true;
    }
    operation->changes = true;
    batch->value = next;
    return HENGE_OK;
}

/* --- The update function --- */

struct update {
    struct update_call call; /* must be first */
    struct application *batch;
    struct operation *operation;
    struct value next;
    enum { UPDATE_KEEPS = 0, UPDATE_SETS, UPDATE_DELETES } effect;
    enum henge_status status;
};

static void update_copy(struct update *update, struct byte_buffer *to, const void *bytes,
                        size_t size) {
    struct blocks *blocks = &update->batch->shard->blocks;
    struct byte_buffer copy = {0};
    if (size > update->batch->shard->replica->options.value_bytes_max) {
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

/* The function counts lifetimes from now_ms, so that stays. If it is disputed and exceeds the
 * expiry time, the key appears to be in its last millisecond. */
static struct henge_key_info update_info(struct update_call *call) {
    struct application *batch = ((struct update *)call)->batch;
    struct henge_key_info info = info_of(batch);
    batch->lacks_time &= !MUTANT(CLOCK_SHOWN_UNJUDGED);
    info.expires_ms = info.expires_ms != 0 ? time_later(info.expires_ms, info.now_ms) : 0;
    return info;
}

static bool update_has_passed(struct update_call *call, uint64_t expires_ms) {
    struct application *batch = ((struct update *)call)->batch;
    return MUTANT(CLOCK_PASSED_BY_LATEST) ? is_expired(expires_ms, now_ms_of(batch))
                                          : has_expired(batch, expires_ms);
}

static struct henge_record_version update_next_version(struct update_call *call) {
    struct update *update = (struct update *)call;
    if (!update->next.is_new) {
        update->next.version = version_assign(update->batch->shard, update->batch->queue);
        update->next.is_new = true;
    }
    return update->next.version;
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

void henge_update_reject(struct henge_update *update) {
    ((struct update_call *)update)->is_rejected = true;
}

void henge_update_postpone(struct henge_update *update) {
    ((struct update_call *)update)->is_postponed = true;
}

void henge_update_expire(struct henge_update *update, uint64_t expires_ms) {
    struct update_call *call = (struct update_call *)update;
    call->sets_expiry = true;
    call->expires_ms = expires_ms;
}

struct henge_key_info henge_update_info(struct henge_update *update) {
    struct update_call *call = (struct update_call *)update;
    return call->info(call);
}

bool henge_update_has_passed(struct henge_update *update, uint64_t expires_ms) {
    struct update_call *call = (struct update_call *)update;
    return call->has_passed(call, expires_ms);
}

struct henge_record_version henge_update_next_version(struct henge_update *update) {
    struct update_call *call = (struct update_call *)update;
    return call->next_version(call);
}

static enum henge_status apply_effect(struct update *update) {
    struct application *batch = update->batch;
    struct operation *operation = update->operation;
    const struct value *value = &batch->value;
    struct value *next = &update->next;
    const bool sets_expiry = update->call.sets_expiry &&
                             (value->expires_ms == 0 ||
                              update->call.expires_ms != update_info(&update->call).expires_ms);
    next->expires_ms = sets_expiry ? update->call.expires_ms : value->expires_ms;
    if (update->effect == UPDATE_SETS) {
        next->bytes = operation->value.bytes;
        next->size = operation->value.size;
        if ((value->bytes == NULL || next->size > value->size) &&
            space_rejects_put(batch->shard, &batch->queue->quorum, batch->queue->hash,
                              next->size)) {
            return HENGE_FULL;
        }
    } else if (update->effect == UPDATE_KEEPS) {
        if (value->bytes == NULL || next->expires_ms == value->expires_ms) {
            return HENGE_OK;
        }
        next->bytes = value->bytes;
        next->size = value->size;
    }
    return change(batch, operation, *next);
}

static enum henge_status run_update(struct application *batch, struct operation *operation) {
    const struct henge_replica_options *options = &batch->shard->replica->options;
    struct update update = {.call = {.input = {.command = operation->command,
                                               .argument = operation->argument,
                                               .argument_bytes = operation->argument_bytes,
                                               .key = batch->queue->key,
                                               .key_bytes = batch->queue->key_bytes,
                                               .value = batch->value.bytes,
                                               .value_bytes = batch->value.size},
                                     .act = update_act,
                                     .info = update_info,
                                     .has_passed = update_has_passed,
                                     .next_version = update_next_version},
                            .batch = batch,
                            .operation = operation};
    if (options->update == NULL) {
        return HENGE_UNSUPPORTED;
    }
    if (batch->value.size > options->value_bytes_max) { /* written under a higher limit */
        return HENGE_INVALID;
    }
    byte_buffer_free(&batch->shard->blocks, &operation->reply);
    operation->result.code = options->update(options->context, &update.call.input);
    operation->result.value = operation->reply.bytes;
    operation->result.value_bytes = operation->reply.size;
    if (update.call.is_rejected) {
        return HENGE_INVALID;
    }
    if (update.call.is_postponed) {
        batch->is_postponed = true;
        return HENGE_BUSY;
    }
    return update.status != HENGE_OK ? update.status : apply_effect(&update);
}

/* --- Applying the batch --- */

enum henge_status check_limits(struct henge_shard *shard, const struct key_queue *queue,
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
    if (operation->terms != NULL && terms_have_expiry(&operation->terms->given) &&
        !expiry_is_possible(shard)) {
        return HENGE_UNSUPPORTED;
    }
    return operation->kind == HENGE_OP_PUT &&
                   space_rejects_put(shard, &queue->quorum, queue->hash, operation->argument_bytes)
               ? HENGE_FULL
               : HENGE_OK;
}

static uint64_t expiry_of_put(struct application *batch, const struct operation *put) {
    const struct henge_terms *terms = put->terms != NULL ? &put->terms->given : NULL;
    if (terms == NULL || terms->ttl_ms == 0) {
        return terms != NULL ? terms->expires_ms : 0;
    }
    const uint64_t now_ms = now_ms_of(batch);
    return now_ms + min_of(terms->ttl_ms, UINT64_MAX - now_ms);
}

static enum henge_status apply_kind(struct application *batch, struct operation *operation) {
    switch (operation->kind) {
    case HENGE_OP_GET:
        operation->result.value = batch->value.bytes;
        operation->result.value_bytes = batch->value.size;
        return HENGE_OK;
    case HENGE_OP_EXISTS:
        return HENGE_OK;
    case HENGE_OP_PUT:
        operation->result.existed = false;
        return change(batch, operation,
                      (struct value){.bytes = operation->argument,
                                     .size = operation->argument_bytes,
                                     .expires_ms = expiry_of_put(batch, operation)});
    case HENGE_OP_DELETE:
        return change(batch, operation, (struct value){0});
    case HENGE_OP_UPDATE:
        return run_update(batch, operation);
    }
    return HENGE_UNSUPPORTED; /* forwarded by a later release */
}

static bool meets_condition(struct application *batch, const struct terms *terms) {
    if (terms == NULL || !terms->given.is_conditional) {
        return true;
    }
    const struct henge_record_version version =
        batch->value.bytes == NULL && terms->given.if_version.high != 0
            ? absence_find(batch->shard, batch->queue)
            : version_of(batch);
    return version.high == terms->given.if_version.high &&
           version.low == terms->given.if_version.low;
}

/* A rejected operation leaves the value as it was. */
static enum henge_status apply_one(struct application *batch, struct operation *operation) {
    enum henge_status status = check_limits(batch->shard, batch->queue, operation);
    if (status == HENGE_OK) {
        status =
            meets_condition(batch, operation->terms) ? apply_kind(batch, operation) : HENGE_STALE;
    }
    if (operation->terms != NULL && operation->terms->given.info_out != NULL) {
        operation->terms->info = result_info_of(batch, operation);
    }
    return status;
}

/* Ends the batch after `last`. All results of a forwarded request share one answer, so the rest of
 * such a request goes back to its sender, which submits it again. */
static void shorten_batch(struct key_queue *queue, struct operation *last) {
    while (last != queue->batch_last && last->is_forwarded && last->next->is_forwarded &&
           last->next->context == last->context) {
        last = last->next;
        last->changes = false;
        last->result = (struct henge_result){HENGE_NOT_EXECUTED, .status = HENGE_BUSY};
    }
    queue->batch_last = last;
}

/* This wait is no outage, so the key's reviews must not become rarer. */
static void review_next_tick(struct henge_shard *shard, struct key_queue *queue) {
    queue->since_ns = shard->now_ns;
    if (queue->review_tick != 0) { /* otherwise it is due already */
        queue_review_at(shard, queue, 0);
    }
}

/* Saves the progress. Returns false if the operations so far have to be committed instead. A batch
 * that has had to start over is not suspended again, or it might never complete any operation. */
static bool suspend(struct henge_shard *shard, struct key_queue *queue, struct progress progress) {
    if (!queue->was_suspended) {
        queue->was_suspended = true;
        queue->progress = blocks_alloc(&shard->blocks, sizeof(progress));
        progress.until_ns =
            shard->now_ns + queue_remaining_ms(shard, queue, true) * NS_PER_MS / SUSPENSION_DIVISOR;
    }
    if (queue->progress == NULL || shard->now_ns >= progress.until_ns) {
        return false;
    }
    *queue->progress = progress;
    return true;
}

static void note_applied(struct progress *progress, struct operation *operation) {
    progress->last = operation;
    progress->changes |= operation->changes;
    progress->rewrites |= operation->duty == DUTY_REWRITE && !operation->is_completed;
    /* Consecutive gets of one value share its bytes. */
    if (operation->result.value != NULL && operation->result.value != progress->returned) {
        progress->results_bytes += operation->result.value_bytes;
        progress->returned = operation->result.value;
    }
    progress->results_bytes += operation->value.size;
    progress->arguments_bytes += operation->argument_bytes;
}

static bool is_full(const struct henge_shard *shard, const struct progress *progress) {
    return progress->results_bytes >= RESULTS_BYTES || progress->shown_bytes >= SHOWN_BYTES ||
           progress->arguments_bytes >= shard->budgets.of[BUDGET_ATTEMPTS].shared / 2;
}

SLOW_PATH static enum effect apply_all(struct henge_shard *shard, struct key_queue *queue,
                                       struct value *value_out) {
    struct progress progress = queue->state == QUEUE_SUSPENDED
                                   ? *queue->progress
                                   : (struct progress){.value = value_in(&queue->base)};
    struct application batch = {.shard = shard,
                                .queue = queue,
                                .value = progress.value,
                                .has_time = progress.has_time,
                                .time = progress.time};
    if (has_expired(&batch, batch.value.expires_ms)) {
        absence_forget(shard, queue);
        batch.value = (struct value){0};
        progress.rewrites |= !MUTANT(EXPIRY_NOT_REPLICATED);
    }
    progress.has_existed |= batch.value.bytes != NULL;
    while (progress.last != queue->batch_last) {
        struct operation *operation = progress.last != NULL ? progress.last->next : queue->first;
        const size_t shown_bytes = operation->kind == HENGE_OP_UPDATE ? batch.value.size : 0;
        operation->changes = false;
        operation->result = (struct henge_result){.existed = batch.value.bytes != NULL};
        const enum henge_status status =
            operation->is_completed ? HENGE_OK : apply_one(&batch, operation);
        if (status == HENGE_NO_MEMORY || batch.lacks_time) {
            return EFFECT_RETRY;
        }
        if (batch.is_postponed) {
            progress.value = batch.value;
            progress.has_time = batch.has_time;
            progress.time = batch.time;
            if (progress.last == NULL || suspend(shard, queue, progress)) {
                review_next_tick(shard, queue);
                return progress.last == NULL ? EFFECT_RETRY : EFFECT_SUSPENDED;
            }
            shorten_batch(queue, progress.last);
            break;
        }
        if (status != HENGE_OK) {
            operation->result = (struct henge_result){HENGE_NOT_EXECUTED, .status = status};
        }
        note_applied(&progress, operation);
        progress.shown_bytes += shown_bytes;
        progress.has_existed |= batch.value.bytes != NULL;
        if (operation != queue->batch_last && is_full(shard, &progress) &&
            !(operation_is_read(operation->next) && batch.value.bytes == progress.returned)) {
            shorten_batch(queue, operation);
            break;
        }
    }
    *value_out = batch.value;
    return progress.changes && progress.has_existed ? EFFECT_CHANGES
           : progress.rewrites                      ? EFFECT_REWRITE
           : progress.changes                       ? EFFECT_TOMBSTONE
                                                    : EFFECT_NONE;
}

/* The most common batch is a single get of a value that does not expire. */
HOT_PATH enum effect batch_apply(struct henge_shard *shard, struct key_queue *queue,
                                 struct value *value_out) {
    struct operation *get = queue->first;
    if (get->kind != HENGE_OP_GET || get->terms != NULL || !is_single_request(queue)) {
        return apply_all(shard, queue, value_out);
    }
    const struct value value = value_in(&queue->base);
    if (value.expires_ms != 0 || check_limits(shard, queue, get) != HENGE_OK) {
        return apply_all(shard, queue, value_out);
    }
    get->result = (struct henge_result){
        .existed = value.bytes != NULL, .value = value.bytes, .value_bytes = value.size};
    *value_out = value;
    return EFFECT_NONE;
}
