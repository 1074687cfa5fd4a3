/* tests/oracle/data/network.c - see network.h.
 *
 * A blocking henge call runs every runtime of the calling thread. Only world.current receives
 * input, so the other runtimes have nothing to do and a paused process stays paused. */
#include "tests/oracle/data/network.h"
#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { QUEUED_MAX = 128, ENDS_MAX = 2048, STREAM_BYTES = 16384 };

struct datagram {
    struct datagram *next;
    uint32_t from;
    uint64_t due_ms;
    size_t size;
    uint8_t bytes[];
};

struct port {
    bool is_open;
    bool has_stream_input;
    uint64_t stream_due_ms; /* when delayed bytes arrive; 0: there are none */
    uint32_t queued, backlog;
    struct datagram *first, *last;
};

enum end_state { END_FREE = 0, END_CONNECTING, END_UNSENT, END_BACKLOG, END_OPEN, END_CLOSED };

/* Ends 2n and 2n + 1 form a connection. The even one is the client's. */
struct end {
    enum end_state state;
    uint32_t host;
    bool is_reset;
    uint64_t due_ms; /* of the unread bytes */
    size_t size;
    uint8_t *unread;
};

static struct port ports[MEMBERS_MAX];
static struct end ends[ENDS_MAX];

static struct henge_address address_of(uint32_t host) {
    return (struct henge_address){
        .family = 4, .bytes = {127, 0, 0, 1}, .port = (uint16_t)(NETWORK_FIRST_PORT + host)};
}

static bool has_link(uint32_t from, uint32_t to) {
    return !set_has(world.blocked[from], to) && !world.members[from].is_powered_off &&
           !world.members[to].is_powered_off;
}

bool network_connects(const struct member *one, const struct member *other) {
    return has_link(one->index, other->index) && has_link(other->index, one->index);
}

bool network_has_input(const struct member *member) {
    const struct port *port = &ports[member->index];
    return port->has_stream_input ||
           (port->stream_due_ms != 0 && port->stream_due_ms <= world.now_ms) ||
           (port->first != NULL && port->first->due_ms <= world.now_ms);
}

void network_changed(void) {
    for (uint32_t host = 0; host < MEMBERS_MAX; host++) {
        ports[host].has_stream_input = true;
    }
}

/* --- Datagrams --- */

static int datagram_send(void *context, int endpoint, const struct henge_address *to,
                         const void *bytes, size_t count) {
    const struct member *sender = context;
    const uint32_t host = (uint32_t)to->port - NETWORK_FIRST_PORT;
    (void)endpoint;
    if (host >= MEMBERS_MAX || !ports[host].is_open || ports[host].queued == QUEUED_MAX ||
        !has_link(sender->index, host) || set_has(world.deaf, host) ||
        set_has(world.mute, sender->index) || sender->state == MEMBER_DOWN ||
        (world.loss_percent > 0 && draw(DICE_NETWORK, 100) < world.loss_percent)) {
        return 0;
    }
    struct port *port = &ports[host];
    struct datagram *datagram = malloc(sizeof(*datagram) + count);
    if (datagram == NULL) {
        return -ENOMEM;
    }
    *datagram =
        (struct datagram){.from = sender->index, .due_ms = world.now_ms + TICK_MS, .size = count};
    memcpy(datagram->bytes, bytes, count);
    *(port->first == NULL ? &port->first : &port->last->next) = datagram;
    port->last = datagram;
    port->queued++;
    return 0;
}

static void datagram_drop(struct port *port) {
    struct datagram *datagram = port->first;
    port->first = datagram->next;
    port->queued--;
    free(datagram);
}

static int datagram_receive(void *context, int endpoint, struct henge_address *from_out, void *room,
                            size_t room_bytes) {
    if (context != world.current || endpoint >= MEMBERS_MAX) {
        return -EAGAIN;
    }
    struct port *port = &ports[endpoint];
    if (port->first == NULL || port->first->due_ms > world.now_ms) {
        return -EAGAIN;
    }
    const size_t size = port->first->size < room_bytes ? port->first->size : room_bytes;
    *from_out = address_of(port->first->from);
    memcpy(room, port->first->bytes, size);
    datagram_drop(port);
    return (int)size;
}

/* --- Streams --- */

static bool is_flowing(int stream) {
    const uint32_t client = ends[stream & ~1].host, server = ends[stream | 1].host;
    return network_connects(&world.members[client], &world.members[server]) &&
           !set_has(world.severed[client], server) &&
           (client == server || (world.firewalled & (set_of(client) | set_of(server))) == 0);
}

/* A messenger learns from the kernel that its packets are not acknowledged. An adapter has no way
 * to report that, so the connection fails instead, and the next one cannot be opened. */
static bool is_unacknowledged(int stream) {
    return stream % 2 == 0 && ends[stream + 1].size > 0 &&
           set_has(world.severed[ends[stream].host], ends[stream + 1].host);
}

void network_reset_streams(const struct member *member) {
    for (int stream = 0; stream < ENDS_MAX; stream++) {
        if (ends[stream].state == END_OPEN && ends[stream].host == member->index) {
            ends[stream].is_reset = ends[stream ^ 1].is_reset = true;
        }
    }
    network_changed();
}

static int stream_connect(void *context, const struct henge_address *from,
                          const struct henge_address *to) {
    const struct member *client = context;
    const uint32_t host = (uint32_t)to->port - NETWORK_FIRST_PORT;
    (void)from;
    for (int stream = 0; stream < ENDS_MAX && host < MEMBERS_MAX; stream += 2) {
        if (ends[stream].state == END_FREE) {
            ends[stream] = (struct end){.state = END_CONNECTING, .host = client->index};
            ends[stream + 1] = (struct end){.state = END_UNSENT, .host = host};
            return stream;
        }
    }
    return -EHOSTUNREACH;
}

static bool is_handshake_dropped(uint32_t client, uint32_t server) {
    return client != server &&
           (set_has(world.cannot_connect, client) || set_has(world.cannot_accept, server));
}

static int stream_connected(void *context, int stream) {
    struct end *server = &ends[stream ^ 1];
    if (ends[stream].state != END_CONNECTING) {
        return 0;
    }
    if (context != world.current || !is_flowing(stream) ||
        is_handshake_dropped(ends[stream].host, server->host)) {
        return -EAGAIN;
    }
    if (!ports[server->host].is_open) {
        return -ECONNREFUSED;
    }
    ends[stream].state = END_OPEN;
    server->state = END_BACKLOG;
    ports[server->host].backlog++;
    ports[server->host].has_stream_input = true;
    return 0;
}

/* Returns the first connection that waits for the host to accept it. There must be one. */
static int backlog_take(uint32_t host) {
    int stream = 1;
    while (ends[stream].state != END_BACKLOG || ends[stream].host != host) {
        stream += 2;
    }
    ends[stream].state = END_OPEN;
    ports[host].backlog--;
    return stream;
}

static int stream_accept(void *context, int endpoint, struct henge_address *from_out) {
    if (context != world.current || endpoint >= MEMBERS_MAX) {
        return -EAGAIN;
    }
    world.current->rounds++;
    ports[endpoint].has_stream_input = false;
    if (ports[endpoint].stream_due_ms <= world.now_ms) {
        ports[endpoint].stream_due_ms = 0;
    }
    if (ports[endpoint].backlog == 0) {
        return -EAGAIN;
    }
    const int stream = backlog_take((uint32_t)endpoint);
    *from_out = address_of(ends[stream ^ 1].host);
    return stream;
}

static int stream_read(void *context, int stream, void *room, size_t room_bytes) {
    struct end *end = &ends[stream];
    if (context == world.current && is_unacknowledged(stream)) {
        return -ETIMEDOUT;
    }
    const bool is_idle = end->size == 0 && !end->is_reset && ends[stream ^ 1].state != END_CLOSED;
    if (is_idle || context != world.current || !is_flowing(stream)) {
        return -EAGAIN;
    }
    if (end->is_reset) {
        return -ECONNRESET;
    }
    if (set_has(world.delayed[ends[stream ^ 1].host], end->host)) {
        return -EAGAIN;
    }
    if (end->due_ms > world.now_ms) {
        uint64_t *due_ms = &ports[end->host].stream_due_ms;
        *due_ms = *due_ms <= world.now_ms || end->due_ms < *due_ms ? end->due_ms : *due_ms;
        return -EAGAIN;
    }
    if (end->size == 0) {
        return 0;
    }
    const size_t size = end->size < room_bytes ? end->size : room_bytes;
    ports[ends[stream ^ 1].host].has_stream_input |= end->size == STREAM_BYTES;
    memcpy(room, end->unread, size);
    end->size -= size;
    memmove(end->unread, end->unread + size, end->size);
    return (int)size;
}

static int stream_write(void *context, int stream, const void *bytes, size_t count) {
    const struct member *writer = context;
    struct end *peer = &ends[stream ^ 1];
    if (writer->state == MEMBER_DOWN ||
        ((peer->state == END_CLOSED || peer->is_reset) && is_flowing(stream))) {
        return -EPIPE;
    }
    if (peer->unread == NULL && (peer->unread = malloc(STREAM_BYTES)) == NULL) {
        return -ENOMEM;
    }
    const size_t size = count < STREAM_BYTES - peer->size ? count : STREAM_BYTES - peer->size;
    if (size == 0) {
        return -EAGAIN;
    }
    if (peer->size == 0 && world.slow_streams_percent > 0 &&
        draw_chance(DICE_NETWORK, world.slow_streams_percent)) {
        peer->due_ms = world.now_ms + draw(DICE_NETWORK, draw(DICE_NETWORK, 8) == 0 ? 6000 : 500);
    }
    memcpy(peer->unread + peer->size, bytes, size);
    peer->size += size;
    ports[peer->host].has_stream_input = true;
    ports[writer->index].has_stream_input |= is_unacknowledged(stream);
    return (int)size;
}

static void stream_close(void *context, int stream) {
    struct end *end = &ends[stream], *peer = &ends[stream ^ 1];
    (void)context;
    end->state = END_CLOSED;
    if (peer->state == END_CLOSED || peer->state == END_UNSENT) {
        free(end->unread);
        free(peer->unread);
        *end = *peer = (struct end){.state = END_FREE};
    } else {
        ports[peer->host].has_stream_input = true;
    }
}

/* --- Endpoints --- */

/* The node's own endpoint has the member's index. Any other one only makes outgoing connections. */
static int endpoint_open(void *context, const struct henge_address *bind,
                         struct henge_address *bound_out) {
    struct member *member = context;
    *bound_out = address_of(member->index);
    if (bind->port != bound_out->port || ports[member->index].is_open) {
        return MEMBERS_MAX + (int)member->extra_endpoints++;
    }
    ports[member->index].is_open = true;
    return (int)member->index;
}

static void endpoint_close(void *context, int endpoint) {
    if (endpoint >= MEMBERS_MAX) {
        return;
    }
    struct port *port = &ports[endpoint];
    port->is_open = false;
    while (port->first != NULL) {
        datagram_drop(port);
    }
    while (port->backlog > 0) {
        stream_close(context, backlog_take((uint32_t)endpoint));
    }
}

struct henge_transport_adapter network_adapter(struct member *member) {
    return (struct henge_transport_adapter){.size_bytes = sizeof(struct henge_transport_adapter),
                                            .context = member,
                                            .name = "oracle",
                                            .open = endpoint_open,
                                            .close = endpoint_close,
                                            .send = datagram_send,
                                            .receive = datagram_receive,
                                            .accept = stream_accept,
                                            .connect = stream_connect,
                                            .connected = stream_connected,
                                            .read = stream_read,
                                            .write = stream_write,
                                            .close_stream = stream_close};
}
