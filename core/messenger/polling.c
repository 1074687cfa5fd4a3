/* core/messenger/polling.c - the turns of a messenger: what the transport reports, and what is
 * due. */
#include "core/base/assert.h"
#include "core/base/clock.h"
#include "core/messenger/messenger_internal.h"
#include "core/runtime/priority.h"
#include "core/runtime/registry.h"
#include <sched.h>

/* Callbacks of the transport. */

static void on_connected(void *context, uint32_t stream, int error) {
    struct henge_messenger *messenger = context;
    struct connection *connection = connection_find(messenger, stream);
    if (connection == NULL) {
        return;
    }
    if (error != 0) {
        connection_closed(messenger, connection);
    } else {
        connection_connected(messenger, connection);
    }
}

static void on_read(void *context, uint32_t stream, int32_t bytes) {
    struct henge_messenger *messenger = context;
    struct connection *connection = connection_find(messenger, stream);
    if (connection != NULL && bytes > 0) {
        connection_received(messenger, connection, (uint32_t)bytes);
    } else if (connection != NULL) {
        /* A member that takes no messages closes before it greets. */
        connection_close(messenger, connection,
                         connection->state == CONNECTION_GREETING ? HENGE_REFUSED : HENGE_GONE);
    }
}

static void on_written(void *context, uint32_t stream, int32_t bytes) {
    struct henge_messenger *messenger = context;
    struct connection *connection = connection_find(messenger, stream);
    if (connection != NULL && bytes > 0) {
        connection_written(messenger, connection, (uint32_t)bytes);
    } else if (connection != NULL && connection->is_held_up) {
        connection_close(messenger, connection, HENGE_GONE);
    } else if (connection != NULL) {
        connection->cannot_write = true; /* the next read tells the end */
    }
}

static void on_closed(void *context, uint32_t stream) {
    struct henge_messenger *messenger = context;
    struct connection *connection = connection_find(messenger, stream);
    if (connection != NULL) {
        connection_closed(messenger, connection);
    }
}

/* There are no datagrams, and nobody connects to the endpoint. */
static void on_datagram(void *context, struct buffer *buffer) {
    (void)context;
    (void)buffer;
    ASSERT(false);
}

static void on_sent(void *context, struct buffer *buffer, int error) {
    (void)error;
    on_datagram(context, buffer);
}

static void on_accepted(void *context, uint32_t endpoint, uint32_t stream,
                        const struct henge_address *peer) {
    (void)endpoint;
    (void)stream;
    (void)peer;
    on_datagram(context, NULL);
}

static void on_endpoint_closed(void *context, uint32_t endpoint) {
    (void)context;
    (void)endpoint;
}

struct transport_sink messenger_sink(struct henge_messenger *messenger) {
    return (struct transport_sink){.context = messenger,
                                   .on_datagram = on_datagram,
                                   .on_sent = on_sent,
                                   .on_accepted = on_accepted,
                                   .on_connected = on_connected,
                                   .on_read = on_read,
                                   .on_written = on_written,
                                   .on_closed = on_closed,
                                   .on_endpoint_closed = on_endpoint_closed};
}

/* Polling. */

static bool has_events(const struct henge_messenger *messenger) {
    return !list_is_empty(&messenger->receiving) || !list_is_empty(&messenger->ended) ||
           !list_is_empty(&messenger->roomy) || broadcasts_are_waiting(messenger);
}

/* What was told since look_around waits for the next turn. */
static bool must_look(const struct henge_messenger *messenger) {
    return has_events(messenger) || inbox_has_news(messenger->inbox);
}

/* What the runtime's threads have left here. */
static void look_around(struct henge_messenger *messenger) {
    const struct henge_view *view;
    struct inbox_connection accepted;
    bool has_accepted = false;
    inbox_read_news(messenger->inbox);
    henge_reader_begin(messenger->reader, &view);
    messenger_look(messenger, view);
    while (inbox_take(messenger->inbox, &accepted)) {
        connection_accept(messenger, &accepted);
        has_accepted = true;
    }
    if (has_accepted) { /* finds their members */
        connections_check(messenger, view);
    }
    henge_reader_end(messenger->reader);
}

static uint64_t deadline(const struct henge_messenger *messenger) {
    uint64_t deadline_ns = requests_deadline(messenger);
    if (!list_is_empty(&messenger->beginning)) {
        const struct connection *oldest =
            LIST_ITEM(messenger->beginning.next, struct connection, beginning);
        deadline_ns = time_earlier(deadline_ns, oldest->begin_by_ns);
    }
    return deadline_ns;
}

/* This thread may keep its CPU busy, and a probe must not wait for it: core/runtime/priority.h. */
static void make_way(struct henge_messenger *messenger, uint64_t now_ns) {
    struct waker *const *wakers = messenger->node->runtime->wakers;
    if (time_slice_check(&messenger->slice_checked_ns, now_ns) &&
        (waker_is_woken(wakers[ROLE_IO]) || waker_is_woken(wakers[ROLE_DETECTOR]))) {
        (void)sched_yield();
    }
}

static void turn(struct henge_messenger *messenger, uint64_t now_ns, uint64_t until_ns) {
    look_around(messenger);
    requests_expire(messenger, now_ns);
    connections_expire(messenger, now_ns);
    while (!list_is_empty(&messenger->sending)) {
        struct connection *connection =
            LIST_ITEM(messenger->sending.next, struct connection, sending);
        list_remove(&connection->sending);
        connection_write(messenger, connection);
    }
    until_ns = time_earlier(until_ns, deadline(messenger));
    const bool may_sleep = !must_look(messenger) && until_ns > now_ns;
    if (!messenger->is_guest) {
        make_way(messenger, now_ns);
        (void)transport_turn(messenger->transport, now_ns, may_sleep ? until_ns - now_ns : 0);
    } else if (may_sleep) {
        program_pause(until_ns - now_ns);
    }
}

enum henge_status henge_messenger_poll(struct henge_messenger *messenger, uint64_t now_ns,
                                       uint64_t *next_ns_out) {
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    messenger_unlend(messenger);
    turn(messenger, now_ns, now_ns);
    uint64_t due_ns = transport_due(messenger->transport);
    if (due_ns == 0) { /* its callbacks have begun to read and to write */
        turn(messenger, now_ns, now_ns);
        due_ns = transport_due(messenger->transport);
    }
    due_ns = must_look(messenger) ? 0 : time_earlier(due_ns, deadline(messenger));
    *next_ns_out = due_ns > now_ns ? due_ns : now_ns;
    return HENGE_OK;
}

enum henge_status henge_messenger_wait(struct henge_messenger *messenger, unsigned timeout_ms) {
    const struct henge_runtime *runtime = messenger->node->runtime;
    uint64_t now_ns = runtime_now_ns(runtime);
    const uint64_t until_ns = now_ns + timeout_ms * NS_PER_MS;
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    messenger_unlend(messenger);
    turn(messenger, now_ns, until_ns);
    while (!has_events(messenger) && (now_ns = runtime_now_ns(runtime)) < until_ns) {
        turn(messenger, now_ns, until_ns);
    }
    return HENGE_OK;
}

int henge_messenger_fd(const struct henge_messenger *messenger) {
    return messenger->descriptor;
}
