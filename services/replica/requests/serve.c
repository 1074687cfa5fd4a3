/* serve.c - an owner's side of a round: checks the fence, and reads or writes the
 * local copy. */
#include "services/replica/requests/requests.h"

struct read {
    struct list_link link;
    struct respondent respondent;
    struct henge_record_version known; /* the version that the primary has */
    uint64_t token, failures;
    bool is_current_owner;
};

/* A record is sent only if it is newer than the primary's. `next` indicates whether the two
 * versions differ. */
static void answer_read(struct henge_shard *shard, const struct read *read,
                        const struct byte_buffer *output) {
    const struct henge_record_version own = record_in(output).version;
    const bool is_newer = henge_record_version_is_newer(own, read->known);
    struct answer answer = {.next = is_newer || henge_record_version_is_newer(read->known, own),
                            .is_repeatable = true};
    /* If a quorum has the primary's version, the primary returns it without a rewrite, so it must
     * be durable here. */
    if (answer.next == 0 && version_epoch(own) >= read->token && !MUTANT(CONFIRMS_UNSYNCED)) {
        if (read->failures != shard->commit.failures || !commit_confirm(shard, read->respondent)) {
            respond_with(shard, read->respondent, ANSWER_REJECTED);
        }
        return;
    }
    /* A future owner may still have stale records. The current owners have every acknowledged
     * write. */
    if (is_newer && (read->is_current_owner || MUTANT(LEFTOVERS_ARE_READ))) {
        answer.body = output->bytes;
        answer.body_bytes = output->size;
        answer.shared = byte_buffer_shared(output);
    }
    respond(shard, read->respondent, &answer);
}

static void read_free(struct henge_shard *shard, struct read *read) {
    list_remove(&read->link);
    blocks_release(&shard->blocks, read, sizeof(*read));
}

static void read_ended(struct henge_shard *shard, struct henge_storage_call *call) {
    struct read *read = call->owner;
    if (call->status == HENGE_OK && call->is_incomplete && !MUTANT(DAMAGED_COPY_VOTES)) {
        respond_with(shard, read->respondent, ANSWER_STORAGE_ERROR);
    } else if (call->status == HENGE_OK) {
        answer_read(shard, read, &call->output);
    } else {
        respond_with(shard, read->respondent, answer_of(call->status));
    }
    read_free(shard, read);
}

static bool begin_read(struct henge_shard *shard, uint64_t token, const struct henge_record *key,
                       struct respondent respondent) {
    struct read *read = blocks_alloc(&shard->blocks, sizeof(*read));
    if (read == NULL) {
        return false;
    }
    const struct henge_route owners = current_owners(shard->view, key->hash);
    *read = (struct read){.respondent = respondent,
                          .known = key->version,
                          .token = token,
                          .failures = shard->commit.failures,
                          .is_current_owner = henge_route_has(&owners, shard->self)};
    list_insert_last(&shard->reads, &read->link);
    if (storage_get_with(shard, key, (struct get){.wants_newer_only = true}, shard->epoch,
                         read_ended, read) == NULL) {
        read_free(shard, read);
        return false;
    }
    return true;
}

static bool is_being_pulled(const struct henge_shard *shard, uint64_t hash) {
    LIST_FOR_EACH(link, &shard->pulls) {
        const struct pull_window *window = LIST_ITEM(link, struct pull_window, link);
        if (window->first <= hash && hash <= window->last) {
            return !MUTANT(FORGETS_DURING_COPY);
        }
    }
    return false;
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
        is_begun = begin_read(shard, request->token, &hashed, respondent);
    } else if (epoch != 0 && is_write) {
        is_begun =
            space_accept_write(shard, sender, &hashed) &&
            commit_wait(shard, commit_write(shard, epoch, &hashed, request->shared), respondent);
    } else if (epoch != 0 && !is_being_pulled(shard, hash)) {
        if (henge_record_version_is_newer(record->version, shard->relaying.forgotten)) {
            shard->relaying.forgotten = record->version;
        }
        struct batch *batch = commit_open(shard, BATCH_REMOVE, epoch);
        is_begun = batch != NULL && commit_add(shard, batch, &hashed) &&
                   commit_wait(shard, batch, respondent);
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

void serve_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->reads) {
        read_free(shard, LIST_ITEM(link, struct read, link));
    }
}
