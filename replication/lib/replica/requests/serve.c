/* serve.c - an owner's side of a round: checks the fence, and reads or writes the
 * local copy. */
#include "replication/lib/replica/network/relay.h"
#include "replication/lib/replica/recovery/receipts.h"
#include "replication/lib/replica/requests/requests.h"

/* A READ or a CHECK. */
struct read {
    struct list_link link;
    struct respondent respondent;
    struct henge_record_version known; /* the version that the primary has */
    uint64_t hash, token, failures;
    uint32_t sender;
    bool is_check, is_current_owner;
    struct byte_buffer record; /* the key of a CHECK, or the answer to a READ */
};

static void read_free(struct henge_shard *shard, struct read *read) {
    list_remove(&read->link);
    byte_buffer_free(&shard->blocks, &read->record);
    blocks_release(&shard->blocks, read, sizeof(*read));
}

static void read_fail(struct henge_shard *shard, struct read *read, enum answer_status status) {
    respond_with(shard, read->respondent, status);
    read_free(shard, read);
}

/* Calls `ended` when the batch is durable or, without a batch, everything that is visible now. */
static bool read_wait(struct henge_shard *shard, struct read *read, struct batch *batch,
                      void (*ended)(struct henge_shard *, void *, const struct answer *)) {
    const struct respondent waiter = {.call = call_create(shard, ended, read),
                                      .deadline_ns = read->respondent.deadline_ns};
    if (waiter.call == NULL) {
        return false;
    }
    if (batch != NULL ? commit_wait(shard, batch, waiter) : commit_confirm(shard, waiter)) {
        return true;
    }
    waiter.call->owner = NULL;
    respond_with(shard, waiter, ANSWER_REJECTED);
    return false;
}

static void send_newer(struct henge_shard *shard, void *owner, const struct answer *synced) {
    struct read *read = owner;
    const struct answer answer = {.next = 1,
                                  .body = read->record.bytes,
                                  .body_bytes = read->record.size,
                                  .shared = byte_buffer_shared(&read->record),
                                  .is_repeatable = true};
    respond(shard, read->respondent, synced->status == ANSWER_DONE ? &answer : synced);
    read_free(shard, read);
}

static bool may_send_record(struct henge_shard *shard, const struct read *read) {
    return may_reveal(shard, read->hash) &&
           (read->sender == shard->self ||
            witness_has_heard(shard, link_for(shard, read->sender, read->hash)));
}

/* `next` indicates whether the two versions differ, and a READ gets a record that is newer than the
 * primary's. Rule 1: whatever the primary will rely on must be durable here. */
static void answer_read(struct henge_shard *shard, struct read *read, struct byte_buffer *output) {
    const struct henge_record_version own = record_in(output).version;
    const bool is_newer = henge_record_version_is_newer(own, read->known);
    const bool is_older = henge_record_version_is_newer(read->known, own);
    const bool is_intact = read->failures == shard->commit.failures;
    /* A future owner may still have stale records. The current owners have every acknowledged
     * write. */
    if (is_newer && !read->is_check && (read->is_current_owner || MUTANT(LEFTOVERS_ARE_READ))) {
        byte_buffer_move(&shard->blocks, &read->record, output);
        if (MUTANT(READ_OF_UNSYNCED)) {
            send_newer(shard, read, &(struct answer){.status = ANSWER_DONE});
        } else if (!is_intact || !may_send_record(shard, read) ||
                   !read_wait(shard, read, NULL, send_newer)) {
            read_fail(shard, read, ANSWER_REJECTED);
        }
        return;
    }
    /* A primary of an older release returns its failed write once a quorum has it. */
    const bool is_relied_on = !is_newer && !is_older && !MUTANT(CONFIRMS_UNSYNCED) &&
                              (read->is_check || version_epoch(own) >= read->token);
    COUNT(shard, records_repaired, read->is_check && is_older); /* by the rewrite that follows */
    if (!is_relied_on) {
        respond(shard, read->respondent, &(struct answer){.next = is_newer || is_older});
    } else if (!is_intact || !commit_confirm(shard, read->respondent)) {
        respond_with(shard, read->respondent, ANSWER_REJECTED);
    }
    read_free(shard, read);
}

static void read_ended(struct henge_shard *shard, struct henge_storage_call *call) {
    struct read *read = call->owner;
    if (call->status == HENGE_OK && call->is_incomplete && !MUTANT(DAMAGED_COPY_VOTES)) {
        read_fail(shard, read, ANSWER_STORAGE_ERROR);
    } else if (call->status == HENGE_OK) {
        answer_read(shard, read, &call->output);
    } else {
        read_fail(shard, read, answer_of(call->status));
    }
}

static bool load(struct henge_shard *shard, struct read *read, struct henge_record key) {
    key.hash = read->hash;
    key.version = read->is_check ? VERSION_INFINITE : key.version; /* it needs no value */
    return storage_get_with(shard, &key, (struct get){.wants_newer_only = true}, shard->epoch,
                            read_ended, read) != NULL;
}

/* No client waits for a CHECK, so it reads the storage as background work. */
static void load_checks(struct henge_shard *shard, struct task *task) {
    const struct list_link *checks = &shard->checks.waiting;
    const uint64_t began_ns = slice_begin(shard);
    for (bool is_over = false; !list_is_empty(checks) && !is_over;
         is_over = slice_is_over(shard, TASK_RECOVERY, began_ns)) {
        struct read *read = LIST_ITEM(checks->next, struct read, link);
        list_remove(&read->link);
        list_insert_last(&shard->reads, &read->link);
        if (shard->now_ns > read->respondent.deadline_ns ||
            fence_admit(shard, read->hash, read->sender, read->token, false) == 0 ||
            !load(shard, read, record_in(&read->record))) {
            read_fail(shard, read, ANSWER_REJECTED);
        }
    }
    throttle_note_work(&shard->throttle, shard->now_ns);
    if (!list_is_empty(checks)) {
        task_schedule_as(shard, task, TASK_RECOVERY, 0);
    }
}

static void flushed(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct read *read = owner;
    if (answer->status != ANSWER_DONE) {
        read_fail(shard, read, ANSWER_REJECTED);
        return;
    }
    list_remove(&read->link);
    list_insert_last(&shard->checks.waiting, &read->link);
    if (!task_is_scheduled(&shard->checks.task)) {
        task_schedule_as(shard, &shard->checks.task, TASK_RECOVERY, 0);
    }
}

/* Rule 3: a CHECK first waits for the queued merges, since one may bring a newer version. */
static bool flush(struct henge_shard *shard, struct read *read, const struct henge_record *key) {
    struct batch *batch = commit_open(shard, BATCH_WAIT, 0);
    return batch != NULL && wire_put_record(&shard->blocks, &read->record, key) &&
           read_wait(shard, read, batch, flushed);
}

static bool begin_read(struct henge_shard *shard, uint32_t sender, const struct request *request,
                       const struct henge_record *key, struct respondent respondent) {
    struct read *read = blocks_alloc(&shard->blocks, sizeof(*read));
    if (read == NULL) {
        return false;
    }
    const struct henge_route owners = current_owners(shard->view, key->hash);
    *read = (struct read){.respondent = respondent,
                          .known = key->version,
                          .hash = key->hash,
                          .token = request->token,
                          .failures = shard->commit.failures,
                          .sender = sender,
                          .is_check = request->kind == REQUEST_CHECK,
                          .is_current_owner = henge_route_has(&owners, shard->self)};
    list_insert_last(&shard->reads, &read->link);
    const bool is_begun = read->is_check && !MUTANT(CHECK_BEFORE_MERGE) ? flush(shard, read, key)
                                                                        : load(shard, read, *key);
    if (!is_begun) {
        read_free(shard, read);
    }
    return is_begun;
}

static bool begin_write(struct henge_shard *shard, uint64_t epoch, const struct request *request,
                        const struct henge_record *record, struct respondent respondent) {
    /* Rule 1: a version is listed before it can be stored. */
    if (!MUTANT(WRITES_NOT_LISTED)) {
        (void)track_version(shard, record, LINE_WAITING);
    }
    if (!record->is_deleted) {
        announcements_note_write(shard);
    }
    return commit_wait(shard, commit_write(shard, epoch, record, request->shared), respondent);
}

static bool is_being_pulled(const struct henge_shard *shard, uint64_t hash) {
    LIST_FOR_EACH(link, &shard->pulls) {
        const struct pull_window *window = LIST_ITEM(link, struct pull_window, link);
        if (window->first <= hash && hash <= window->last) {
            return true;
        }
    }
    return false;
}

/* The request has waited for receipts, so it is admitted again. */
static void remove_tombstone(struct henge_shard *shard, const struct forget *forget) {
    const struct henge_record *tombstone = &forget->tombstone;
    const uint64_t epoch =
        fence_admit(shard, tombstone->hash, forget->sender, forget->token, false);
    struct batch *batch = NULL;
    if (epoch != 0 && (!is_being_pulled(shard, tombstone->hash) || MUTANT(FORGETS_DURING_COPY))) {
        relay_note_forget(shard, forget->sender, tombstone->version);
        batch = commit_open(shard, BATCH_REMOVE, epoch);
    }
    if (batch == NULL || !commit_add(shard, batch, tombstone) ||
        !commit_wait(shard, batch, forget->respondent)) {
        respond_with(shard, forget->respondent, ANSWER_REJECTED);
    }
}

SLOW_PATH static bool begin_forget(struct henge_shard *shard, uint32_t sender,
                                   const struct request *request,
                                   const struct henge_record *tombstone,
                                   struct respondent respondent) {
    const struct forget forget = {.tombstone = *tombstone,
                                  .sender = sender,
                                  .token = request->token,
                                  .epoch = request->flags != 0 ? request->token + request->flags - 1
                                                               : shard->epoch,
                                  .respondent = respondent,
                                  .carry_out = remove_tombstone};
    return removal_begin(shard, &forget);
}

void serve_fenced(struct henge_shard *shard, uint32_t sender, const struct request *request,
                  uint64_t hash, const struct henge_record *record, struct respondent respondent) {
    const bool is_write = request->kind == REQUEST_WRITE;
    const uint64_t epoch = fence_admit(shard, hash, sender, request->token, is_write);
    struct henge_record hashed = *record;
    bool is_begun = false;
    hashed.hash = hash;
    respondent.deadline_ns = deadline_of(shard, request);
    respondent.charge =
        budget_take(&shard->budgets, serve_charge(respondent.id, request->body_bytes));
    if (epoch != 0 && request->kind == REQUEST_READ) {
        is_begun = begin_read(shard, sender, request, &hashed, respondent);
    } else if (epoch != 0 && request->kind == REQUEST_CHECK) {
        is_begun = (!is_being_pulled(shard, hash) || MUTANT(CHECK_DURING_PULL)) &&
                   begin_read(shard, sender, request, &hashed, respondent);
    } else if (epoch != 0 && is_write) {
        is_begun = space_accept_write(shard, sender, &hashed) &&
                   begin_write(shard, epoch, request, &hashed, respondent);
    } else if (epoch != 0) {
        is_begun = begin_forget(shard, sender, request, &hashed, respondent);
    }
    if (!is_begun) { /* `next` promises that the request has had no effect */
        respond(shard, respondent, &(struct answer){.status = ANSWER_REJECTED, .next = epoch == 0});
    }
}

void serve_received(struct henge_shard *shard, uint32_t sender, const struct request *request,
                    uint64_t id) {
    const struct respondent respondent = {.id = id};
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    struct henge_record record;
    if (!wire_get_record(&reader, &record) ||
        !budget_admits(&shard->budgets, serve_charge(id, request->body_bytes))) {
        respond_with(shard, respondent, ANSWER_REJECTED);
        return;
    }
    const uint64_t hash = key_hash(shard, &record);
    struct peer_link *primary = link_for(shard, sender, hash);
    if (primary != NULL) {
        primary->served_ns = shard->now_ns;
    }
    serve_fenced(shard, sender, request, hash, &record, respondent);
}

void serve_init(struct henge_shard *shard) {
    task_init(&shard->checks.task, load_checks);
    list_init(&shard->reads);
    list_init(&shard->checks.waiting);
}

void serve_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->checks.waiting) {
        read_free(shard, LIST_ITEM(link, struct read, link));
    }
    LIST_FOR_EACH(link, &shard->reads) {
        read_free(shard, LIST_ITEM(link, struct read, link));
    }
}
