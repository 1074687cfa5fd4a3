/* replies.c - the replies to one connection. Operations complete in any order, but a client that
 * pipelines its commands expects the replies in the order of the commands. */
#include "replication/servers/frontend/frontend.h"

#include <stdlib.h>
#include <string.h>

enum {
    KEY_COPY_MAX = 64 * 1024,
    COPY_MAX = 64 * 1024 /* a longer reply becomes the output buffer, and is not copied there */
};

#define STORAGE_FAILURE                                                                            \
    "the data is damaged, or its storage has failed (see `henge check`); nothing was changed"

/* Redis sends NOREPLICAS and CLUSTERDOWN only before it runs a command, so clients resend after
 * them. An outcome in doubt must not use either. No stock client resends after OOM or after a
 * prefix that it does not know. That includes OVERLOADED, for which a resend or a refresh of the
 * slots would only add load. */
static const char rejection[] = "-OVERLOADED the server is busy; nothing was changed\r\n";
static const char *const errors[] = {
    [UNAVAILABLE] = "-NOREPLICAS too few owners answered; nothing was changed",
    [STOPPING] = "-NOREPLICAS this member is stopping; nothing was changed",
    [STORAGE_FAILED] = ("-NOREPLICAS " STORAGE_FAILURE),
    [IN_DOUBT] = "-INDOUBT too few owners answered; the change may have happened",
    [FULL] = "-OOM an owner of this key is full; nothing was changed",
    [FULL_IN_DOUBT] = "-OOM an owner of this key is full; the change may have happened",
    [NOT_AN_INTEGER] = NOT_AN_INTEGER_ERROR,
    [WOULD_OVERFLOW] = "-ERR increment or decrement would overflow",
    [NEEDS_TOPOLOGY] =
        "-ERR conditional writes, increments, expiry, scripts and scans need a managed topology (see `henge topology init`); nothing was changed",
    [NEEDS_UPGRADE] =
        "-ERR the primary of this key runs an older version of kv, or another member does; finish the upgrade to use this command; nothing was changed",
    [TOO_LARGE] = TOO_LARGE_ERROR,
    [REPLY_TOO_LARGE] =
        "-OOM the reply would exceed the limit of 64 MiB; request fewer keys, or use SCAN; nothing was changed",
    [PATTERN_TOO_SLOW] =
        "-ERR the pattern exceeded the limit on backtracking for a single key; simplify it; nothing was changed",
    [NO_MEMORY] = OUT_OF_MEMORY,
    [NO_MEMORY_IN_DOUBT] = "-OOM no memory for the reply; the change may have happened"};

/* The last reply that was retracted. Reusing it saves an allocation for each rejected command. */
static thread_local struct reply *spare;

void replies_recount(struct reply *reply) {
    reply->queue->held += reply->size + reply->text.room - reply->counted;
    reply->counted = reply->size + reply->text.room;
}

static void reply_free(struct reply *reply) {
    buffers_count(-(ptrdiff_t)reply->size);
    buffer_free(&reply->text);
    free(reply);
}

static struct reply *reply_create(size_t size) {
    struct reply *reply = spare;
    spare = NULL;
    if (reply != NULL && reply->size >= size && reply->size <= 2 * size) {
        return reply;
    }
    if (reply != NULL) {
        reply_free(reply);
    }
    reply = allocate(size);
    reply->size = size;
    buffers_count((ptrdiff_t)size);
    return reply;
}

struct reply *replies_add(struct replies *replies, enum reply_kind kind, size_t keys,
                          struct slice key) {
    const bool has_key = keys == 1 && key.size <= KEY_COPY_MAX;
    struct reply *reply =
        reply_create(sizeof(*reply) + keys * sizeof(struct part) + (has_key ? key.size : 0));
    memset(reply->parts, 0, keys * sizeof(struct part));
    reply->queue = replies;
    reply->kind = kind;
    reply->keys = reply->open = keys;
    reply->is_resp3 = replies->is_resp3;
    reply->key = (struct slice){has_key ? memcpy(&reply->parts[1], key.bytes, key.size) : NULL,
                                has_key ? key.size : 0};
    *(replies->first == NULL ? &replies->first : &replies->last->next) = reply;
    replies->last = reply;
    replies->count++;
    replies_recount(reply);
    return reply;
}

void replies_retract(struct replies *replies, struct reply *previous) {
    spare = replies->last;
    *(replies->first == spare ? &replies->first : &previous->next) = NULL;
    replies->last = previous;
    replies->count--;
    replies->held -= spare->counted;
    spare->counted = 0;
}

struct buffer *replies_now(struct replies *replies) {
    return replies->first == NULL && replies->rejections == 0
               ? &replies->out
               : &replies_add(replies, VALUE, 0, (struct slice){0})->text;
}

void replies_adopt(struct replies *replies, struct buffer *text) {
    struct reply *reply = replies_add(replies, VALUE, 0, (struct slice){0});
    reply->text = *text;
    *text = (struct buffer){0};
    replies_recount(reply);
}

bool replies_are_complete(const struct replies *replies) {
    const struct reply *reply = replies->first;
    while (reply != NULL && reply->open == 0) {
        reply = reply->next;
    }
    return reply == NULL;
}

void replies_reject(struct replies *replies) {
    (*(replies->first == NULL ? &replies->rejections : &replies->last->rejections))++;
}

bool reply_reserve(struct reply *reply, size_t value_size) {
    const size_t used = buffer_size(&reply->text), size = used + value_size + RESP_FRAME_MAX;
    const bool has_memory = size <= COPY_MAX || size <= reply->text.room ||
                            buffer_resize(&reply->text, size + used / 2);
    replies_recount(reply);
    return has_memory;
}

/* Whether to append this much to the output, which grows by doubling. */
static bool fits_output(const struct replies *replies, size_t size) {
    const size_t total = buffer_size(&replies->out) + size;
    return total <= REPLIES_MIN ||
           (size <= COPY_MAX && total <= OUTPUT_MAX && total <= buffers_share());
}

/* EXEC has ended the watch, so a block that the client resent would run unchecked. After null it
 * starts over from WATCH instead, which could go on forever if the storage has failed. */
static void write_watched_failure(const struct reply *reply, struct buffer *text) {
    if (reply->outcome == STORAGE_FAILED) {
        resp_write_text(text, "-EXECABORT " STORAGE_FAILURE);
    } else {
        resp_write_null_array(text, reply->is_resp3);
    }
}

static void write_error(const struct reply *reply, struct buffer *text) {
    /* A DEL or MSET that fails has changed something if any of its other parts has. */
    const bool is_in_doubt = reply->is_in_doubt || (reply->writes && reply->sum > 0);
    const bool is_unavailable = reply->outcome == UNAVAILABLE || reply->outcome == STOPPING ||
                                reply->outcome == STORAGE_FAILED;
    if (is_unavailable && !is_in_doubt && reply->is_watched) {
        write_watched_failure(reply, text);
    } else if (is_unavailable && !is_in_doubt && reply->queue->is_cluster_port) {
        /* After this error, a cluster client refreshes its table and retries. */
        resp_write_text(text, reply->outcome == STOPPING
                                  ? "-CLUSTERDOWN this member is stopping; nothing was changed"
                              : reply->outcome == STORAGE_FAILED
                                  ? "-CLUSTERDOWN " STORAGE_FAILURE
                                  : "-CLUSTERDOWN too few owners answered; nothing was changed");
    } else if (is_unavailable || reply->outcome == FULL) {
        const enum outcome doubt = reply->outcome == FULL ? FULL_IN_DOUBT : IN_DOUBT;
        resp_write_text(text, errors[is_in_doubt ? doubt : reply->outcome]);
    } else {
        resp_write_text(text, errors[reply->outcome]);
    }
}

const char *reply_error(enum outcome outcome) {
    return errors[outcome];
}

static void write_value(const struct reply *reply, const struct result *result,
                        struct buffer *text) {
    if (result->existed) {
        resp_write_value(text, result->value.bytes, result->value.size);
    } else {
        resp_write_null(text, reply->is_resp3);
    }
}

static void write_expiry(enum reply_kind kind, const struct result *result, struct buffer *text) {
    if (!result->existed || result->expires_ms == 0) {
        resp_write_text(text, result->existed ? ":-1" : ":-2");
        return;
    }
    const uint64_t base_ms = kind == TTL_S || kind == TTL_MS ? result->now_ms : 0;
    const uint64_t ms = result->expires_ms > base_ms ? result->expires_ms - base_ms : 0;
    resp_write_number(text, ':', kind == TTL_S || kind == EXPIRY_S ? (ms + 500) / 1000 : ms);
}

static void write_success(const struct reply *reply, const struct result *last,
                          struct buffer *text) {
    switch (reply->kind) {
    case VALUE:
        write_value(reply, last, text);
        break;
    case VALUES: /* see sort_elements */
        break;
    case STATUS:
    case STATUS_IF_APPLIED:
        if (reply->kind == STATUS || last->is_applied) {
            resp_write_text(text, "+OK");
        } else {
            resp_write_null(text, reply->is_resp3);
        }
        break;
    case NUMBER:
    case NUMBER_IF_APPLIED:
        resp_write_number(text, ':', reply->kind == NUMBER ? reply->sum : last->is_applied);
        break;
    case INTEGER:
        buffer_append(text, ":", 1);
        buffer_append(text, last->value.bytes, last->value.size);
        buffer_append(text, "\r\n", 2);
        break;
    case PAGE:
    case ENCODED:
        if (reply->kind == PAGE || last->is_applied) {
            buffer_append(text, last->value.bytes, last->value.size);
        } else {
            resp_write_null_array(text, reply->is_resp3);
        }
        break;
    case LENGTH:
        resp_write_number(text, ':', last->existed ? last->value.size : 0);
        break;
    case TYPE_NAME:
        resp_write_text(text, last->existed ? "+string" : "+none");
        break;
    case TTL_S:
    case TTL_MS:
    case EXPIRY_S:
    case EXPIRY_MS:
        write_expiry(reply->kind, last, text);
        break;
    }
}

void reply_write_result(enum reply_kind kind, const struct result *result, size_t sum,
                        bool is_resp3, struct buffer *out) {
    if (result->outcome == SUCCEEDED) {
        write_success(&(struct reply){.kind = kind, .sum = sum, .is_resp3 = is_resp3}, result, out);
    } else {
        resp_write_text(out, errors[result->outcome]);
    }
}

/* The elements of an array arrive in any order. Each is appended to the text behind its size. */
void reply_element(struct part *part, const struct result *result) {
    struct buffer *text = &part->reply->text;
    uint32_t size = 0;
    part->offset = (uint32_t)text->end;
    buffer_append(text, &size, sizeof(size));
    write_value(part->reply, result, text);
    size = (uint32_t)(text->end - part->offset - sizeof(size));
    memcpy(text->memory + part->offset, &size, sizeof(size));
    replies_recount(part->reply);
}

/* Replaces the elements with the array, or with nothing if the command has failed. */
static void sort_elements(struct reply *reply) {
    struct buffer elements = reply->text;
    reply->text = (struct buffer){0};
    if (reply->outcome == SUCCEEDED && !reply_reserve(reply, buffer_size(&elements))) {
        reply->outcome = NO_MEMORY;
    }
    if (reply->outcome == SUCCEEDED) {
        resp_write_number(&reply->text, '*', reply->keys);
        for (size_t i = 0; i < reply->keys; i++) {
            const char *element = elements.memory + reply->parts[i].offset;
            uint32_t size;
            memcpy(&size, element, sizeof(size));
            buffer_append(&reply->text, element + sizeof(size), size);
        }
    }
    buffer_free(&elements);
}

void reply_part(struct reply *reply, const struct result *result) {
    reply->sum += result->outcome == SUCCEEDED && (result->existed || reply->kind == STATUS);
    reply->outcome = result->outcome != SUCCEEDED ? result->outcome : reply->outcome;
    reply->is_in_doubt |= result->outcome == IN_DOUBT || result->outcome == FULL_IN_DOUBT;
    if (--reply->open > 0) {
        return;
    }
    struct replies *replies = reply->queue;
    if (replies == NULL) {
        reply_free(reply);
        return;
    }
    if (reply->kind == VALUES) {
        sort_elements(reply);
    }
    const bool is_first = reply == replies->first;
    const bool is_direct = is_first && replies->rejections == 0 && reply->text.room == 0 &&
                           fits_output(replies, result->value.size);
    struct buffer *text = is_direct ? &replies->out : &reply->text;
    if (reply->outcome == SUCCEEDED) {
        write_success(reply, result, text);
    } else {
        write_error(reply, text);
    }
    replies_recount(reply);
    if (is_first) { /* nothing can be sent before it */
        replies_flush(replies);
        replies->completed(replies);
    }
}

/* Returns false if the text has to wait until the output has been sent. */
static bool move_to_output(struct replies *replies, struct buffer *text) {
    if (buffer_size(text) == 0 || fits_output(replies, buffer_size(text))) {
        buffer_append(&replies->out, buffer_bytes(text), buffer_size(text));
    } else if (buffer_size(&replies->out) == 0) {
        const struct buffer empty = replies->out;
        replies->out = *text;
        *text = empty;
    } else {
        return false;
    }
    return true;
}

void replies_flush(struct replies *replies) {
    for (;;) {
        for (; replies->rejections > 0; replies->rejections--) {
            if (!fits_output(replies, sizeof(rejection) - 1)) {
                return;
            }
            buffer_append(&replies->out, rejection, sizeof(rejection) - 1);
        }
        struct reply *reply = replies->first;
        if (reply == NULL || reply->open > 0 || !move_to_output(replies, &reply->text)) {
            return;
        }
        replies->first = reply->next;
        replies->count--;
        replies->flushed++;
        replies->argument_bytes -= reply->argument_bytes;
        replies->held -= reply->counted;
        replies->rejections = reply->rejections;
        reply_free(reply);
    }
}

void replies_free(struct replies *replies) {
    while (replies->first != NULL) {
        struct reply *reply = replies->first;
        replies->first = reply->next;
        reply->queue = NULL;
        buffer_free(&reply->text);
        if (reply->open == 0 || reply->state == DROPPED) {
            reply_free(reply);
        }
    }
    buffer_free(&replies->out);
}
