/* quorum.c - quorum reads and writes, with read repair, in gossip mode.
 *
 * An operation is sent to all owners and succeeds once a quorum (2 of 3) has replied. Any two
 * quorums intersect, so a read sees the latest acknowledged write. While the ring is changing, an
 * operation needs a joint quorum: one of the current owners and one of the next.
 *
 * The quorum does not shrink with the ring. Otherwise, a partitioned process that sees no other
 * members would acknowledge writes that the others do not have.
 *
 * An operation can take several rounds: DEL reads before it writes, a write may need a later
 * timestamp, and any round may be retried. To keep the operations on a key in order, a process
 * therefore runs only one at a time. So that a busy key is not limited to one operation per round
 * trip, the one that runs is the last of a *batch*, and its result also answers the others.
 *
 * kv follows the rules under "Quorums" in docs/storage-engines.md, and leaves rule 4, one change at
 * a time, to its operator. DEL counts the keys that existed just before it deleted them. */
#include "replication/servers/kv/kv.h"

#include <stdlib.h>

enum { CURRENT = 0, NEXT, RINGS_COUNT };

/* As the timestamp of a READ, this asks for an empty value in place of a large one. Members that
 * do not know it send the whole value. */
enum { VERSION_ONLY = 1 };

/* An operation in flight. It is sent to the owners in rounds until one round reaches a quorum. The
 * struct is freed only after all of its requests have completed. */
struct operation {
    struct submission conversion; /* must be first: for the managed topology */
    TAILQ_ENTRY(operation) link;  /* in cluster->operations, until it is converted */
    TAILQ_ENTRY(operation) bucket_link, due_link; /* in cluster->by_key and cluster->due */
    struct operation *first;                      /* of the batch that this operation runs for */
    struct cluster *cluster;
    enum operation_kind kind;
    struct submission *submission; /* NULL once it is done */
    uint64_t hash, deadline_ns;
    uint64_t batch_deadline_ns; /* the latest deadline in a batch that starts with it */
    struct buffer message;      /* the READ or WRITE request and its record */
    struct buffer found;        /* READ: the newest record so far, encoded as a WRITE */
    size_t open_count;          /* requests in flight, across all rounds */
    /* State of the current round: */
    unsigned round;
    bool is_waiting; /* for a retry */
    size_t needed[RINGS_COUNT], answered[RINGS_COUNT], open[RINGS_COUNT];
    size_t read, agreed; /* READ: owners that replied; those with the newest version */
    uint64_t newer_time; /* WRITE: timestamp of a newer version found on an owner */
    size_t unread_size;  /* READ: of a value for which there was no memory */
    bool is_full;
    bool is_in_doubt; /* across all rounds: an owner may have stored the write */
};

struct vote {
    struct call call; /* must be first */
    struct operation *operation;
    unsigned round;
    bool owns[RINGS_COUNT];
};

static void round_begin(struct operation *operation);

static struct request *request_in(const struct buffer *message) {
    return (struct request *)buffer_bytes(message);
}

static struct record *record_in(const struct buffer *message) {
    return buffer_size(message) == 0 ? NULL : (struct record *)(request_in(message) + 1);
}

static bool lacks_memory(size_t size, size_t copies) {
    return size > REPLIES_MIN && copies * size > buffers_unused();
}

static struct operation_list *bucket_of(const struct operation *operation) {
    return &operation->cluster->by_key[operation->hash % OPERATION_BUCKETS];
}

/* Returns the first operation in a bucket, starting at `from`, with the same key as `operation`. */
static struct operation *find_same_key(struct operation *from, const struct operation *operation) {
    const struct slice key = record_key(record_in(&operation->message));
    while (from != NULL &&
           (from->hash != operation->hash || !record_has_key(record_in(&from->message), key))) {
        from = TAILQ_NEXT(from, bucket_link);
    }
    return from;
}

static struct operation *next_of_key(const struct operation *operation) {
    return find_same_key(TAILQ_NEXT(operation, bucket_link), operation);
}

static void finish(struct operation *operation, const struct result *result) {
    TAILQ_REMOVE(bucket_of(operation), operation, bucket_link);
    operation->submission->done(operation->submission, result);
    operation->submission = NULL;
    buffer_free(&operation->message);
    buffer_free(&operation->found);
    if (operation->conversion.done == NULL) {
        TAILQ_REMOVE(&operation->cluster->operations, operation, link);
    }
}

static void release(struct operation *operation) {
    if (operation->submission == NULL && operation->open_count == 0) {
        free(operation);
    }
}

/* Finishes the last operation of a batch, and schedules the next batch on its key. */
static void finish_last(struct operation *last, const struct result *result) {
    struct operation *next = find_same_key(TAILQ_FIRST(bucket_of(last)), last);
    next = next == last ? next_of_key(last) : next;
    if (next != NULL) {
        TAILQ_INSERT_TAIL(&last->cluster->due, next, due_link);
    }
    finish(last, result);
}

/* Answers a batch as if its operations had run one after another. `record` is what was read. */
static void succeed(struct operation *last, bool existed, const struct record *record) {
    struct result result = {.existed = existed, .value = record_value(record)};
    struct operation *writer = NULL; /* the latest SET, whose message holds result.value */
    for (struct operation *member = last->first, *next; member != last; member = next) {
        struct operation *done = member;
        next = next_of_key(member);
        if (member->kind == SET) {
            result = (struct result){.existed = true,
                                     .value = record_value(record_in(&member->message))};
            done = writer;
            writer = member;
        }
        if (done != NULL) {
            const bool deletes = done->kind == DELETE;
            const struct result without_value = {.existed = result.existed};
            finish(done, done->kind == GET ? &result : &without_value);
            release(done);
            if (deletes) {
                result = (struct result){0};
            }
        }
    }
    if (writer != NULL) {
        finish(writer, &(struct result){0});
        release(writer);
        result.value = (struct slice){0};
    }
    finish_last(last, &result);
}

/* Operations to which the failure does not apply, such as the reads in a batch that found a store
 * full, run again in the next batch. */
static void fail(struct operation *last, const struct result *result) {
    for (struct operation *member = last->first, *next; member != last; member = next) {
        next = next_of_key(member);
        if (is_read(last->kind) ? member->kind == last->kind : !is_read(member->kind)) {
            finish(member, result);
            release(member);
        }
    }
    finish_last(last, result);
}

static void read_succeeded(struct operation *operation) {
    struct cluster *cluster = operation->cluster;
    struct record *found = record_in(&operation->found);
    const bool has_value = found != NULL && found->value_size != NO_VALUE;
    if (operation->kind == DELETE && has_value) {
        found->value_size = NO_VALUE;
        found->time = cluster_next_time(cluster);
        found->writer = cluster->writer;
    } else if (operation->kind == DELETE || found == NULL || operation->agreed == operation->read) {
        succeed(operation, has_value, found);
        return;
    } else if (found->value_size == 0 && record_in(&operation->message)->time == VERSION_ONLY) {
        record_in(&operation->message)->time = 0; /* read repair needs the real value */
        round_begin(operation);
        return;
    } /* otherwise read repair, so that no later read sees an older version */
    buffer_free(&operation->message);
    operation->message = operation->found;
    operation->found = (struct buffer){0};
    round_begin(operation);
}

static void write_succeeded(struct operation *operation) {
    struct record *record = record_in(&operation->message);
    if (operation->newer_time > 0 && !is_read(operation->kind)) {
        /* The other version may really be older, written by a clock that runs ahead: rewrite. */
        record->time = cluster_next_time(operation->cluster);
        round_begin(operation);
    } else {
        const bool has_value = record->value_size != NO_VALUE || operation->kind == DELETE;
        succeed(operation, has_value, record);
    }
}

static void round_failed(struct operation *operation) {
    const bool is_in_doubt = operation->is_in_doubt && !is_read(operation->kind);
    if (operation->is_full) {
        fail(operation,
             &(struct result){.outcome = is_read(operation->kind) ? FULL : FULL_IN_DOUBT});
    } else if (operation->kind == GET && operation->unread_size > 0) {
        fail(operation,
             &(struct result){.outcome = NO_MEMORY, .value.size = operation->unread_size});
    } else if (now_ns() < operation->deadline_ns) {
        operation->is_waiting = true;
        operation->cluster->waiting_count++;
    } else {
        fail(operation, &(struct result){.outcome = is_in_doubt ? IN_DOUBT : UNAVAILABLE});
    }
}

/* Decides the round as soon as a quorum is reached or has become impossible. */
static void round_check(struct operation *operation) {
    bool has_quorums = true;
    bool has_failed = false;
    for (size_t i = 0; i < RINGS_COUNT; i++) {
        has_quorums &= operation->answered[i] >= operation->needed[i];
        has_failed |= operation->answered[i] + operation->open[i] < operation->needed[i];
    }
    if (has_quorums || has_failed) {
        const bool is_write = request_in(&operation->message)->kind == WRITE;
        operation->is_in_doubt |= is_write && operation->open[CURRENT] + operation->open[NEXT] > 0;
        operation->round++; /* ignore late replies */
        (has_failed ? round_failed : is_write ? write_succeeded : read_succeeded)(operation);
    }
}

/* Keeps the newest of the versions that the owners return. */
static void take_version(struct operation *operation, const struct answer *answer, size_t size) {
    const struct record *record = record_read(answer + 1, size - sizeof(*answer));
    const struct record *newest = record_in(&operation->found);
    const struct request repair = {.kind = WRITE};
    operation->read++;
    if (record != NULL && newest != NULL && !record_is_newer(record, newest)) {
        operation->agreed += !record_is_newer(newest, record);
    } else if (record != NULL) {
        operation->agreed = 1;
        buffer_free(&operation->found);
        buffer_reserve(&operation->found, sizeof(repair) + record_size(record));
        buffer_append(&operation->found, &repair, sizeof(repair));
        buffer_append(&operation->found, record, record_size(record));
    }
}

/* Returns the size of the value in the reply to a READ if either member has no memory for it. */
static size_t unread_size(const struct answer *answer, size_t size) {
    if (answer->status == STORE_FULL) {
        return answer->next;
    }
    return lacks_memory(size, 1)
               ? record_value(record_read(answer + 1, size - sizeof(*answer))).size
               : 0;
}

static void vote_ended(struct call *call, const struct answer *answer, size_t size, bool in_doubt) {
    const struct vote vote = *(struct vote *)call;
    struct operation *operation = vote.operation;
    free(call);
    operation->open_count--;
    /* After the conversion, the replies that are still due are ignored. */
    if (operation->submission != NULL && vote.round == operation->round &&
        !operation->cluster->is_managed) {
        const bool is_write = request_in(&operation->message)->kind == WRITE;
        const size_t unread = answer == NULL || is_write ? 0 : unread_size(answer, size);
        const bool is_done = answer != NULL && answer->status <= DONE_INCOMPLETE && unread == 0;
        operation->unread_size = unread > 0 ? unread : operation->unread_size;
        /* Among the current owners, only a complete copy counts. */
        const bool counts = is_done && answer->status == DONE;
        operation->answered[CURRENT] += vote.owns[CURRENT] && counts;
        operation->answered[NEXT] += vote.owns[NEXT] && is_done;
        operation->open[CURRENT] -= vote.owns[CURRENT];
        operation->open[NEXT] -= vote.owns[NEXT];
        operation->is_in_doubt |= is_write && (is_done || in_doubt);
        operation->is_full |= is_write && answer != NULL && answer->status == STORE_FULL;
        if (is_done && is_write && answer->next > 0) {
            operation->newer_time = answer->next;
            cluster_saw_time(operation->cluster, answer->next);
        } else if (is_done && !is_write) {
            take_version(operation, answer, size);
        }
        round_check(operation);
    }
    release(operation);
}

static void ask(struct operation *operation, uint32_t slot, bool owns_now, bool owns_next) {
    const struct buffer *message = &operation->message;
    struct vote *vote = allocate(sizeof(*vote));
    *vote = (struct vote){.call.ended = vote_ended,
                          .operation = operation,
                          .round = operation->round,
                          .owns = {owns_now, owns_next}};
    operation->open_count++;
    operation->open[CURRENT] += owns_now;
    operation->open[NEXT] += owns_next;
    messages_ask(operation->cluster, slot, request_in(message), buffer_size(message), ANSWER_MS,
                 &vote->call);
}

static void round_begin(struct operation *operation) {
    struct cluster *cluster = operation->cluster;
    const struct place place = cluster_find(cluster, operation->hash);
    /* A minority asks no owner, so the round fails without changing anything. */
    const struct henge_route *route = place.has_majority ? &place.route : &(struct henge_route){0};
    const size_t quorum = cluster->quorum;
    request_in(&operation->message)->rings = place.rings;
    buffer_free(&operation->found);
    operation->read = operation->agreed = operation->newer_time = operation->unread_size = 0;
    operation->is_full = false;
    for (size_t i = 0; i < RINGS_COUNT; i++) {
        operation->answered[i] = operation->open[i] = 0;
    }
    size_t next_count = route->pending_count;
    for (uint32_t i = 0; i < route->owners_count; i++) {
        const bool stays = (route->owners[i].flags & HENGE_OWNER_LEAVING) == 0;
        next_count += stays;
        ask(operation, route->owners[i].slot, true, stays);
    }
    for (uint32_t i = 0; i < route->pending_count; i++) {
        ask(operation, route->pending[i].slot, false, true);
    }
    operation->needed[CURRENT] = quorum;
    operation->needed[NEXT] = next_count < quorum ? next_count : quorum;
    round_check(operation);
}

/* Returns the last operation of the batch that starts with `first`. After a SET, every result is
 * known, so the batch extends to the last write. Otherwise it consists of reads, or of DELs. */
static struct operation *choose_last(struct operation *first) {
    struct operation *last = first;
    for (struct operation *next = next_of_key(first);
         next != NULL && next->deadline_ns <= first->batch_deadline_ns; next = next_of_key(next)) {
        if (first->kind == SET) {
            last = is_read(next->kind) ? last : next;
        } else if (next->kind == SET || is_read(next->kind) != is_read(first->kind)) {
            break;
        } else if (next->kind == GET || last->kind != GET) { /* EXISTS does not read the value */
            last = next;
        }
    }
    return last;
}

static void batch_begin(struct operation *first) {
    struct operation *last = choose_last(first);
    last->first = first;
    if (first->kind == SET) { /* the record of a DEL is already a tombstone */
        request_in(&last->message)->kind = WRITE;
        record_in(&last->message)->time = cluster_next_time(last->cluster);
    }
    round_begin(last);
    release(last);
}

/* If the local copy of a value does not fit, the other owners need not send theirs. */
static bool fail_for_memory(struct cluster *cluster, struct submission *submission,
                            struct slice key) {
    if (submission->kind != GET || !lacks_memory(RESP_VALUE_MAX, 2)) {
        return false;
    }
    const uint64_t hash = henge_ring_hash(key.bytes, key.size);
    const size_t size = record_value(store_find(&cluster->store, hash, key)).size;
    if (!lacks_memory(size, 2)) {
        return false;
    }
    submission->done(submission, &(struct result){.outcome = NO_MEMORY, .value.size = size});
    return true;
}

void quorum_open(struct cluster *cluster) {
    TAILQ_INIT(&cluster->operations);
    TAILQ_INIT(&cluster->due);
    for (size_t i = 0; i < OPERATION_BUCKETS; i++) {
        TAILQ_INIT(&cluster->by_key[i]);
    }
}

void quorum_begin(struct cluster *cluster, struct submission *submission, struct slice key,
                  struct slice value, uint32_t timeout_ms) {
    if (fail_for_memory(cluster, submission, key)) {
        return;
    }
    const enum operation_kind kind = submission->kind;
    const struct request request = {.kind = READ}; /* until batch_begin */
    const uint64_t timeout_ns = timeout_ms * UINT64_C(1000000), deadline_ns = now_ns() + timeout_ns;
    struct operation *operation = allocate(sizeof(*operation));
    *operation = (struct operation){.cluster = cluster,
                                    .kind = kind,
                                    .submission = submission,
                                    .hash = henge_ring_hash(key.bytes, key.size),
                                    .deadline_ns = deadline_ns,
                                    .batch_deadline_ns = deadline_ns + timeout_ns / 8};
    TAILQ_INSERT_TAIL(&cluster->operations, operation, link);
    buffer_reserve(&operation->message,
                   sizeof(request) + sizeof(struct record) + key.size + value.size + 7);
    buffer_append(&operation->message, &request, sizeof(request));
    record_append(&operation->message, kind == GET ? 0 : VERSION_ONLY, cluster->writer, key, value);
    TAILQ_INSERT_TAIL(bucket_of(operation), operation, bucket_link);
    if (find_same_key(TAILQ_FIRST(bucket_of(operation)), operation) == operation) {
        batch_begin(operation);
    }
}

bool quorum_turn(struct cluster *cluster) {
    const bool has_due = !TAILQ_EMPTY(&cluster->due);
    while (!TAILQ_EMPTY(&cluster->due)) {
        struct operation *first = TAILQ_FIRST(&cluster->due);
        TAILQ_REMOVE(&cluster->due, first, due_link);
        if (now_ns() < first->deadline_ns) {
            batch_begin(first);
        } else {
            finish_last(first, &(struct result){.outcome = UNAVAILABLE});
            release(first);
        }
    }
    return has_due;
}

void quorum_retry(struct cluster *cluster) {
    for (struct operation *operation = TAILQ_FIRST(&cluster->operations), *next;
         operation != NULL && cluster->waiting_count > 0; operation = next) {
        next = TAILQ_NEXT(operation, link);
        if (operation->is_waiting) {
            operation->is_waiting = false;
            cluster->waiting_count--;
            round_begin(operation);
            release(operation);
        }
    }
}

/* --- Conversion --- */
static void converted(struct submission *conversion, const struct result *result) {
    struct operation *operation = (struct operation *)conversion;
    struct result own = *result;
    /* A write that began in gossip mode may have reached an owner. For DEL, the key existed. */
    if (request_in(&operation->message)->kind == WRITE && !is_read(operation->kind)) {
        own.existed = true;
        own.outcome =
            own.outcome == UNAVAILABLE || own.outcome == STOPPING || own.outcome == STORAGE_FAILED
                ? IN_DOUBT
            : own.outcome == FULL ? FULL_IN_DOUBT
                                  : own.outcome;
    }
    finish(operation, &own);
    release(operation);
}

bool quorum_convert(struct cluster *cluster) {
    bool has_converted = false;
    cluster->waiting_count = 0;
    TAILQ_INIT(&cluster->due);
    for (struct operation *operation = TAILQ_FIRST(&cluster->operations), *next; operation != NULL;
         operation = next) {
        const struct record *record = record_in(&operation->message);
        const uint64_t now = now_ns();
        const uint64_t left_ns = operation->deadline_ns > now ? operation->deadline_ns - now : 0;
        const struct time_limits limits = {.timeout_ms = (uint32_t)(left_ns / 1000000) + 1};
        next = TAILQ_NEXT(operation, link);
        TAILQ_REMOVE(&cluster->operations, operation, link);
        operation->conversion = (struct submission){.kind = operation->kind, .done = converted};
        if (left_ns == 0) {
            converted(&operation->conversion, &(struct result){.outcome = UNAVAILABLE});
        } else if (replicated_execute(cluster->shard, &operation->conversion, record_key(record),
                                      record_value(operation->kind == SET ? record : NULL),
                                      limits) != STARTED) {
            TAILQ_INSERT_HEAD(&cluster->operations, operation, link);
            break;
        }
        has_converted = true;
    }
    return has_converted;
}

/* --- Replica side --- */
void quorum_answer(struct cluster *cluster, const struct request *request, size_t size,
                   struct buffer *reply) {
    const struct record *record = record_read(request + 1, size - sizeof(*request));
    const struct record *found = NULL;
    struct answer answer = {.status = REJECTED};
    bool omits_value = false;
    const uint64_t hash = record != NULL ? record_hash(record) : 0;
    const struct place place = cluster_find(cluster, hash);
    if (record != NULL && cluster->transfers != NULL && request->rings == place.rings &&
        place.has_majority && cluster_is_disk_accepted(cluster)) {
        answer.status = place.is_complete ? DONE : DONE_INCOMPLETE;
        found = store_find(&cluster->store, hash, record_key(record));
        if (request->kind == READ) {
            omits_value = record->time == VERSION_ONLY && record_value(found).size > REPLIES_MIN;
            /* One copy is in the reply, and one in a queue. */
            if (!omits_value && lacks_memory(record_value(found).size, 2)) {
                answer = (struct answer){.status = STORE_FULL, .next = record_value(found).size};
                found = NULL;
            }
        } else {
            /* Versions from the same writer are already ordered. */
            const bool is_late =
                found != NULL && record_is_newer(found, record) && found->writer != record->writer;
            answer.next = is_late ? found->time : 0;
            tombstones_note(cluster, found, record);
            answer.status = store_put(&cluster->store, hash, record) ? answer.status : STORE_FULL;
            cluster_saw_time(cluster, record->time);
            found = NULL;
        }
    }
    buffer_append(reply, &answer, sizeof(answer));
    if (found != NULL && omits_value) {
        record_append(reply, found->time, found->writer, record_key(found), (struct slice){"", 0});
    } else if (found != NULL) {
        buffer_append(reply, found, record_size(found));
    }
}
