/* io/transport/proactor_stream.c - the streams of a transport. See proactor.h.
 *
 * A slot is reused only after its end has been reported, each time with a new generation in its
 * ID. */
#include "io/transport/tcp_handshake.h"
#include "base/assert.h"
#include "base/log.h"
#include "base/parent_only.h"
#include "io/transport/proactor.h"
#include "io/transport/socket.h"
#include "io/transport/socket_liveness.h"
#include <errno.h>
#include <sys/ioctl.h>

/* Slots are reused in FIFO order, so this many keep the generation in an ID from wrapping soon. */
enum { SLOTS_READY_FIRST = 1024 };

static struct list_link *free_list(struct transport *transport, uint32_t slot) {
    return slot < transport->streams_public ? &transport->streams_free : &transport->pool_free;
}

static const struct transport_sink *sink_of(const struct transport *transport, uint32_t id) {
    return stream_id_slot(id) < transport->streams_public ? &transport->sink : &transport->tcp_sink;
}

static void slot_init(struct transport *transport, uint32_t slot) {
    struct proactor_stream *stream = &transport->streams[slot];
    stream->id = stream_id_of(slot, 0);
    stream->descriptor = -1;
    list_init(&stream->finished);
    list_init(&stream->sibling);
    list_insert_last(free_list(transport, slot), &stream->work);
}

bool proactor_streams_init(struct transport *transport) {
    const uint32_t count = transport->settings.streams_max, shown = transport->streams_public;
    transport->streams = memory_alloc_array(transport->memory, count,
                                            sizeof(struct proactor_stream), HENGE_MEMORY_NET);
    if (transport->streams == NULL) {
        return false;
    }
    transport->streams_ready = shown < SLOTS_READY_FIRST ? shown : SLOTS_READY_FIRST;
    for (uint32_t i = 0; i < count; i = proactor_next_slot(transport, i)) {
        slot_init(transport, i);
    }
    return true;
}

static uint32_t slot_of(const struct proactor_stream *stream) {
    return stream_id_slot(stream->id);
}

static void release(struct transport *transport, struct proactor_stream *stream) {
    if (transport->driver->stream_release != NULL) {
        transport->driver->stream_release(transport, slot_of(stream));
    }
    if (stream->descriptor >= 0) {
        socket_discard_input(stream->descriptor);
        close_descriptor(&stream->descriptor);
    }
}

void proactor_streams_drop(struct transport *transport) {
    for (uint32_t i = 0; i < transport->settings.streams_max;
         i = proactor_next_slot(transport, i)) {
        if (transport->streams[i].state != STREAM_FREE) {
            release(transport, &transport->streams[i]);
        }
    }
}

/* Allocates from one of the free lists. Returns NULL if it is empty. */
static struct proactor_stream *take(struct transport *transport, struct list_link *free,
                                    uint32_t endpoint, const struct henge_address *peer,
                                    enum stream_state state) {
    const bool is_public = free == &transport->streams_free;
    if (list_is_empty(free) && is_public && transport->streams_ready < transport->streams_public) {
        slot_init(transport, transport->streams_ready++);
    }
    if (list_is_empty(free)) {
        transport->counters.streams_refused++;
        return NULL;
    }
    transport->streams_open += is_public;
    struct proactor_stream *stream = LIST_ITEM(free->next, struct proactor_stream, work);
    list_remove(&stream->work);
    stream->id = stream_id_of(slot_of(stream), (stream->id >> 16) + 1);
    stream->state = state;
    stream->endpoint = endpoint;
    stream->peer = *peer;
    stream->pending = 0;
    stream->finished_bits = 0;
    stream->is_announced = false;
    stream->has_handshake = false;
    list_insert_last(&transport->endpoints[endpoint].streams, &stream->sibling);
    return stream;
}

static void free_slot(struct transport *transport, struct proactor_stream *stream) {
    stream->state = STREAM_FREE;
    transport->streams_open -= slot_of(stream) < transport->streams_public;
    list_remove(&stream->sibling);
    list_remove(&stream->finished);
    list_remove(&stream->work);
    list_insert_last(free_list(transport, slot_of(stream)), &stream->work);
    proactor_endpoint_settle(transport, stream->endpoint);
}

static void release_and_free(struct transport *transport, struct proactor_stream *stream) {
    release(transport, stream);
    free_slot(transport, stream);
}

static void finish(struct transport *transport, struct proactor_stream *stream,
                   enum stream_operation operation) {
    stream->pending &= ~(uint32_t)operation;
    stream->finished_bits |= operation;
    list_remove(&stream->finished);
    list_insert_last(&transport->streams_finished, &stream->finished);
}

struct proactor_stream *proactor_stream_find(struct transport *transport, uint32_t id) {
    const uint32_t slot = stream_id_slot(id);
    if (slot >= transport->settings.streams_max) {
        return NULL;
    }
    struct proactor_stream *stream = &transport->streams[slot];
    return stream->id == id && stream->state != STREAM_FREE ? stream : NULL;
}

struct proactor_stream *proactor_accepted(struct transport *transport, uint32_t endpoint,
                                          const struct henge_address *peer, int descriptor) {
    struct list_link *free =
        transport->tcp != NULL ? &transport->pool_free : &transport->streams_free;
    struct proactor_stream *stream = take(transport, free, endpoint, peer, STREAM_OPEN);
    if (stream == NULL) {
        close_descriptor(&descriptor);
        return NULL;
    }
    stream->descriptor = descriptor;
    if (descriptor >= 0) {
        socket_set_no_delay(descriptor);
    }
    finish(transport, stream, OPERATION_ACCEPT);
    return stream;
}

int proactor_stream_socket(struct transport *transport, uint32_t slot,
                           struct sockaddr_storage *name_out, socklen_t *name_bytes_out) {
    struct proactor_stream *stream = &transport->streams[slot];
    *name_bytes_out = proactor_peer_name(transport, stream->endpoint, &stream->peer, name_out);
    if (*name_bytes_out == 0) {
        return EAFNOSUPPORT;
    }
    const int mode = transport->driver->sockets == SOCKETS_NONBLOCKING ? SOCK_NONBLOCK : 0;
    stream->descriptor = parent_only_socket(name_out->ss_family, SOCK_STREAM | mode, 0);
    if (stream->descriptor < 0) {
        return errno;
    }
    socket_set_no_delay(stream->descriptor);
    const bool is_pooled = slot >= transport->streams_public;
    return is_pooled ? socket_prepare_pooled(stream->descriptor,
                                             &transport->endpoints[stream->endpoint].address)
                     : 0;
}

static uint32_t connect_from(struct transport *transport, struct list_link *free, uint32_t endpoint,
                             const struct henge_address *peer) {
    ASSERT(endpoint < transport->settings.endpoints_max);
    if (proactor_endpoint_state(transport, endpoint) != ENDPOINT_ATTACHED) {
        return TRANSPORT_NO_STREAM;
    }
    struct proactor_stream *stream = take(transport, free, endpoint, peer, STREAM_CONNECTING);
    if (stream == NULL) {
        return TRANSPORT_NO_STREAM;
    }
    stream->is_announced = true;
    stream->pending = OPERATION_CONNECT;
    proactor_stream_try(transport, stream, OPERATION_CONNECT);
    return stream->id;
}

uint32_t stream_connect(struct transport *transport, uint32_t endpoint,
                        const struct henge_address *peer) {
    return connect_from(transport, &transport->streams_free, endpoint, peer);
}

uint32_t proactor_pool_connect(struct transport *transport, uint32_t endpoint,
                               const struct henge_address *peer) {
    return connect_from(transport, &transport->pool_free, endpoint, peer);
}

void proactor_pool_hand_over(struct transport *transport, uint32_t id) {
    struct proactor_stream *from = proactor_stream_find(transport, id);
    struct proactor_stream *to =
        take(transport, &transport->streams_free, from->endpoint, &from->peer, STREAM_OPEN);
    if (to == NULL) {
        return;
    }
    if (transport->driver->stream_move != NULL) {
        transport->driver->stream_move(transport, slot_of(from), slot_of(to));
    }
    to->descriptor = from->descriptor;
    from->descriptor = -1;
    finish(transport, to, OPERATION_ACCEPT);
}

void proactor_stream_ready(struct transport *transport, struct proactor_stream *stream) {
    if (stream->pending != 0) {
        list_remove(&stream->work);
        list_insert_last(&transport->stream_work, &stream->work);
    }
}

/* Returns NULL if the stream is closed or closing, and so cannot start the operation. */
static struct proactor_stream *begin(struct transport *transport, uint32_t id,
                                     enum stream_operation operation) {
    struct proactor_stream *stream = proactor_stream_find(transport, id);
    if (stream == NULL || stream->state != STREAM_OPEN) {
        return NULL;
    }
    ASSERT(((stream->pending | stream->in_flight | stream->finished_bits) & operation) == 0);
    stream->pending |= operation;
    proactor_stream_ready(transport, stream);
    return stream;
}

void stream_read(struct transport *transport, uint32_t id, uint8_t *into, uint32_t bytes) {
    ASSERT(bytes > 0 && bytes <= INT32_MAX);
    struct proactor_stream *stream = begin(transport, id, OPERATION_READ);
    if (stream != NULL) {
        stream->read_into = into;
        stream->read_bytes = bytes;
    }
}

void stream_write(struct transport *transport, uint32_t id, const uint8_t *from, uint32_t bytes) {
    ASSERT(bytes > 0 && bytes <= INT32_MAX);
    struct proactor_stream *stream = begin(transport, id, OPERATION_WRITE);
    if (stream != NULL) {
        stream->write_from = from;
        stream->write_bytes = bytes;
    }
}

uint32_t stream_write_now(struct transport *transport, uint32_t id, const uint8_t *from,
                          uint32_t bytes) {
    const struct proactor_stream *stream = proactor_stream_find(transport, id);
    if (stream == NULL || stream->state != STREAM_OPEN || stream->descriptor < 0) {
        return 0;
    }
    ASSERT(((stream->pending | stream->in_flight | stream->finished_bits) & OPERATION_WRITE) == 0);
    const ssize_t written = send(stream->descriptor, from, bytes, MSG_DONTWAIT | MSG_NOSIGNAL);
    return written > 0 ? (uint32_t)written : 0;
}

void stream_limit_unsent(struct transport *transport, uint32_t id, uint32_t bytes) {
    const struct proactor_stream *stream = proactor_stream_find(transport, id);
    if (stream != NULL && stream->descriptor >= 0) {
        socket_limit_unsent(stream->descriptor, bytes);
    }
}

void stream_keep_alive(struct transport *transport, uint32_t id) {
    const struct proactor_stream *stream = proactor_stream_find(transport, id);
    if (stream != NULL && stream->descriptor >= 0) {
        socket_keep_alive(stream->descriptor);
    }
}

void stream_reset_on_close(struct transport *transport, uint32_t id) {
    const struct proactor_stream *stream = proactor_stream_find(transport, id);
    if (stream != NULL && stream->descriptor >= 0) {
        socket_reset_on_close(stream->descriptor);
    }
}

bool stream_is_unresponsive(struct transport *transport, uint32_t id) {
    const struct proactor_stream *stream = proactor_stream_find(transport, id);
    return stream != NULL && stream->descriptor >= 0 && socket_is_unresponsive(stream->descriptor);
}

bool stream_is_retransmitting(struct transport *transport, uint32_t id) {
    const struct proactor_stream *stream = proactor_stream_find(transport, id);
    return stream != NULL && stream->descriptor >= 0 &&
           socket_is_retransmitting(stream->descriptor);
}

bool stream_is_congested(struct transport *transport, uint32_t id) {
    const struct proactor_stream *stream = proactor_stream_find(transport, id);
    return stream != NULL && stream->descriptor >= 0 && socket_is_congested(stream->descriptor);
}

bool stream_has_ended(struct transport *transport, uint32_t id) {
    const struct proactor_stream *stream = proactor_stream_find(transport, id);
    return stream != NULL && stream->descriptor >= 0 && socket_has_ended(stream->descriptor);
}

uint32_t stream_unread_bytes(struct transport *transport, uint32_t id) {
    const struct proactor_stream *stream = proactor_stream_find(transport, id);
    int queued = 0;
    if (stream == NULL || stream->state != STREAM_OPEN) {
        return 0;
    }
    if (transport->driver->stream_queued != NULL) {
        queued = (int)transport->driver->stream_queued(transport, slot_of(stream));
    } else if (stream->descriptor < 0 || ioctl(stream->descriptor, FIONREAD, &queued) != 0) {
        queued = 0;
    }
    const bool has_read = (stream->finished_bits & OPERATION_READ) != 0 && stream->read_result > 0;
    return (uint32_t)queued + (has_read ? (uint32_t)stream->read_result : 0);
}

uint32_t transport_streams_count(const struct transport *transport) {
    return transport->streams_open;
}

static void set_result(struct transport *transport, struct proactor_stream *stream,
                       enum stream_operation operation, int32_t result) {
    if (operation == OPERATION_CONNECT) {
        stream->connect_result = result;
    } else if (operation == OPERATION_READ) {
        stream->read_result = result;
    } else {
        ASSERT(operation == OPERATION_WRITE);
        stream->write_result = result;
    }
    finish(transport, stream, operation);
}

void proactor_stream_try(struct transport *transport, struct proactor_stream *stream,
                         uint32_t operations) {
    /* Writes come before reads, since the peer may need them before it replies. */
    static const enum stream_operation order[] = {OPERATION_CONNECT, OPERATION_WRITE,
                                                  OPERATION_READ, OPERATION_CLOSE};
    for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++) {
        if ((stream->pending & operations & order[i]) == 0) {
            continue;
        }
        const int32_t result = transport->driver->stream_try(transport, slot_of(stream), order[i]);
        if (result == -EINPROGRESS) {
            stream->pending &= ~(uint32_t)order[i];
            stream->in_flight |= order[i];
        } else if (result != -EAGAIN) {
            set_result(transport, stream, order[i], result);
        }
    }
}

void proactor_stream_completed(struct transport *transport, struct proactor_stream *stream,
                               enum stream_operation operation, int32_t result) {
    ASSERT((stream->in_flight & operation) != 0);
    stream->in_flight &= ~(uint32_t)operation;
    if (stream->state != STREAM_CLOSING) {
        set_result(transport, stream, operation, result);
    } else if (stream->in_flight == 0) {
        finish(transport, stream, OPERATION_CLOSE);
    }
}

static void close_stream(struct transport *transport, struct proactor_stream *stream) {
    if (stream->state == STREAM_CLOSING) {
        return;
    }
    /* A pending write is still delivered, as far as it fits. */
    proactor_stream_try(transport, stream, OPERATION_WRITE);
    stream->state = STREAM_CLOSING;
    stream->pending = 0;
    list_remove(&stream->work);
    list_remove(&stream->finished);
    if (stream->in_flight == 0) {
        finish(transport, stream, OPERATION_CLOSE);
    } else {
        stream->pending = OPERATION_CLOSE;
        proactor_stream_ready(transport, stream);
    }
}

void stream_close(struct transport *transport, uint32_t id) {
    struct proactor_stream *stream = proactor_stream_find(transport, id);
    if (stream != NULL) {
        close_stream(transport, stream);
    }
}

int stream_detach(struct transport *transport, uint32_t id) {
    struct proactor_stream *stream = proactor_stream_find(transport, id);
    if (stream == NULL || stream->state != STREAM_OPEN || stream->descriptor < 0) {
        return -1;
    }
    ASSERT((stream->pending | stream->in_flight | stream->finished_bits) == 0);
    if (transport->driver->stream_release != NULL) {
        transport->driver->stream_release(transport, slot_of(stream));
    }
    const int descriptor = stream->descriptor;
    stream->descriptor = -1;
    free_slot(transport, stream);
    return descriptor;
}

uint32_t stream_attach(struct transport *transport, uint32_t endpoint,
                       const struct henge_address *peer, int descriptor) {
    ASSERT(endpoint < transport->settings.endpoints_max);
    const enum socket_mode mode = transport->driver->sockets;
    if (mode == SOCKETS_NONE || proactor_endpoint_state(transport, endpoint) != ENDPOINT_ATTACHED ||
        !socket_set_blocking(descriptor, mode == SOCKETS_BLOCKING)) {
        return TRANSPORT_NO_STREAM;
    }
    struct proactor_stream *stream =
        take(transport, &transport->streams_free, endpoint, peer, STREAM_OPEN);
    if (stream == NULL) {
        return TRANSPORT_NO_STREAM;
    }
    stream->descriptor = descriptor;
    stream->is_announced = true;
    socket_set_no_delay(descriptor);
    return stream->id;
}

void proactor_streams_close(struct transport *transport, uint32_t endpoint) {
    struct list_link *list = &transport->endpoints[endpoint].streams;
    for (struct list_link *link = list->next; link != list; link = link->next) {
        close_stream(transport, LIST_ITEM(link, struct proactor_stream, sibling));
    }
}

/* This loop terminates: each attempt either completes or waits for the driver, and only callbacks
 * start new operations, none of which run here. */
void proactor_streams_try(struct transport *transport) {
    while (!list_is_empty(&transport->stream_work)) {
        struct proactor_stream *stream =
            LIST_ITEM(transport->stream_work.next, struct proactor_stream, work);
        list_remove(&stream->work);
        proactor_stream_try(transport, stream, stream->pending);
    }
}

static void report_closed(struct transport *transport, struct proactor_stream *stream) {
    const struct transport_sink *sink = sink_of(transport, stream->id);
    const uint32_t id = stream->id;
    const bool is_announced = stream->is_announced;
    release_and_free(transport, stream);
    if (is_announced) {
        transport->delivered++;
        sink->on_closed(sink->context, id);
    }
}

/* Without UDP, each of the caller's streams starts with a handshake that states its purpose.
 * Returns true until that has been written. */
static bool is_handshaking(struct transport *transport, struct proactor_stream *stream) {
    if (transport->tcp == NULL || slot_of(stream) >= transport->streams_public ||
        stream->connect_result != 0) {
        return false;
    }
    if (stream->has_handshake) {
        stream->connect_result = stream->write_result == TCP_HANDSHAKE_BYTES ? 0 : -ECONNRESET;
        return false;
    }
    stream->has_handshake = true;
    stream->write_from = tcp_stream_handshake;
    stream->write_bytes = TCP_HANDSHAKE_BYTES;
    stream->pending |= OPERATION_WRITE;
    proactor_stream_ready(transport, stream);
    return true;
}

static void report_connected(struct transport *transport, struct proactor_stream *stream) {
    const struct transport_sink *sink = sink_of(transport, stream->id);
    const uint32_t id = stream->id;
    const int error = -stream->connect_result;
    if (error == 0) {
        stream->state = STREAM_OPEN;
    } else {
        release_and_free(transport, stream);
    }
    transport->delivered++;
    sink->on_connected(sink->context, id, error);
}

void proactor_note_mismatch(struct transport *transport, const struct henge_address *peer) {
    static const char text[] =
        "only one of the two has `transport = tcp`; set it on every node or on none";
    char peer_text[HENGE_ADDRESS_TEXT_BYTES];
    uint32_t withheld;
    if (log_pace_is_due(&transport->mismatch_pace, text, transport->now_ns, &withheld)) {
        log_write(transport->settings.log, HENGE_LOG_WARN,
                  "%s cannot communicate with this node: %s", henge_address_format(peer, peer_text),
                  text);
    }
}

/* The first bytes of a stream may be the handshake of a TCP-only node. */
static void check_for_handshake(struct transport *transport, struct proactor_stream *stream) {
    if (!stream->has_handshake && transport->tcp == NULL && stream->read_result > 0) {
        stream->has_handshake = true;
        if (tcp_is_handshake(stream->read_into, (uint32_t)stream->read_result)) {
            proactor_note_mismatch(transport, &stream->peer);
        }
    }
}

static void report_open(struct transport *transport, struct proactor_stream *stream,
                        enum stream_operation operation) {
    const struct transport_sink *sink = sink_of(transport, stream->id);
    transport->delivered++;
    switch (operation) {
    case OPERATION_ACCEPT: {
        const struct henge_address peer = stream->peer;
        stream->is_announced = true;
        sink->on_accepted(sink->context, stream->endpoint, stream->id, &peer);
        break;
    }
    case OPERATION_READ:
        check_for_handshake(transport, stream);
        sink->on_read(sink->context, stream->id, stream->read_result);
        break;
    default:
        ASSERT(operation == OPERATION_WRITE);
        sink->on_written(sink->context, stream->id, stream->write_result);
    }
}

/* Reports one completion at a time, because a callback may close the stream, after which only its
 * end is reported. */
static void report(struct transport *transport, struct proactor_stream *stream) {
    static const enum stream_operation order[] = {OPERATION_ACCEPT, OPERATION_WRITE,
                                                  OPERATION_READ};
    if (stream->state == STREAM_CLOSING) {
        report_closed(transport, stream);
        return;
    }
    if (stream->state == STREAM_CONNECTING) {
        stream->finished_bits = 0;
        if (!is_handshaking(transport, stream)) {
            report_connected(transport, stream);
        }
        return;
    }
    for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++) {
        if (stream->state == STREAM_OPEN && (stream->finished_bits & order[i]) != 0) {
            stream->finished_bits &= ~(uint32_t)order[i];
            report_open(transport, stream, order[i]);
        }
    }
}

void proactor_streams_report(struct transport *transport) {
    struct list_link now;
    list_take_all(&transport->streams_finished, &now);
    while (!list_is_empty(&now)) {
        struct proactor_stream *stream = LIST_ITEM(now.next, struct proactor_stream, finished);
        list_remove(&stream->finished);
        report(transport, stream);
    }
}
