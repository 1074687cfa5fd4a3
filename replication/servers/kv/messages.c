/* messages.c - gossip mode's requests between processes, and its group commit.
 *
 * A reply that depends on a change to the store is held until that change is durable. Other
 * replies, such as those to reads of other keys, are sent immediately. */
#include "replication/servers/kv/kv.h"

/* The header of a reply in one of the queues. The reply follows, unless the request failed. */
struct queued {
    struct call *call; /* a request of this process */
    uint64_t id;       /* otherwise: the messenger's ID of the request */
    size_t size;
};

static void enqueue(struct buffer *queue, struct call *call, uint64_t id, const void *reply,
                    size_t size) {
    const struct queued queued = {call, id, size};
    buffer_append(queue, &queued, sizeof(queued));
    buffer_append(queue, reply, size);
}

static void send_reply(struct cluster *cluster, uint64_t id, const void *reply, size_t size) {
    /* Any other error means that the connection has closed, which already failed the request. */
    if (henge_reply(cluster->messenger, id, reply, size) == HENGE_FULL) {
        enqueue(&cluster->unsent, NULL, id, reply, size);
    }
}

/* Returns the last batch of the store on which the reply to a request may depend. */
static uint64_t batch_for(const struct store *store, const struct request *request, size_t size) {
    const bool has_key = request->kind != COMPARE;
    const struct record *key = has_key ? record_read(request + 1, size - sizeof(*request)) : NULL;
    return key != NULL ? store->changed_in[record_hash(key) % STORE_STRIPES]
                       : store_last_batch(store);
}

/* Executes a request on the local copy, for another process (`id`) or for this one (`call`). */
static void answer(struct cluster *cluster, uint32_t slot, const struct request *request,
                   size_t size, struct call *call, uint64_t id) {
    static struct buffer reply; /* reused across calls */
    if (request->kind == READ || request->kind == WRITE) {
        quorum_answer(cluster, request, size, &reply);
    } else {
        handoff_answer(cluster, slot, request, size, &reply);
    }
    /* After the conversion, the reply is a rejection, and the replica commits the store. */
    const uint64_t batch = cluster->is_managed ? 0 : batch_for(&cluster->store, request, size);
    if (batch > cluster->store.durable_batch) {
        enqueue(&cluster->held[batch % 2], call, id, buffer_bytes(&reply), buffer_size(&reply));
    } else if (call != NULL) {
        enqueue(&cluster->ready, call, id, buffer_bytes(&reply), buffer_size(&reply));
    } else {
        send_reply(cluster, id, buffer_bytes(&reply), buffer_size(&reply));
    }
    buffer_take(&reply, buffer_size(&reply));
}

void messages_ask(struct cluster *cluster, uint32_t slot, const void *request, size_t size,
                  uint32_t timeout_ms, struct call *call) {
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = slot,
                                          .timeout_ms = timeout_ms,
                                          .payload = request,
                                          .payload_bytes = size,
                                          .context = call};
    if (slot == cluster->self) {
        answer(cluster, slot, request, size, call, 0);
    } else if (henge_request(cluster->messenger, &message, NULL) != HENGE_OK) {
        enqueue(&cluster->ready, call, 0, NULL, 0);
    }
}

static struct buffer detach(struct buffer *queue) {
    const struct buffer replies = *queue;
    *queue = (struct buffer){0};
    return replies;
}

/* Delivers replies, or errors in their place. They are detached, because callbacks add others. */
static void release(struct cluster *cluster, struct buffer replies, bool is_valid) {
    static const struct answer error = {.status = STORE_FULL};
    for (size_t at = 0; at < buffer_size(&replies);) {
        const struct queued *queued = (const struct queued *)(buffer_bytes(&replies) + at);
        const struct answer *reply = is_valid ? (const struct answer *)(queued + 1) : &error;
        const size_t size = is_valid ? queued->size : sizeof(error);
        if (queued->call == NULL) {
            send_reply(cluster, queued->id, reply, size);
        } else {
            queued->call->ended(queued->call, queued->size > 0 ? reply : NULL, size, false);
        }
        at += sizeof(*queued) + queued->size;
    }
    buffer_free(&replies);
}

/* Advances the group commit, and returns whether that has released any replies. */
static bool commit(struct cluster *cluster) {
    struct store *store = &cluster->store;
    struct buffer replies[2] = {0};
    store_commit(store, false);
    const bool is_valid = cluster->rollbacks == store->rollbacks;
    const uint64_t pending = store_last_batch(store) - store->durable_batch; /* 0, 1 or 2 batches */
    cluster->rollbacks = store->rollbacks;
    for (uint64_t i = is_valid ? pending : 0; i < 2; i++) {
        replies[i] = detach(&cluster->held[(store->durable_batch + 1 + i) % 2]);
    }
    const bool has_any = buffer_size(&replies[0]) + buffer_size(&replies[1]) > 0;
    release(cluster, replies[0], is_valid);
    release(cluster, replies[1], is_valid);
    return has_any;
}

void messages_take(struct cluster *cluster, const struct henge_message_event *event) {
    const struct request *request = event->payload;
    if (event->type == HENGE_REQUEST_ENDED) {
        struct call *call = event->context;
        const bool is_ok = event->status == HENGE_OK;
        const bool has_answer = is_ok && event->payload_bytes >= sizeof(struct answer);
        call->ended(call, has_answer ? event->payload : NULL, event->payload_bytes,
                    is_ok || event->in_doubt);
    } else if (event->type == HENGE_MESSAGE_WRITABLE) {
        release(cluster, detach(&cluster->unsent), true);
    } else if (event->type != HENGE_REQUEST_RECEIVED) {
        return;
    } else if (event->payload_bytes < sizeof(*request)) {
        (void)!henge_reject(cluster->messenger, event->id); /* an immediate answer always fits */
    } else if (request->kind > COMPARE) {                   /* the sender already has a topology */
        send_reply(cluster, event->id, &(struct answer){.status = REJECTED}, sizeof(struct answer));
    } else {
        answer(cluster, event->slot, request, event->payload_bytes, NULL, event->id);
    }
}

uint64_t messages_poll(struct cluster *cluster, uint64_t now) {
    struct henge_message_event event;
    uint64_t next_ns = now;
    cluster->is_over |= henge_messenger_poll(cluster->messenger, now, &next_ns) != HENGE_OK;
    while (henge_messenger_next(cluster->messenger, &event) == HENGE_OK) {
        messages_take(cluster, &event);
        next_ns = now; /* poll again to flush what was queued */
    }
    return next_ns;
}

bool messages_turn(struct cluster *cluster) {
    const bool has_held = buffer_size(&cluster->held[0]) + buffer_size(&cluster->held[1]) > 0;
    const bool has_worked =
        ((!cluster->is_managed || has_held) && commit(cluster)) || buffer_size(&cluster->ready) > 0;
    release(cluster, detach(&cluster->ready), true);
    return has_worked;
}
