/* services/messenger/polling.c - a messenger's event loop: transport callbacks and timers. */
#include "base/assert.h"
#include "base/clock.h"
#include "services/messenger/closing.h"
#include "services/messenger/links.h"
#include "services/messenger/limit_log.h"
#include "services/messenger/messenger_internal.h"
#include "services/messenger/yielding.h"

static bool has_events(const struct henge_messenger *messenger) {
    return !list_is_empty(&messenger->receiving) || !list_is_empty(&messenger->ended) ||
           !list_is_empty(&messenger->writable) || broadcasts_are_waiting(messenger) ||
           messenger->finish.state == FINISH_EVENT_DUE;
}

/* Transport callbacks. */

/* With `threads = 0` the callbacks run in henge_runtime_poll, after the application has asked the
 * messenger when it is due. So the runtime has to report new work. */
static void notify_loop(const struct henge_messenger *messenger) {
    if (messenger->shares_transport &&
        (has_events(messenger) || closing_is_in_progress(messenger) ||
         !list_is_empty(&messenger->unattended) || !list_is_empty(&messenger->unexecuted) ||
         !list_is_empty(&messenger->retrying) || !list_is_empty(&messenger->sending))) {
        messenger->io.loop->has_messenger_work = true;
    }
}

static void on_connected(void *context, uint32_t stream, int error) {
    struct henge_messenger *messenger = context;
    struct connection *connection = connection_find(messenger, stream);
    if (connection != NULL && error != 0) {
        limit_log_connect_error(messenger, error);
        sampler_connection_failed(messenger, connection);
        links_connect_failed(messenger, connection);
        connection_closed(messenger, connection);
    } else if (connection != NULL) {
        links_connected(messenger, connection);
        connection_connected(messenger, connection);
    }
    notify_loop(messenger);
}

static void on_read(void *context, uint32_t stream, int32_t bytes) {
    struct henge_messenger *messenger = context;
    struct connection *connection = connection_find(messenger, stream);
    if (connection != NULL && bytes > 0) {
        link_answered(messenger, connection);
        messenger->sampler.has_traffic |= messenger->sampler.watches_silence;
        connection_received(messenger, connection, (uint32_t)bytes);
        if (link_is_trial(messenger, connection)) {
            trial_received(messenger, connection);
        }
    } else if (connection != NULL) {
        sampler_connection_failed(messenger, connection);
        connection_lost(messenger, connection);
    }
    notify_loop(messenger);
}

static void on_written(void *context, uint32_t stream, int32_t bytes) {
    struct henge_messenger *messenger = context;
    struct connection *connection = connection_find(messenger, stream);
    if (connection != NULL && bytes > 0) {
        connection_written(messenger, connection, (uint32_t)bytes);
    } else if (connection != NULL && connection->is_input_paused) {
        connection_close(messenger, connection, HENGE_GONE);
    } else if (connection != NULL) {
        connection->cannot_write = true; /* the next read reports the close */
    }
    notify_loop(messenger);
}

static void on_closed(void *context, uint32_t stream) {
    struct henge_messenger *messenger = context;
    struct connection *connection = connection_find(messenger, stream);
    if (connection != NULL) {
        connection_closed(messenger, connection);
    }
    notify_loop(messenger);
}

/* A messenger's transport receives no datagrams and accepts no connections. */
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

/* Work that appears during an iteration is left to the next one, which must follow immediately. */
static bool has_pending_work(const struct henge_messenger *messenger) {
    return has_events(messenger) || inbox_has_work(messenger->inbox) ||
           !list_is_empty(&messenger->unattended) || !list_is_empty(&messenger->sending) ||
           !list_is_empty(&messenger->unexecuted);
}

/* Processes what the runtime's threads have left in the inbox. The connections are taken before the
 * view, so that the view is at least as recent as they are. */
static void process_inbox(struct henge_messenger *messenger) {
    const struct henge_view *view;
    struct inbox_connection *accepted = inbox_take_all(messenger->inbox);
    inbox_acknowledge(messenger->inbox);
    if (accepted == NULL && messenger_has_current_view(messenger)) {
        return;
    }
    henge_reader_begin(messenger->reader, &view);
    messenger_check_view(messenger, view);
    for (; accepted != NULL; accepted = inbox_release(messenger->inbox, accepted)) {
        connection_accept(messenger, accepted, view);
    }
    henge_reader_end(messenger->reader);
}

static uint64_t deadline(const struct henge_messenger *messenger) {
    return time_earlier(
        time_earlier(requests_deadline(messenger), connections_retry_deadline(messenger)),
        time_earlier(sampler_deadline(messenger), closing_deadline(messenger)));
}

/* A connection with more than a burst of bulk data returns to the list for the next poll. */
static void flush(struct henge_messenger *messenger) {
    struct list_link sending;
    list_take_all(&messenger->sending, &sending);
    while (!list_is_empty(&sending)) {
        struct connection *connection = LIST_ITEM(sending.next, struct connection, sending);
        outbox_expire(messenger, connection);
        list_remove(&connection->sending);
        outbox_write(messenger, connection);
    }
}

static void poll_once(struct henge_messenger *messenger, uint64_t now_ns, uint64_t until_ns) {
    process_inbox(messenger);
    sampler_step(messenger, now_ns);
    requests_expire(messenger, now_ns);
    receive_unattended(messenger);
    retries_step(messenger, now_ns);
    connections_retry(messenger, now_ns);
    flush(messenger);
    closing_step(messenger, now_ns);
    if (until_ns > now_ns) {
        until_ns =
            has_pending_work(messenger) ? now_ns : time_earlier(until_ns, deadline(messenger));
    }
    const bool may_sleep = until_ns > now_ns;
    if (!messenger->shares_transport) {
        yield_and_wait(messenger, now_ns, may_sleep ? until_ns - now_ns : 0);
    } else if (may_sleep) {
        app_loop_pause(until_ns - now_ns);
    }
}

/* A retry takes one iteration to release the old stream and another to send the hello. If these
 * were left to later calls, an application that polls infrequently would always send it too
 * late. */
static void finish_reconnecting(struct henge_messenger *messenger, uint64_t now_ns) {
    if (messenger->is_reconnecting) {
        poll_once(messenger, now_ns, now_ns);
        poll_once(messenger, now_ns, now_ns);
        messenger->is_reconnecting = false;
    }
}

static uint64_t next_poll_ns(const struct henge_messenger *messenger, uint64_t now_ns) {
    if (has_pending_work(messenger)) {
        return now_ns;
    }
    return time_later(time_earlier(transport_due(messenger->transport), deadline(messenger)),
                      now_ns);
}

enum henge_status henge_messenger_poll(struct henge_messenger *messenger, uint64_t now_ns,
                                       uint64_t *next_ns_out) {
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    messenger_unlend(messenger);
    poll_once(messenger, now_ns, now_ns);
    if (transport_due(messenger->transport) == 0) { /* its callbacks have started reads or writes */
        poll_once(messenger, now_ns, now_ns);
    }
    finish_reconnecting(messenger, now_ns);
    closing_step(messenger, now_ns); /* the callbacks may have completed what it waits for */
    *next_ns_out = next_poll_ns(messenger, now_ns);
    return HENGE_OK;
}

/* Submitting the next reads matters as much as the writes: the descriptor reports input only on
 * connections that have a read pending. */
enum henge_status henge_messenger_flush(struct henge_messenger *messenger, uint64_t now_ns,
                                        uint64_t *next_ns_out) {
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    messenger_unlend(messenger);
    sampler_step(messenger, now_ns); /* new requests start its timer */
    flush(messenger);
    closing_step(messenger, now_ns);
    if (!messenger->shares_transport) {
        transport_submit(messenger->transport);
        yield_if_needed(messenger, now_ns);
    }
    *next_ns_out = next_poll_ns(messenger, now_ns);
    return HENGE_OK;
}

enum henge_status henge_messenger_wait(struct henge_messenger *messenger, unsigned timeout_ms) {
    uint64_t now_ns = env_now_ns(messenger->env);
    const uint64_t until_ns = now_ns + timeout_ms * NS_PER_MS;
    if (messenger->forks != registry_forks()) {
        return HENGE_STOPPED;
    }
    messenger_unlend(messenger);
    poll_once(messenger, now_ns, until_ns);
    while (!has_events(messenger) && (now_ns = env_now_ns(messenger->env)) < until_ns) {
        poll_once(messenger, now_ns, until_ns);
    }
    finish_reconnecting(messenger, now_ns);
    return HENGE_OK;
}

int henge_messenger_fd(const struct henge_messenger *messenger) {
    return messenger->descriptor;
}
