/* io/virtual/adapter_transport.c - the driver for an application's own network (henge/transport.h).
 *
 * The adapter's functions never block. After each wait the driver polls every endpoint for input,
 * and retries the streams that the adapter reports as ready, or all if it has no next_ready.
 *
 * Any thread may open an endpoint, so a lock serializes the calls to the adapter. It is never held
 * during a callback to the sink. */
#include "base/assert.h"
#include "base/caller_struct.h"
#include "base/clock.h"
#include "base/map.h"
#include "henge/transport.h"
#include "io/transport/event_set.h"
#include "io/transport/proactor.h"
#include "io/transport/reason.h"
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>

enum {
    DATAGRAM_BATCH = 64, /* per endpoint, before moving on to the next */
    ACCEPT_BATCH = 16,
    EVENTS_MAX = 3, /* the adapter's, and two wakeups */
    EVENT_ADAPTER = EVENT_SET_WAKE + 1
};
static_assert((int)HENGE_DATAGRAM_BYTES == (int)PACKET_BYTES_MAX,
              "the largest size passed to an adapter");

struct adapter_loop {
    struct transport transport; /* must be first, for adapter_loop_of */
    struct henge_transport_adapter adapter;
    pthread_mutex_t lock; /* serializes calls to the adapter */
    struct event_set events;
    bool has_descriptors; /* other than that of adapter_wake */
    _Atomic bool is_woken;
    struct buffer_pool received;
    bool is_stalled;  /* out of receive buffers */
    int *endpoints;   /* the adapter's handles, by endpoint ID */
    int *streams;     /* by slot; -1 if there is none */
    struct map slots; /* by the stream's handle; only if the adapter has next_ready */
};

#define LOCKED(loop, call)                                                                         \
    do {                                                                                           \
        pthread_mutex_lock(&(loop)->lock);                                                         \
        call;                                                                                      \
        pthread_mutex_unlock(&(loop)->lock);                                                       \
    } while (0)

static struct adapter_loop *adapter_loop_of(struct transport *transport) {
    return (struct adapter_loop *)(void *)transport;
}

static enum henge_status adapter_endpoint_open(struct transport *transport, uint32_t id,
                                               const struct henge_address *bind, uint32_t link,
                                               struct henge_address *bound_out, char *reason_out,
                                               size_t reason_bytes) {
    struct adapter_loop *loop = adapter_loop_of(transport);
    struct henge_address bound = *bind;
    char text[HENGE_ADDRESS_TEXT_BYTES];
    int result;
    (void)link;
    LOCKED(loop, result = loop->adapter.open(loop->adapter.context, bind, &bound));
    if (result < 0) {
        reason_write(reason_out, reason_bytes, "%s: %s: %s", transport->name,
                     henge_address_format(bind, text), error_text(-result));
        return HENGE_SYSTEM;
    }
    loop->endpoints[id] = result;
    *bound_out = bound;
    return HENGE_OK;
}

/* Nothing to do: the next wait polls the endpoint for datagrams. */
static void adapter_endpoint_start(struct transport *transport, uint32_t id) {
    (void)transport;
    (void)id;
}

static void adapter_endpoint_release(struct transport *transport, uint32_t id) {
    struct adapter_loop *loop = adapter_loop_of(transport);
    LOCKED(loop, loop->adapter.close(loop->adapter.context, loop->endpoints[id]));
}

static bool adapter_endpoint_send(struct transport *transport, uint32_t id) {
    struct adapter_loop *loop = adapter_loop_of(transport);
    const struct buffer *buffer;
    while ((buffer = transport->endpoints[id].unsent.first) != NULL) {
        int result = -EAFNOSUPPORT;
        if (buffer->peer.family != 0) {
            LOCKED(loop, result = loop->adapter.send(loop->adapter.context, loop->endpoints[id],
                                                     &buffer->peer, buffer->packet,
                                                     buffer->packet_bytes));
        }
        if (result == -EAGAIN) {
            return false;
        }
        proactor_sent(transport, proactor_next_unsent(transport, id), result < 0 ? -result : 0);
    }
    return true;
}

static void adapter_recycle(struct transport *transport, struct buffer *buffer) {
    ASSERT(buffer->pool == &adapter_loop_of(transport)->received);
    buffer_give(buffer);
}

/* Returns false if there is no more input, or no buffer. */
static bool receive_one(struct adapter_loop *loop, uint32_t id) {
    struct transport *transport = &loop->transport;
    struct buffer *buffer = buffer_take(&loop->received);
    transport->counters.receive_stalls += buffer == NULL && !loop->is_stalled;
    loop->is_stalled = buffer == NULL;
    if (buffer == NULL) {
        transport->is_behind = true;
        return false;
    }
    int result;
    buffer->peer = (struct henge_address){0};
    LOCKED(loop, result = loop->adapter.receive(loop->adapter.context, loop->endpoints[id],
                                                &buffer->peer, buffer->packet, PACKET_BYTES_MAX));
    if (result < 0 || buffer->peer.family == 0) {
        const struct henge_address peer = buffer->peer;
        buffer_give(buffer);
        if (result == -ECONNREFUSED) {
            proactor_refused(transport, id, &peer);
        }
        return result != -EAGAIN;
    }
    buffer->packet_bytes = (uint32_t)result;
    buffer->link = 0;
    buffer->has_local = false;
    proactor_datagram(transport, id, buffer);
    return true;
}

/* Returns false if out of memory. The slot owns the handle either way. */
static bool stream_bind(struct adapter_loop *loop, uint32_t slot, int handle) {
    loop->streams[slot] = handle;
    return loop->adapter.next_ready == NULL || map_set(&loop->slots, (uint64_t)handle, slot);
}

static bool accept_one(struct adapter_loop *loop, uint32_t id) {
    struct henge_address peer = {0};
    int result;
    LOCKED(loop, result = loop->adapter.accept(loop->adapter.context, loop->endpoints[id], &peer));
    if (result < 0) {
        return result != -EAGAIN;
    }
    const struct proactor_stream *stream = proactor_accepted(&loop->transport, id, &peer, -1);
    if (stream == NULL) {
        LOCKED(loop, loop->adapter.close_stream(loop->adapter.context, result));
    } else if (!stream_bind(loop, stream_id_slot(stream->id), result)) {
        stream_close(&loop->transport, stream->id);
    }
    return true;
}

static bool is_attached(const struct adapter_loop *loop, uint32_t id) {
    return proactor_endpoint_state(&loop->transport, id) == ENDPOINT_ATTACHED &&
           !loop->transport.endpoints[id].is_for_streams;
}

/* A callback may close the endpoint. */
static void try_endpoint(struct adapter_loop *loop, uint32_t id) {
    int count = 0;
    while (loop->transport.tcp == NULL && count < DATAGRAM_BATCH && is_attached(loop, id) &&
           receive_one(loop, id)) {
        count++;
    }
    loop->transport.is_behind |= count == DATAGRAM_BATCH;
    count = 0;
    while (count < ACCEPT_BATCH && is_attached(loop, id) && accept_one(loop, id)) {
        count++;
    }
    loop->transport.is_behind |= count == ACCEPT_BATCH;
    proactor_endpoint_ready(&loop->transport, id);
}

static void try_every_stream(struct transport *transport) {
    for (uint32_t i = 0; i < transport->settings.endpoints_max; i++) {
        const struct list_link *streams = &transport->endpoints[i].streams;
        for (struct list_link *link = streams->next; link != streams; link = link->next) {
            struct proactor_stream *stream = LIST_ITEM(link, struct proactor_stream, sibling);
            proactor_stream_try(transport, stream, stream->pending);
        }
    }
}

static void try_ready_streams(struct adapter_loop *loop) {
    struct transport *transport = &loop->transport;
    for (uint32_t count = 0; count < transport->settings.streams_max; count++) {
        int handle;
        LOCKED(loop, handle = loop->adapter.next_ready(loop->adapter.context));
        if (handle < 0) {
            return;
        }
        const uint32_t *slot = map_find(&loop->slots, (uint64_t)handle);
        if (slot != NULL) {
            struct proactor_stream *stream = &transport->streams[*slot];
            proactor_stream_try(transport, stream, stream->pending);
        }
    }
    transport->is_behind = true;
}

/* Returns true if there are events for the sink. */
static bool try_all(struct adapter_loop *loop) {
    struct transport *transport = &loop->transport;
    const uint32_t delivered = transport->delivered;
    transport->is_behind = false;
    for (uint32_t i = 0; i < transport->settings.endpoints_max; i++) {
        if (is_attached(loop, i)) {
            try_endpoint(loop, i);
        }
    }
    if (loop->adapter.next_ready != NULL) {
        try_ready_streams(loop);
    } else {
        try_every_stream(transport);
    }
    return transport->delivered > delivered || !list_is_empty(&transport->streams_finished);
}

/* Events are consumed before the adapter is polled, so none is missed. Data between endpoints of
 * the same adapter may arrive without an event, so it is also polled before sleeping. */
static void adapter_wait(struct transport *transport, uint64_t timeout_ns) {
    struct adapter_loop *loop = adapter_loop_of(transport);
    struct epoll_event events[EVENTS_MAX];
    (void)buffer_pool_trim(&loop->received, transport->now_ns);
    const bool sleeps = timeout_ns > 0 && !try_all(loop);
    /* A simulation has no events to consume in most polls, which then need no system call. */
    if (sleeps || loop->has_descriptors ||
        (atomic_load_explicit(&loop->is_woken, memory_order_relaxed) &&
         atomic_exchange_explicit(&loop->is_woken, false, memory_order_acquire))) {
        (void)event_set_wait(&loop->events, events, EVENTS_MAX, sleeps ? timeout_ns : 0);
    }
    if (sleeps) {
        transport->now_ns = clock_monotonic_ns();
    }
    (void)try_all(loop);
}

/* The flag follows the event, so that a poll which clears it also consumes the event. */
static void adapter_wake(struct transport *transport) {
    struct adapter_loop *loop = adapter_loop_of(transport);
    event_set_wake(&loop->events);
    atomic_store_explicit(&loop->is_woken, true, memory_order_release);
}

static int adapter_descriptor(struct transport *transport) {
    return adapter_loop_of(transport)->events.epoll;
}

static uint64_t adapter_due(struct transport *transport) {
    const bool has_buffers = adapter_loop_of(transport)->received.free_count > 0;
    return transport->is_behind && has_buffers ? 0 : TIME_NEVER;
}

static int32_t connect_try(struct adapter_loop *loop, uint32_t slot) {
    const struct henge_transport_adapter *adapter = &loop->adapter;
    const struct proactor_stream *stream = &loop->transport.streams[slot];
    const struct henge_address *from = &loop->transport.endpoints[stream->endpoint].address;
    int *number = &loop->streams[slot];
    int result = -EAFNOSUPPORT;
    if (stream->peer.family == 0) {
        return result;
    }
    if (*number < 0) {
        LOCKED(loop, result = adapter->connect(adapter->context, from, &stream->peer));
        if (result < 0) {
            return result != -EAGAIN ? result : -ENOBUFS;
        }
        if (!stream_bind(loop, slot, result)) {
            return -ENOMEM;
        }
    }
    LOCKED(loop, result = adapter->connected(adapter->context, *number));
    return result;
}

static int32_t adapter_stream_try(struct transport *transport, uint32_t slot,
                                  enum stream_operation operation) {
    struct adapter_loop *loop = adapter_loop_of(transport);
    const struct henge_transport_adapter *adapter = &loop->adapter;
    const struct proactor_stream *stream = &transport->streams[slot];
    const int number = loop->streams[slot];
    int result;
    if (operation == OPERATION_CONNECT) {
        result = connect_try(loop, slot);
    } else if (operation == OPERATION_READ) {
        LOCKED(loop, result = adapter->read(adapter->context, number, stream->read_into,
                                            stream->read_bytes));
    } else {
        LOCKED(loop, result = adapter->write(adapter->context, number, stream->write_from,
                                             stream->write_bytes));
    }
    return result;
}

static void adapter_stream_move(struct transport *transport, uint32_t from_slot, uint32_t to_slot) {
    struct adapter_loop *loop = adapter_loop_of(transport);
    uint32_t *slot = map_find(&loop->slots, (uint64_t)loop->streams[from_slot]);
    if (slot != NULL) {
        *slot = to_slot;
    }
    loop->streams[to_slot] = loop->streams[from_slot];
    loop->streams[from_slot] = -1;
}

static void adapter_stream_release(struct transport *transport, uint32_t slot) {
    struct adapter_loop *loop = adapter_loop_of(transport);
    const int number = loop->streams[slot];
    if (number >= 0) {
        loop->streams[slot] = -1;
        (void)map_remove(&loop->slots, (uint64_t)number);
        LOCKED(loop, loop->adapter.close_stream(loop->adapter.context, number));
    }
}

static void adapter_destroy(struct transport *transport) {
    struct adapter_loop *loop = adapter_loop_of(transport);
    const struct transport_settings *settings = &transport->settings;
    proactor_close_all(transport);
    event_set_close(&loop->events);
    pthread_mutex_destroy(&loop->lock);
    buffer_pool_deinit(&loop->received, transport->memory);
    map_deinit(&loop->slots);
    memory_release(transport->memory, loop->endpoints, settings->endpoints_max * sizeof(int),
                   HENGE_MEMORY_NET);
    memory_release(transport->memory, loop->streams, settings->streams_max * sizeof(int),
                   HENGE_MEMORY_NET);
}

/* The name of the first missing function, or NULL. */
static const char *missing_function(const struct henge_transport_adapter *adapter) {
    const struct {
        const char *name;
        bool is_set;
    } needed[] = {
        {"open", adapter->open != NULL},
        {"close", adapter->close != NULL},
        {"send", adapter->send != NULL || adapter->receive == NULL},
        {"receive", adapter->receive != NULL || adapter->send == NULL},
        {"accept", adapter->accept != NULL},
        {"connect", adapter->connect != NULL},
        {"connected", adapter->connected != NULL},
        {"read", adapter->read != NULL},
        {"write", adapter->write != NULL},
        {"close_stream", adapter->close_stream != NULL},
    };
    for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
        if (!needed[i].is_set) {
            return needed[i].name;
        }
    }
    return NULL;
}

static bool watch_adapter(struct adapter_loop *loop) {
    const struct henge_transport_adapter *adapter = &loop->adapter;
    const int descriptor = adapter->descriptor != NULL ? adapter->descriptor(adapter->context) : -1;
    struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data.u64 = EVENT_ADAPTER};
    loop->has_descriptors = descriptor >= 0 || loop->transport.settings.has_wake_descriptor;
    return descriptor < 0 || epoll_ctl(loop->events.epoll, EPOLL_CTL_ADD, descriptor, &event) == 0;
}

static bool allocate_parts(struct adapter_loop *loop) {
    struct memory *memory = loop->transport.memory;
    const struct transport_settings *settings = &loop->transport.settings;
    loop->endpoints =
        memory_alloc_array(memory, settings->endpoints_max, sizeof(int), HENGE_MEMORY_NET);
    loop->streams =
        memory_alloc_array(memory, settings->streams_max, sizeof(int), HENGE_MEMORY_NET);
    if (loop->endpoints == NULL || loop->streams == NULL ||
        !buffer_pool_init(&loop->received, memory, settings->receive_buffers, 0)) {
        return false;
    }
    for (uint32_t i = 0; i < settings->streams_max; i++) {
        loop->streams[i] = -1;
    }
    return true;
}

static enum henge_status adapter_create(struct transport *transport, char *reason_out,
                                        size_t reason_bytes) {
    struct adapter_loop *loop = adapter_loop_of(transport);
    struct henge_transport_adapter *adapter = &loop->adapter;
    loop->events = (struct event_set){.epoll = -1, .wake_descriptor = -1};
    loop->slots = map_of(transport->memory, HENGE_MEMORY_NET);
    pthread_mutex_init(&loop->lock, NULL); /* cannot fail on Linux */
    if (!caller_struct_read(adapter, sizeof(*adapter),
                            CALLER_STRUCT_FIRST_BYTES(struct henge_transport_adapter, close_stream),
                            transport->settings.adapter)) {
        reason_write(reason_out, reason_bytes, CALLER_STRUCT_UNKNOWN("henge_transport_adapter"));
        return HENGE_INVALID;
    }
    transport->name = adapter->name != NULL ? adapter->name : transport->name;
    const char *missing = missing_function(adapter);
    if (missing != NULL) {
        reason_write(reason_out, reason_bytes, "%s: the function '%s' is missing", transport->name,
                     missing);
        return HENGE_INVALID;
    }
    if (!allocate_parts(loop)) {
        return HENGE_NO_MEMORY;
    }
    if (!event_set_open(&loop->events, &transport->settings) || !watch_adapter(loop)) {
        reason_write(reason_out, reason_bytes, "%s: %s", transport->name, error_text(errno));
        return HENGE_SYSTEM;
    }
    return HENGE_OK;
}

const struct proactor_driver adapter_driver = {
    .name = "adapter",
    .bytes = sizeof(struct adapter_loop),
    .sockets = SOCKETS_NONE,
    .create = adapter_create,
    .destroy = adapter_destroy,
    .endpoint_open = adapter_endpoint_open,
    .endpoint_start = adapter_endpoint_start,
    .endpoint_release = adapter_endpoint_release,
    .endpoint_send = adapter_endpoint_send,
    .recycle = adapter_recycle,
    .stream_try = adapter_stream_try,
    .stream_move = adapter_stream_move,
    .stream_release = adapter_stream_release,
    .wait = adapter_wait,
    .wake = adapter_wake,
    .descriptor = adapter_descriptor,
    .due = adapter_due,
};
