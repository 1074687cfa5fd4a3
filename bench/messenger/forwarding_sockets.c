/* bench/messenger/forwarding_sockets.c - the reference: a channel over plain TCP sockets in the
 * worker's own epoll set.
 *
 * It does the least that works. A frame is a length and a payload, and replies come in order. There
 * are no request IDs, timeouts, reconnects, backpressure or encryption. Like a messenger, it has
 * one connection per direction and pair of threads, and writes each once per loop iteration. */
#include "bench/messenger/forwarding.h"
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PEERS_MAX = MEMBERS * THREADS_MAX };

struct frame {
    uint64_t bytes;
    struct payload payload;
};

/* No more than IN_FLIGHT_MAX frames are ever in a connection, so they always fit. */
struct peer {
    int socket;
    bool is_outgoing;
    size_t in_bytes, out_count;
    struct frame in[IN_FLIGHT_MAX], out[IN_FLIGHT_MAX];
};

struct channel {
    int listener;
    size_t count, unflushed_count;
    struct peer *by_target[MEMBERS][THREADS_MAX]; /* by slot and thread */
    struct peer *unflushed[2 * PEERS_MAX];
    struct peer peers[2 * PEERS_MAX];
};

static struct sockaddr_in loopback(uint16_t port) {
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static void channel_open(struct worker *worker) {
    struct channel *channel = calloc(1, sizeof(*channel));
    struct sockaddr_in address = loopback(0);
    socklen_t bytes = sizeof(address);
    require(channel != NULL, "out of memory");
    channel->listener = socket(AF_INET, SOCK_STREAM, 0);
    require(channel->listener >= 0 &&
                bind(channel->listener, (struct sockaddr *)&address, bytes) == 0 &&
                listen(channel->listener, PEERS_MAX) == 0 &&
                getsockname(channel->listener, (struct sockaddr *)&address, &bytes) == 0,
            "cannot listen");
    worker->board->ports[worker->member][worker->index] = ntohs(address.sin_port);
    worker->channel = channel;
    worker_watch(worker, channel->listener, channel);
}

static struct peer *peer_add(struct worker *worker, int socket, bool is_outgoing) {
    struct channel *channel = worker->channel;
    struct peer *peer = &channel->peers[channel->count++];
    const int yes = 1;
    require(socket >= 0 && setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes)) == 0,
            "cannot set up a connection");
    peer->socket = socket;
    peer->is_outgoing = is_outgoing;
    worker_watch(worker, socket, peer);
    return peer;
}

static struct peer *peer_connect(struct worker *worker, uint32_t slot, uint32_t thread) {
    uint32_t member = 0;
    while (worker->slots[member] != slot) {
        member++;
    }
    const struct sockaddr_in address = loopback(worker->board->ports[member][thread]);
    struct peer *peer = peer_add(worker, socket(AF_INET, SOCK_STREAM, 0), true);
    worker_require(worker,
                   connect(peer->socket, (const struct sockaddr *)&address, sizeof(address)) == 0,
                   "cannot connect");
    return peer;
}

static void enqueue(struct channel *channel, struct peer *peer, const struct payload *payload) {
    if (peer->out_count == 0) {
        channel->unflushed[channel->unflushed_count++] = peer;
    }
    peer->out[peer->out_count++] = (struct frame){sizeof(*payload), *payload};
}

static void channel_request(struct worker *worker, uint32_t slot, uint32_t thread,
                            const struct payload *payload) {
    struct channel *channel = worker->channel;
    struct peer **peer = &channel->by_target[slot][thread];
    if (*peer == NULL) {
        *peer = peer_connect(worker, slot, thread);
    }
    enqueue(channel, *peer, payload);
}

static int channel_flush(struct worker *worker) {
    struct channel *channel = worker->channel;
    for (size_t i = 0; i < channel->unflushed_count; i++) {
        struct peer *peer = channel->unflushed[i];
        const size_t bytes = peer->out_count * sizeof(struct frame);
        const ssize_t sent = send(peer->socket, peer->out, bytes, MSG_DONTWAIT | MSG_NOSIGNAL);
        worker_require(worker, sent == (ssize_t)bytes, "cannot write to a socket");
        peer->out_count = 0;
    }
    channel->unflushed_count = 0;
    return SLEEP_MS_MAX;
}

static void peer_read(struct worker *worker, struct peer *peer) {
    const ssize_t received = recv(peer->socket, (char *)peer->in + peer->in_bytes,
                                  sizeof(peer->in) - peer->in_bytes, MSG_DONTWAIT);
    worker_require(worker, received > 0, "a connection has closed");
    peer->in_bytes += received > 0 ? (size_t)received : 0;
    const size_t count = peer->in_bytes / sizeof(struct frame);
    for (size_t i = 0; i < count; i++) {
        require(peer->in[i].bytes == sizeof(struct payload), "a frame is corrupt");
        if (peer->is_outgoing) {
            worker_replied(worker, &peer->in[i].payload);
        } else {
            enqueue(worker->channel, peer, &peer->in[i].payload);
        }
    }
    peer->in_bytes -= count * sizeof(struct frame);
    memmove(peer->in, peer->in + count, peer->in_bytes);
}

static void channel_receive(struct worker *worker, void *const *ready, int count) {
    const struct channel *channel = worker->channel;
    for (int i = 0; i < count; i++) {
        if (ready[i] == channel) {
            (void)peer_add(worker, accept(channel->listener, NULL, NULL), false);
        } else {
            peer_read(worker, ready[i]);
        }
    }
}

static void channel_close(struct worker *worker) {
    struct channel *channel = worker->channel;
    for (size_t i = 0; i < channel->count; i++) {
        close(channel->peers[i].socket);
    }
    close(channel->listener);
    free(channel);
}

const struct channel_calls socket_calls = {channel_open, channel_request, channel_flush,
                                           channel_receive, channel_close};
