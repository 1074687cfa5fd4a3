/* operations.c - starts one client's operations, within its budget.
 *
 * The budget covers the client's writes in flight and its replies, including those that have yet to
 * arrive. The size of a GET's result is not known in advance, and reserving the maximum would allow
 * no pipelining. So each GET is charged the size of the client's recent results, and if a result
 * does not fit after all, it is dropped and the GET is executed again once there is memory.
 *
 * Commands on one key must still take effect in order. A repeated GET may see a newer value, so the
 * reads that follow it are repeated too, and no new command starts before they have. A GET is
 * *pinned* if its key is used by a later command that cannot be repeated, such as a write. Its
 * result then has to be kept, and may exceed the budget of its client. The same goes for the values
 * that MGET, SCAN, blocks and writes such as GETDEL return. */
#include "replication/servers/frontend/commands/read_ahead.h"
#include "replication/servers/frontend/commands/window.h"

#include <henge/henge.h>
#include <stdlib.h>

enum {
    HELD_BYTES_MAX = 2 * WINDOW_BYTES,
    /* With delay_ms_max, the engine's admission limits the queue, so it has to see the load. */
    SHEDDING_WINDOW_MIN = 4096,
    PINNED_MAX = 8,  /* the GETs of unknown size that a command may pin on one key */
    FEW_KEYS = 1024, /* a command with more of them has to fit its client's share of the memory */
    SMALL_RESULT_BYTES = WINDOW_BYTES / WINDOW_MIN,
    FIRST_RESULT_BYTES = WINDOW_BYTES / 16 /* expected from a new client */
};

static size_t clamp(size_t value, size_t least, size_t most) {
    return value < least ? least : value > most ? most : value;
}

static bool has_window(const struct replies *replies) {
    return replies_bytes(replies) + replies->in_flight <
           clamp(buffers_share(), REPLIES_MIN, WINDOW_BYTES);
}

bool operations_have_capacity(const struct session *session) {
    const struct replies *replies = &session->replies;
    if (buffer_size(&replies->out) >= OUTPUT_MAX) {
        return false;
    }
    if (session->is_late) { /* the command will be rejected */
        return replies->held < clamp(buffers_share(), REPLIES_MIN, HELD_BYTES_MAX);
    }
    const bool sheds = session->clients->limits.delay_ms_max > 0;
    return (!window_is_full(session) || (sheds && replies->count < SHEDDING_WINDOW_MIN)) &&
           has_window(replies);
}

/* --- Results that do not fit --- */
static bool is_repeatable(const struct reply *reply) {
    return reply->key.bytes != NULL && reply->kind != VALUES && reply->kind != PAGE &&
           reply->parts[0].submission.done != NULL && is_read(reply->parts[0].submission.kind);
}

static bool may_use_key(const struct reply *reply, uint64_t key_hash) {
    for (size_t i = 0; i < reply->keys; i++) {
        if (reply->parts[i].key_hash == key_hash) {
            return true;
        }
    }
    return false;
}

static bool is_pinned(const struct reply *read) {
    for (const struct reply *later = read; later != NULL; later = later->next) {
        if (!is_repeatable(later) && may_use_key(later, read->parts[0].key_hash)) {
            return true;
        }
    }
    return false;
}

static bool is_affordable(const struct reply *get, size_t size) {
    const struct replies *replies = get->queue;
    /* The first reply does not count the later ones, which cannot be sent before it. */
    const size_t total =
        size + (get == replies->first ? buffer_size(&replies->out) : replies_bytes(replies));
    return size <= sizeof(*get) || total <= clamp(buffers_share(), REPLIES_MIN, HELD_BYTES_MAX);
}

/* Dropping the reads of other keys too leaves a client that waits for memory with little of it. */
static void drop_from(struct session *session, struct reply *first) {
    /* This filter saves most of the searches, which would take quadratic time. */
    enum { FILTER_SIZE = 64 * 1024 };
    bool *may_be_pinned = allocate(FILTER_SIZE * sizeof(bool));
    for (const struct reply *reply = first; reply != NULL; reply = reply->next) {
        for (size_t i = 0; i < reply->keys && !is_repeatable(reply); i++) {
            may_be_pinned[reply->parts[i].key_hash % FILTER_SIZE] = true;
        }
    }
    for (struct reply *get = first; get != NULL; get = get->next) {
        if (is_repeatable(get) && get->state == WANTED &&
            !(may_be_pinned[get->parts[0].key_hash % FILTER_SIZE] && is_pinned(get))) {
            get->state = get->open > 0 ? STALE : DROPPED;
            get->value_size = buffer_size(&get->text);
            get->open = 1;
            get->sum = 0;
            get->outcome = SUCCEEDED;
            session->dropped++;
            buffer_free(&get->text);
            replies_recount(get);
        }
    }
    free(may_be_pinned);
}

static void expect_results_like(struct session *session, size_t size) {
    const size_t decayed = session->expected_bytes - session->expected_bytes / 4;
    session->expected_bytes = size > decayed ? size : decayed;
}

static void read_completed(struct session *session, struct reply *get,
                           const struct result *result) {
    const struct part *part = &get->parts[0];
    const size_t size = get->kind == VALUE ? result->value.size : 0;
    bool fits = result->outcome != NO_MEMORY;
    if (get->kind == VALUE) {
        session->gets[part->key_hash % GET_BUCKETS]--;
        expect_results_like(session, size);
    }
    if (get->state == WANTED && (!fits || (size > get->text.room && !is_affordable(get, size)))) {
        if (is_pinned(get)) {
            fits &= size <= buffers_unused();
        } else {
            drop_from(session, get);
        }
    }
    if (get->state == STALE) {
        get->state = DROPPED;
        get->value_size = size;
        session->replies.completed(&session->replies);
    } else if (fits && reply_reserve(get, size)) {
        reply_part(get, result);
    } else {
        reply_part(get, &(struct result){.outcome = NO_MEMORY});
    }
}

/* An MGET only reads, so it fails rather than take the last of the memory. */
static void element_completed(struct session *session, struct part *part,
                              const struct result *result) {
    struct reply *reply = part->reply;
    const size_t total = buffer_size(&reply->text) + result->value.size;
    expect_results_like(session, result->value.size);
    if (result->outcome == SUCCEEDED && reply->outcome == SUCCEEDED) {
        if (total > clamp(buffers_share(), REPLIES_MIN, ARRAY_BYTES_MAX) ||
            !reply_reserve(reply, result->value.size)) {
            reply_part(reply, &(struct result){.outcome = total > ARRAY_BYTES_MAX ? REPLY_TOO_LARGE
                                                                                  : NO_MEMORY});
            return;
        }
        reply_element(part, result);
    }
    reply_part(reply, result);
}

/* For a page, a block, or a write that returns the old value. */
static void keep_result(struct reply *reply, const struct result *result) {
    const size_t size = result->value.size;
    if ((size <= REPLIES_MIN || size <= buffers_unused()) && reply_reserve(reply, size)) {
        reply_part(reply, result);
    } else {
        reply_part(reply,
                   &(struct result){.outcome = reply->writes ? NO_MEMORY_IN_DOUBT : NO_MEMORY});
    }
}

static void part_completed(struct submission *submission, const struct result *result) {
    struct part *part = (struct part *)submission;
    struct reply *reply = part->reply;
    struct session *session = (struct session *)reply->queue;
    reply->clients->has_completed = true;
    if (session == NULL) {
        reply_part(reply, result);
        return;
    }
    session->replies.in_flight -= part->charge;
    reply->charge -= part->charge;
    if (reply->kind == ENCODED) {
        window_block_completed(session, reply->started_ms);
    }
    if (reply->kind == VALUES) {
        element_completed(session, part, result);
    } else if (reply->kind == PAGE) {
        if (result->read_ahead != NULL) {
            read_ahead_keep(session, result->read_ahead);
        }
        keep_result(reply, result);
    } else if (is_read(submission->kind) && reply->keys == 1) {
        read_completed(session, reply, result);
    } else if (reply->kind == VALUE || reply->kind == ENCODED) {
        expect_results_like(session, result->value.size);
        keep_result(reply, result);
    } else {
        reply_part(reply, result);
    }
}

/* --- Starting --- */
/* The operation may complete, and its reply be freed, before this returns STARTED. */
static enum admission execute(struct reply *reply, size_t index, enum operation_kind operation,
                              struct slice key, struct slice value, struct time_limits limits,
                              size_t charge) {
    const struct engine *engine = &reply->clients->engine;
    struct session *session = (struct session *)reply->queue;
    struct part *part = &reply->parts[index];
    uint16_t *gets = &session->gets[part->key_hash % GET_BUCKETS];
    const bool is_get = operation == GET && reply->kind == VALUE;
    *part = (struct part){.submission = {.kind = operation, .done = part_completed},
                          .reply = reply,
                          .key_hash = part->key_hash,
                          .charge = (uint32_t)charge};
    reply->charge += charge;
    session->replies.in_flight += charge;
    reply->argument_bytes += key.size + value.size;
    session->replies.argument_bytes += key.size + value.size;
    *gets += is_get;
    const enum admission admission =
        engine->execute(engine->self, &part->submission, key, value, limits);
    if (admission != STARTED) {
        reply->charge -= charge;
        session->replies.in_flight -= charge;
        reply->argument_bytes -= key.size + value.size;
        session->replies.argument_bytes -= key.size + value.size;
        *gets -= is_get;
    }
    return admission;
}

/* Executes a dropped read again, with memory reserved for its result, or fails it. Returns false if
 * it has to wait. The deadline runs only once all earlier replies have been sent. */
static bool repeat(struct session *session, struct reply *get) {
    struct replies *replies = &session->replies;
    const struct clients *clients = session->clients;
    const struct time_limits limits = {.timeout_ms = clients->limits.timeout_ms};
    const bool is_next = get == replies->first && buffer_size(&replies->out) == 0;
    const bool has_memory = is_affordable(get, get->value_size);
    const bool has_expired = get->deadline_ms != 0 && clients->now_ms >= get->deadline_ms;
    if (is_next && get->deadline_ms == 0) {
        get->deadline_ms = clients->now_ms + limits.timeout_ms;
    }
    if (has_expired || (has_memory && (is_next || has_window(replies)))) {
        get->state = WANTED;
        session->dropped--;
        if (has_expired || !reply_reserve(get, get->value_size)) {
            reply_part(get, &(struct result){.outcome = NO_MEMORY});
            return true;
        }
        const size_t charge = get->text.room > 0 ? 0 : get->value_size;
        const enum operation_kind operation = get->parts[0].submission.kind;
        if (execute(get, 0, operation, get->key, (struct slice){0}, limits, charge) == STARTED) {
            return true;
        }
        get->state = DROPPED;
        session->dropped++;
        buffer_free(&get->text);
        replies_recount(get);
    }
    if (is_next) {
        session->wait = (struct wait){has_memory ? FOR_ENGINE : FOR_MEMORY, get->deadline_ms};
    }
    return false;
}

static struct reply *next_dropped(struct reply *reply) {
    while (reply != NULL && reply->state == WANTED) {
        reply = reply->next;
    }
    return reply;
}

/* Returns true once no read remains to be repeated. They start in order. */
static bool repeat_dropped(struct session *session) {
    struct reply *get = next_dropped(session->replies.first);
    /* The engine may drop a result again before it returns, so one pass is the limit. */
    for (size_t left = session->dropped; left > 0 && get != NULL && get->state != STALE; left--) {
        struct reply *next = next_dropped(get->next);
        const size_t dropped = session->dropped;
        if (!repeat(session, get)) {
            break;
        }
        get = session->dropped < dropped ? next : next_dropped(session->replies.first);
    }
    return session->dropped == 0;
}

/* Whether more than `limit` GETs of a key are in flight whose results may be large. Those that
 * follow a small write of this client are expected to return its value. */
static bool has_unknown_results(const struct session *session, uint64_t key_hash, size_t limit) {
    size_t count = 0;
    bool is_known = false;
    if (session->gets[key_hash % GET_BUCKETS] <= limit) {
        return false;
    }
    for (const struct reply *reply = session->replies.first;
         reply != NULL && count <= limit && !is_known; reply = reply->next) {
        if (reply->open > 0 && reply->keys == 1 && reply->parts[0].key_hash == key_hash) {
            const enum operation_kind operation = reply->parts[0].submission.kind;
            count += operation == GET && reply->kind == VALUE;
            is_known = limit > 0 && !is_read(operation) && operation < CHANGE &&
                       reply->charge <= SMALL_RESULT_BYTES;
        }
    }
    return count > limit;
}

static size_t key_step(const struct command_job *job) {
    return job->operation == SET ? 2 : 1;
}

/* A command waits for the GETs that it would pin if they are many, or recent results were large. */
static bool would_pin(const struct session *session) {
    const struct command_job *job = &session->job;
    const size_t limit = session->expected_bytes <= SMALL_RESULT_BYTES ? PINNED_MAX : 0;
    if (is_read(job->operation) && job->count == 1 && job->kind != VALUES) {
        return false;
    }
    for (size_t i = 0; i < job->count; i++) {
        const struct slice key = job->keys[i * key_step(job)];
        if (has_unknown_results(session, henge_ring_hash(key.bytes, key.size), limit)) {
            return true;
        }
    }
    return false;
}

/* A scan has to see the client's earlier writes. Waiting also limits it to one page at a time. */
static bool would_overtake(const struct session *session) {
    return session->job.operation == SCAN && !replies_are_complete(&session->replies);
}

/* With delay_ms_max, the engine rejects the blocks that would wait too long. */
static bool has_too_many_blocks(const struct session *session) {
    return session->job.kind == ENCODED && session->clients->limits.delay_ms_max == 0 &&
           !window_admits_block(session);
}

static void add_reply(struct session *session) {
    struct command_job *job = &session->job;
    job->reply = replies_add(&session->replies, job->kind, job->count, job->keys[0]);
    job->reply->clients = session->clients;
    job->reply->started_ms = session->clients->now_ms;
    job->reply->writes = job->writes;
    job->reply->is_watched = job->operation == WATCHED_BLOCK;
    for (size_t i = 0; i < job->count; i++) {
        const struct slice key = job->keys[i * key_step(job)];
        job->reply->parts[i].key_hash = henge_ring_hash(key.bytes, key.size);
    }
}

static void fail_job(struct session *session) {
    struct command_job *job = &session->job;
    if (job->started == 0) {
        add_reply(session);
    }
    for (; job->started < job->count; job->started++) {
        reply_part(job->reply, &(struct result){.outcome = UNAVAILABLE});
    }
}

static void reject_job(struct session *session) {
    session->job.count = 0;
    session->clients->rejected++;
    replies_reject(&session->replies);
}

static enum admission start_part(struct session *session) {
    struct command_job *job = &session->job;
    struct reply *previous = session->replies.last;
    const bool is_first = job->started == 0;
    const struct slice *arguments = &job->keys[job->started * key_step(job)];
    const struct slice key = arguments[0],
                       value = job->operation == SET ? arguments[1] : job->value;
    /* A command is rejected as a whole or not at all. */
    const struct time_limits limits = {(uint32_t)(job->deadline_ms - session->clients->now_ms),
                                       is_first ? job->delay_ms_max : 0};
    if (is_first) {
        add_reply(session);
        window_command_started(session);
    }
    /* A GET whose key is too long to be copied cannot be repeated, so it is charged the maximum. */
    const size_t expected = job->kind != VALUE && job->kind != VALUES && job->kind != ENCODED ? 0
                            : job->reply->key.bytes == NULL && job->count == 1
                                ? RESP_VALUE_MAX
                                : session->expected_bytes;
    const enum admission admission =
        execute(job->reply, job->started, job->operation, key, value, limits,
                key.size + value.size + expected + job->result_bytes);
    if (admission != STARTED && is_first) {
        replies_retract(&session->replies, previous);
    }
    if (admission == STARTED && job->kind == ENCODED) {
        window_block_started(session);
    }
    job->started += admission == STARTED;
    return admission;
}

static void continue_job(struct session *session) {
    struct command_job *job = &session->job;
    const struct clients *clients = session->clients;
    if (job->started == 0 && session->is_late) {
        reject_job(session);
        return;
    }
    if (job->started == 0 &&
        (would_overtake(session) || would_pin(session) || has_too_many_blocks(session))) {
        return;
    }
    if (job->deadline_ms == 0) {
        job->deadline_ms = clients->now_ms + clients->limits.timeout_ms;
    }
    enum admission admission = clients->now_ms < job->deadline_ms ? STARTED : MUST_WAIT;
    while (admission == STARTED && operations_have_job(session)) {
        admission = start_part(session);
    }
    if (admission == STARTED) {
        return;
    }
    if (job->started == 0 && (admission == OVERLOADED || clients->limits.delay_ms_max > 0)) {
        reject_job(session);
    } else if (clients->now_ms < job->deadline_ms) {
        session->wait = (struct wait){FOR_ENGINE, job->deadline_ms};
    } else {
        fail_job(session);
    }
}

static inline void start(struct session *session, struct command_job wanted) {
    struct command_job *job = &session->job;
    const struct time_limits *limits = &session->clients->limits;
    if (session->is_late) {
        reject_job(session);
        return;
    }
    if (session->is_gone && !wanted.writes) {
        return;
    }
    if ((session->clients->is_out_of_memory && wanted.writes && wanted.operation != DELETE) ||
        (wanted.count > FEW_KEYS && wanted.count * sizeof(struct part) > buffers_share())) {
        resp_write_text(replies_now(&session->replies), OUT_OF_MEMORY);
        return;
    }
    /* A pipeline may be a bulk load, which expects backpressure instead of errors. */
    const bool is_alone = !session->is_pipelining && session->replies.count == 0;
    *job = wanted;
    job->delay_ms_max = limits->delay_ms_max > 0 ? limits->delay_ms_max
                        : is_alone               ? (limits->timeout_ms + 1) / 2
                                                 : 0;
    continue_job(session);
    if (operations_have_job(session)) {
        buffer_append(&job->saved_keys, wanted.keys,
                      wanted.count * key_step(job) * sizeof(*wanted.keys));
        job->keys = (const struct slice *)buffer_bytes(&job->saved_keys);
    }
}

void operations_start(struct session *session, enum operation_kind operation, enum reply_kind kind,
                      const struct slice *keys, size_t count, struct slice value) {
    start(session, (struct command_job){.operation = operation,
                                        .kind = kind,
                                        .keys = keys,
                                        .count = count,
                                        .value = value,
                                        .writes = !is_read(operation)});
}

void operations_start_block(struct session *session, enum operation_kind operation,
                            const struct slice *key, struct slice block, bool writes,
                            size_t result_bytes) {
    start(session, (struct command_job){.operation = operation,
                                        .kind = ENCODED,
                                        .keys = key,
                                        .count = 1,
                                        .value = block,
                                        .result_bytes = result_bytes,
                                        .writes = writes});
}

bool operations_resume(struct session *session) {
    if (session->dropped > 0 && !repeat_dropped(session)) {
        return false;
    }
    if (operations_have_job(session) && session->wait.cause == FOR_NOTHING) {
        continue_job(session);
    }
    if (operations_have_job(session)) {
        return false;
    }
    if (session->argument.room + session->job.saved_keys.room > 0) {
        buffer_free(&session->argument);
        buffer_free(&session->job.saved_keys);
    }
    return true;
}

/* --- The connection --- */
void operations_open(struct session *session) {
    session->expected_bytes = FIRST_RESULT_BYTES;
    window_open(session);
}

void operations_cancel(struct session *session) {
    const struct engine *engine = &session->clients->engine;
    if (operations_have_job(session)) {
        fail_job(session);
    }
    for (const struct reply *reply = session->replies.first; reply != NULL; reply = reply->next) {
        for (size_t i = 0; i < reply->keys; i++) {
            if (reply->parts[i].submission.ticket != NULL) {
                engine->cancel(engine->self, reply->parts[i].submission.ticket);
            }
        }
    }
}

void operations_close(struct session *session) {
    if (operations_have_job(session)) {
        fail_job(session);
    }
    buffer_free(&session->argument);
    buffer_free(&session->job.saved_keys);
    read_ahead_end(session);
    window_close(session);
    replies_free(&session->replies);
}
