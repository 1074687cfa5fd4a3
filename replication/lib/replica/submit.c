/* replication/lib/replica/submit.c - the public functions that start and cancel an operation. */
#include "base/caller_struct.h"
#include "base/min_max.h"
#include "replication/lib/replica/intake.h"
#include "replication/lib/replica/requests/requests.h"

enum { FIRST_BYTES = CALLER_STRUCT_FIRST_BYTES(struct henge_operation, context) };

static bool is_valid(const struct henge_replica_options *options,
                     const struct henge_operation *operation) {
    return operation_traits(operation->kind).is_known && operation->done != NULL &&
           operation->key_bytes <= options->key_bytes_max &&
           operation->value_bytes <= options->value_bytes_max &&
           (operation->key != NULL || operation->key_bytes == 0) &&
           (operation->value != NULL || operation->value_bytes == 0);
}

static enum henge_status submit(struct henge_shard *shard, const struct henge_operation *given,
                                const struct henge_terms *terms) {
    const struct henge_replica_options *options = &shard->replica->options;
    const uint64_t timeout_ns =
        (given->timeout_ms != 0 ? given->timeout_ms : options->timeout_ms) * NS_PER_MS;
    const uint64_t delay_ns =
        given->delay_ms_max != 0 ? given->delay_ms_max * NS_PER_MS : TIME_NEVER;
    const uint64_t hash = options->hash(given->key, given->key_bytes);
    struct charge charge =
        flow_charge(shard, hash, operation_traits(given->kind).may_write,
                    operations_bytes(1, given->key_bytes + given->value_bytes +
                                            (terms != NULL ? sizeof(struct terms) : 0)));
    const uint64_t limit_ns = flow_limit_ns(&shard->flows, shard->submitted_ns, charge, timeout_ns,
                                            0, given->ticket_out != NULL);
    const enum henge_status status =
        flow_check(&shard->flows, &shard->budgets, shard->submitted_ns, charge, limit_ns, delay_ns);
    /* A caller without a delay limit prefers waiting, and gets only backpressure. */
    const bool is_held = status == HENGE_BUSY && given->delay_ms_max == 0;
    if (status != HENGE_OK && !is_held) {
        return status;
    }
    const struct budget *submitted = &shard->budgets.of[BUDGET_SUBMITTED];
    const uint64_t held_bytes = shard->budgets.of[BUDGET_HELD].used;
    if ((is_held || held_bytes > 0) && submitted->used + held_bytes + charge.bytes >
                                           (is_held ? submitted->shared : submitted->max)) {
        return HENGE_FULL;
    }
    if (is_held) {
        charge.budget = BUDGET_HELD;
        shard->queues.held_ns = shard->submitted_ns;
    }
    const uint64_t end_ns = shard->submitted_ns + timeout_ns;
    struct operation *operation = queue_add_with(shard, hash, given, terms,
                                                 end_ns - min_of(timeout_ns / 8, CUTOFF_MARGIN_NS));
    if (operation == NULL) {
        return HENGE_FULL;
    }
    operation->submitted_ns = shard->submitted_ns;
    operation->deadline_ns = end_ns - min_of(timeout_ns / 32, TICK_NS);
    operation->charge = budget_take(&shard->budgets, charge);
    if (given->ticket_out != NULL) {
        operation->has_ticket = true;
        *given->ticket_out = (struct henge_ticket *)operation;
    }
    return HENGE_OK;
}

bool operation_copy(const struct henge_operation *given, struct henge_operation *operation_out) {
    if (given->size_bytes == sizeof(*given)) {
        *operation_out = *given;
        return true;
    }
    *operation_out = (struct henge_operation){.size_bytes = sizeof(*operation_out)};
    return caller_struct_has_size(given, FIRST_BYTES) &&
           caller_struct_read(operation_out, sizeof(*operation_out), FIRST_BYTES, given);
}

bool operation_read(const struct henge_replica *replica, const struct henge_operation *given,
                    struct henge_operation *operation_out) {
    if (!operation_copy(given, operation_out)) {
        return false;
    }
    if (!operation_traits(operation_out->kind).has_argument) {
        operation_out->value_bytes = 0;
    }
    const bool is_ok = is_valid(&replica->options, operation_out);
    operation_out->key = operation_out->key != NULL ? operation_out->key : "";
    return is_ok;
}

bool terms_read(const struct henge_operation *operation, const struct henge_terms *given,
                struct henge_terms *terms_out) {
    const size_t first_bytes = CALLER_STRUCT_FIRST_BYTES(struct henge_terms, info_out);
    *terms_out = (struct henge_terms){.size_bytes = sizeof(*terms_out)};
    if (given == NULL || !caller_struct_has_size(given, first_bytes) ||
        !caller_struct_read(terms_out, sizeof(*terms_out), first_bytes, given)) {
        return false;
    }
    return !terms_have_expiry(terms_out) || operation->kind == HENGE_OP_PUT;
}

HOT_PATH enum henge_status operation_start(struct henge_shard *shard,
                                           const struct henge_operation *operation,
                                           const struct henge_terms *terms) {
    if (shard->is_closed) {
        return HENGE_STOPPED;
    }
    /* One reading of the clock serves all operations until the next poll. */
    if (shard->submitted_ns == 0) {
        shard->submitted_ns = env_now_ns(shard->replica->env);
    }
    const pthread_t outer = blocks_enter(&shard->blocks);
    const enum henge_status status = submit(shard, operation, terms);
    blocks_leave(&shard->blocks, outer);
    COUNT(shard, operations_rejected, status != HENGE_OK);
    return status;
}

HOT_PATH enum henge_status henge_shard_submit(struct henge_shard *shard,
                                              const struct henge_operation *given) {
    struct henge_operation operation;
    if (!operation_read(shard->replica, given, &operation)) {
        return HENGE_INVALID;
    }
    return replica_is_stopping(shard->replica) ? HENGE_STOPPED
                                               : operation_start(shard, &operation, NULL);
}

enum henge_status henge_shard_submit_with(struct henge_shard *shard,
                                          const struct henge_operation *given,
                                          const struct henge_terms *given_terms) {
    struct henge_operation operation;
    struct henge_terms terms;
    if (!operation_read(shard->replica, given, &operation) ||
        !terms_read(&operation, given_terms, &terms)) {
        return HENGE_INVALID;
    }
    return replica_is_stopping(shard->replica) ? HENGE_STOPPED
                                               : operation_start(shard, &operation, &terms);
}

/* A write that is in flight keeps its deadline, so that its outcome stays exact. */
void henge_shard_cancel(struct henge_shard *shard, struct henge_ticket *ticket) {
    struct operation *operation = (struct operation *)ticket;
    if (operation == NULL || operation->is_completed || operation->is_cancelled) {
        return;
    }
    if (operation->charge.budget == BUDGET_SUBMITTED && /* or holding would justify itself */
        !key_lacks_quorum(shard, operation->queue->hash)) {
        flow_note_cancellation(&shard->flows, env_now_ns(shard->replica->env), operation->charge,
                               operation->submitted_ns);
    }
    operation->is_cancelled = true;
    if (operation_is_read(operation) && !operation->is_superseded) {
        operation->deadline_ns = 0;
    }
    operation->queue->expiry_ns = 0;
    queue_review_now(shard, operation->queue);
}
