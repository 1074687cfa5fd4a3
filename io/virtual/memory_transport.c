/* io/virtual/memory_transport.c - the memory driver, for tests and examples. It has no sockets, and
 * all endpoints are in the same transport.
 *
 * It behaves like loopback: a datagram to a closed port is dropped without an error, excess
 * datagrams are dropped too (but counted), and streams deliver bytes in order with backpressure. */
#include "base/assert.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/map.h"
#include "io/transport/event_set.h"
#include "io/transport/proactor.h"
#include "io/transport/reason.h"
#include <errno.h>
#include <pthread.h>
#include <string.h>

enum {
    STREAM_RING_BYTES = 64 * 1024,     /* unread data per direction; a power of two */
    DATAGRAMS_IN_FLIGHT_MAX = 1 << 14, /* sends_max is capped at this */
    WAKES_MAX = 2                      /* this transport's own and the caller's */
};

struct memory_endpoint {
    struct henge_address address; /* protected by opening_lock */
    struct buffer_queue inbox;    /* arrived, but not yet delivered */
    struct list_link work;        /* in memory_loop.inboxes while the inbox is not empty */
};

/* The data that has been sent to a stream but not yet read. */
struct memory_stream {
    uint8_t *ring; /* STREAM_RING_BYTES; NULL if the slot is free or its connect failed */
    uint32_t head; /* the read position; free-running, and masked on use */
    uint32_t tail;
    uint32_t other; /* the ID of the stream at the other end */
};

struct memory_loop {
    struct transport transport; /* must be first, for memory_loop_of */
    struct memory_endpoint *endpoints;
    struct memory_stream *streams; /* by slot */
    struct map attached;           /* address hash -> endpoint ID; I/O thread only */
    struct list_link inboxes;
    struct buffer_pool pool; /* receive_buffers, plus those in flight */
    uint32_t lent;           /* held by the receiver; at most receive_buffers */
    bool is_stalled;
    struct event_set events;
    pthread_mutex_t opening_lock; /* protects the addresses and ports_given */
    uint32_t ports_given;
};

static struct memory_loop *memory_loop_of(struct transport *transport) {
    return (struct memory_loop *)(void *)transport;
}

enum { FREE_PORT_FIRST = 32768, FREE_PORT_LAST = 65535 };

static uint64_t key_of(const struct henge_address *address) {
    return hash64(address, sizeof(*address));
}

static bool is_same(const struct henge_address *one, const struct henge_address *other) {
    return memcmp(one, other, sizeof(*one)) == 0;
}

static bool endpoint_at(const struct memory_loop *loop, const struct henge_address *address,
                        uint32_t *endpoint_out) {
    const uint32_t *found = map_find(&loop->attached, key_of(address));
    if (found == NULL || !is_same(&loop->endpoints[*found].address, address)) {
        return false;
    }
    *endpoint_out = *found;
    return true;
}

/* Requires opening_lock, which protects all address writes. A free slot has no address. */
static bool is_taken(const struct memory_loop *loop, uint32_t self,
                     const struct henge_address *address) {
    for (uint32_t i = 0; i < loop->transport.settings.endpoints_max; i++) {
        if (i != self && is_same(&loop->endpoints[i].address, address)) {
            return true;
        }
    }
    return false;
}

/* Chooses a free port at the address, or returns false. Ports are assigned round-robin, so that a
 * new endpoint does not receive datagrams meant for one that has just closed. */
static bool choose_port(struct memory_loop *loop, uint32_t self, struct henge_address *address) {
    static const uint32_t ports = FREE_PORT_LAST - FREE_PORT_FIRST + 1;
    for (uint32_t i = 0; i < ports; i++) {
        address->port = (uint16_t)(FREE_PORT_FIRST + loop->ports_given++ % ports);
        if (!is_taken(loop, self, address)) {
            return true;
        }
    }
    return false;
}

static enum henge_status memory_endpoint_open(struct transport *transport, uint32_t id,
                                              const struct henge_address *bind, uint32_t link,
                                              struct henge_address *bound_out, char *reason_out,
                                              size_t reason_bytes) {
    struct memory_loop *loop = memory_loop_of(transport);
    struct memory_endpoint *endpoint = &loop->endpoints[id];
    struct henge_address address = *bind;
    char text[HENGE_ADDRESS_TEXT_BYTES];
    (void)link;
    if (bind->family != 4 && bind->family != 6) {
        reason_write(reason_out, reason_bytes, "memory: no address to bind");
        return HENGE_INVALID;
    }
    pthread_mutex_lock(&loop->opening_lock);
    bool is_free =
        address.port == 0 ? choose_port(loop, id, &address) : !is_taken(loop, id, &address);
    if (is_free) {
        endpoint->address = address;
    }
    pthread_mutex_unlock(&loop->opening_lock);
    if (!is_free) {
        reason_write(reason_out, reason_bytes, "%s: address in use",
                     henge_address_format(bind, text));
        return HENGE_SYSTEM;
    }
    *bound_out = address;
    return HENGE_OK;
}

static void memory_endpoint_start(struct transport *transport, uint32_t id) {
    struct memory_loop *loop = memory_loop_of(transport);
    bool mapped = map_set(&loop->attached, key_of(&loop->endpoints[id].address), id);
    ASSERT(mapped); /* the map was sized for all endpoints */
}

static void memory_endpoint_release(struct transport *transport, uint32_t id) {
    struct memory_loop *loop = memory_loop_of(transport);
    struct memory_endpoint *endpoint = &loop->endpoints[id];
    /* Any thread may discard an OPEN endpoint, which is in none of the I/O thread's lists. */
    if (proactor_endpoint_state(transport, id) != ENDPOINT_OPEN) {
        (void)map_remove(&loop->attached, key_of(&endpoint->address));
        list_remove(&endpoint->work);
        struct buffer *buffer = NULL;
        while ((buffer = buffer_queue_take(&endpoint->inbox)) != NULL) {
            buffer_give(buffer);
        }
    }
    pthread_mutex_lock(&loop->opening_lock);
    endpoint->address = (struct henge_address){0};
    pthread_mutex_unlock(&loop->opening_lock);
}

/* Returns 0, or ENOBUFS if the network is full. */
static int carry(struct memory_loop *loop, uint32_t from, const struct buffer *datagram) {
    uint32_t to = 0;
    if (!endpoint_at(loop, &datagram->peer, &to) ||
        proactor_endpoint_state(&loop->transport, to) != ENDPOINT_ATTACHED) {
        return 0;
    }
    struct buffer *copy = buffer_take(&loop->pool);
    if (copy == NULL) {
        return ENOBUFS;
    }
    memcpy(copy->packet, datagram->packet, datagram->packet_bytes);
    copy->packet_bytes = datagram->packet_bytes;
    copy->peer = loop->endpoints[from].address;
    struct memory_endpoint *receiver = &loop->endpoints[to];
    if (receiver->inbox.first == NULL) {
        list_insert_last(&loop->inboxes, &receiver->work);
    }
    buffer_queue_append(&receiver->inbox, copy);
    return 0;
}

static bool memory_endpoint_send(struct transport *transport, uint32_t id) {
    struct memory_loop *loop = memory_loop_of(transport);
    struct buffer *buffer = NULL;
    while ((buffer = proactor_next_unsent(transport, id)) != NULL) {
        uint8_t family = buffer->peer.family;
        bool is_sendable = family == loop->endpoints[id].address.family;
        proactor_sent(transport, buffer, is_sendable ? carry(loop, id, buffer) : EAFNOSUPPORT);
    }
    return true;
}

/* Delivers the current contents of the inboxes. Sends from callbacks go through `unsent`, and
 * arrive in the next poll. */
static void deliver(struct memory_loop *loop) {
    const uint32_t lent_max = loop->transport.settings.receive_buffers;
    while (!list_is_empty(&loop->inboxes) && loop->lent < lent_max) {
        struct memory_endpoint *endpoint =
            LIST_ITEM(loop->inboxes.next, struct memory_endpoint, work);
        uint32_t id = (uint32_t)(endpoint - loop->endpoints);
        struct buffer *buffer = buffer_queue_take(&endpoint->inbox);
        /* Round-robin, so that one endpoint cannot take all buffers while others wait. */
        list_remove(&endpoint->work);
        if (endpoint->inbox.first != NULL) {
            list_insert_last(&loop->inboxes, &endpoint->work);
        }
        if (proactor_endpoint_state(&loop->transport, id) != ENDPOINT_ATTACHED) {
            buffer_give(buffer);
            continue;
        }
        loop->lent++;
        proactor_datagram(&loop->transport, id, buffer);
    }
    bool is_stalled = !list_is_empty(&loop->inboxes);
    loop->transport.counters.receive_stalls += is_stalled && !loop->is_stalled ? 1 : 0;
    loop->is_stalled = is_stalled;
    loop->transport.is_behind = is_stalled;
}

static void memory_recycle(struct transport *transport, struct buffer *buffer) {
    struct memory_loop *loop = memory_loop_of(transport);
    ASSERT(buffer->pool == &loop->pool && loop->lent > 0);
    loop->lent--;
    buffer_give(buffer);
}

static void memory_wake(struct transport *transport) {
    event_set_wake(&memory_loop_of(transport)->events);
}

static int memory_descriptor(struct transport *transport) {
    return memory_loop_of(transport)->events.epoll;
}

static bool is_deliverable(const struct memory_loop *loop) {
    return !list_is_empty(&loop->inboxes) && loop->lent < loop->transport.settings.receive_buffers;
}

static uint64_t memory_due(struct transport *transport) {
    return is_deliverable(memory_loop_of(transport)) ? 0 : TIME_NEVER;
}

/* There is no external input, so only a wakeup or the timeout ends a sleep. It does not sleep while
 * a datagram is deliverable. */
static void memory_driver_wait(struct transport *transport, uint64_t timeout_ns) {
    struct memory_loop *loop = memory_loop_of(transport);
    struct epoll_event wakes[WAKES_MAX];
    const bool sleeps = timeout_ns > 0 && !is_deliverable(loop);
    (void)event_set_wait(&loop->events, wakes, WAKES_MAX, sleeps ? timeout_ns : 0);
    if (sleeps) {
        transport->now_ns = clock_monotonic_ns();
    }
    deliver(loop);
}

static_assert((STREAM_RING_BYTES & (STREAM_RING_BYTES - 1)) == 0, "positions are masked");

static uint32_t used_bytes(const struct memory_stream *stream) {
    return stream->tail - stream->head;
}

static uint32_t smaller(uint32_t one, uint32_t other) {
    return one < other ? one : other;
}

/* The other end, or NULL if it is closed. */
static struct proactor_stream *other_end(struct memory_loop *loop, uint32_t slot) {
    struct proactor_stream *other =
        proactor_stream_find(&loop->transport, loop->streams[slot].other);
    return other != NULL && other->state != STREAM_CLOSING ? other : NULL;
}

static bool make_ring(struct memory_loop *loop, uint32_t slot, uint32_t other) {
    uint8_t *ring = memory_alloc(loop->transport.memory, STREAM_RING_BYTES, HENGE_MEMORY_NET);
    loop->streams[slot] = (struct memory_stream){.ring = ring, .other = other};
    return ring != NULL;
}

static int32_t memory_stream_connect(struct transport *transport, uint32_t slot) {
    struct memory_loop *loop = memory_loop_of(transport);
    struct proactor_stream *stream = &transport->streams[slot];
    uint32_t endpoint = 0;
    if (!endpoint_at(loop, &stream->peer, &endpoint) ||
        proactor_endpoint_state(transport, endpoint) != ENDPOINT_ATTACHED) {
        return -ECONNREFUSED;
    }
    if (!make_ring(loop, slot, TRANSPORT_NO_STREAM)) {
        return -ENOMEM;
    }
    struct proactor_stream *other =
        proactor_accepted(transport, endpoint, &transport->endpoints[stream->endpoint].address, -1);
    if (other == NULL) {
        return 0; /* as with TCP: connected, and immediately closed by the peer */
    }
    if (!make_ring(loop, stream_id_slot(other->id), stream->id)) {
        stream_close(transport, other->id);
        return -ENOMEM;
    }
    loop->streams[slot].other = other->id;
    return 0;
}

static void copy_out(const struct memory_stream *from, uint8_t *to, uint32_t bytes) {
    uint32_t start = from->head & (STREAM_RING_BYTES - 1);
    uint32_t contiguous = smaller(bytes, STREAM_RING_BYTES - start);
    memcpy(to, from->ring + start, contiguous);
    memcpy(to + contiguous, from->ring, bytes - contiguous);
}

static void copy_in(struct memory_stream *to, const uint8_t *from, uint32_t bytes) {
    uint32_t start = to->tail & (STREAM_RING_BYTES - 1);
    uint32_t contiguous = smaller(bytes, STREAM_RING_BYTES - start);
    memcpy(to->ring + start, from, contiguous);
    memcpy(to->ring, from + contiguous, bytes - contiguous);
}

static int32_t memory_stream_read(struct transport *transport, uint32_t slot) {
    struct memory_loop *loop = memory_loop_of(transport);
    const struct proactor_stream *stream = &transport->streams[slot];
    struct memory_stream *mine = &loop->streams[slot];
    struct proactor_stream *other = other_end(loop, slot);
    uint32_t bytes = smaller(stream->read_bytes, used_bytes(mine));
    if (bytes == 0) {
        return other == NULL ? 0 : -EAGAIN;
    }
    copy_out(mine, stream->read_into, bytes);
    mine->head += bytes;
    if (other != NULL) {
        proactor_stream_ready(transport, other);
    }
    return (int32_t)bytes;
}

static int32_t memory_stream_write(struct transport *transport, uint32_t slot) {
    struct memory_loop *loop = memory_loop_of(transport);
    const struct proactor_stream *stream = &transport->streams[slot];
    struct proactor_stream *other = other_end(loop, slot);
    if (other == NULL) {
        return -EPIPE;
    }
    struct memory_stream *theirs = &loop->streams[stream_id_slot(other->id)];
    uint32_t bytes = smaller(stream->write_bytes, STREAM_RING_BYTES - used_bytes(theirs));
    if (bytes == 0) {
        return -EAGAIN;
    }
    copy_in(theirs, stream->write_from, bytes);
    theirs->tail += bytes;
    proactor_stream_ready(transport, other);
    return (int32_t)bytes;
}

static int32_t memory_stream_try(struct transport *transport, uint32_t slot,
                                 enum stream_operation operation) {
    return operation == OPERATION_CONNECT ? memory_stream_connect(transport, slot)
           : operation == OPERATION_READ  ? memory_stream_read(transport, slot)
                                          : memory_stream_write(transport, slot);
}

static uint32_t memory_stream_queued(struct transport *transport, uint32_t slot) {
    return used_bytes(&memory_loop_of(transport)->streams[slot]);
}

static void memory_stream_release(struct transport *transport, uint32_t slot) {
    struct memory_loop *loop = memory_loop_of(transport);
    struct proactor_stream *other = other_end(loop, slot);
    memory_release(transport->memory, loop->streams[slot].ring, STREAM_RING_BYTES,
                   HENGE_MEMORY_NET);
    loop->streams[slot] = (struct memory_stream){0};
    if (other != NULL) {
        proactor_stream_ready(transport, other);
    }
}

static void memory_destroy(struct transport *transport) {
    struct memory_loop *loop = memory_loop_of(transport);
    const struct transport_settings *settings = &transport->settings;
    proactor_close_all(transport);
    event_set_close(&loop->events);
    buffer_pool_deinit(&loop->pool, transport->memory);
    map_deinit(&loop->attached);
    pthread_mutex_destroy(&loop->opening_lock);
    memory_release(transport->memory, loop->endpoints,
                   settings->endpoints_max * sizeof(struct memory_endpoint), HENGE_MEMORY_NET);
    memory_release(transport->memory, loop->streams,
                   settings->streams_max * sizeof(struct memory_stream), HENGE_MEMORY_NET);
}

static enum henge_status memory_create(struct transport *transport, char *reason_out,
                                       size_t reason_bytes) {
    struct memory_loop *loop = memory_loop_of(transport);
    struct memory *memory = transport->memory;
    const struct transport_settings *settings = &transport->settings;
    const uint32_t in_flight = settings->sends_max < DATAGRAMS_IN_FLIGHT_MAX
                                   ? settings->sends_max
                                   : DATAGRAMS_IN_FLIGHT_MAX;
    loop->attached.memory = memory;
    list_init(&loop->inboxes);
    loop->events = (struct event_set){.epoll = -1, .wake_descriptor = -1};
    if (pthread_mutex_init(&loop->opening_lock, NULL) != 0) {
        reason_write(reason_out, reason_bytes, "memory: cannot create a mutex");
        return HENGE_SYSTEM;
    }
    loop->endpoints = memory_alloc_array(memory, settings->endpoints_max,
                                         sizeof(struct memory_endpoint), HENGE_MEMORY_NET);
    loop->streams = memory_alloc_array(memory, settings->streams_max, sizeof(struct memory_stream),
                                       HENGE_MEMORY_NET);
    if (loop->endpoints == NULL || loop->streams == NULL ||
        !buffer_pool_init(&loop->pool, memory, settings->receive_buffers + in_flight, 0) ||
        !map_init(&loop->attached, memory, settings->endpoints_max, HENGE_MEMORY_NET)) {
        return HENGE_NO_MEMORY;
    }
    for (uint32_t i = 0; i < settings->endpoints_max; i++) {
        list_init(&loop->endpoints[i].work);
    }
    if (!event_set_open(&loop->events, settings)) {
        reason_write(reason_out, reason_bytes, "memory: %s", error_text(errno));
        return HENGE_SYSTEM;
    }
    return HENGE_OK;
}

const struct proactor_driver memory_driver = {
    .name = "memory",
    .sockets = SOCKETS_NONE,
    .bytes = sizeof(struct memory_loop),
    .create = memory_create,
    .destroy = memory_destroy,
    .endpoint_open = memory_endpoint_open,
    .endpoint_start = memory_endpoint_start,
    .endpoint_release = memory_endpoint_release,
    .endpoint_send = memory_endpoint_send,
    .recycle = memory_recycle,
    .stream_try = memory_stream_try,
    .stream_release = memory_stream_release,
    .stream_queued = memory_stream_queued,
    .wait = memory_driver_wait,
    .wake = memory_wake,
    .descriptor = memory_descriptor,
    .due = memory_due,
};
