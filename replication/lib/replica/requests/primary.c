/* primary.c - executes a batch of operations on one key, on that key's primary.
 *
 * The batch is applied to a base value, and the result is written to a quorum as one version. No
 * operation completes before that, so no result exposes a value that could still be lost.
 *
 * The local copy is a valid base if it is trusted (trust.c), or if this shard wrote it under the
 * current fencing token, even if that write failed: the new version then makes it take effect. A
 * batch that starts with a put needs no base. Otherwise the base is the newest version on a quorum,
 * which a READ round finds. On an unverified storage, such a round also has to confirm a trusted
 * copy from an earlier token.
 *
 * Whatever a batch writes supersedes all versions from earlier tokens, including one that only an
 * absent owner still has. So if some owner's storage may be outdated, background work builds on
 * such a version only after a conclusive READ (votes.h).
 *
 * A batch that changes nothing needs only a barrier or a lease (leases.h) if its base is trusted.
 * Any other base is rewritten under a new version, so that no failed write can supersede it later.
 * All rounds of one attempt use the same token.
 *
 * A suspended attempt (apply.c) keeps its base, as it does during a slow round: no other batch can
 * change the key on this primary, and a later primary fences its write off. No operation joins the
 * batch meanwhile, so the base is still one that was read after all of them had arrived. */
#include "base/min_max.h"
#include "replication/lib/replica/requests/requests.h"

/* What an attempt is charged in addition to its values, and for values until it knows them. */
enum { ROUND_BYTES = 512, GUESSED_BYTES = 512 };
/* How long a deletion waits for the last owner before it writes a tombstone instead. */
enum { ALL_OWNERS_MS = 250 };

static void complete(struct henge_shard *shard, struct key_queue *queue) {
    BATCH_FOR_EACH(operation, queue) {
        operation_complete(shard, operation, &operation->result);
    }
    queue_advance(shard, queue);
}

/* --- Rounds --- */

/* Keys that lack a quorum hold their memory until they time out, so each set of owners is a
 * separate user of the budgets. */
static uint32_t owners_id(const struct key_queue *queue) {
    uint32_t id = 0;
    for (uint32_t i = 0; i < queue->quorum.count; i++) {
        id += queue->quorum.slots[i];
    }
    return id;
}

static bool reserve(struct henge_shard *shard, struct key_queue *queue, size_t bytes) {
    return bytes <= queue->charge.bytes || queue->is_in_doubt ||
           queue_reserve(shard, queue, charge_of(BUDGET_ATTEMPTS, owners_id(queue), bytes));
}

/* Writes wait in line while their garbage is being reclaimed too slowly (sweep.c). */
static bool admit_write(struct henge_shard *shard, struct key_queue *queue) {
    if (!budgets_are_writes_limited(&shard->budgets) || queue->write_charge.bytes > 0 ||
        queue->is_in_doubt || !batch_may_write(queue)) {
        return true;
    }
    const struct charge charge = charge_of_class(BUDGET_WRITES, owners_id(queue), WORK_SMALL,
                                                 reclaim_bytes(queue->key_bytes));
    if (!queue_admit(shard, queue, charge)) {
        return false;
    }
    queue->write_charge = budget_take(&shard->budgets, charge);
    return true;
}

/* An operation that expires loses its own charge, but the batch keeps its argument until the last
 * one has ended. */
static size_t held_bytes(const struct key_queue *queue) {
    size_t bytes = ROUND_BYTES + queue->base.size + queue->question.size;
    BATCH_FOR_EACH(operation, queue) {
        bytes += operation->value.size + operation->reply.size +
                 (queue->first != queue->batch_last ? operation->argument_bytes : 0);
    }
    return bytes;
}

SLOW_PATH static void start(struct henge_shard *shard, struct key_queue *queue,
                            struct round_options options) {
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
static bool take_result(struct henge_shard *shard, struct key_queue *queue,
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
    struct key_queue *queue = owner;
    const struct henge_record write = record_in(&queue->write);
    if (result->status != HENGE_OK && result->fenced + 1 == queue->quorum.count &&
        commit_withdraw(shard, result->own_call, queue->hash, write.version)) {
        queue->is_in_doubt = false;
    }
    write_ended(shard, queue, result);
}

SLOW_PATH static void send_write(struct henge_shard *shard, struct key_queue *queue,
                                 bool is_first) {
    COUNT(shard, write_rounds, 1);
    start(shard, queue,
          (struct round_options){.kind = REQUEST_WRITE,
                                 .record = &queue->write,
                                 .ended = is_first ? first_write_ended : write_ended});
}

/* Returns the version under which to store the value. */
static struct henge_record_version
stored_version(struct henge_shard *shard, struct key_queue *queue, const struct value *value) {
    struct henge_record_version version =
        value->is_new ? value->version : version_assign(shard, queue);
    /* A read reports the version of its rewrite, so that a write can be conditional on it. */
    if (!value->is_new && value->bytes != NULL && !queue->is_in_doubt) {
        BATCH_FOR_EACH(operation, queue) {
            if (operation->terms != NULL) {
                operation->terms->info.version = version;
            }
        }
    }
    if (value->expires_ms != 0) {
        const uint64_t now_ms = shard_time(shard).latest_ms;
        version.low |= lifetime_encode(time_later(value->expires_ms, now_ms) - now_ms);
    }
    return version;
}

SLOW_PATH static void write_version(struct henge_shard *shard, struct key_queue *queue,
                                    struct value value, bool changes) {
    if (!value.is_new && MUTANT(EXPIRY_LOST_BY_REWRITE)) {
        value.expires_ms = 0;
    }
    /* No expiry time is stored before an epoch excludes the members that would misread it. */
    if (value.expires_ms != 0 && !queue->has_expiry) {
        expiry_request(shard);
        queue_retry(shard, queue);
        return;
    }
    if (MUTANT(RECOVERY_CHANGES_TOKEN) &&
        henge_quorum_begin(shard->view, queue->hash, &queue->quorum) != HENGE_OK) {
        queue_retry(shard, queue);
        return;
    }
    value.is_new &= !MUTANT(RECOVERY_CHANGES_TOKEN);
    const struct henge_record record = {.version = stored_version(shard, queue, &value),
                                        .key = queue->key,
                                        .key_bytes = queue->key_bytes,
                                        .value = value.bytes,
                                        .value_bytes = value.size,
                                        .is_deleted = value.bytes == NULL};
    const size_t expiry_bytes = value.expires_ms != 0 ? EXPIRY_BYTES : 0;
    const size_t bytes = wire_record_bytes(queue->key_bytes, value.size + expiry_bytes);
    struct byte_buffer write = {0};
    if (!queue->is_in_doubt && !(reserve(shard, queue, held_bytes(queue) + bytes) &&
                                 queue_admit(shard, queue, serve_charge(0, bytes)))) {
        return;
    }
    /* A write that is unlikely to succeed would only end in doubt, so it is not sent. */
    if (fence_admit(shard, queue->hash, shard->self, queue->quorum.since_epoch, false) == 0 ||
        (!queue->is_in_doubt && (shard->is_stopping || handover_is_deposed(shard) ||
                                 space_delays_write(shard, &record))) ||
        !queue_put_record(shard, queue, &write, &record, value.expires_ms)) {
        queue_retry(shard, queue);
        return;
    }
    byte_buffer_move(&shard->blocks, &queue->write, &write);
    queue->write_token = queue->quorum.since_epoch;
    const bool is_first = !queue->is_in_doubt;
    queue->is_in_doubt = changes;
    if (is_first && changes && (record.is_deleted || value.expires_ms != 0)) {
        garbage_debt_note_write(&shard->garbage.debt, record.is_deleted);
    }
    send_write(shard, queue, is_first);
}

static bool is_base_current(const struct key_queue *queue) {
    return version_epoch(record_in(&queue->base).version) >= queue->quorum.since_epoch;
}

static bool is_base_trusted(struct henge_shard *shard, const struct key_queue *queue) {
    const struct henge_record copy = queue_copy(queue);
    return trust_of(shard, &queue->quorum, &copy) != TRUST_NONE;
}

/* Such a version was written by a later primary that this one does not know about yet. */
static bool is_from_the_future(const struct key_queue *queue, const struct byte_buffer *record) {
    return version_epoch(record_in(record).version) > queue->quorum.epoch;
}

/* Asks the owners how their versions compare with that of `known`. */
SLOW_PATH static void read_versions(struct henge_shard *shard, struct key_queue *queue,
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
    options.is_background = batch_is_background(queue);
    options.record = &queue->question;
    start(shard, queue, options);
}

static void all_read_ended(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct key_queue *queue = owner;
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
static void delete_unknown(struct henge_shard *shard, struct key_queue *queue) {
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

SLOW_PATH static void await_resumption(struct henge_shard *shard, struct key_queue *queue,
                                       enum base_kind base_kind) {
    if (reserve(shard, queue, held_bytes(queue))) {
        queue->state = QUEUE_SUSPENDED;
        queue->base_kind = (uint8_t)base_kind;
    }
}

static void execute_on_newest(struct henge_shard *shard, struct key_queue *queue, bool is_final) {
    struct value value;
    const enum effect effect = batch_apply(shard, queue, &value);
    if (effect == EFFECT_RETRY || is_from_the_future(queue, &queue->base)) {
        queue_retry(shard, queue);
    } else if (effect == EFFECT_SUSPENDED) {
        await_resumption(shard, queue, is_final ? BASE_FINAL : BASE_NEWEST);
    } else if (effect == EFFECT_NONE && (is_final || MUTANT(RECOVERY_NOT_WRITTEN))) {
        complete(shard, queue);
    } else if (effect == EFFECT_TOMBSTONE && is_final) {
        delete_unknown(shard, queue);
    } else {
        write_version(shard, queue, value, effect == EFFECT_CHANGES);
    }
}

static void read_ended(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct key_queue *queue = owner;
    if (!take_result(shard, queue, result)) {
        return;
    }
    if (result->is_inconclusive) {
        queue_fail_batch(shard, queue, HENGE_TIMEOUT);
        return;
    }
    if (result->newer.size > 0) {
        byte_buffer_move(&shard->blocks, &queue->base, &result->newer);
    }
    /* If a whole quorum lacks the key, it has never had a visible value. */
    const bool is_final =
        result->is_same &&
        (queue->base.size == 0 || (result->is_own_same && is_base_trusted(shard, queue)));
    execute_on_newest(shard, queue, is_final);
}

/* A barrier also fails because of an epoch that does not affect this key, whereas a READ ignores
 * such an epoch. */
static void barrier_ended(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct key_queue *queue = owner;
    queue->round = NULL;
    if (result->status == HENGE_OK) {
        complete(shard, queue);
    } else {
        read_versions(shard, queue, &queue->base,
                      (struct round_options){.has_own_vote = true, .ended = read_ended});
    }
}

/* --- Beginning an attempt --- */

static void execute_on_own_copy(struct henge_shard *shard, struct key_queue *queue,
                                bool is_trusted) {
    struct value value;
    const enum effect effect = batch_apply(shard, queue, &value);
    if (effect == EFFECT_RETRY) {
        queue_retry(shard, queue);
    } else if (effect == EFFECT_SUSPENDED) {
        await_resumption(shard, queue, is_trusted ? BASE_TRUSTED : BASE_OWN);
    } else if ((MUTANT(READ_UNCONFIRMED) && effect == EFFECT_NONE) ||
               (MUTANT(EXPIRY_SKIPPED_BY_LEASE) && effect == EFFECT_REWRITE &&
                value.bytes == NULL && !record_in(&queue->base).is_deleted &&
                leases_cover(shard, &queue->quorum, queue->hash))) {
        complete(shard, queue);
    } else if (effect != EFFECT_NONE) {
        write_version(shard, queue, value, effect != EFFECT_REWRITE);
    } else if (!is_trusted) {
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

/* In a damaged range, only a version that this shard has written since is sure to be the newest. */
static bool may_have_lost_newer(const struct henge_shard *shard, const struct key_queue *queue,
                                const struct henge_storage_call *load) {
    return load->is_incomplete && !MUTANT(DAMAGED_COPY_TRUSTED) &&
           !(is_base_current(queue) &&
             version_sequence(record_in(&queue->base).version) > shard->storage.damage_sequence);
}

/* The storage may have lost the record silently. A write would make that loss permanent, and an
 * engine without `discard` has no way to report one. Such an engine's reads therefore ask a quorum
 * too, unless a lease spares them the round altogether. */
static bool may_trust_absence(struct henge_shard *shard, const struct key_queue *queue) {
    return !batch_may_write(queue) && (shard->storage.engine.discard != NULL ||
                                       leases_cover(shard, &queue->quorum, queue->hash));
}

static bool needs_conclusive_read(struct henge_shard *shard, const struct key_queue *queue) {
    return !is_single_request(queue) && batch_is_background(queue) &&
           standing_of(shard, &queue->quorum, queue->hash, 1).outdated != 0;
}

static void choose_base(struct henge_shard *shard, struct key_queue *queue) {
    const bool is_absent = queue->base.size == 0;
    const bool may_be_outdated =
        (may_have_lost_writes(shard, &queue->quorum) || needs_conclusive_read(shard, queue)) &&
        !is_base_current(queue);
    const bool is_trusted = (!may_be_outdated && (!is_absent || may_trust_absence(shard, queue)) &&
                             is_base_trusted(shard, queue)) ||
                            (is_absent && MUTANT(ABSENCE_TRUSTED)) ||
                            (!is_absent && MUTANT(RECOVERY_SKIPPED));
    if (is_trusted || is_base_current(queue)) {
        execute_on_own_copy(shard, queue, is_trusted);
    } else {
        read_versions(shard, queue, &queue->base,
                      (struct round_options){.has_own_vote = true, .ended = read_ended});
    }
}

SLOW_PATH static void write_without_base(struct henge_shard *shard, struct key_queue *queue) {
    execute_on_own_copy(shard, queue, false);
}

static inline bool needs_no_base(struct henge_shard *shard, const struct key_queue *queue) {
    const struct operation *first = queue->first;
    return first->kind == HENGE_OP_PUT && !first->is_completed &&
           (first->terms == NULL || !first->terms->given.is_conditional ||
            MUTANT(CONDITION_WITHOUT_BASE)) &&
           check_limits(shard, queue, first) == HENGE_OK;
}

/* A merge that meets kept damage (damage.h) fails, along with all writes that share its sync. So a
 * put in such a range loads its key first, and then fails alone. */
static bool may_meet_damage(const struct henge_shard *shard, const struct key_queue *queue) {
    return damage_overlaps(&shard->storage.damage_file.kept,
                           (struct hash_range){queue->hash, queue->hash});
}

SLOW_PATH static void execute_on_damaged_copy(struct henge_shard *shard, struct key_queue *queue) {
    if (may_meet_damage(shard, queue) && needs_no_base(shard, queue)) {
        byte_buffer_free(&shard->blocks, &queue->base);
        write_without_base(shard, queue);
    } else {
        read_versions(shard, queue, &queue->base, (struct round_options){.ended = read_ended});
    }
}

HOT_PATH static void loaded(struct henge_shard *shard, struct henge_storage_call *call) {
    struct key_queue *queue = call->owner;
    /* Rule 2: a failure of the storage may have rolled the copy back. */
    const bool is_outdated =
        queue->failures != (uint32_t)shard->commit.failures && !MUTANT(LOAD_SURVIVES_FAILURE);
    queue->load = NULL;
    byte_buffer_move(&shard->blocks, &queue->base, &call->output);
    if (call->status != HENGE_OK && call->status != HENGE_NO_MEMORY) {
        queue_fail_batch(shard, queue, HENGE_SYSTEM);
    } else if (call->status != HENGE_OK || is_outdated || is_from_the_future(queue, &queue->base) ||
               !may_reveal(shard, queue->hash)) {
        queue->wanted_bytes =
            (uint32_t)max_of(queue->wanted_bytes, ROUND_BYTES + call->needed_bytes);
        queue_retry(shard, queue);
    } else if (!is_single_request(queue) && !turns_end_loads(shard, queue, call->is_incomplete)) {
        queue_advance(shard, queue);
    } else if (may_have_lost_newer(shard, queue, call)) {
        execute_on_damaged_copy(shard, queue);
    } else {
        choose_base(shard, queue);
    }
}

/* Another primary may have built on the write, or have deleted the key and collected the tombstone.
 * Only if neither has happened can the write be repeated under the new token. */
static void doubt_read_ended(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct key_queue *queue = owner;
    if (!take_result(shard, queue, result)) {
        return;
    }
    if ((result->newer.size > 0 || !result->is_own_same) && !MUTANT(DOUBT_REWRITTEN_BLINDLY)) {
        queue_fail_batch(shard, queue, HENGE_GONE);
    } else {
        write_version(shard, queue, value_in(&queue->write), true);
    }
}

HOT_PATH void primary_begin(struct henge_shard *shard, struct key_queue *queue) {
    const struct henge_record key = {
        .hash = queue->hash, .key = queue->key, .key_bytes = queue->key_bytes};
    if (!admit_write(shard, queue) ||
        !reserve(shard, queue, max_of(queue->wanted_bytes, ROUND_BYTES + GUESSED_BYTES))) {
        return;
    }
    queue->has_expiry = expiry_is_enabled(shard) || MUTANT(EXPIRY_BEFORE_EPOCH);
    /* A batch that may have taken effect is never applied to another base. */
    if (queue->is_in_doubt && !MUTANT(DOUBT_APPLIED_AGAIN)) {
        if (queue->write_token == queue->quorum.since_epoch) {
            send_write(shard, queue, false);
        } else {
            read_versions(shard, queue, &queue->write,
                          (struct round_options){.ended = doubt_read_ended});
        }
    } else if (needs_no_base(shard, queue) && !may_meet_damage(shard, queue)) {
        write_without_base(shard, queue);
    } else if (queue_admit(shard, queue, load_charge())) {
        const struct get get = {.reserved_bytes = queue->charge.bytes, .charge = load_charge()};
        queue->state = QUEUE_LOADING;
        queue->failures = (uint32_t)shard->commit.failures;
        queue->load = storage_get_with(shard, &key, get, shard->epoch, loaded, queue);
        if (queue->load == NULL) {
            queue_retry(shard, queue);
        }
    }
}

/* --- Resuming an attempt --- */

/* A write that was cancelled or has timed out was reported as not executed, so neither its value
 * nor any result that follows from it may be used. */
static bool has_withdrawn_change(const struct key_queue *queue) {
    for (const struct operation *operation = queue->first; operation != queue->progress->last->next;
         operation = operation->next) {
        if (operation->is_completed && operation->changes) {
            return true;
        }
    }
    return false;
}

void primary_resume(struct henge_shard *shard, struct key_queue *queue) {
    if (queue->epoch != shard->epoch || !shard->is_open || shard->is_stopping ||
        has_withdrawn_change(queue)) {
        queue_retry(shard, queue);
    } else if (queue->base_kind == BASE_OWN || queue->base_kind == BASE_TRUSTED) {
        execute_on_own_copy(shard, queue, queue->base_kind == BASE_TRUSTED);
    } else {
        execute_on_newest(shard, queue, queue->base_kind == BASE_FINAL);
    }
}
