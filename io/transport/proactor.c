/* io/transport/proactor.c - endpoints, datagrams and the poll loop of a transport. See
 * proactor.h. */
#include "io/transport/proactor.h"
#include "base/assert.h"
#include "io/transport/reason.h"
#include "io/transport/socket.h"
#include <errno.h>

bool proactor_init(struct transport *transport) {
    const uint32_t count = transport->settings.endpoints_max;
    list_init(&transport->endpoint_work);
    list_init(&transport->endpoints_ended);
    list_init(&transport->streams_free);
    list_init(&transport->pool_free);
    list_init(&transport->stream_work);
    list_init(&transport->streams_finished);
    transport->endpoints = memory_alloc_array(transport->memory, count,
                                              sizeof(struct proactor_endpoint), HENGE_MEMORY_NET);
    transport->reply_sources = memory_alloc_array(transport->memory, REPLY_SOURCES,
                                                  sizeof(struct reply_source), HENGE_MEMORY_NET);
    if (transport->endpoints == NULL || transport->reply_sources == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        transport->endpoints[i].datagram_socket = -1;
        transport->endpoints[i].listener = -1;
        list_init(&transport->endpoints[i].work);
        list_init(&transport->endpoints[i].streams);
    }
    return proactor_streams_init(transport);
}

void proactor_deinit(struct transport *transport) {
    tcp_destroy(transport->tcp);
    const struct transport_settings *settings = &transport->settings;
    memory_release(transport->memory, transport->endpoints,
                   settings->endpoints_max * sizeof(struct proactor_endpoint), HENGE_MEMORY_NET);
    memory_release(transport->memory, transport->streams,
                   settings->streams_max * sizeof(struct proactor_stream), HENGE_MEMORY_NET);
    memory_release(transport->memory, transport->reply_sources,
                   REPLY_SOURCES * sizeof(struct reply_source), HENGE_MEMORY_NET);
}

static void set_state(struct transport *transport, uint32_t endpoint, enum endpoint_state state) {
    /* Pairs with proactor_endpoint_state and with take_free. */
    atomic_store_explicit(&transport->endpoints[endpoint].state, state, memory_order_release);
}

/* Returns endpoints_max if all are in use. */
static uint32_t take_free(struct transport *transport) {
    const uint32_t count = transport->settings.endpoints_max;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t expected = ENDPOINT_FREE;
        /* Acquire pairs with set_state(FREE), so that this thread sees the end of the previous
         * use. */
        if (atomic_compare_exchange_strong_explicit(&transport->endpoints[i].state, &expected,
                                                    ENDPOINT_OPENING, memory_order_acquire,
                                                    memory_order_relaxed)) {
            return i;
        }
    }
    return count;
}

static void release(struct transport *transport, uint32_t id) {
    struct proactor_endpoint *endpoint = &transport->endpoints[id];
    if (!endpoint->is_for_streams) {
        transport->driver->endpoint_release(transport, id);
    }
    endpoint->is_for_streams = false;
    endpoint->networks = NULL;
    close_descriptor(&endpoint->datagram_socket);
    close_descriptor(&endpoint->listener);
}

void proactor_close_all(struct transport *transport) {
    if (transport->streams != NULL) {
        proactor_streams_drop(transport);
    }
    for (uint32_t i = 0; transport->endpoints != NULL && i < transport->settings.endpoints_max;
         i++) {
        if (proactor_endpoint_state(transport, i) != ENDPOINT_FREE) {
            release(transport, i);
        }
    }
}

enum henge_status endpoint_open(struct transport *transport, const struct henge_address *bind,
                                uint32_t link, uint32_t *endpoint_out,
                                struct henge_address *bound_out, char *reason_out,
                                size_t reason_bytes) {
    const uint32_t endpoint = take_free(transport);
    if (endpoint == transport->settings.endpoints_max) {
        reason_write(reason_out, reason_bytes, "all %u endpoints are in use", endpoint);
        return HENGE_FULL;
    }
    const enum henge_status status = transport->driver->endpoint_open(
        transport, endpoint, bind, link, bound_out, reason_out, reason_bytes);
    if (status != HENGE_OK) {
        set_state(transport, endpoint, ENDPOINT_FREE);
        return status;
    }
    transport->endpoints[endpoint].address = *bound_out;
    endpoint_link_set(transport, endpoint, link);
    set_state(transport, endpoint, ENDPOINT_OPEN);
    *endpoint_out = endpoint;
    return HENGE_OK;
}

enum henge_status endpoint_open_streams(struct transport *transport,
                                        const struct henge_address *local, uint32_t link,
                                        uint32_t *endpoint_out) {
    if (local->family != 4 && local->family != 6) {
        return HENGE_INVALID;
    }
    const uint32_t endpoint = take_free(transport);
    if (endpoint == transport->settings.endpoints_max) {
        return HENGE_FULL;
    }
    transport->endpoints[endpoint].address = *local;
    transport->endpoints[endpoint].is_for_streams = true;
    endpoint_link_set(transport, endpoint, link);
    set_state(transport, endpoint, ENDPOINT_OPEN);
    *endpoint_out = endpoint;
    return HENGE_OK;
}

void endpoint_defer_accept(struct transport *transport, uint32_t endpoint) {
    if (transport->endpoints[endpoint].listener >= 0) {
        socket_defer_accept(transport->endpoints[endpoint].listener);
    }
}

void endpoint_advertise(struct transport *transport, uint32_t endpoint,
                        const struct henge_address *address, const struct networks *networks) {
    transport->endpoints[endpoint].advertised = *address;
    transport->endpoints[endpoint].networks = networks;
}

void endpoint_link_set(struct transport *transport, uint32_t endpoint, uint32_t link) {
    ASSERT(endpoint < transport->settings.endpoints_max);
    /* Relaxed is enough for a standalone value: a stale read just uses the old link once more. */
    atomic_store_explicit(&transport->endpoints[endpoint].link, link, memory_order_relaxed);
}

void endpoint_discard(struct transport *transport, uint32_t endpoint) {
    ASSERT(endpoint < transport->settings.endpoints_max);
    ASSERT(proactor_endpoint_state(transport, endpoint) == ENDPOINT_OPEN);
    release(transport, endpoint);
    set_state(transport, endpoint, ENDPOINT_FREE);
}

void endpoint_attach(struct transport *transport, uint32_t endpoint) {
    ASSERT(endpoint < transport->settings.endpoints_max);
    ASSERT(proactor_endpoint_state(transport, endpoint) == ENDPOINT_OPEN);
    transport->endpoints[endpoint].is_blocked = false;
    if (!transport->endpoints[endpoint].is_for_streams) {
        transport->driver->endpoint_start(transport, endpoint);
    }
    set_state(transport, endpoint, ENDPOINT_ATTACHED);
}

uint32_t endpoint_drops(struct transport *transport, uint32_t endpoint) {
    ASSERT(endpoint < transport->settings.endpoints_max);
    const int descriptor = transport->endpoints[endpoint].datagram_socket;
    return descriptor >= 0 ? socket_drops(descriptor) : 0;
}

void endpoint_close(struct transport *transport, uint32_t id) {
    ASSERT(id < transport->settings.endpoints_max);
    ASSERT(proactor_endpoint_state(transport, id) == ENDPOINT_ATTACHED);
    struct proactor_endpoint *endpoint = &transport->endpoints[id];
    if (transport->tcp != NULL) {
        tcp_flush(transport->tcp);
    }
    /* Queued sends get one more attempt, and any that would block are canceled. */
    (void)transport->driver->endpoint_send(transport, id);
    set_state(transport, id, ENDPOINT_CLOSING);
    list_remove(&endpoint->work);
    struct buffer *buffer = NULL;
    while ((buffer = buffer_queue_take(&endpoint->unsent)) != NULL) {
        proactor_sent(transport, buffer, ECANCELED);
    }
    proactor_streams_close(transport, id);
    if (transport->driver->endpoint_stop != NULL && !endpoint->is_for_streams) {
        transport->driver->endpoint_stop(transport, id);
    }
    proactor_endpoint_settle(transport, id);
}

bool transport_send(struct transport *transport, struct buffer *buffer) {
    ASSERT(buffer->endpoint < transport->settings.endpoints_max);
    ASSERT(buffer->packet_bytes <= PACKET_BYTES_MAX);
    struct proactor_endpoint *endpoint = &transport->endpoints[buffer->endpoint];
    if (transport->sends >= transport->settings.sends_max) {
        return false;
    }
    transport->sends++;
    endpoint->in_flight++;
    buffer->tries = 0;
    if (proactor_endpoint_state(transport, buffer->endpoint) != ENDPOINT_ATTACHED) {
        proactor_sent(transport, buffer, ECANCELED);
    } else if (endpoint->is_for_streams) {
        proactor_sent(transport, buffer, EOPNOTSUPP);
    } else if (transport->tcp != NULL) {
        proactor_sent(transport, buffer, tcp_send(transport->tcp, buffer));
    } else {
        proactor_resend(transport, buffer);
    }
    return true;
}

void transport_trust(struct transport *transport, const struct buffer *buffer) {
    if (transport->tcp != NULL) {
        tcp_trust(transport->tcp, buffer);
    }
    if (buffer->link != 0) {
        endpoint_link_set(transport, buffer->endpoint, buffer->link);
    }
    if (buffer->has_local) {
        transport->has_local = true;
        reply_source_remember(transport->reply_sources, buffer);
    }
}

void transport_recycle(struct transport *transport, struct buffer *buffer) {
    if (transport->tcp != NULL) {
        buffer_give(buffer);
    } else {
        transport->driver->recycle(transport, buffer);
    }
}

static void try_sends(struct transport *transport) {
    while (!list_is_empty(&transport->endpoint_work)) {
        struct proactor_endpoint *endpoint =
            LIST_ITEM(transport->endpoint_work.next, struct proactor_endpoint, work);
        list_remove(&endpoint->work);
        endpoint->is_blocked = !transport->driver->endpoint_send(
            transport, (uint32_t)(endpoint - transport->endpoints));
    }
}

static void report_sends(struct transport *transport) {
    struct buffer_queue now = transport->sent;
    transport->sent.first = NULL;
    struct buffer *buffer = NULL;
    while ((buffer = buffer_queue_take(&now)) != NULL) {
        proactor_report_sent(transport, buffer, buffer->message.msg_flags);
    }
}

static void report_endpoints(struct transport *transport) {
    const struct transport_sink *sink = &transport->sink;
    struct list_link now;
    list_take_all(&transport->endpoints_ended, &now);
    while (!list_is_empty(&now)) {
        struct proactor_endpoint *endpoint = LIST_ITEM(now.next, struct proactor_endpoint, work);
        const uint32_t id = (uint32_t)(endpoint - transport->endpoints);
        list_remove(&endpoint->work);
        if (endpoint->in_flight > 0) {
            continue; /* a send was rejected in the meantime, and is reported first */
        }
        release(transport, id);
        transport->delivered++;
        sink->on_endpoint_closed(sink->context, id);
        set_state(transport, id, ENDPOINT_FREE);
    }
}

void transport_submit(struct transport *transport) {
    try_sends(transport);
    if (transport->tcp != NULL) {
        tcp_flush(transport->tcp);
    }
    proactor_streams_try(transport);
}

uint32_t transport_poll(struct transport *transport, uint64_t now_ns, uint64_t timeout_ns) {
    transport->now_ns = now_ns;
    transport->delivered = 0;
    transport_submit(transport);
    const bool has_pending = transport->sent.first != NULL ||
                             !list_is_empty(&transport->streams_finished) ||
                             !list_is_empty(&transport->endpoints_ended) ||
                             (transport->tcp != NULL && tcp_has_work(transport->tcp));
    transport->driver->wait(transport, has_pending ? 0 : timeout_ns);
    report_sends(transport);
    proactor_streams_report(transport);
    transport->is_behind |= transport->tcp != NULL && tcp_resume(transport->tcp);
    report_endpoints(transport);
    return transport->delivered;
}

uint64_t transport_now(const struct transport *transport) {
    return transport->now_ns;
}

int transport_descriptor(struct transport *transport) {
    return transport->driver->descriptor(transport);
}

/* Operations started by callbacks in the last poll are submitted by the next one. */
uint64_t transport_due(struct transport *transport) {
    const bool has_work =
        transport->sent.first != NULL || !list_is_empty(&transport->endpoint_work) ||
        !list_is_empty(&transport->endpoints_ended) || !list_is_empty(&transport->stream_work) ||
        !list_is_empty(&transport->streams_finished) ||
        (transport->tcp != NULL && tcp_has_work(transport->tcp));
    return has_work ? 0 : transport->driver->due(transport);
}

bool transport_is_behind(const struct transport *transport) {
    return transport->is_behind;
}

bool transport_is_quiet(struct transport *transport) {
    return transport->driver->is_quiet != NULL && transport->driver->is_quiet(transport);
}

void transport_wake(struct transport *transport) {
    transport->driver->wake(transport);
}

void transport_counters_get(const struct transport *transport, struct transport_counters *out) {
    *out = transport->counters;
}
