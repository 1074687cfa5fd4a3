/* replies.c - the replies to one connection. Operations complete in any order, but a client that
 * pipelines its commands expects the replies in the order of the commands. */
#include "examples/frontend/frontend.h"

#include <stdlib.h>

/* A multi-key command has one part per key, and replies with a count of keys or an error. */
struct reply {
    struct reply *next;
    struct replies *queue; /* NULL once the client has disconnected */
    enum reply_kind kind;
    size_t parts, sum;    /* parts outstanding; keys found */
    enum outcome outcome; /* the last error */
    bool deletes, is_in_doubt;
    bool is_resp3; /* when the command was received: a later HELLO does not affect this reply */
    struct buffer text;
};

/* Redis sends NOREPLICAS and CLUSTERDOWN only before it runs a command, so clients resend after
 * them. An outcome in doubt must not use either. No stock client resends after OOM or after a
 * prefix that it does not know. */
static const char *const errors[] = {
    [UNAVAILABLE] = "-NOREPLICAS too few owners answered; nothing was changed",
    [IN_DOUBT] = "-INDOUBT too few owners answered; the change may have happened",
    [FULL] = "-OOM an owner of this key is full; nothing was changed",
    [FULL_IN_DOUBT] = "-OOM an owner of this key is full; the change may have happened",
    [NOT_AN_INTEGER] = "-ERR value is not an integer or out of range",
    [WOULD_OVERFLOW] = "-ERR increment or decrement would overflow",
    [NEEDS_TOPOLOGY] =
        "-ERR SET NX and INCR need a managed topology (see `henge topology init`); nothing was changed",
    [NEEDS_UPGRADE] =
        "-ERR the primary of this key runs an older version of kv, which can only increment by 1; upgrade it; nothing was changed"};

struct reply *replies_add(struct replies *replies, enum reply_kind kind, size_t parts,
                          bool deletes) {
    struct reply *reply = allocate(sizeof(*reply));
    *reply = (struct reply){.queue = replies,
                            .kind = kind,
                            .parts = parts,
                            .deletes = deletes,
                            .is_resp3 = replies->is_resp3};
    *(replies->first == NULL ? &replies->first : &replies->last->next) = reply;
    replies->last = reply;
    replies->count++;
    return reply;
}

struct buffer *replies_now(struct replies *replies) {
    return replies->first == NULL ? &replies->out : &replies_add(replies, VALUE, 0, false)->text;
}

static void reply_free(struct reply *reply) {
    buffer_free(&reply->text);
    free(reply);
}

static void reply_write(const struct reply *reply, const struct result *last, struct buffer *text) {
    /* A multi-key DEL that fails has changed something if any of its other parts has. */
    const bool is_in_doubt = reply->is_in_doubt || (reply->deletes && reply->sum > 0);
    if (reply->outcome == UNAVAILABLE && !is_in_doubt && reply->queue->is_cluster_port) {
        /* After this error, a cluster client refreshes its table and retries. */
        resp_write_text(text, "-CLUSTERDOWN too few owners answered; nothing was changed");
    } else if (reply->outcome == UNAVAILABLE || reply->outcome == FULL) {
        const enum outcome doubt = reply->outcome == FULL ? FULL_IN_DOUBT : IN_DOUBT;
        resp_write_text(text, errors[is_in_doubt ? doubt : reply->outcome]);
    } else if (reply->outcome != SUCCEEDED) {
        resp_write_text(text, errors[reply->outcome]);
    } else if (reply->kind == STATUS || (reply->kind == STATUS_IF_SET && !last->existed)) {
        resp_write_text(text, "+OK");
    } else if (reply->kind == NUMBER || reply->kind == NUMBER_IF_SET) {
        resp_write_number(text, ':', reply->kind == NUMBER ? reply->sum : !last->existed);
    } else if (reply->kind == INTEGER) {
        buffer_append(text, ":", 1);
        buffer_append(text, last->value.bytes, last->value.size);
        buffer_append(text, "\r\n", 2);
    } else if (reply->kind == VALUE && last->existed) {
        resp_write_value(text, last->value.bytes, last->value.size);
    } else {
        resp_write_null(text, reply->is_resp3);
    }
}

void reply_part(void *context, const struct result *result) {
    struct reply *reply = context;
    reply->sum += result->outcome == SUCCEEDED && result->existed;
    reply->outcome = result->outcome != SUCCEEDED ? result->outcome : reply->outcome;
    reply->is_in_doubt |= result->outcome == IN_DOUBT || result->outcome == FULL_IN_DOUBT;
    if (--reply->parts > 0) {
        return;
    }
    struct replies *replies = reply->queue;
    if (replies == NULL) {
        reply_free(reply);
    } else if (reply == replies->first) {
        reply_write(reply, result, &replies->out);
        replies_flush(replies);
        replies->completed(replies);
    } else {
        reply_write(reply, result, &reply->text); /* nothing can be sent before the first one */
    }
}

void replies_flush(struct replies *replies) {
    while (replies->first != NULL && replies->first->parts == 0) {
        struct reply *reply = replies->first;
        replies->first = reply->next;
        replies->count--;
        buffer_append(&replies->out, buffer_bytes(&reply->text), buffer_size(&reply->text));
        reply_free(reply);
    }
}

void replies_free(struct replies *replies) {
    while (replies->first != NULL) {
        struct reply *reply = replies->first;
        replies->first = reply->next;
        reply->queue = NULL;
        if (reply->parts == 0) {
            reply_free(reply);
        }
    }
    buffer_free(&replies->out);
}
