/* issuer.c - creates receipts while tombstones arrive, and gives them to co-owners that ask.
 *
 * A period of the ledger is closed in three steps, because a snapshot may have any of the unsynced
 * writes: sync its merges, sync a new serial, and save that serial in the history.
 *
 *     request  the token is an epoch in which this member had the tombstones; u64 the time of the
 *              newest, and the receipt that the sender holds
 *     answer   a receipt */
#include "replication/lib/replica/recovery/receipts.h"

/* The ledger spans a little more than tombstone_age_s. */
enum { PERIODS_PER_AGE = 900 };
#define PERIOD_NS_MIN NS_PER_S
/* Announcements must be recent, so a longer period is closed repeatedly. */
#define CLOSE_NS_MAX (4 * NS_PER_S)
#define RETRY_NS NS_PER_S

struct question {
    struct list_link link;
    struct respondent respondent;
    uint64_t written_ns, awaited;
};

/* --- Answering --- */

static void grant(struct henge_shard *shard, const struct question *question) {
    struct receipt receipt = shard->issuer.latest;
    uint8_t body[RECEIPT_BYTES];
    struct bytes_writer writer = bytes_writer_of(body, sizeof(body));
    receipt.serial = ledger_serial(&shard->issuer.ledger, question->written_ns);
    receipt_put(&writer, receipt);
    respond(shard, question->respondent,
            &(struct answer){.body = body, .body_bytes = sizeof(body)});
}

static void answer_questions(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->issuer.questions) {
        struct question *question = LIST_ITEM(link, struct question, link);
        if (question->awaited <= shard->issuer.ledger.closed) {
            grant(shard, question);
        } else if (shard->now_ns >= question->respondent.deadline_ns || shard->is_stopping) {
            respond_with(shard, question->respondent, ANSWER_REJECTED);
        } else {
            continue;
        }
        list_remove(link);
        blocks_release(&shard->blocks, question, sizeof(*question));
    }
}

void issuer_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                    uint64_t id) {
    if (request->flags != 0) {
        announcement_receive(shard, sender, request, id);
        return;
    }
    const struct respondent respondent = {.id = id, .deadline_ns = deadline_of(shard, request)};
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    const uint64_t written_ns = bytes_get_u64(&reader);
    const struct receipt held = receipt_get(&reader);
    /* This process may have lost what an earlier one had acknowledged. */
    const bool was_running =
        (fence_start_epoch(shard) != 0 && fence_start_epoch(shard) <= request->token) ||
        MUTANT(RECEIPT_ACROSS_RESTART);
    struct question *question = !reader.failed && receipt_honor(shard, held) && was_running
                                    ? blocks_alloc(&shard->blocks, sizeof(*question))
                                    : NULL;
    if (question == NULL) {
        respond_with(shard, respondent, ANSWER_REJECTED);
        return;
    }
    *question = (struct question){.respondent = respondent,
                                  .written_ns = written_ns,
                                  .awaited = ledger_awaited(&shard->issuer.ledger, written_ns)};
    list_insert_last(&shard->issuer.questions, &question->link);
}

/* --- Closing a period --- */

static void abort_close(struct henge_shard *shard) {
    ledger_abort_close(&shard->issuer.ledger);
    shard->issuer.retry_ns = shard->now_ns + RETRY_NS;
}

static void serial_synced(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct issuer *issuer = owner;
    if (answer->status != ANSWER_DONE) {
        abort_close(shard);
        return;
    }
    issuer->latest = receipt_create(shard, issuer->latest.serial);
    issuer->awaited_change = shard->receipt_file.changes;
}

static void merges_synced(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct issuer *issuer = owner;
    if (answer->status != ANSWER_DONE || !shard->is_open) {
        abort_close(shard);
        return;
    }
    floor_seal(&shard->floor);
    issuer->latest.serial = shard->floor.serial;
    if (commit_call(shard, commit_save(shard, true), serial_synced, issuer) == NULL) {
        abort_close(shard);
    }
}

static uint64_t period_ns(const struct henge_shard *shard) {
    return max_of(shard->replica->options.tombstone_age_s * NS_PER_S / PERIODS_PER_AGE,
                  PERIOD_NS_MIN);
}

static void begin_close(struct henge_shard *shard, struct task *task) {
    struct issuer *issuer = LIST_ITEM(task, struct issuer, task);
    const uint64_t oldest_ns = issuer->ledger.open_ns;
    if (period_ns(shard) > CLOSE_NS_MAX) { /* it supersedes the period's earlier closes */
        ledger_note_tombstone(&issuer->ledger, oldest_ns - oldest_ns % period_ns(shard));
    }
    issuer->began_ns = issuer->ledger.closed > 0 ? shard->now_ns : 0;
    ledger_begin_close(&issuer->ledger);
    if (commit_call(shard, commit_open(shard, BATCH_WAIT, 0), merges_synced, issuer) == NULL) {
        abort_close(shard);
    }
}

/* Returns when to close the open period, or TIME_NEVER. A restored copy must keep its serial until
 * a peer has seen it, and one that keeps being refused must not fill its history. */
static uint64_t close_ns(const struct henge_shard *shard) {
    const struct issuer *issuer = &shard->issuer;
    if (!list_is_empty(&issuer->questions)) {
        return continuity_may_advance_serial(&shard->continuity) || is_up_since_start(shard)
                   ? 0
                   : TIME_NEVER;
    }
    if (issuer->ledger.open_ns == TIME_NEVER || task_is_scheduled(&issuer->task) ||
        !is_up_since_start(shard)) {
        return TIME_NEVER;
    }
    return issuer->began_ns == 0 ? 0 : issuer->began_ns + min_of(period_ns(shard), CLOSE_NS_MAX);
}

void issuer_step(struct henge_shard *shard) {
    struct issuer *issuer = &shard->issuer;
    if (issuer->awaited_change != 0 && shard->receipt_file.saved >= issuer->awaited_change) {
        issuer->awaited_change = 0;
        ledger_end_close(&issuer->ledger, issuer->latest.serial);
        announcements_publish(shard, issuer->latest);
    }
    answer_questions(shard);
    const uint64_t due_ns =
        shard->is_open && !issuer->ledger.is_closing ? close_ns(shard) : TIME_NEVER;
    if (due_ns != TIME_NEVER) {
        task_schedule(shard, &issuer->task, time_later(due_ns, issuer->retry_ns));
    }
}

void issuer_init(struct henge_shard *shard) {
    task_init(&shard->issuer.task, begin_close);
    list_init(&shard->issuer.questions);
}

void issuer_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->issuer.questions) {
        blocks_release(&shard->blocks, LIST_ITEM(link, struct question, link),
                       sizeof(struct question));
    }
}
