/* primary.c - executes a batch of operations on one key, on that key's primary.
 *
 * The batch is applied to a base value, and the result is written to a quorum as one version. No
 * operation completes before that, so no result exposes a value that could still be lost.
 *
 * The local copy is a valid base if this shard wrote it under the current fencing token, even if
 * that write failed: the new version then makes it take effect. A batch that starts with a put
 * needs no base. Otherwise the base is the newest version on a quorum, which a READ round finds.
 *
 * A batch that changes nothing needs only a barrier, if its base is known to be on a quorum, and
 * otherwise a READ round. If an owner differs, or the base is from an earlier token, the base is
 * rewritten under a new version, so that no failed write can supersede it later. All rounds of one
 * attempt use the same token. Leases can take the place of the barrier (leases.h). */
#include "services/replica/plumbing/call_handler.h"
#include "services/replica/requests/requests.h"

/* The size limit for a batch's results. Only its last operation may exceed it. */
enum { RESULTS_BYTES = 1 << 20 };
/* What an attempt is charged in addition to its values, and for values until it knows them. */
enum { ROUND_BYTES = 512, GUESSED_BYTES = 512 };
/* How long a deletion waits for the last owner before it writes a tombstone instead. */
enum { ALL_OWNERS_MS = 250 };

struct value {
    const void *bytes; /* NULL: the key is absent */
    size_t size;
};

/* A key that a quorum lacks may need one too: see delete_unknown. */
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

/* Returns why an operation is rejected whatever the key's value, or HENGE_OK. */
static enum henge_status check_limits(struct henge_shard *shard, const struct queue *queue,
                                      const struct operation *operation) {
    const struct henge_replica_options *options = &shard->replica->options;
    if (operation->is_cancelled) {
        return HENGE_TIMEOUT;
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

enum effect {
    EFFECT_NONE,
    EFFECT_TOMBSTONE, /* it deletes the key, which is absent throughout the batch */
    EFFECT_CHANGES,
    EFFECT_NO_MEMORY
};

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

/* Prepares the results of the operations, and finds the final value. */
static enum effect apply(struct henge_shard *shard, struct queue *queue, struct value *value_out) {
    const struct henge_record base = record_in(&queue->base);
    struct value value = {base.is_deleted ? NULL : base.value, base.value_bytes};
    const void *returned = NULL;
    const uint64_t arguments_bytes_max = shard->budgets.of[BUDGET_ATTEMPTS].shared / 2;
    size_t results_bytes = 0, arguments_bytes = 0;
    bool changes = false, has_existed = value.bytes != NULL;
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
    return !changes ? EFFECT_NONE : has_existed ? EFFECT_CHANGES : EFFECT_TOMBSTONE;
}

static void complete(struct henge_shard *shard, struct queue *queue) {
    BATCH_FOR_EACH(operation, queue) {
        operation_complete(shard, operation, &operation->result);
    }
    queue_advance(shard, queue);
}

/* --- Rounds --- */

/* Keys that lack a quorum hold their memory until they time out, so each set of owners is a
 * separate user of the budget. */
static bool reserve(struct henge_shard *shard, struct queue *queue, size_t bytes) {
    uint32_t owners = 0;
    if (bytes <= queue->charge.bytes || queue->is_in_doubt) {
        return true;
    }
    for (uint32_t i = 0; i < queue->quorum.count; i++) {
        owners += queue->quorum.slots[i];
    }
    return queue_reserve(shard, queue, charge_of(BUDGET_ATTEMPTS, owners, bytes));
}

/* An operation that expires loses its own charge, but the batch keeps its argument until the last
 * one has ended. */
static size_t held_bytes(const struct queue *queue) {
    size_t bytes = ROUND_BYTES + queue->base.size + queue->question.size;
    BATCH_FOR_EACH(operation, queue) {
        bytes += operation->value.size + operation->reply.size +
                 (queue->first != queue->batch_last ? operation->argument_bytes : 0);
    }
    return bytes;
}

static void start(struct henge_shard *shard, struct queue *queue, struct round_options options) {
    if (options.kind != REQUEST_WRITE && !reserve(shard, queue, held_bytes(queue))) {
        return;
    }
    options.is_persistent = options.kind != REQUEST_BARRIER && !options.needs_all;
    options.quorum = &queue->quorum;
    options.hash = queue->hash;
    if (options.timeout_ms == 0) {
        options.timeout_ms = queue_remaining_ms(shard, queue, false);
    }
    options.owner = queue;
    queue->state = options.kind == REQUEST_WRITE ? QUEUE_WRITING : QUEUE_READING;
    queue->round = round_start(shard, &options);
    if (queue->round == NULL) {
        queue_retry(shard, queue);
    }
}

/* Returns whether the round has succeeded. If not, the attempt has ended. */
static bool take_result(struct henge_shard *shard, struct queue *queue,
                        const struct round_result *result) {
    queue->round = NULL;
    if (result->status == HENGE_BUSY) {
        queue_retry(shard, queue);
    } else if (result->status != HENGE_OK) {
        queue_fail_batch(shard, queue, result->status);
    }
    return result->status == HENGE_OK;
}

static void write_ended(struct henge_shard *shard, void *queue, struct round_result *result) {
    if (take_result(shard, queue, result)) {
        complete(shard, queue);
    }
}

/* A write that no other owner has admitted, and that the storage has yet to see, has no effect. */
static void first_write_ended(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct queue *queue = owner;
    const struct henge_record write = record_in(&queue->write);
    if (result->status != HENGE_OK && result->fenced + 1 == queue->quorum.count &&
        commit_withdraw(shard, result->own_call, queue->hash, write.version)) {
        queue->is_in_doubt = false;
    }
    write_ended(shard, queue, result);
}

static void send_write(struct henge_shard *shard, struct queue *queue, bool is_first) {
    COUNT(shard, write_rounds, 1);
    start(shard, queue,
          (struct round_options){.kind = REQUEST_WRITE,
                                 .record = &queue->write,
                                 .ended = is_first ? first_write_ended : write_ended});
}

static void write_version(struct henge_shard *shard, struct queue *queue, struct value value,
                          bool changes) {
    if (MUTANT(RECOVERY_CHANGES_TOKEN) &&
        henge_quorum_begin(shard->view, queue->hash, &queue->quorum) != HENGE_OK) {
        queue_retry(shard, queue);
        return;
    }
    /* The sequence doubles as the age of a tombstone. */
    shard->sequence = time_later(shard->sequence + 1, shard_steady_ns(shard));
    const struct henge_record record = {
        .version = {VERSION_MANAGED | (MUTANT(VERSION_OF_CLOCK) ? 1 : queue->quorum.epoch),
                    shard->sequence},
        .key = queue->key,
        .key_bytes = queue->key_bytes,
        .value = value.bytes,
        .value_bytes = value.size,
        .is_deleted = value.bytes == NULL};
    const size_t bytes = wire_record_bytes(queue->key_bytes, value.size);
    struct byte_buffer write = {0};
    if (!queue->is_in_doubt && !(reserve(shard, queue, held_bytes(queue) + bytes) &&
                                 queue_admit(shard, queue, serve_charge(0, bytes)))) {
        return;
    }
    /* A write that is unlikely to succeed would only end in doubt, so it is not sent. */
    if (fence_admit(shard, queue->hash, shard->self, queue->quorum.since_epoch, false) == 0 ||
        (!queue->is_in_doubt && (shard->is_stopping || handover_is_deposed(shard) ||
                                 space_delays_write(shard, &record))) ||
        !wire_put_record(&shard->blocks, &write, &record)) {
        queue_retry(shard, queue);
        return;
    }
    byte_buffer_move(&shard->blocks, &queue->write, &write);
    queue->write_token = queue->quorum.since_epoch;
    const bool is_first = !queue->is_in_doubt;
    queue->is_in_doubt = changes;
    send_write(shard, queue, is_first);
}

static bool is_base_current(const struct queue *queue) {
    return version_epoch(record_in(&queue->base).version) >= queue->quorum.since_epoch;
}

bool version_is_final(const struct henge_shard *shard, uint64_t hash,
                      struct henge_record_version version, uint64_t token) {
    const struct doubts *doubts = &shard->doubts[hash % DOUBT_STRIPES];
    const bool may_be_undone = doubts->fork_base < version.low && version.low < doubts->fork_last;
    return version_epoch(version) >= token && (!may_be_undone || MUTANT(FORK_TRUSTED));
}

/* Such a version was written by a later primary that this one does not know about yet. */
static bool is_from_the_future(const struct queue *queue, const struct byte_buffer *record) {
    return version_epoch(record_in(record).version) > queue->quorum.epoch;
}

/* Asks the owners how their versions compare with that of `known`. */
static void read_versions(struct henge_shard *shard, struct queue *queue,
                          const struct byte_buffer *known, struct round_options options) {
    const struct henge_record key = {.version = record_in(known).version,
                                     .key = queue->key,
                                     .key_bytes = queue->key_bytes,
                                     .is_deleted = true};
    queue->question.size = 0;
    if (!wire_put_record(&shard->blocks, &queue->question, &key)) {
        queue_retry(shard, queue);
        return;
    }
    COUNT(shard, read_rounds, 1);
    options.kind = REQUEST_READ;
    options.record = &queue->question;
    start(shard, queue, options);
}

static void all_read_ended(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct queue *queue = owner;
    queue->round = NULL;
    if ((result->status == HENGE_OK && result->is_same) || MUTANT(UNKNOWN_KEY_SURVIVES)) {
        complete(shard, queue);
    } else {
        write_version(shard, queue, (struct value){0}, false);
    }
}

/* An owner whose disk is missing cannot tell what that disk has. */
static bool may_ask_all(const struct henge_shard *shard, const struct henge_quorum *quorum) {
    /* No owner knows of a write that is still at a relay. */
    bool may_ask =
        shard->relaying.write_epoch < quorum->since_epoch || MUTANT(RELAY_OUTLIVES_DELETE);
    for (uint32_t i = 0; i < quorum->count; i++) {
        const struct topology_member *owner = roster_at(shard->view, quorum->slots[i]);
        may_ask &=
            owner != NULL && !member_is_empty(owner) &&
            (owner->status == TOPOLOGY_DOWN || henge_view_is_up(shard->view, quorum->slots[i]));
    }
    return may_ask;
}

/* Deletes a key that a quorum lacks. Another owner may have a write that is in doubt, or whose
 * other copies were lost, and repair would then bring the key back. So the key gets a tombstone
 * unless every owner that is not marked down confirms that it has no record.
 *
 * Linearizability does not need that, since a write in doubt may take effect at any time. So an
 * owner that is marked down is left out: no tombstone is collected until it returns, and deletions
 * of absent keys would fill the disks. */
static void delete_unknown(struct henge_shard *shard, struct queue *queue) {
    if (!may_ask_all(shard, &queue->quorum)) {
        write_version(shard, queue, (struct value){0}, false);
        return;
    }
    const uint32_t spare_ms = queue_remaining_ms(shard, queue, true) / 4 + 1;
    read_versions(
        shard, queue, &queue->base,
        (struct round_options){.timeout_ms = spare_ms < ALL_OWNERS_MS ? spare_ms : ALL_OWNERS_MS,
                               .needs_all = true,
                               .has_own_vote = true,
                               .ended = all_read_ended});
}

static void read_ended(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct queue *queue = owner;
    struct value value;
    if (!take_result(shard, queue, result)) {
        return;
    }
    if (result->newer.size > 0) {
        byte_buffer_move(&shard->blocks, &queue->base, &result->newer);
    }
    const enum effect effect = apply(shard, queue, &value);
    /* If a whole quorum lacks the key, it has never had a visible value. */
    const bool is_settled =
        result->is_same && (queue->base.size == 0 ||
                            (result->is_own_same &&
                             version_is_final(shard, queue->hash, record_in(&queue->base).version,
                                              queue->quorum.since_epoch)));
    if (effect == EFFECT_NO_MEMORY || is_from_the_future(queue, &queue->base)) {
        queue_retry(shard, queue);
    } else if (effect == EFFECT_NONE && (is_settled || MUTANT(RECOVERY_NOT_WRITTEN))) {
        complete(shard, queue);
    } else if (effect == EFFECT_TOMBSTONE && is_settled) {
        delete_unknown(shard, queue);
    } else {
        write_version(shard, queue, value, effect == EFFECT_CHANGES);
    }
}

/* A barrier also fails because of an epoch that does not affect this key, whereas a READ ignores
 * such an epoch. */
static void barrier_ended(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct queue *queue = owner;
    queue->round = NULL;
    if (result->status == HENGE_OK) {
        complete(shard, queue);
    } else {
        read_versions(shard, queue, &queue->base,
                      (struct round_options){.has_own_vote = true, .ended = read_ended});
    }
}

/* --- Beginning an attempt --- */

/* Returns whether the base may be a write that has failed. Checking the shard's maximum first saves
 * most reads a cache miss. */
static bool may_lack_quorum(const struct henge_shard *shard, const struct queue *queue) {
    const uint64_t sequence = record_in(&queue->base).version.low;
    return queue->base.size > 0 && sequence <= shard->last_doubt &&
           sequence <= shard->doubts[queue->hash % DOUBT_STRIPES].last;
}

static void execute_on_own_copy(struct henge_shard *shard, struct queue *queue) {
    struct value value;
    const enum effect effect = apply(shard, queue, &value);
    if (effect == EFFECT_NO_MEMORY) {
        queue_retry(shard, queue);
    } else if (effect != EFFECT_NONE) {
        write_version(shard, queue, value, true);
    } else if (MUTANT(READ_UNCONFIRMED)) {
        complete(shard, queue);
    } else if (may_lack_quorum(shard, queue)) {
        read_versions(shard, queue, &queue->base, (struct round_options){.ended = read_ended});
    } else if (leases_cover(shard, &queue->quorum, queue->hash)) {
        COUNT(shard, leased_reads, 1);
        complete(shard, queue);
    } else {
        COUNT(shard, barrier_rounds, 1);
        start(shard, queue,
              (struct round_options){
                  .kind = REQUEST_BARRIER, .has_own_vote = true, .ended = barrier_ended});
    }
}

static bool is_known_absent(struct henge_shard *shard, const struct queue *queue,
                            uint64_t load_number) {
    return queue->base.size == 0 && !batch_may_write(queue) &&
           absence_is_proven(shard, queue->hash, queue->quorum.since_epoch, load_number);
}

/* In a damaged range, only a version that this shard has written since is sure to be the newest. */
static bool may_have_lost_newer(const struct henge_shard *shard, const struct queue *queue,
                                const struct henge_storage_call *load) {
    return load->is_incomplete && !MUTANT(DAMAGED_COPY_TRUSTED) &&
           !(is_base_current(queue) &&
             record_in(&queue->base).version.low > shard->storage.damage_sequence);
}

static void loaded(struct henge_shard *shard, struct henge_storage_call *call) {
    struct queue *queue = call->owner;
    queue->load = NULL;
    byte_buffer_move(&shard->blocks, &queue->base, &call->output);
    if (call->status != HENGE_OK && call->status != HENGE_NO_MEMORY) {
        queue_fail_batch(shard, queue, HENGE_SYSTEM);
    } else if (call->status != HENGE_OK || is_from_the_future(queue, &queue->base)) {
        queue->wanted_bytes =
            (uint32_t)time_later(queue->wanted_bytes, ROUND_BYTES + call->needed_bytes);
        queue_retry(shard, queue);
    } else if (may_have_lost_newer(shard, queue, call)) {
        read_versions(shard, queue, &queue->base, (struct round_options){.ended = read_ended});
    } else if (is_base_current(queue) || is_known_absent(shard, queue, call->number) ||
               (queue->base.size > 0 && MUTANT(RECOVERY_SKIPPED)) ||
               (queue->base.size == 0 && MUTANT(ABSENCE_TRUSTED))) {
        execute_on_own_copy(shard, queue);
    } else {
        read_versions(shard, queue, &queue->base,
                      (struct round_options){.has_own_vote = true, .ended = read_ended});
    }
}

/* Another primary may have built on the write, or have deleted the key and collected the tombstone.
 * Only if neither has happened can the write be repeated under the new token. */
static void doubt_read_ended(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct queue *queue = owner;
    const struct henge_record write = record_in(&queue->write);
    if (!take_result(shard, queue, result)) {
        return;
    }
    if ((result->newer.size > 0 || !result->is_own_same) && !MUTANT(DOUBT_REWRITTEN_BLINDLY)) {
        queue_fail_batch(shard, queue, HENGE_GONE);
    } else {
        write_version(shard, queue,
                      (struct value){write.is_deleted ? NULL : write.value, write.value_bytes},
                      true);
    }
}

void primary_begin(struct henge_shard *shard, struct queue *queue) {
    const struct operation *first = queue->first;
    const struct henge_record key = {
        .hash = queue->hash, .key = queue->key, .key_bytes = queue->key_bytes};
    if (!reserve(shard, queue, time_later(queue->wanted_bytes, ROUND_BYTES + GUESSED_BYTES))) {
        return;
    }
    /* A batch that may have taken effect is never applied to another base. */
    if (queue->is_in_doubt && !MUTANT(DOUBT_APPLIED_AGAIN)) {
        if (queue->write_token == queue->quorum.since_epoch) {
            send_write(shard, queue, false);
        } else {
            read_versions(shard, queue, &queue->write,
                          (struct round_options){.ended = doubt_read_ended});
        }
    } else if (first->kind == HENGE_OP_PUT && !first->is_completed &&
               check_limits(shard, queue, first) == HENGE_OK) {
        execute_on_own_copy(shard, queue);
    } else if (queue_admit(shard, queue, load_charge())) {
        const struct get get = {.reserved_bytes = queue->charge.bytes, .charge = load_charge()};
        queue->state = QUEUE_LOADING;
        queue->load = storage_get_with(shard, &key, get, shard->epoch, loaded, queue);
        if (queue->load == NULL) {
            queue_retry(shard, queue);
        }
    }
}
