/* services/messenger/connection.c - the lifecycle of a connection to another member.
 *
 *     client   CONNECTING -> HANDSHAKING -> OPEN -> CLOSING
 *                  ^            |
 *                  +-- RETRYING <
 *     server   OPEN -> CLOSING
 *
 * The client sends its hello first, and the peer's I/O thread hands the connection to one of its
 * messengers (core/queues/inbox.h). That messenger replies with its own hello, after which both
 * sides have the session keys.
 *
 * The I/O thread drops a connection whose hello is late, or that arrives in a large burst. No
 * message has been sent by then, so the client keeps its queue and reconnects. */
#include "base/hash.h"
#include "services/messenger/links.h"
#include "services/messenger/limit_log.h"
#include "services/messenger/messenger_internal.h"
#include <string.h>

enum {
    /* The retries take at most 635 ms. The connection then counts as refused. */
    FAILURES_MAX = 8,
    RETRY_FIRST_MS = 5,
    LATE_HELLO_MS = 1000,
    SLOW_CLOSE_MS = 4000 /* a peer without a messenger ignores the hello and closes after 5 s */
};

struct connection *connection_find(const struct henge_messenger *messenger, uint32_t stream) {
    const uint32_t slot = stream_id_slot(stream);
    if (slot >= messenger->connections_capacity) {
        return NULL;
    }
    struct connection *connection = messenger->connections[slot];
    return connection != NULL && connection->stream == stream ? connection : NULL;
}

static uint64_t now_of(const struct henge_messenger *messenger) {
    return env_now_ns(messenger->env);
}

static void counts_publish(const struct henge_messenger *messenger) {
    inbox_set_open_count(messenger->inbox, messenger->live_count, messenger->incoming_count);
}

/* Returns NULL if connections_max are open, or if out of memory. */
static struct connection *make(struct henge_messenger *messenger, bool is_server) {
    if (messenger->live_count >= messenger->settings.connections_max) {
        limit_log(messenger, LIMIT_CONNECTIONS);
        return NULL;
    }
    struct connection *connection =
        memory_alloc_zeroed(messenger->memory, sizeof(*connection), HENGE_MEMORY_NET);
    if (connection == NULL) {
        return NULL;
    }
    connection->is_server = is_server;
    connection->slot = HENGE_NO_SLOT;
    connection->expires_ns = TIME_NEVER;
    connection->close_ns = TIME_NEVER;
    for (enum queue_kind kind = QUEUE_MAIN; kind < QUEUE_KINDS; kind++) {
        connection->queues[kind].limit_bytes = messenger->settings.queue_bytes_max;
    }
    list_init(&connection->retrying);
    list_init(&connection->closing);
    list_init(&connection->sending);
    list_init(&connection->receiving);
    list_init(&connection->writable);
    list_init(&connection->requests);
    list_init(&connection->monitor.active);
    list_init(&connection->overdue);
    messenger->live_count++;
    messenger->incoming_count += is_server;
    counts_publish(messenger);
    list_insert_last(&messenger->live, &connection->live);
    return connection;
}

static void buffers_free(struct henge_messenger *messenger, struct connection *connection) {
    outbox_free(messenger, connection);
    input_free(messenger, connection);
    shared_bytes_release(messenger->memory, connection->large, HENGE_MEMORY_NET);
    connection->large = NULL;
}

void connection_free(struct henge_messenger *messenger, struct connection *connection) {
    buffers_free(messenger, connection);
    seal_session_wipe(&connection->session);
    memory_release(messenger->memory, connection, sizeof(*connection), HENGE_MEMORY_NET);
}

/* Routes the events of a stream on a shared transport to this messenger. */
static void messenger_claim(struct henge_messenger *messenger, uint32_t stream) {
    if (messenger->shares_transport) {
        messenger_io_claim_stream(messenger->node, stream, &messenger->sink);
    }
}

/* Assigns the stream to the connection, and stores it in `index` under `key`. Closes the stream and
 * returns false if it is invalid, or if out of memory. */
static bool stream_adopt(struct henge_messenger *messenger, struct connection *connection,
                         uint32_t stream, struct map *index, uint64_t key) {
    const uint32_t slot = stream_id_slot(stream);
    bool has_capacity = stream != TRANSPORT_NO_STREAM;
    while (has_capacity && slot >= messenger->connections_capacity) {
        has_capacity =
            memory_grow_array(messenger->memory, &messenger->connections,
                              &messenger->connections_capacity, messenger->connections_capacity,
                              UINT16_MAX, sizeof(struct connection *), HENGE_MEMORY_NET);
    }
    if (!has_capacity || !map_set(index, key, stream)) {
        stream_close(messenger->transport, stream);
        return false;
    }
    connection->stream = stream;
    messenger_claim(messenger, stream);
    messenger->connections[slot] = connection;
    return true;
}

/* Client: connecting. */

static bool attempt_begin(struct henge_messenger *messenger, struct connection *connection) {
    if (messenger->shares_transport && !messenger_io_has_stream(messenger->node)) {
        limit_log(messenger, LIMIT_SHARED_STREAMS);
        return false;
    }
    connection->state = CONNECTION_CONNECTING;
    connection->attempt_ns = now_of(messenger);
    connection->quiet_ns = 0;
    connection->hello_bytes = connection->hello_written = 0;
    connection->in_start = connection->in_end = 0;
    connection->is_reading = connection->is_writing = connection->cannot_write = false;
    const uint32_t stream =
        stream_connect(messenger->transport, messenger->endpoint, &connection->address);
    return stream_adopt(messenger, connection, stream, &messenger->by_member,
                        connection_key(connection));
}

struct connection *connection_open(struct henge_messenger *messenger,
                                   const struct henge_member *member, uint16_t service) {
    struct connection *connection = make(messenger, false);
    if (connection == NULL) {
        return NULL;
    }
    memcpy(connection->name, member->name, strlen(member->name));
    connection->generation = member->generation;
    connection->address = member->address;
    connection->run = seal_run_towards(&messenger->run, &member->address);
    connection->slot = member->slot;
    connection->service = service;
    if (!attempt_begin(messenger, connection)) {
        connection_closed(messenger, connection);
        return NULL;
    }
    return connection;
}

static void send_hello(struct henge_messenger *messenger, struct connection *connection) {
    stream_keep_alive(messenger->transport, connection->stream);
    handshake_begin(messenger, connection);
    connection->hello_written = stream_write_now(messenger->transport, connection->stream,
                                                 connection->hello_out, connection->hello_bytes);
    outbox_write(messenger, connection);
    connection_read(messenger, connection);
}

/* There is no timeout from here on, because the server replies only when its application polls. */
void connection_connected(struct henge_messenger *messenger, struct connection *connection) {
    if (connection->state == CONNECTION_CONNECTING) {
        const uint64_t now_ns = now_of(messenger);
        connection->state = CONNECTION_HANDSHAKING;
        connection->was_hello_late = now_ns > connection->attempt_ns + LATE_HELLO_MS * NS_PER_MS ||
                                     stream_has_ended(messenger->transport, connection->stream);
        connection->attempt_ns = now_ns;
        send_hello(messenger, connection);
    }
}

/* The next attempt starts in connection_closed, once the transport has released the buffers. */
static void retry_begin(struct henge_messenger *messenger, struct connection *connection) {
    list_remove(&connection->retrying);
    stream_close(messenger->transport, connection->stream);
    messenger->is_reconnecting = true;
}

/* Exponential backoff, with jitter so that a burst does not repeat itself. */
static uint64_t retry_delay_ns(const struct henge_messenger *messenger, uint32_t retries) {
    const uint32_t doublings = retries < FAILURES_MAX ? retries - 2 : FAILURES_MAX - 2;
    const uint64_t half_ns = (RETRY_FIRST_MS * NS_PER_MS << doublings) / 2;
    return half_ns + hash64_pair(messenger->io.random_seed, retries) % half_ns;
}

void connection_lost(struct henge_messenger *messenger, struct connection *connection) {
    if (connection->state != CONNECTION_HANDSHAKING) {
        connection_close(messenger, connection, HENGE_GONE);
        return;
    }
    const uint64_t now_ns = now_of(messenger);
    const bool was_slow = now_ns > connection->attempt_ns + SLOW_CLOSE_MS * NS_PER_MS;
    /* A server that never saw the hello has not refused it. A slow one gets one more try. */
    if (!connection->was_hello_late) {
        connection->failures += was_slow ? FAILURES_MAX / 2 + 1 : 1;
    }
    if (connection->failures > FAILURES_MAX) {
        /* A member of a managed topology refuses explicitly, so something is resetting the link. */
        if (!was_slow) {
            link_failed(messenger, connection);
        }
        connection_close(messenger, connection, HENGE_REFUSED);
        return;
    }
    connection->state = CONNECTION_RETRYING;
    if (++connection->retries == 1) {
        retry_begin(messenger, connection);
    } else {
        connection->retry_ns = now_ns + retry_delay_ns(messenger, connection->retries);
        list_insert_last(&messenger->retrying, &connection->retrying);
    }
}

void connections_retry(struct henge_messenger *messenger, uint64_t now_ns) {
    for (struct list_link *link = messenger->retrying.next; link != &messenger->retrying;) {
        struct connection *connection = LIST_ITEM(link, struct connection, retrying);
        link = link->next;
        if (connection->retry_ns <= now_ns) {
            retry_begin(messenger, connection);
        }
    }
}

uint64_t connections_retry_deadline(const struct henge_messenger *messenger) {
    uint64_t deadline_ns = TIME_NEVER;
    for (struct list_link *link = messenger->retrying.next; link != &messenger->retrying;
         link = link->next) {
        deadline_ns =
            time_earlier(deadline_ns, LIST_ITEM(link, struct connection, retrying)->retry_ns);
    }
    return deadline_ns;
}

static void receive_hello(struct henge_messenger *messenger, struct connection *connection) {
    const enum handshake_result result = handshake_receive(messenger, connection);
    if (result == HANDSHAKE_FAILED) {
        uint32_t *inbox = map_find(&messenger->inbox_of_member, connection_key(connection));
        if (inbox != NULL) { /* that messenger may be full, so accept any */
            *inbox = HELLO_ANY_INBOX;
        }
        connection_close(messenger, connection, HENGE_REFUSED);
        return;
    }
    if (result == HANDSHAKE_DONE) {
        connection->state = CONNECTION_OPEN;
        outbox_write(messenger, connection);
    }
    connection_read(messenger, connection);
}

/* The peer. */

/* Returns false if the peer is not in the view. */
static bool look_up(const struct connection *connection, const struct henge_view *view,
                    struct henge_member *member_out) {
    return (henge_members_by_slot(view, connection->slot, member_out) == HENGE_OK &&
            strcmp(member_out->name, connection->name) == 0) ||
           henge_members_find(view, connection->name, member_out) == HENGE_OK;
}

/* A peer that has restarted or been forgotten counts as dead. A restarted member may connect before
 * this node's view shows its new generation. A member that was forgotten and has returned may have
 * a new slot, while by_member still has the old one, which may since have been reassigned. */
static enum henge_member_status peer_status(struct connection *connection,
                                            const struct henge_view *view) {
    struct henge_member member;
    if (!look_up(connection, view, &member)) {
        return connection->slot != HENGE_NO_SLOT ? HENGE_DEAD : HENGE_ALIVE;
    }
    if (!connection->is_server && member.slot != connection->slot) {
        return HENGE_DEAD;
    }
    if (member.generation < connection->generation) {
        return HENGE_ALIVE;
    }
    connection->slot = member.slot;
    return member.generation > connection->generation ? HENGE_DEAD : member.status;
}

static void uncache(struct henge_messenger *messenger, const struct connection *connection) {
    struct connection **cached = target_entry(messenger, connection->slot, connection->service);
    if (*cached == connection) {
        *cached = NULL;
    }
}

void connection_close_by(struct henge_messenger *messenger, struct connection *connection,
                         uint64_t close_ns) {
    if (connection->close_ns == TIME_NEVER) {
        list_insert_last(&messenger->closing, &connection->closing);
        uncache(messenger, connection);
    }
    connection->close_ns = time_earlier(connection->close_ns, close_ns);
}

void connection_check(struct henge_messenger *messenger, struct connection *connection,
                      const struct henge_view *view) {
    const enum henge_member_status status = peer_status(connection, view);
    if (status == HENGE_LEFT && connection->state == CONNECTION_OPEN) {
        connection_close_by(messenger, connection, now_of(messenger) + LEAVE_GRACE_NS);
    } else if (status == HENGE_LEFT || status == HENGE_DEAD) {
        connection_close(messenger, connection, HENGE_GONE);
    }
}

/* Server: accepting. */

/* The client has abandoned its previous connection. Messages that are still unread there must not
 * be delivered after those of the new one. */
static void close_previous(struct henge_messenger *messenger, const struct hello *hello) {
    for (struct list_link *link = messenger->live.next; link != &messenger->live;) {
        struct connection *connection = LIST_ITEM(link, struct connection, live);
        link = link->next;
        if (connection->is_server && connection->generation == hello->generation &&
            connection->messenger_id == hello->messenger_id &&
            strcmp(connection->name, hello->name) == 0) {
            connection_close(messenger, connection, HENGE_GONE);
        }
    }
}

/* Returns NULL after closing the connection if it cannot be accepted. */
static struct connection *take_over(struct henge_messenger *messenger,
                                    const struct inbox_connection *accepted) {
    struct connection *connection = make(messenger, true);
    if (connection == NULL) {
        inbox_connection_refuse(messenger->transport, accepted);
        return NULL;
    }
    connection->service = messenger->settings.service;
    connection->serial = ++messenger->last_serial;
    const uint32_t stream = accepted->descriptor >= 0
                                ? stream_attach(messenger->transport, messenger->endpoint,
                                                &accepted->peer, accepted->descriptor)
                                : accepted->stream;
    if (stream == TRANSPORT_NO_STREAM) {
        inbox_connection_discard(messenger->transport, accepted);
    }
    if (!stream_adopt(messenger, connection, stream, &messenger->by_serial, connection->serial)) {
        connection_closed(messenger, connection);
        return NULL;
    }
    return connection;
}

/* The client's hello proves that it had the cluster key at some time, but it could be a replay.
 * Only its first record proves that it has the key now. */
void connection_accept(struct henge_messenger *messenger, const struct inbox_connection *accepted,
                       const struct henge_view *view) {
    struct hello hello;
    if (accepted->destination_generation != messenger->generation ||
        messenger->finish.state != FINISH_NOT_BEGUN ||
        !hello_read(accepted->hello, accepted->hello_bytes, &hello)) {
        inbox_connection_discard(messenger->transport, accepted);
        return;
    }
    if (hello.inbox != 0) {
        close_previous(messenger, &hello);
    }
    struct connection *connection = take_over(messenger, accepted);
    if (connection == NULL) {
        return;
    }
    connection->state = CONNECTION_OPEN;
    connection->run = seal_run_towards(&messenger->run, &accepted->peer);
    connection->generation = hello.generation;
    memcpy(connection->name, hello.name, sizeof(connection->name));
    /* Check before replying: a client that this node considers dead must not start sending. */
    connection_check(messenger, connection, view);
    if (connection->state == CONNECTION_OPEN) {
        send_hello(messenger, connection);
        if (!handshake_finish(messenger, connection, &hello, accepted->key_id)) {
            connection_close(messenger, connection, HENGE_REFUSED);
        }
    }
}

/* Reading and writing. */

void connection_read(struct henge_messenger *messenger, struct connection *connection) {
    if (!input_read(messenger, connection)) {
        connection_close(messenger, connection, HENGE_GONE);
    }
}

void connection_written(struct henge_messenger *messenger, struct connection *connection,
                        uint32_t bytes) {
    connection->is_writing = false;
    if (connection->hello_written < connection->hello_bytes) {
        connection->hello_written += bytes;
    } else {
        outbox_written(messenger, connection, bytes);
        outbox_expire(messenger, connection);
    }
    outbox_write(messenger, connection);
}

void connection_received(struct henge_messenger *messenger, struct connection *connection,
                         uint32_t bytes) {
    connection->is_reading = false;
    connection->in_end += bytes;
    connection->received_bytes += bytes;
    if (connection->state != CONNECTION_CLOSING) {
        sampler_activate(&messenger->sampler, &connection->monitor);
    }
    if (connection->state == CONNECTION_HANDSHAKING) {
        receive_hello(messenger, connection);
    } else if (connection->state == CONNECTION_OPEN) {
        const bool may_have_events = connection->is_server || !list_is_empty(&connection->requests);
        list_insert_last(may_have_events ? &messenger->receiving : &messenger->unattended,
                         &connection->receiving);
    }
}

/* Closing. */

static void unindex(struct henge_messenger *messenger, const struct connection *connection) {
    const uint32_t *stream = map_find(&messenger->by_member, connection_key(connection));
    if (connection->is_server) {
        (void)map_remove(&messenger->by_serial, connection->serial);
    } else if (stream != NULL && *stream == connection->stream) {
        (void)map_remove(&messenger->by_member, connection_key(connection));
    }
    uncache(messenger, connection);
    if (messenger->last_source == connection) {
        messenger->last_source = NULL;
    }
}

/* Removes the connection from all lists and indexes, and fails its requests. */
static void forget(struct henge_messenger *messenger, struct connection *connection,
                   enum henge_status status) {
    if (connection->state == CONNECTION_CLOSING) {
        return;
    }
    unindex(messenger, connection);
    if (!connection->is_server && connection_has_sent(connection) && connection->inbox != 0) {
        (void)map_set(&messenger->inbox_of_member, connection_key(connection), connection->inbox);
    }
    requests_end_all(messenger, connection, status);
    connection->throttled_by = NULL;
    for (enum queue_kind kind = QUEUE_MAIN; kind < QUEUE_KINDS; kind++) {
        if (connection->queues[kind].wants_writable || connection->owes_writable) {
            connection_drained(messenger, connection, kind); /* the next call opens another one */
        }
    }
    list_remove(&connection->live);
    list_remove(&connection->monitor.active);
    messenger->live_count--;
    messenger->incoming_count -= connection->is_server;
    counts_publish(messenger);
    list_remove(&connection->retrying);
    list_remove(&connection->closing);
    list_remove(&connection->sending);
    list_remove(&connection->receiving);
    connection->state = CONNECTION_CLOSING;
}

void connection_close(struct henge_messenger *messenger, struct connection *connection,
                      enum henge_status status) {
    if (connection->state != CONNECTION_CLOSING) {
        forget(messenger, connection, status);
        stream_close(messenger->transport, connection->stream);
    }
}

/* An application that only sends never dequeues its events. To keep closed connections from piling
 * up, only one per member is retained to report HENGE_MESSAGE_WRITABLE. */
static bool is_needed_for_event(const struct henge_messenger *messenger,
                                const struct connection *connection) {
    if (list_is_empty(&connection->writable)) {
        return false;
    }
    for (struct list_link *link = messenger->writable.next; link != &messenger->writable;
         link = link->next) {
        const struct connection *other = LIST_ITEM(link, struct connection, writable);
        if (other != connection && other->slot == connection->slot) {
            return false;
        }
    }
    return true;
}

/* If the connection's last event is still pending, henge_messenger_next frees it later. */
void connection_closed(struct henge_messenger *messenger, struct connection *connection) {
    if (connection->stream != TRANSPORT_NO_STREAM) {
        messenger->connections[stream_id_slot(connection->stream)] = NULL;
    }
    if (connection->state == CONNECTION_RETRYING) {
        list_remove(&connection->retrying);
        if (attempt_begin(messenger, connection)) {
            return;
        }
    }
    forget(messenger, connection, HENGE_GONE);
    connection->stream = TRANSPORT_NO_STREAM;
    if (is_needed_for_event(messenger, connection)) {
        buffers_free(messenger, connection);
    } else {
        list_remove(&connection->writable);
        connection_free(messenger, connection);
    }
}
