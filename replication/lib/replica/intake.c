/* replication/lib/replica/intake.c - see intake.h.
 *
 * A submitter reserves its bytes in one counter before it posts. That counter limits the mailbox,
 * and also tells a closing shard whether a submission is still on its way. */
#include "replication/lib/replica/intake.h"
#include <sched.h>

#define INTAKE_CLOSED (UINT64_C(1) << 63)
enum { MEMORY_DIVISOR = 16 }; /* of memory_bytes_max; only the last submission may exceed that */

struct submission {
    struct mail mail; /* must be first */
    size_t size_bytes;
    uint64_t submitted_ns;
    bool is_scan;
    union {
        struct {
            struct henge_operation operation;
            struct henge_terms terms; /* size_bytes is 0 if there are none */
        };
        struct henge_scan scan;
    };
    uint8_t bytes[]; /* the key and the value, or the bounds */
};

/* Relaxed, here and below: the mailbox orders the submission itself. */
static enum henge_status reserve(struct henge_shard *shard, size_t bytes) {
    _Atomic uint64_t *reserved = &shard->handoff.submitted_bytes;
    uint64_t seen = atomic_load_explicit(reserved, memory_order_relaxed);
    while (seen < shard->replica->options.memory_bytes_max / MEMORY_DIVISOR) {
        if (atomic_compare_exchange_weak_explicit(reserved, &seen, seen + bytes,
                                                  memory_order_relaxed, memory_order_relaxed)) {
            return HENGE_OK;
        }
    }
    return seen >= INTAKE_CLOSED ? HENGE_STOPPED : HENGE_FULL;
}

static void unreserve(struct henge_shard *shard, size_t bytes) {
    atomic_fetch_sub_explicit(&shard->handoff.submitted_bytes, bytes, memory_order_relaxed);
}

/* Allocates a submission, which must then be delivered. */
static enum henge_status prepare(struct henge_shard *shard, size_t extra_bytes,
                                 struct submission **submission_out) {
    const size_t bytes = sizeof(struct submission) + extra_bytes;
    const enum henge_status status =
        replica_is_stopping(shard->replica) ? HENGE_STOPPED : reserve(shard, bytes);
    if (status != HENGE_OK) {
        return status;
    }
    struct submission *submission =
        memory_alloc(&shard->handoff.submissions_memory, bytes, HENGE_MEMORY_CORE);
    if (submission == NULL) {
        unreserve(shard, bytes);
        return HENGE_FULL;
    }
    submission->size_bytes = bytes;
    submission->submitted_ns = env_now_ns(shard->replica->env);
    *submission_out = submission;
    return HENGE_OK;
}

static const void *copy_to(uint8_t *place, const void *bytes, size_t count) {
    return count > 0 ? memcpy(place, bytes, count) : place;
}

static void deliver(struct henge_shard *shard, struct submission *submission) {
    mailbox_post(&shard->handoff.submissions, &submission->mail);
    shard_notify(shard);
}

static enum henge_status post(struct henge_replica *replica, struct henge_operation operation,
                              struct henge_terms terms) {
    if (operation.ticket_out != NULL) {
        return HENGE_INVALID;
    }
    const uint64_t hash = replica->options.hash(operation.key, operation.key_bytes);
    struct henge_shard *shard = replica->shards[lane_index(hash, replica->options.shards)];
    struct submission *submission;
    const enum henge_status status =
        prepare(shard, operation.key_bytes + operation.value_bytes, &submission);
    if (status == HENGE_OK) {
        operation.key = copy_to(submission->bytes, operation.key, operation.key_bytes);
        operation.value = copy_to(submission->bytes + operation.key_bytes, operation.value,
                                  operation.value_bytes);
        submission->is_scan = false;
        submission->operation = operation;
        submission->terms = terms;
        deliver(shard, submission);
    }
    return status;
}

enum henge_status henge_replica_scan(struct henge_replica *replica,
                                     const struct henge_scan *given) {
    struct henge_scan scan;
    if (!scan_read(replica, given, &scan)) {
        return HENGE_INVALID;
    }
    struct henge_shard *shard = replica->shards[lane_index(scan.hash, replica->options.shards)];
    struct submission *submission;
    const enum henge_status status =
        prepare(shard, scan.from_bytes + scan.until_bytes, &submission);
    if (status == HENGE_OK) {
        scan.from = copy_to(submission->bytes, scan.from, scan.from_bytes);
        scan.until = copy_to(submission->bytes + scan.from_bytes, scan.until, scan.until_bytes);
        submission->is_scan = true;
        submission->scan = scan;
        deliver(shard, submission);
    }
    return status;
}

enum henge_status henge_replica_submit(struct henge_replica *replica,
                                       const struct henge_operation *given) {
    struct henge_operation operation;
    return operation_read(replica, given, &operation)
               ? post(replica, operation, (struct henge_terms){0})
               : HENGE_INVALID;
}

enum henge_status henge_replica_submit_with(struct henge_replica *replica,
                                            const struct henge_operation *given,
                                            const struct henge_terms *given_terms) {
    struct henge_operation operation;
    struct henge_terms terms;
    return operation_read(replica, given, &operation) && terms_read(&operation, given_terms, &terms)
               ? post(replica, operation, terms)
               : HENGE_INVALID;
}

/* The time in the mailbox counts toward the timeout. */
static enum henge_status start(struct henge_shard *shard, struct submission *submission) {
    if (submission->is_scan) {
        return scan_start(shard, &submission->scan, submission->submitted_ns);
    }
    struct henge_operation *operation = &submission->operation;
    const uint32_t timeout_ms =
        operation->timeout_ms != 0 ? operation->timeout_ms : shard->replica->options.timeout_ms;
    const uint64_t waited_ms =
        (time_later(shard->polled_ns, submission->submitted_ns) - submission->submitted_ns) /
        NS_PER_MS;
    if (waited_ms >= timeout_ms) {
        COUNT(shard, operations_not_executed, 1);
        counter_add(&shard->operations_failed, 1);
        return HENGE_TIMEOUT;
    }
    operation->timeout_ms = timeout_ms - (uint32_t)waited_ms;
    const enum henge_status status = operation_start(
        shard, operation, submission->terms.size_bytes != 0 ? &submission->terms : NULL);
    return status == HENGE_FULL ? HENGE_BUSY : status; /* in a result, FULL means disk space */
}

static void reject(const struct submission *submission, enum henge_status status) {
    if (submission->is_scan) {
        const struct henge_page page = {.status = status, .next = &submission->scan};
        submission->scan.done(submission->scan.context, &page);
    } else {
        const struct henge_result result = {.outcome = HENGE_NOT_EXECUTED, .status = status};
        submission->operation.done(submission->operation.context, &result);
    }
}

static void take(struct henge_shard *shard, enum henge_status closing_status) {
    for (struct mail *mail = mailbox_take_all(&shard->handoff.submissions); mail != NULL;) {
        struct submission *submission = (struct submission *)mail;
        const size_t bytes = submission->size_bytes;
        mail = mail_next(mail);
        const enum henge_status status =
            shard->is_closed ? closing_status : start(shard, submission);
        unreserve(shard, bytes);
        if (status != HENGE_OK) {
            reject(submission, status);
        }
        memory_release(&shard->handoff.submissions_memory, submission, bytes, HENGE_MEMORY_CORE);
    }
}

void intake_step(struct henge_shard *shard) {
    if (!mailbox_is_empty(&shard->handoff.submissions)) {
        take(shard, HENGE_OK);
    }
}

/* The wait is only for threads that are between their reservation and their post. */
void intake_close(struct henge_shard *shard, enum henge_status status) {
    _Atomic uint64_t *reserved = &shard->handoff.submitted_bytes;
    atomic_fetch_or_explicit(reserved, INTAKE_CLOSED, memory_order_relaxed);
    take(shard, status);
    while (atomic_load_explicit(reserved, memory_order_relaxed) != INTAKE_CLOSED) {
        sched_yield();
        take(shard, status);
    }
}
