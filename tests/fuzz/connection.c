/* tests/fuzz/connection.c - see connection.h. */
#include "tests/fuzz/connection.h"
#include "tests/fuzz/fuzz.h"
#include <errno.h>

static const struct henge_address address = {.family = 4, .bytes = {127, 0, 0, 1}, .port = 7000};
static struct connection_plan rest;
static bool is_open, is_dry;

static int port_open(void *context, const struct henge_address *bind, struct henge_address *bound) {
    *bound = *bind;
    return 0;
}

static void port_close(void *context, int endpoint) {
}

static int port_send(void *context, int endpoint, const struct henge_address *to, const void *bytes,
                     size_t count) {
    return 0;
}

static int port_receive(void *context, int endpoint, struct henge_address *from, void *room,
                        size_t room_bytes) {
    return -EAGAIN;
}

static int port_accept(void *context, int endpoint, struct henge_address *from) {
    const bool is_waiting = rest.is_incoming;
    *from = address;
    rest.is_incoming = false;
    return is_waiting ? 0 : -EAGAIN;
}

static int port_connect(void *context, const struct henge_address *from,
                        const struct henge_address *to) {
    return 0;
}

static int end_connected(void *context, int end) {
    return 0;
}

static int end_read(void *context, int end, void *room, size_t room_bytes) {
    size_t bytes = rest.count < rest.piece_bytes ? rest.count : rest.piece_bytes;
    bytes = bytes < room_bytes ? bytes : room_bytes;
    is_dry = !is_dry;
    if (is_dry) {
        return -EAGAIN;
    }
    memcpy(room, rest.bytes, bytes);
    rest.bytes += bytes;
    rest.count -= bytes;
    return (int)bytes;
}

static int end_write(void *context, int end, const void *bytes, size_t count) {
    count = count < rest.piece_bytes ? count : rest.piece_bytes;
    touch(bytes, count);
    return (int)count;
}

static void end_close(void *context, int end) {
    ASSERT(is_open);
    is_open = false;
}

static void buffer_ignore(void *context, struct buffer *buffer) {
}

static void sent_ignore(void *context, struct buffer *buffer, int error) {
}

static void result_ignore(void *context, uint32_t stream, int32_t result) {
}

static void end_ignore(void *context, uint32_t id) {
}

static struct transport_sink completed(struct transport_sink sink) {
    sink.on_datagram = sink.on_datagram != NULL ? sink.on_datagram : buffer_ignore;
    sink.on_connected = sink.on_connected != NULL ? sink.on_connected : result_ignore;
    sink.on_read = sink.on_read != NULL ? sink.on_read : result_ignore;
    sink.on_written = sink.on_written != NULL ? sink.on_written : result_ignore;
    sink.on_closed = sink.on_closed != NULL ? sink.on_closed : end_ignore;
    sink.on_sent = sent_ignore;
    sink.on_endpoint_closed = end_ignore;
    return sink;
}

struct transport *connection_begin(const struct connection_plan *plan,
                                   const struct transport_sink *sink, struct memory *memory) {
    static struct henge_transport_adapter adapter = {.size_bytes = sizeof(adapter),
                                                     .name = "input",
                                                     .open = port_open,
                                                     .close = port_close,
                                                     .accept = port_accept,
                                                     .connect = port_connect,
                                                     .connected = end_connected,
                                                     .read = end_read,
                                                     .write = end_write,
                                                     .close_stream = end_close};
    const struct transport_settings settings = {.adapter = &adapter,
                                                .endpoints_max = 1,
                                                .streams_max = 2,
                                                .receive_buffers = 2,
                                                .sends_max = 1};
    const struct transport_sink whole = completed(*sink);
    struct transport *transport;
    struct henge_address bound;
    uint32_t endpoint;
    adapter.send = plan->has_datagrams ? port_send : NULL;
    adapter.receive = plan->has_datagrams ? port_receive : NULL;
    rest = *plan;
    is_open = is_dry = true;
    ASSERT(transport_create(&settings, memory, &transport, NULL, 0) == HENGE_OK);
    ASSERT(transport_adopt(transport, &whole) == HENGE_OK);
    ASSERT(endpoint_open(transport, &address, 0, &endpoint, &bound, NULL, 0) == HENGE_OK);
    endpoint_attach(transport, endpoint);
    return transport;
}

bool connection_is_open(void) {
    return is_open;
}
