/* io/epoll/epoll_transport.c - the epoll driver: create, wait, dispatch and destroy, and the
 * lifecycle of a node's sockets. */
#include "base/clock.h"
#include "base/log.h"
#include "io/epoll/epoll_loop.h"
#include "io/transport/reason.h"
#include "io/transport/socket.h"
#include <errno.h>

/* Event data: [u8 source][u56 endpoint ID or stream ID]. */
enum epoll_source { SOURCE_WAKE = EVENT_SET_WAKE, SOURCE_DATAGRAM, SOURCE_LISTENER, SOURCE_STREAM };
enum { SOURCE_SHIFT = 56 };

static bool watch(struct epoll_loop *loop, int descriptor, enum epoll_source source, uint32_t value,
                  uint32_t *registered, uint32_t events) {
    if (*registered == events) {
        return true;
    }
    const int operation = events == 0        ? EPOLL_CTL_DEL
                          : *registered == 0 ? EPOLL_CTL_ADD
                                             : EPOLL_CTL_MOD;
    struct epoll_event event = {.events = events,
                                .data.u64 = (uint64_t)source << SOURCE_SHIFT | value};
    if (epoll_ctl(loop->events.epoll, operation, descriptor, &event) != 0) {
        return false;
    }
    *registered = events;
    return true;
}

bool epoll_watch_datagrams(struct epoll_loop *loop, uint32_t id, uint32_t events) {
    return watch(loop, loop->transport.endpoints[id].datagram_socket, SOURCE_DATAGRAM, id,
                 &loop->endpoints[id].datagram_events, events);
}

bool epoll_watch_listener(struct epoll_loop *loop, uint32_t id, uint32_t events) {
    return watch(loop, loop->transport.endpoints[id].listener, SOURCE_LISTENER, id,
                 &loop->endpoints[id].listener_events, events);
}

bool epoll_watch_stream(struct epoll_loop *loop, uint32_t slot, uint32_t events) {
    const struct proactor_stream *stream = &loop->transport.streams[slot];
    return watch(loop, stream->descriptor, SOURCE_STREAM, stream->id, &loop->stream_events[slot],
                 events);
}

static enum henge_status epoll_endpoint_open(struct transport *transport, uint32_t id,
                                             const struct henge_address *bind, uint32_t link,
                                             struct henge_address *bound_out, char *reason_out,
                                             size_t reason_bytes) {
    return sockets_open(bind, link, proactor_datagram_socket(transport, id),
                        &transport->endpoints[id].listener, bound_out, reason_out, reason_bytes);
}

/* Unregisters explicitly, because close alone would leave the registration in place while a forked
 * child holds a copy of the descriptor. */
static void epoll_endpoint_release(struct transport *transport, uint32_t id) {
    struct epoll_loop *loop = epoll_loop_of(transport);
    struct epoll_endpoint *endpoint = &loop->endpoints[id];
    endpoint->is_datagram_paused = false;
    endpoint->is_listener_paused = false;
    /* The link belongs to the I/O thread, but a discarded endpoint has never stalled, so this is a
     * no-op on other threads. */
    list_remove(&endpoint->stalled);
    (void)epoll_watch_datagrams(loop, id, 0);
    (void)epoll_watch_listener(loop, id, 0);
}

static void epoll_stream_release(struct transport *transport, uint32_t slot) {
    (void)epoll_watch_stream(epoll_loop_of(transport), slot, 0);
}

/* The new stream registers itself when it has to wait. */
static void epoll_stream_move(struct transport *transport, uint32_t from_slot, uint32_t to_slot) {
    (void)to_slot;
    epoll_stream_release(transport, from_slot);
}

static void retry_later(struct epoll_loop *loop, uint32_t id, const char *call, int error) {
    log_write(loop->transport.settings.log, HENGE_LOG_WARN,
              "endpoint %u: %s failed (%s); retrying in %d ms", id, call, error_text(error),
              RETRY_MS);
    if (loop->retry_at_ns == TIME_NEVER) {
        loop->retry_at_ns = loop->transport.now_ns + RETRY_MS * NS_PER_MS;
    }
}

void epoll_pause_datagrams(struct epoll_loop *loop, uint32_t id, const char *call, int error) {
    const uint32_t events = loop->endpoints[id].datagram_events;
    (void)epoll_watch_datagrams(loop, id, events & ~(uint32_t)EPOLLIN);
    loop->endpoints[id].is_datagram_paused = true;
    retry_later(loop, id, call, error);
}

void epoll_pause_listener(struct epoll_loop *loop, uint32_t id, const char *call, int error) {
    (void)epoll_watch_listener(loop, id, 0);
    loop->endpoints[id].is_listener_paused = true;
    retry_later(loop, id, call, error);
}

/* Sockets that cannot be registered now are retried after a delay. */
static void epoll_endpoint_start(struct transport *transport, uint32_t id) {
    struct epoll_loop *loop = epoll_loop_of(transport);
    if (transport->tcp == NULL && !epoll_watch_datagrams(loop, id, EPOLLIN)) {
        epoll_pause_datagrams(loop, id, "epoll_ctl", errno);
    }
    if (!epoll_watch_listener(loop, id, EPOLLIN)) {
        epoll_pause_listener(loop, id, "epoll_ctl", errno);
    }
}

/* Returns false if a socket still cannot be registered, and needs another retry. */
static bool resume(struct epoll_loop *loop, uint32_t id) {
    struct epoll_endpoint *endpoint = &loop->endpoints[id];
    if (endpoint->is_datagram_paused &&
        epoll_watch_datagrams(loop, id, endpoint->datagram_events | EPOLLIN)) {
        endpoint->is_datagram_paused = false;
    }
    if (endpoint->is_listener_paused && epoll_watch_listener(loop, id, EPOLLIN)) {
        endpoint->is_listener_paused = false;
    }
    return !endpoint->is_datagram_paused && !endpoint->is_listener_paused;
}

/* This is rare, so it simply scans all endpoints. */
static void retry_paused(struct epoll_loop *loop) {
    const uint64_t now_ns = loop->transport.now_ns;
    if (loop->retry_at_ns == TIME_NEVER || now_ns < loop->retry_at_ns) {
        return;
    }
    loop->retry_at_ns = TIME_NEVER;
    for (uint32_t i = 0; i < loop->transport.settings.endpoints_max; i++) {
        if (proactor_endpoint_state(&loop->transport, i) == ENDPOINT_ATTACHED && !resume(loop, i)) {
            loop->retry_at_ns = now_ns + RETRY_MS * NS_PER_MS;
        }
    }
}

static void dispatch(struct epoll_loop *loop, const struct epoll_event *event) {
    const enum epoll_source source = (enum epoll_source)(event->data.u64 >> SOURCE_SHIFT);
    const uint32_t value = (uint32_t)event->data.u64;
    switch (source) {
    case SOURCE_WAKE:
        break;
    case SOURCE_DATAGRAM:
        epoll_datagram_event(loop, value, event->events);
        break;
    case SOURCE_LISTENER:
        epoll_listener_event(loop, value);
        break;
    case SOURCE_STREAM:
        epoll_stream_event(loop, value, event->events);
        break;
    }
}

static uint64_t until_retry_ns(const struct epoll_loop *loop) {
    const uint64_t now_ns = loop->transport.now_ns;
    if (loop->retry_at_ns == TIME_NEVER) {
        return TIME_NEVER;
    }
    return loop->retry_at_ns > now_ns ? loop->retry_at_ns - now_ns : 0;
}

static void epoll_driver_wait(struct transport *transport, uint64_t timeout_ns) {
    struct epoll_loop *loop = epoll_loop_of(transport);
    struct epoll_event events[EVENTS_PER_POLL];
    retry_paused(loop);
    epoll_resume_stalled(loop);
    (void)buffer_pool_trim(&loop->received, transport->now_ns);
    const uint64_t limit_ns = until_retry_ns(loop);
    const int count = event_set_wait(&loop->events, events, EVENTS_PER_POLL,
                                     timeout_ns < limit_ns ? timeout_ns : limit_ns);
    transport->is_behind = count == EVENTS_PER_POLL;
    if (timeout_ns > 0) {
        transport->now_ns = clock_monotonic_ns();
    }
    for (int i = 0; i < count; i++) {
        dispatch(loop, &events[i]);
    }
    transport->is_behind |= !list_is_empty(&loop->stalled);
}

static void epoll_wake(struct transport *transport) {
    event_set_wake(&epoll_loop_of(transport)->events);
}

static int epoll_descriptor(struct transport *transport) {
    return epoll_loop_of(transport)->events.epoll;
}

/* Callbacks may have returned buffers that a stalled endpoint is waiting for. */
static uint64_t epoll_due(struct transport *transport) {
    const struct epoll_loop *loop = epoll_loop_of(transport);
    const bool has_buffers = loop->received.free_count + loop->receive.count > 0;
    return has_buffers && !list_is_empty(&loop->stalled) ? 0 : loop->retry_at_ns;
}

static void epoll_destroy(struct transport *transport) {
    struct epoll_loop *loop = epoll_loop_of(transport);
    const struct transport_settings *settings = &transport->settings;
    proactor_close_all(transport);
    event_set_close(&loop->events);
    buffer_pool_deinit(&loop->received, transport->memory);
    memory_release(transport->memory, loop->endpoints,
                   settings->endpoints_max * sizeof(struct epoll_endpoint), HENGE_MEMORY_NET);
    memory_release(transport->memory, loop->stream_events, settings->streams_max * sizeof(uint32_t),
                   HENGE_MEMORY_NET);
}

static bool allocate_parts(struct epoll_loop *loop) {
    struct memory *memory = loop->transport.memory;
    const struct transport_settings *settings = &loop->transport.settings;
    loop->endpoints = memory_alloc_array(memory, settings->endpoints_max,
                                         sizeof(struct epoll_endpoint), HENGE_MEMORY_NET);
    loop->stream_events =
        memory_alloc_array(memory, settings->streams_max, sizeof(uint32_t), HENGE_MEMORY_NET);
    if (loop->endpoints == NULL || loop->stream_events == NULL ||
        !buffer_pool_init(&loop->received, memory, settings->receive_buffers, 0)) {
        return false;
    }
    for (uint32_t i = 0; i < settings->endpoints_max; i++) {
        list_init(&loop->endpoints[i].stalled);
    }
    epoll_receive_init(loop);
    return true;
}

static enum henge_status epoll_create_driver(struct transport *transport, char *reason_out,
                                             size_t reason_bytes) {
    struct epoll_loop *loop = epoll_loop_of(transport);
    loop->events = (struct event_set){.epoll = -1, .wake_descriptor = -1};
    loop->retry_at_ns = TIME_NEVER;
    list_init(&loop->stalled);
    if (!allocate_parts(loop)) {
        return HENGE_NO_MEMORY;
    }
    if (!event_set_open(&loop->events, &transport->settings)) {
        reason_write(reason_out, reason_bytes, "epoll: %s", error_text(errno));
        return HENGE_SYSTEM;
    }
    return HENGE_OK;
}

const struct proactor_driver epoll_driver = {
    .name = "epoll",
    .sockets = SOCKETS_NONBLOCKING,
    .bytes = sizeof(struct epoll_loop),
    .create = epoll_create_driver,
    .destroy = epoll_destroy,
    .endpoint_open = epoll_endpoint_open,
    .endpoint_start = epoll_endpoint_start,
    .endpoint_release = epoll_endpoint_release,
    .endpoint_send = epoll_endpoint_send,
    .recycle = epoll_recycle,
    .stream_try = epoll_stream_try,
    .stream_move = epoll_stream_move,
    .stream_release = epoll_stream_release,
    .wait = epoll_driver_wait,
    .wake = epoll_wake,
    .descriptor = epoll_descriptor,
    .due = epoll_due,
};
