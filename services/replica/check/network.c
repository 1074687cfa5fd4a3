/* services/replica/check/network.c - see network.h. */
#include "services/replica/check/network.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

struct chunk {
    struct chunk *next;
    const struct host *from;
    size_t size, taken;
    uint8_t bytes[];
};

static int chunks_add(struct chunks *chunks, const struct host *from, const void *bytes,
                      size_t size) {
    struct chunk *chunk = malloc(sizeof(*chunk) + size);
    if (chunk == NULL) {
        return -ENOMEM;
    }
    *chunk = (struct chunk){.from = from, .size = size};
    memcpy(chunk->bytes, bytes, size);
    *(chunks->first == NULL ? &chunks->first : &chunks->last->next) = chunk;
    chunks->last = chunk;
    return (int)size;
}

/* Reads from the first chunk. */
static size_t chunks_take(struct chunks *chunks, void *buffer, size_t capacity) {
    struct chunk *chunk = chunks->first;
    const size_t left = chunk->size - chunk->taken, size = left < capacity ? left : capacity;
    memcpy(buffer, chunk->bytes + chunk->taken, size);
    chunk->taken += size;
    if (size == left) {
        chunks->first = chunk->next;
        free(chunk);
    }
    return size;
}

static void chunks_clear(struct chunks *chunks) {
    while (chunks->first != NULL) {
        struct chunk *chunk = chunks->first;
        chunks->first = chunk->next;
        free(chunk);
    }
}

static struct henge_address address_of(const struct host *host) {
    return (struct henge_address){.family = 4,
                                  .bytes = {127, 0, 0, 1},
                                  .port = (uint16_t)(FIRST_PORT + (host - host->network->hosts))};
}

static struct host *host_at(struct network *network, const struct henge_address *address) {
    const uint32_t index = (uint32_t)address->port - FIRST_PORT;
    return index < HOSTS ? &network->hosts[index] : NULL;
}

/* --- Datagrams. Only endpoint 0 of a host, which is its node's, receives anything. --- */

static int datagram_send(void *context, int endpoint, const struct henge_address *to,
                         const void *bytes, size_t count) {
    const struct host *host = context;
    struct host *peer = host_at(host->network, to);
    (void)endpoint;
    if (peer == NULL || !peer->is_listening || peer->side != host->side || host->is_down) {
        return 0;
    }
    return chunks_add(&peer->datagrams, host, bytes, count) < 0 ? -ENOMEM : 0;
}

static int datagram_receive(void *context, int endpoint, struct henge_address *from_out,
                            void *buffer, size_t capacity) {
    struct host *host = context;
    if (endpoint != 0 || host->datagrams.first == NULL) {
        return -EAGAIN;
    }
    *from_out = address_of(host->datagrams.first->from);
    return (int)chunks_take(&host->datagrams, buffer, capacity);
}

/* --- Streams --- */

static struct socket_end *end_of(void *context, int stream) {
    return &((struct host *)context)->network->sockets[stream];
}

static bool is_stalled(void *context, int stream) {
    return end_of(context, stream)->host->side != end_of(context, stream ^ 1)->host->side;
}

static int stream_connect(void *context, const struct henge_address *from,
                          const struct henge_address *to) {
    struct host *host = context, *peer = host_at(host->network, to);
    (void)from;
    for (int stream = 0; stream < SOCKETS_MAX && peer != NULL; stream += 2) {
        struct socket_end *ends = end_of(host, stream);
        if (ends[0].state == END_CLOSED && ends[1].state == END_CLOSED) {
            ends[0] = (struct socket_end){.state = END_OPEN, .host = host};
            ends[1] = (struct socket_end){.host = peer, .is_connected = true};
            return stream;
        }
    }
    return -EHOSTUNREACH;
}

static int stream_connected(void *context, int stream) {
    struct socket_end *end = end_of(context, stream), *server = end_of(context, stream ^ 1);
    if (end->is_connected) {
        return 0;
    }
    if (is_stalled(context, stream)) {
        return -EAGAIN;
    }
    if (!server->host->is_listening) {
        return -ECONNREFUSED;
    }
    end->is_connected = true;
    server->state = END_IN_BACKLOG;
    server->host->backlog++;
    return 0;
}

static int stream_accept(void *context, int endpoint, struct henge_address *from_out) {
    struct host *host = context;
    for (int stream = 1; stream < SOCKETS_MAX && endpoint == 0 && host->backlog > 0; stream += 2) {
        struct socket_end *end = end_of(host, stream);
        if (end->state == END_IN_BACKLOG && end->host == host) {
            end->state = END_OPEN;
            host->backlog--;
            *from_out = address_of(end[-1].host);
            return stream;
        }
    }
    return -EAGAIN;
}

static int stream_read(void *context, int stream, void *buffer, size_t capacity) {
    struct chunks *input = &end_of(context, stream)->input;
    size_t size = 0;
    if (is_stalled(context, stream)) {
        return -EAGAIN;
    }
    while (input->first != NULL && size < capacity) {
        size += chunks_take(input, (uint8_t *)buffer + size, capacity - size);
    }
    return size > 0 || end_of(context, stream ^ 1)->state == END_CLOSED ? (int)size : -EAGAIN;
}

static int stream_write(void *context, int stream, const void *bytes, size_t count) {
    const struct host *host = context;
    struct socket_end *peer = end_of(context, stream ^ 1);
    if (peer->state == END_CLOSED || host->is_down) {
        return is_stalled(context, stream) ? -EAGAIN : -EPIPE;
    }
    return chunks_add(&peer->input, host, bytes, count);
}

static void stream_close(void *context, int stream) {
    end_of(context, stream)->state = END_CLOSED;
    chunks_clear(&end_of(context, stream)->input);
}

/* --- Endpoints --- */

static int endpoint_open(void *context, const struct henge_address *bind,
                         struct henge_address *bound_out) {
    struct host *host = context;
    *bound_out = address_of(host);
    if (bind->port != bound_out->port || host->is_listening) {
        return ++host->endpoints_opened;
    }
    host->is_listening = true;
    return 0;
}

static void endpoint_close(void *context, int endpoint) {
    struct host *host = context;
    struct henge_address from;
    if (endpoint == 0) {
        host->is_listening = false;
        chunks_clear(&host->datagrams);
        while (host->backlog > 0) {
            stream_close(host, stream_accept(host, 0, &from));
        }
    }
}

struct henge_transport_adapter network_adapter(struct network *network, uint32_t host) {
    network->hosts[host].network = network;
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
                                            .close_stream = stream_close};
}

/* --- The topology store --- */

static void store_begin(void *context, const struct henge_store_request *request) {
    struct host *host = context;
    struct network *network = host->network;
    struct henge_store_result *stored = &network->stored, *result = &host->store_result;
    if (host->side != 0) {
        *result = (struct henge_store_result){.status = HENGE_TIMEOUT, .reason = "partitioned"};
    } else if (!request->is_swap) {
        *result = *stored;
        result->status = network->swaps > 0 ? HENGE_OK : HENGE_NOT_FOUND;
    } else if (strcmp(request->revision, stored->revision) != 0) {
        *result = (struct henge_store_result){.status = HENGE_STALE};
    } else {
        stored->record = arena_copy(&network->records, request->record, request->record_bytes);
        stored->record_bytes = request->record_bytes;
        (void)snprintf(stored->revision, sizeof(stored->revision), "%u", ++network->swaps);
        *result = *stored;
    }
}

static bool store_take_result(void *context, struct henge_store_result *result_out) {
    *result_out = ((struct host *)context)->store_result;
    return true;
}

struct henge_topology_store network_store(struct network *network, uint32_t host) {
    return (struct henge_topology_store){.size_bytes = sizeof(struct henge_topology_store),
                                         .context = &network->hosts[host],
                                         .name = "simulation",
                                         .fd = -1,
                                         .begin = store_begin,
                                         .take_result = store_take_result};
}

void network_free(struct network *network) {
    arena_free(&network->records);
}
