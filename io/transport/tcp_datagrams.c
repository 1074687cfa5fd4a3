/* io/transport/tcp_datagrams.c - see tcp_datagrams.h.
 *
 * Like io/stream/stream_hub.c, the pool is a client of the transport's streams: it only connects,
 * reads, writes and closes, and receives completions through a dedicated sink. */
#include "io/transport/tcp_datagrams.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/map.h"
#include "base/networks.h"
#include "io/transport/tcp_handshake.h"
#include <endian.h>
#include <errno.h>
#include <string.h>

enum {
    FRAME_HEADER_BYTES = 2,
    ADDRESS_REQUEST = 'a',
    ADDRESS_FRAME = 0xffff, /* in place of a length */
    ADDRESS_FRAME_BYTES = FRAME_HEADER_BYTES + 1 + 16 + 2,
    CONNECTION_BYTES = 16 * 1024, /* the send or receive buffer */
    CONNECTIONS_PER_BUFFER = 8,
    FREE_SHARE = 3, /* a third of the connections is kept free for new peers */
    UNAUTHENTICATED_SHARE = 12
};

struct tcp_connection {
    uint32_t stream; /* TRANSPORT_NO_STREAM if the slot is free */
    uint32_t endpoint;
    struct henge_address peer;
    bool is_outgoing;
    bool is_open;
    bool has_handshake;      /* an incoming connection has announced datagrams */
    bool awaits_address;     /* an incoming connection has requested the sender's */
    bool is_unauthenticated; /* it is in that list */
    bool is_writing;
    bool is_closing;
    uint8_t request;       /* an outgoing connection reads into this, which also detects EOF */
    uint8_t *bytes;        /* CONNECTION_BYTES */
    uint32_t start, end;   /* the used range of `bytes` */
    struct list_link use;  /* in tcp.used or tcp.unauthenticated, in LRU order */
    struct list_link work; /* in tcp.to_write or tcp.stalled */
};

struct tcp_datagrams {
    struct transport *transport;
    struct tcp_connection *connections;
    uint32_t first_slot;
    uint32_t count;
    uint32_t taken;   /* connections in use */
    uint32_t closing; /* the subset of `taken` that is closing */
    uint32_t unauthenticated_count;
    struct map outgoing; /* endpoint and peer -> its connection */
    struct buffer_pool received;
    struct list_link used;
    struct list_link unauthenticated; /* incoming, with no authentic datagram yet */
    struct list_link to_write;
    struct list_link stalled; /* waiting for a receive buffer */
    bool is_behind;           /* a connection may have more input than this poll has read */
};

uint32_t tcp_connections_for(const struct transport_settings *settings) {
    const uint64_t wanted = (uint64_t)CONNECTIONS_PER_BUFFER * settings->receive_buffers;
    return wanted < TCP_CONNECTIONS_MAX ? (uint32_t)wanted : TCP_CONNECTIONS_MAX;
}

struct tcp_datagrams *tcp_create(struct transport *transport, uint32_t first_slot,
                                 uint32_t connections, uint32_t receive_buffers) {
    struct memory *memory = transport->memory;
    struct tcp_datagrams *tcp = memory_alloc_zeroed(memory, sizeof(*tcp), HENGE_MEMORY_NET);
    if (tcp == NULL) {
        return NULL;
    }
    tcp->transport = transport;
    tcp->first_slot = first_slot;
    tcp->count = connections;
    list_init(&tcp->used);
    list_init(&tcp->unauthenticated);
    list_init(&tcp->to_write);
    list_init(&tcp->stalled);
    tcp->outgoing.memory = memory;
    tcp->connections =
        memory_alloc_array(memory, connections, sizeof(struct tcp_connection), HENGE_MEMORY_NET);
    if (tcp->connections == NULL ||
        !map_init(&tcp->outgoing, memory, connections, HENGE_MEMORY_NET) ||
        !buffer_pool_init(&tcp->received, memory, receive_buffers, 0)) {
        tcp_destroy(tcp);
        return NULL;
    }
    return tcp;
}

static void free_bytes(struct tcp_datagrams *tcp, struct tcp_connection *connection) {
    memory_release(tcp->transport->memory, connection->bytes, CONNECTION_BYTES, HENGE_MEMORY_NET);
    connection->bytes = NULL;
}

void tcp_destroy(struct tcp_datagrams *tcp) {
    if (tcp == NULL) {
        return;
    }
    struct memory *memory = tcp->transport->memory;
    for (uint32_t i = 0; tcp->connections != NULL && i < tcp->count; i++) {
        free_bytes(tcp, &tcp->connections[i]);
    }
    buffer_pool_deinit(&tcp->received, memory);
    map_deinit(&tcp->outgoing);
    memory_release(memory, tcp->connections, tcp->count * sizeof(struct tcp_connection),
                   HENGE_MEMORY_NET);
    memory_release(memory, tcp, sizeof(*tcp), HENGE_MEMORY_NET);
}

static struct tcp_connection *connection_of(struct tcp_datagrams *tcp, uint32_t stream) {
    return &tcp->connections[stream_id_slot(stream) - tcp->first_slot];
}

static uint64_t key_of(uint32_t endpoint, const struct henge_address *peer) {
    return hash64(peer, sizeof(*peer)) + endpoint;
}

static void move(struct list_link *list, struct list_link *link) {
    list_remove(link);
    list_insert_last(list, link);
}

/* Returns NULL if out of memory, and the caller must close the stream. */
static struct tcp_connection *begin(struct tcp_datagrams *tcp, uint32_t stream, uint32_t endpoint,
                                    const struct henge_address *peer, bool is_outgoing) {
    struct tcp_connection *connection = connection_of(tcp, stream);
    ASSERT(connection->stream == TRANSPORT_NO_STREAM);
    *connection = (struct tcp_connection){.stream = stream,
                                          .endpoint = endpoint,
                                          .peer = *peer,
                                          .is_outgoing = is_outgoing,
                                          .is_unauthenticated = !is_outgoing};
    list_init(&connection->use);
    list_init(&connection->work);
    list_insert_last(is_outgoing ? &tcp->used : &tcp->unauthenticated, &connection->use);
    tcp->unauthenticated_count += is_outgoing ? 0 : 1;
    tcp->taken++;
    connection->bytes = memory_alloc(tcp->transport->memory, CONNECTION_BYTES, HENGE_MEMORY_NET);
    return connection->bytes != NULL ? connection : NULL;
}

static void unlist(struct tcp_datagrams *tcp, struct tcp_connection *connection) {
    tcp->unauthenticated_count -= connection->is_unauthenticated ? 1 : 0;
    connection->is_unauthenticated = false;
    list_remove(&connection->use);
}

/* Takes the connection out of service. */
static void forget(struct tcp_datagrams *tcp, struct tcp_connection *connection) {
    const uint64_t key = key_of(connection->endpoint, &connection->peer);
    const uint32_t *found = connection->is_outgoing ? map_find(&tcp->outgoing, key) : NULL;
    if (found != NULL && *found == (uint32_t)(connection - tcp->connections)) {
        (void)map_remove(&tcp->outgoing, key);
    }
    unlist(tcp, connection);
    list_remove(&connection->work);
}

static void close_connection(struct tcp_datagrams *tcp, struct tcp_connection *connection) {
    if (!connection->is_closing) {
        connection->is_closing = true;
        tcp->closing++;
        forget(tcp, connection);
        stream_close(tcp->transport, connection->stream);
    }
}

/* The stream has no more operations in flight. */
static void end(struct tcp_datagrams *tcp, struct tcp_connection *connection) {
    forget(tcp, connection);
    free_bytes(tcp, connection);
    tcp->closing -= connection->is_closing ? 1 : 0;
    tcp->taken--;
    connection->stream = TRANSPORT_NO_STREAM;
}

static bool append(struct tcp_connection *connection, const void *bytes, uint32_t count) {
    if (count > CONNECTION_BYTES - connection->end) {
        return false;
    }
    memcpy(connection->bytes + connection->end, bytes, count);
    connection->end += count;
    return true;
}

/* Returns NULL if no connection is available. */
static struct tcp_connection *connect_to(struct tcp_datagrams *tcp, uint32_t endpoint,
                                         const struct henge_address *peer) {
    struct transport *transport = tcp->transport;
    const uint32_t stream = proactor_pool_connect(transport, endpoint, peer);
    if (stream == TRANSPORT_NO_STREAM) {
        return NULL;
    }
    struct tcp_connection *connection = begin(tcp, stream, endpoint, peer, true);
    const uint32_t index = stream_id_slot(stream) - tcp->first_slot;
    if (connection == NULL || !map_set(&tcp->outgoing, key_of(endpoint, peer), index)) {
        close_connection(tcp, &tcp->connections[index]);
        return NULL;
    }
    uint8_t handshake[TCP_HANDSHAKE_BYTES] = TCP_HANDSHAKE(PURPOSE_DATAGRAMS);
    const uint16_t port = htole16(transport->endpoints[endpoint].address.port);
    memcpy(handshake + PORT_AT, &port, sizeof(port));
    if (transport->endpoints[endpoint].networks != NULL) {
        handshake[VERSION_AT] = TCP_HANDSHAKE_HAS_ADDRESS;
    }
    (void)append(connection, handshake, sizeof(handshake));
    return connection;
}

static struct tcp_connection *connection_to(struct tcp_datagrams *tcp, uint32_t endpoint,
                                            const struct henge_address *peer) {
    const uint32_t *found = map_find(&tcp->outgoing, key_of(endpoint, peer));
    struct tcp_connection *connection = found != NULL ? &tcp->connections[*found] : NULL;
    const bool is_match = connection != NULL && connection->endpoint == endpoint &&
                          memcmp(&connection->peer, peer, sizeof(*peer)) == 0;
    return is_match ? connection : connect_to(tcp, endpoint, peer);
}

int tcp_send(struct tcp_datagrams *tcp, const struct buffer *buffer) {
    if (buffer->peer.family == 0) {
        return EAFNOSUPPORT;
    }
    struct tcp_connection *connection = connection_to(tcp, buffer->endpoint, &buffer->peer);
    const uint16_t length = htole16((uint16_t)buffer->packet_bytes);
    if (connection == NULL ||
        FRAME_HEADER_BYTES + buffer->packet_bytes > CONNECTION_BYTES - connection->end) {
        return ENOBUFS;
    }
    (void)append(connection, &length, sizeof(length));
    (void)append(connection, buffer->packet, buffer->packet_bytes);
    move(&tcp->used, &connection->use);
    move(&tcp->to_write, &connection->work);
    return 0;
}

/* Moves the remaining bytes to the start of the buffer. */
static void compact(struct tcp_connection *connection) {
    connection->end -= connection->start;
    memmove(connection->bytes, connection->bytes + connection->start, connection->end);
    connection->start = 0;
}

static void continue_write(struct tcp_datagrams *tcp, struct tcp_connection *connection) {
    if (connection->is_open && !connection->is_writing && connection->start < connection->end) {
        connection->is_writing = true;
        stream_write(tcp->transport, connection->stream, connection->bytes + connection->start,
                     connection->end - connection->start);
    }
}

static uint32_t excess(const struct tcp_datagrams *tcp) {
    const uint32_t busy = tcp->taken - tcp->closing,
                   busy_max = tcp->count - tcp->count / FREE_SHARE;
    return busy > busy_max ? busy - busy_max : 0;
}

static uint32_t unauthenticated_excess(const struct tcp_datagrams *tcp) {
    const uint32_t share = tcp->count / UNAUTHENTICATED_SHARE;
    return tcp->unauthenticated_count > share ? tcp->unauthenticated_count - share : 0;
}

/* Connections with unwritten datagrams are kept. */
static void close_least_used(struct tcp_datagrams *tcp) {
    struct list_link *link = tcp->used.next;
    while (link != &tcp->used && excess(tcp) > unauthenticated_excess(tcp)) {
        struct tcp_connection *connection = LIST_ITEM(link, struct tcp_connection, use);
        link = link->next;
        if (!connection->is_outgoing || connection->start == connection->end) {
            close_connection(tcp, connection);
        }
    }
}

void tcp_flush(struct tcp_datagrams *tcp) {
    tcp->is_behind = false;
    while (!list_is_empty(&tcp->to_write)) {
        struct tcp_connection *connection =
            LIST_ITEM(tcp->to_write.next, struct tcp_connection, work);
        list_remove(&connection->work);
        continue_write(tcp, connection);
    }
    close_least_used(tcp);
}

/* A host outside `networks` keeps its own address, so that its datagrams are rejected. */
static bool may_forward(const struct proactor_endpoint *own, const struct henge_address *peer) {
    return own->networks != NULL && networks_contain(own->networks, peer);
}

static void answer_request(struct tcp_datagrams *tcp, struct tcp_connection *connection) {
    const struct proactor_endpoint *own = &tcp->transport->endpoints[connection->endpoint];
    uint8_t frame[ADDRESS_FRAME_BYTES];
    struct bytes_writer writer = bytes_writer_of(frame, sizeof(frame));
    bytes_put_u16(&writer, ADDRESS_FRAME);
    bytes_put_u8(&writer, own->advertised.family);
    bytes_put(&writer, own->advertised.bytes, sizeof(own->advertised.bytes));
    bytes_put_u16(&writer, own->advertised.port);
    if (connection->request != ADDRESS_REQUEST || own->networks == NULL ||
        !append(connection, frame, sizeof(frame))) {
        close_connection(tcp, connection);
        return;
    }
    stream_read(tcp->transport, connection->stream, &connection->request,
                sizeof(connection->request));
    continue_write(tcp, connection);
}

/* Removes the address frame from among the datagrams, once it has arrived. Returns false if it is
 * malformed. */
static bool take_address(struct tcp_connection *connection) {
    struct bytes_reader reader =
        bytes_reader_of(connection->bytes + connection->start, connection->end - connection->start);
    for (uint16_t length; (length = bytes_get_u16(&reader)) != ADDRESS_FRAME && !reader.failed;) {
        (void)bytes_get(&reader, length);
    }
    struct henge_address address = {.family = bytes_get_u8(&reader)};
    const uint8_t *host = bytes_get(&reader, sizeof(address.bytes));
    address.port = bytes_get_u16(&reader);
    if (reader.failed) {
        return true;
    }
    memcpy(address.bytes, host, address.family == 4 ? 4 : sizeof(address.bytes));
    uint8_t *rest = connection->bytes + connection->end - bytes_left(&reader);
    memmove(rest - ADDRESS_FRAME_BYTES, rest, bytes_left(&reader));
    connection->end -= ADDRESS_FRAME_BYTES;
    connection->peer = address;
    connection->awaits_address = false;
    return address.family == 4 || address.family == 6;
}

/* Returns false if the input is malformed. */
static bool take_datagrams(struct tcp_datagrams *tcp, struct tcp_connection *connection) {
    while (connection->end - connection->start >= FRAME_HEADER_BYTES && !connection->is_closing) {
        const uint8_t *frame = connection->bytes + connection->start;
        uint16_t length;
        memcpy(&length, frame, sizeof(length));
        const uint32_t bytes = le16toh(length);
        if (bytes == ADDRESS_FRAME && connection->awaits_address) {
            break; /* it is incomplete */
        }
        if (bytes > PACKET_BYTES_MAX) {
            return false;
        }
        if (bytes > connection->end - connection->start - FRAME_HEADER_BYTES) {
            break;
        }
        struct buffer *buffer = buffer_take(&tcp->received);
        if (buffer == NULL) {
            tcp->transport->counters.receive_stalls += list_is_empty(&tcp->stalled) ? 1 : 0;
            move(&tcp->stalled, &connection->work);
            break;
        }
        memcpy(buffer->packet, frame + FRAME_HEADER_BYTES, bytes);
        connection->start += FRAME_HEADER_BYTES + bytes;
        buffer->packet_bytes = bytes;
        buffer->peer = connection->peer;
        buffer->link = 0;
        buffer->has_local = false;
        buffer->connection = connection->stream;
        proactor_datagram(tcp->transport, connection->endpoint, buffer);
    }
    return true;
}

/* Datagrams are not held back beyond a full buffer. They then have the observed source. */
static bool take_input(struct tcp_datagrams *tcp, struct tcp_connection *connection) {
    if (connection->awaits_address && !take_address(connection)) {
        return false;
    }
    return (connection->awaits_address && connection->end < CONNECTION_BYTES) ||
           take_datagrams(tcp, connection);
}

static void continue_read(struct tcp_datagrams *tcp, struct tcp_connection *connection) {
    if (!connection->has_handshake) {
        stream_read(tcp->transport, connection->stream, connection->bytes + connection->end,
                    TCP_HANDSHAKE_BYTES - connection->end);
        return;
    }
    if (!take_input(tcp, connection)) {
        close_connection(tcp, connection);
    }
    if (connection->is_closing || !list_is_empty(&connection->work)) {
        return;
    }
    compact(connection);
    stream_read(tcp->transport, connection->stream, connection->bytes + connection->end,
                CONNECTION_BYTES - connection->end);
}

/* A flood must not displace a member that is still being asked for its address. So the datagrams
 * that were held back are delivered first, with the observed source, and may authenticate it. */
static void close_unauthenticated(struct tcp_datagrams *tcp) {
    while (excess(tcp) > 0 && unauthenticated_excess(tcp) > 0) {
        struct tcp_connection *connection =
            LIST_ITEM(tcp->unauthenticated.next, struct tcp_connection, use);
        if (connection->awaits_address && list_is_empty(&connection->work)) {
            (void)take_datagrams(tcp, connection);
            list_remove(&connection->work); /* it is reading, so it must not be resumed */
        }
        if (connection->is_unauthenticated) {
            close_connection(tcp, connection);
        }
    }
}

bool tcp_resume(struct tcp_datagrams *tcp) {
    struct list_link now;
    list_take_all(&tcp->stalled, &now);
    while (!list_is_empty(&now)) {
        struct tcp_connection *connection = LIST_ITEM(now.next, struct tcp_connection, work);
        list_remove(&connection->work);
        continue_read(tcp, connection);
    }
    close_unauthenticated(tcp);
    return tcp->is_behind || !list_is_empty(&tcp->stalled);
}

bool tcp_has_work(const struct tcp_datagrams *tcp) {
    return !list_is_empty(&tcp->to_write) ||
           (!list_is_empty(&tcp->stalled) && tcp->received.free_count > 0);
}

void tcp_trust(struct tcp_datagrams *tcp, const struct buffer *buffer) {
    struct tcp_connection *connection = connection_of(tcp, buffer->connection);
    if (connection->stream == buffer->connection && !connection->is_closing) {
        unlist(tcp, connection);
        list_insert_last(&tcp->used, &connection->use);
    }
}

/* Replies with a handshake, so that the peer can diagnose the mismatch too. */
static void refuse(struct tcp_datagrams *tcp, struct tcp_connection *connection) {
    proactor_note_mismatch(tcp->transport, &connection->peer);
    stream_write(tcp->transport, connection->stream, tcp_stream_handshake, TCP_HANDSHAKE_BYTES);
    close_connection(tcp, connection);
}

static void handle_handshake(struct tcp_datagrams *tcp, struct tcp_connection *connection) {
    const uint8_t *handshake = connection->bytes;
    if (!tcp_is_handshake(handshake, TCP_HANDSHAKE_BYTES)) {
        refuse(tcp, connection);
    } else if (handshake[PURPOSE_AT] == PURPOSE_STREAM) {
        proactor_pool_hand_over(tcp->transport, connection->stream);
        close_connection(tcp, connection);
    } else if (handshake[PURPOSE_AT] == PURPOSE_DATAGRAMS) {
        uint16_t port;
        memcpy(&port, handshake + PORT_AT, sizeof(port));
        connection->peer.port = le16toh(port);
        connection->has_handshake = true;
        connection->awaits_address =
            handshake[VERSION_AT] >= TCP_HANDSHAKE_HAS_ADDRESS &&
            may_forward(&tcp->transport->endpoints[connection->endpoint], &connection->peer);
        if (connection->awaits_address) {
            static const uint8_t request = ADDRESS_REQUEST;
            stream_write(tcp->transport, connection->stream, &request, sizeof(request));
        }
        connection->end = 0;
        continue_read(tcp, connection);
    } else {
        close_connection(tcp, connection);
    }
}

static void on_accepted(void *context, uint32_t endpoint, uint32_t stream,
                        const struct henge_address *peer) {
    struct tcp_datagrams *tcp = context;
    struct tcp_connection *connection = begin(tcp, stream, endpoint, peer, false);
    if (connection == NULL) {
        close_connection(tcp, connection_of(tcp, stream));
        return;
    }
    connection->is_open = true;
    tcp->is_behind = true;
    continue_read(tcp, connection);
}

static void on_connected(void *context, uint32_t stream, int error) {
    struct tcp_datagrams *tcp = context;
    struct tcp_connection *connection = connection_of(tcp, stream);
    if (error != 0) {
        const struct henge_address peer = connection->peer;
        const uint32_t endpoint = connection->endpoint;
        end(tcp, connection);
        if (error == ECONNREFUSED) {
            proactor_refused(tcp->transport, endpoint, &peer);
        }
        return;
    }
    connection->is_open = true;
    stream_read(tcp->transport, stream, &connection->request, sizeof(connection->request));
    continue_write(tcp, connection);
}

static void on_read(void *context, uint32_t stream, int32_t bytes) {
    struct tcp_datagrams *tcp = context;
    struct tcp_connection *connection = connection_of(tcp, stream);
    if (bytes <= 0) {
        if (connection->awaits_address) { /* the sender has exited without waiting for a reply */
            (void)take_datagrams(tcp, connection);
        }
        close_connection(tcp, connection);
        return;
    }
    if (connection->is_outgoing) {
        answer_request(tcp, connection);
        return;
    }
    connection->end += (uint32_t)bytes;
    tcp->is_behind |= !connection->has_handshake || connection->end == CONNECTION_BYTES;
    if (!connection->has_handshake && connection->end == TCP_HANDSHAKE_BYTES) {
        handle_handshake(tcp, connection);
    } else {
        continue_read(tcp, connection);
    }
}

static void on_written(void *context, uint32_t stream, int32_t bytes) {
    struct tcp_datagrams *tcp = context;
    struct tcp_connection *connection = connection_of(tcp, stream);
    if (!connection->is_outgoing) {
        return; /* its buffer holds input, and its read reports any error */
    }
    connection->is_writing = false;
    if (bytes <= 0) {
        close_connection(tcp, connection);
        return;
    }
    connection->start += (uint32_t)bytes;
    compact(connection);
    continue_write(tcp, connection);
}

static void on_closed(void *context, uint32_t stream) {
    struct tcp_datagrams *tcp = context;
    end(tcp, connection_of(tcp, stream));
}

struct transport_sink tcp_sink(struct tcp_datagrams *tcp) {
    return (struct transport_sink){.context = tcp,
                                   .on_accepted = on_accepted,
                                   .on_connected = on_connected,
                                   .on_read = on_read,
                                   .on_written = on_written,
                                   .on_closed = on_closed};
}
