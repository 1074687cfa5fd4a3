/* services/simulation/network.c - see network.h. */
#include "services/simulation/network.h"
#include "base/clock.h"
#include "base/random.h"
#include "services/simulation/array.h"
#include <errno.h>
#include <string.h>

enum { DATAGRAMS_QUEUED_MAX = 128, NO_STREAM = -1, STALL_MS = 500, LONG_STALL_MS = 6000 };

/* A datagram, or one write to a stream. */
struct packet {
    struct packet *next;
    uint32_t from;
    bool is_refusal; /* of a datagram that was sent to `from` */
    uint64_t due_ns;
    size_t size, taken;
    uint8_t bytes[];
};

struct packets {
    struct packet *first, *last;
    size_t count, bytes;
};

/* An operation on the stream may succeed from then on. */
struct readiness {
    int stream;
    uint64_t due_ns;
};

struct host {
    struct simnet *network;
    uint32_t index;
    bool is_listening;
    int extra_endpoints;
    struct packets datagrams; /* in order of arrival */
    int backlog_first, backlog_last;
    uint64_t streams_due_ns; /* when a stream operation may next succeed */
    uint64_t sending_until_ns, receiving_until_ns;
    uint64_t polls;
    struct simnet_usage usage;
    struct readiness *ready; /* only with options.on_input */
    size_t ready_count, ready_capacity;
};

enum socket_state {
    SOCKET_CONNECTING,
    SOCKET_UNREACHED, /* the server's, while the client's is connecting */
    SOCKET_IN_BACKLOG,
    SOCKET_OPEN,
    SOCKET_CLOSED
};

/* Sockets 2n and 2n + 1 are the client's and the server's end of a connection. */
struct socket {
    enum socket_state state;
    uint32_t host;
    bool is_reset;
    int next; /* in a backlog, or among the free connections */
    struct packets input;
};

struct simnet {
    struct simnet_options options;
    struct random random;
    uint64_t now_ns;
    struct socket *sockets;
    int sockets_count, first_free;
    struct host hosts[];
};

/* --- Queues --- */

static struct packet *packet_create(uint32_t from, const void *bytes, size_t size,
                                    uint64_t due_ns) {
    struct packet *packet = malloc(sizeof(*packet) + size);
    ASSERT(packet != NULL);
    *packet = (struct packet){.from = from, .due_ns = due_ns, .size = size};
    memcpy(packet->bytes, bytes, size);
    return packet;
}

static struct packet **packets_end(struct packets *packets) {
    return packets->first == NULL ? &packets->first : &packets->last->next;
}

static void packets_insert(struct packets *packets, struct packet **place, struct packet *packet) {
    packet->next = *place;
    *place = packet;
    packets->last = packet->next == NULL ? packet : packets->last;
    packets->count++;
    packets->bytes += packet->size;
}

static void packets_drop_first(struct packets *packets) {
    struct packet *packet = packets->first;
    packets->first = packet->next;
    packets->count--;
    packets->bytes -= packet->size - packet->taken;
    free(packet);
}

static void packets_clear(struct packets *packets) {
    while (packets->first != NULL) {
        packets_drop_first(packets);
    }
}

/* Reads from the first packet, which stays in the queue. */
static size_t packets_read(struct packets *packets, void *buffer, size_t capacity) {
    struct packet *packet = packets->first;
    const size_t left = packet->size - packet->taken, size = left < capacity ? left : capacity;
    memcpy(buffer, packet->bytes + packet->taken, size);
    packet->taken += size;
    packets->bytes -= size;
    return size;
}

static bool has_arrived(const struct simnet *network, const struct packets *packets) {
    return packets->first != NULL && packets->first->due_ns <= network->now_ns;
}

/* --- Hosts and links --- */

struct henge_address simnet_address(uint32_t host) {
    return (struct henge_address){
        .family = 4, .bytes = {127, 0, 0, 1}, .port = (uint16_t)(SIMNET_FIRST_PORT + host)};
}

static struct host *host_at(struct simnet *network, const struct henge_address *address) {
    const uint32_t index = (uint32_t)address->port - SIMNET_FIRST_PORT;
    return index < network->options.hosts ? &network->hosts[index] : NULL;
}

static struct simnet_link link_between(const struct simnet *network, uint32_t from, uint32_t to) {
    return network->options.link(network->options.context, from, to);
}

static bool has_fault(const struct simnet *network, uint32_t from, uint32_t to, uint32_t faults) {
    return (link_between(network, from, to).faults & faults) != 0;
}

static bool is_scheduled(const struct host *host) {
    const struct simnet_options *options = &host->network->options;
    return options->is_scheduled == NULL || options->is_scheduled(options->context, host->index);
}

static bool chance(struct simnet *network, uint32_t percent) {
    return percent > 0 && random_below(&network->random, 100) < percent;
}

/* Queues bytes at both hosts, and returns when the last one has passed. */
static uint64_t transmit(struct host *from, struct host *to, size_t size, uint64_t bytes_per_s) {
    const uint64_t now_ns = from->network->now_ns;
    if (bytes_per_s == 0 || from == to) {
        return now_ns;
    }
    const uint64_t duration_ns = size * NS_PER_S / bytes_per_s;
    from->sending_until_ns = time_later(from->sending_until_ns, now_ns) + duration_ns;
    to->receiving_until_ns = time_later(to->receiving_until_ns, now_ns) + duration_ns;
    return time_later(from->sending_until_ns, to->receiving_until_ns);
}

static void report_input(const struct simnet *network, uint32_t host, uint64_t at_ns) {
    if (network->options.on_input != NULL) {
        network->options.on_input(network->options.context, host, at_ns);
    }
}

static void wake(struct simnet *network, uint32_t host, uint64_t at_ns) {
    network->hosts[host].streams_due_ns = time_earlier(network->hosts[host].streams_due_ns, at_ns);
    report_input(network, host, at_ns);
}

static void wake_stream(struct simnet *network, int stream, uint64_t at_ns) {
    const struct socket *socket = &network->sockets[stream];
    struct host *host = &network->hosts[socket->host];
    if (network->options.on_input != NULL && socket->state != SOCKET_CLOSED) {
        if (host->ready_count == host->ready_capacity) {
            host->ready = array_grow(host->ready, host->ready_capacity, sizeof(*host->ready));
            host->ready_capacity = host->ready_capacity != 0 ? 2 * host->ready_capacity : 1;
        }
        host->ready[host->ready_count++] = (struct readiness){stream, at_ns};
    }
    wake(network, socket->host, at_ns);
}

/* Moves the entries that are due to the end, and wakes the host for the others. */
static void sort_ready(struct host *host) {
    for (size_t i = 0, waiting = 0; i < host->ready_count; i++) {
        const struct readiness entry = host->ready[i];
        if (entry.due_ns > host->network->now_ns) {
            host->streams_due_ns = time_earlier(host->streams_due_ns, entry.due_ns);
            host->ready[i] = host->ready[waiting];
            host->ready[waiting++] = entry;
        }
    }
}

static bool has_ready_stream(const struct host *host) {
    return host->ready_count > 0 &&
           host->ready[host->ready_count - 1].due_ns <= host->network->now_ns;
}

static int stream_next_ready(void *context) {
    struct host *host = context;
    if (!has_ready_stream(host)) {
        sort_ready(host);
    }
    return has_ready_stream(host) && is_scheduled(host) ? host->ready[--host->ready_count].stream
                                                        : -EAGAIN;
}

uint64_t simnet_input_ns(const struct simnet *network, uint32_t host) {
    const struct packet *datagram = network->hosts[host].datagrams.first;
    return time_earlier(network->hosts[host].streams_due_ns,
                        datagram != NULL ? datagram->due_ns : TIME_NEVER);
}

bool simnet_has_input(const struct simnet *network, uint32_t host) {
    return simnet_input_ns(network, host) <= network->now_ns;
}

struct simnet_usage simnet_usage(const struct simnet *network, uint32_t host) {
    return network->hosts[host].usage;
}

uint64_t simnet_polls(const struct simnet *network, uint32_t host) {
    return network->hosts[host].polls;
}

/* Whether a fault may be holding back the outcome of an operation on the stream. */
static bool may_be_stalled(const struct simnet *network, int stream) {
    const struct socket *own = &network->sockets[stream], *peer = &network->sockets[stream ^ 1];
    return own->state == SOCKET_CONNECTING ||
           (own->state == SOCKET_OPEN && (own->input.first != NULL || peer->input.first != NULL ||
                                          own->is_reset || peer->state == SOCKET_CLOSED));
}

void simnet_links_changed(struct simnet *network) {
    if (network->options.on_input != NULL) {
        for (int stream = 0; stream < network->sockets_count; stream++) {
            if (may_be_stalled(network, stream)) {
                wake_stream(network, stream, 0);
            }
        }
        return;
    }
    for (uint32_t host = 0; host < network->options.hosts; host++) {
        wake(network, host, 0);
    }
}

/* --- Datagrams --- */

/* Without `bytes`, it reports that the port of `from` is closed. */
static void deliver(struct host *host, uint32_t from, const void *bytes, size_t count,
                    uint64_t due_ns) {
    struct packets *queue = &host->datagrams;
    if (!host->is_listening || queue->count == DATAGRAMS_QUEUED_MAX) {
        return;
    }
    struct packet **place = packets_end(queue);
    if (queue->first != NULL && due_ns < queue->last->due_ns) {
        for (place = &queue->first; (*place)->due_ns <= due_ns;) {
            place = &(*place)->next;
        }
    }
    struct packet *packet = packet_create(from, bytes != NULL ? bytes : "", count, due_ns);
    packet->is_refusal = bytes == NULL;
    packets_insert(queue, place, packet);
    report_input(host->network, host->index, due_ns);
}

void simnet_inject(struct simnet *network, uint32_t from, uint32_t to, const void *bytes,
                   size_t count) {
    deliver(&network->hosts[to], from, bytes, count, network->now_ns);
}

static bool is_congested(const struct host *from, const struct host *to,
                         const struct simnet_link *link) {
    return link->queue_ns > 0 && time_later(from->sending_until_ns, to->receiving_until_ns) >
                                     from->network->now_ns + link->queue_ns;
}

static int datagram_send(void *context, int endpoint, const struct henge_address *to,
                         const void *bytes, size_t count) {
    struct host *host = context;
    struct simnet *network = host->network;
    struct host *peer = host_at(network, to);
    (void)endpoint;
    host->usage.datagram_bytes += count;
    if (peer == NULL) {
        return 0;
    }
    const struct simnet_link link = link_between(network, host->index, peer->index);
    if ((link.faults & (SIMNET_DOWN | SIMNET_DROPS_DATAGRAMS | SIMNET_SENDER_CRASHED)) != 0 ||
        chance(network, link.loss_percent) || is_congested(host, peer, &link)) {
        return 0;
    }
    if (peer->is_listening) {
        const uint64_t sent_ns =
            transmit(host, peer, count, link.queue_ns > 0 ? link.bytes_per_s : 0);
        const bool is_held = link.gossip_delay_ns > 0 && network->options.is_gossip(bytes, count);
        deliver(peer, host->index, bytes, count,
                sent_ns + link.datagram_delay_ns + (is_held ? link.gossip_delay_ns : 0));
    } else if (network->options.reports_closed_ports) {
        deliver(host, peer->index, NULL, 0, network->now_ns + 2 * link.datagram_delay_ns);
    }
    return 0;
}

static int datagram_receive(void *context, int endpoint, struct henge_address *from_out,
                            void *buffer, size_t capacity) {
    struct host *host = context;
    if (endpoint != 0 || !has_arrived(host->network, &host->datagrams) || !is_scheduled(host)) {
        return -EAGAIN;
    }
    *from_out = simnet_address(host->datagrams.first->from);
    const bool is_refusal = host->datagrams.first->is_refusal;
    const size_t size = packets_read(&host->datagrams, buffer, capacity);
    packets_drop_first(&host->datagrams);
    return is_refusal ? -ECONNREFUSED : (int)size;
}

/* --- Opening and closing connections --- */

static bool is_flowing(const struct simnet *network, int stream) {
    const uint32_t client = network->sockets[stream & ~1].host;
    const uint32_t server = network->sockets[stream | 1].host;
    return !has_fault(network, client, server, SIMNET_DOWN | SIMNET_STALLS | SIMNET_TIMES_OUT) &&
           !has_fault(network, server, client, SIMNET_DOWN);
}

static int stream_connect(void *context, const struct henge_address *from,
                          const struct henge_address *to) {
    struct host *host = context;
    const struct host *peer = host_at(host->network, to);
    struct simnet *network = host->network;
    int stream = network->first_free;
    (void)from;
    if (peer == NULL) {
        return -EHOSTUNREACH;
    }
    if (stream != NO_STREAM) {
        network->first_free = network->sockets[stream].next;
    } else {
        stream = network->sockets_count;
        network->sockets =
            array_grow(network->sockets, (size_t)stream / 2, 2 * sizeof(struct socket));
        network->sockets_count += 2;
    }
    network->sockets[stream] = (struct socket){.state = SOCKET_CONNECTING, .host = host->index};
    network->sockets[stream + 1] =
        (struct socket){.state = SOCKET_UNREACHED, .host = peer->index, .next = NO_STREAM};
    host->usage.connections++;
    return stream;
}

static int stream_connected(void *context, int stream) {
    const struct host *host = context;
    struct simnet *network = host->network;
    struct socket *sockets = network->sockets;
    struct host *server = &network->hosts[sockets[stream ^ 1].host];
    if (sockets[stream].state != SOCKET_CONNECTING) {
        return 0;
    }
    if (!is_scheduled(host) || !is_flowing(network, stream) ||
        has_fault(network, host->index, server->index, SIMNET_DROPS_CONNECTS)) {
        return -EAGAIN;
    }
    if (!server->is_listening) {
        return -ECONNREFUSED;
    }
    sockets[stream].state = SOCKET_OPEN;
    sockets[stream + 1].state = SOCKET_IN_BACKLOG;
    *(server->backlog_first == NO_STREAM ? &server->backlog_first
                                         : &sockets[server->backlog_last].next) = stream + 1;
    server->backlog_last = stream + 1;
    wake(network, server->index, 0);
    return 0;
}

static int backlog_take(struct host *host) {
    const int stream = host->backlog_first;
    host->backlog_first = host->network->sockets[stream].next;
    host->network->sockets[stream].state = SOCKET_OPEN;
    host->usage.connections++;
    return stream;
}

/* A runtime begins each poll by accepting, and then retries its streams. */
static int stream_accept(void *context, int endpoint, struct henge_address *from_out) {
    struct host *host = context;
    if (endpoint != 0 || !is_scheduled(host)) {
        return -EAGAIN;
    }
    host->polls++;
    if (host->streams_due_ns <= host->network->now_ns) {
        host->streams_due_ns = TIME_NEVER;
    }
    if (host->backlog_first == NO_STREAM) {
        return -EAGAIN;
    }
    const int stream = backlog_take(host);
    *from_out = simnet_address(host->network->sockets[stream ^ 1].host);
    return stream;
}

static void stream_close(void *context, int stream) {
    struct simnet *network = ((struct host *)context)->network;
    struct socket *own = &network->sockets[stream], *peer = &network->sockets[stream ^ 1];
    own->state = SOCKET_CLOSED;
    network->hosts[own->host].usage.connections--;
    if (peer->state == SOCKET_CLOSED || peer->state == SOCKET_UNREACHED) {
        packets_clear(&own->input);
        packets_clear(&peer->input);
        network->sockets[stream & ~1].next = network->first_free;
        network->first_free = stream & ~1;
    } else {
        wake_stream(network, stream ^ 1, 0);
    }
}

void simnet_reset_streams(struct simnet *network, uint32_t host) {
    struct socket *sockets = network->sockets;
    for (int stream = 0; stream < network->sockets_count; stream++) {
        if (sockets[stream].state == SOCKET_OPEN && sockets[stream].host == host) {
            sockets[stream].is_reset = sockets[stream ^ 1].is_reset = true;
        }
    }
    simnet_links_changed(network);
}

/* --- Reading and writing --- */

static bool has_timed_out(const struct simnet *network, int stream) {
    const struct socket *own = &network->sockets[stream], *peer = &network->sockets[stream ^ 1];
    return stream % 2 == 0 && peer->input.bytes > 0 &&
           has_fault(network, own->host, peer->host, SIMNET_TIMES_OUT);
}

static int read_input(struct simnet *network, int stream, uint8_t *buffer, size_t capacity) {
    struct socket *own = &network->sockets[stream];
    struct packets *input = &own->input;
    const bool was_full = input->bytes == network->options.window_bytes;
    size_t size = 0;
    while (size < capacity && has_arrived(network, input)) {
        size += packets_read(input, buffer + size, capacity - size);
        if (input->first->taken == input->first->size) {
            packets_drop_first(input);
        }
    }
    if (input->first != NULL && !has_arrived(network, input)) {
        wake_stream(network, stream, input->first->due_ns);
    }
    if (was_full && size > 0) {
        wake_stream(network, stream ^ 1, 0);
    }
    return size > 0 || input->first == NULL ? (int)size : -EAGAIN;
}

static int stream_read(void *context, int stream, void *buffer, size_t capacity) {
    const struct host *host = context;
    struct simnet *network = host->network;
    const struct socket *own = &network->sockets[stream], *peer = &network->sockets[stream ^ 1];
    if (has_timed_out(network, stream) && is_scheduled(host)) {
        return -ETIMEDOUT;
    }
    const bool is_idle = own->input.first == NULL && !own->is_reset && peer->state != SOCKET_CLOSED;
    if (is_idle || !is_scheduled(host) || !is_flowing(network, stream)) {
        return -EAGAIN;
    }
    if (own->is_reset) {
        return -ECONNRESET;
    }
    return has_fault(network, peer->host, own->host, SIMNET_HOLDS_BYTES)
               ? -EAGAIN
               : read_input(network, stream, buffer, capacity);
}

static int stream_write(void *context, int stream, const void *bytes, size_t count) {
    struct host *host = context;
    struct simnet *network = host->network;
    struct socket *peer = &network->sockets[stream ^ 1];
    const struct simnet_link link = link_between(network, host->index, peer->host);
    if ((link.faults & SIMNET_SENDER_CRASHED) != 0 ||
        ((peer->state == SOCKET_CLOSED || peer->is_reset) && is_flowing(network, stream))) {
        return -EPIPE;
    }
    const size_t space = network->options.window_bytes - peer->input.bytes;
    const size_t size = count < space ? count : space;
    if (size == 0) {
        return -EAGAIN;
    }
    uint64_t due_ns =
        transmit(host, &network->hosts[peer->host], size, link.bytes_per_s) + link.stream_delay_ns;
    if (peer->input.first == NULL && chance(network, link.stall_percent)) {
        const bool is_long = random_below(&network->random, 8) == 0;
        due_ns += random_below(&network->random, is_long ? LONG_STALL_MS : STALL_MS) * NS_PER_MS;
    }
    packets_insert(&peer->input, packets_end(&peer->input),
                   packet_create(host->index, bytes, size, due_ns));
    host->usage.stream_bytes += size;
    wake_stream(network, stream ^ 1, due_ns);
    if (has_timed_out(network, stream)) {
        wake_stream(network, stream, 0);
    }
    return (int)size;
}

/* --- Endpoints --- */

static int endpoint_open(void *context, const struct henge_address *bind,
                         struct henge_address *bound_out) {
    struct host *host = context;
    *bound_out = simnet_address(host->index);
    if (bind->port != bound_out->port || host->is_listening) {
        return ++host->extra_endpoints;
    }
    host->is_listening = true;
    return 0;
}

static void endpoint_close(void *context, int endpoint) {
    struct host *host = context;
    if (endpoint == 0) {
        host->is_listening = false;
        packets_clear(&host->datagrams);
        while (host->backlog_first != NO_STREAM) {
            stream_close(host, backlog_take(host));
        }
    }
}

struct henge_transport_adapter simnet_adapter(struct simnet *network, uint32_t host) {
    const bool is_event_driven = network->options.on_input != NULL;
    return (struct henge_transport_adapter){.size_bytes = sizeof(struct henge_transport_adapter),
                                            .context = &network->hosts[host],
                                            .name = "simulation",
                                            .open = endpoint_open,
                                            .close = endpoint_close,
                                            .send = datagram_send,
                                            .receive = datagram_receive,
                                            .accept = stream_accept,
                                            .connect = stream_connect,
                                            .connected = stream_connected,
                                            .read = stream_read,
                                            .write = stream_write,
                                            .close_stream = stream_close,
                                            .next_ready =
                                                is_event_driven ? stream_next_ready : NULL};
}

/* --- The network --- */

struct simnet *simnet_create(const struct simnet_options *options) {
    struct simnet *network = malloc(sizeof(*network) + options->hosts * sizeof(struct host));
    ASSERT(network != NULL);
    *network = (struct simnet){
        .options = *options, .random = random_of_seed(options->seed), .first_free = NO_STREAM};
    for (uint32_t i = 0; i < options->hosts; i++) {
        network->hosts[i] = (struct host){.network = network,
                                          .index = i,
                                          .backlog_first = NO_STREAM,
                                          .streams_due_ns = TIME_NEVER};
    }
    return network;
}

void simnet_destroy(struct simnet *network) {
    for (uint32_t i = 0; i < network->options.hosts; i++) {
        packets_clear(&network->hosts[i].datagrams);
        free(network->hosts[i].ready);
    }
    for (int stream = 0; stream < network->sockets_count; stream++) {
        packets_clear(&network->sockets[stream].input);
    }
    free(network->sockets);
    free(network);
}

void simnet_set_time(struct simnet *network, uint64_t now_ns) {
    network->now_ns = now_ns;
}
