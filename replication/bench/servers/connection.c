/* replication/bench/servers/connection.c - the load generator's sockets and buffers. See load.h. */
#include "replication/bench/servers/load.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { READ_BYTES = 256 << 10 };

void load_fail(const char *problem, const char *detail, size_t detail_bytes) {
    fprintf(stderr, "bench_store_load: %s: %.*s\n", problem,
            (int)(detail_bytes < 200 ? detail_bytes : 200), detail);
    exit(1);
}

uint64_t load_clock_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* --- Containers --- */

void bytes_append(struct bytes *bytes, const void *data, size_t size) {
    if (bytes->size + size >= bytes->capacity) {
        bytes->capacity = 2 * (bytes->size + size) + 1;
        bytes->data = realloc(bytes->data, bytes->capacity);
        load_check(bytes->data != NULL, "cannot allocate a buffer");
    }
    memcpy(bytes->data + bytes->size, data, size);
    bytes->size += size;
}

void clients_push(struct clients *clients, struct client *client) {
    client->next = NULL;
    *(clients->first == NULL ? &clients->first : &clients->last->next) = client;
    clients->last = client;
}

struct client *clients_take(struct clients *clients, struct client *previous) {
    struct client **link = previous == NULL ? &clients->first : &previous->next;
    struct client *client = *link;
    if (client == NULL) {
        load_fail("protocol error", "a reply has no request", SIZE_MAX);
    }
    *link = client->next;
    clients->last = client == clients->last ? previous : clients->last;
    return client;
}

/* --- Sockets --- */

bool connection_open(struct connection *connection, const struct workload *workload, int epoll,
                     bool waits) {
    const struct sockaddr_in *address = &workload->servers[connection->server];
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET,
                                .data.ptr = connection};
    /* Closing with a reset leaves no ports in TIME_WAIT for the next run. A client that times out
     * closes normally, as real ones do, because a server may treat the two differently. */
    const struct linger linger = {.l_onoff = !workload->is_dedicated};
    const int fd = connection->fd = socket(AF_INET, SOCK_STREAM | (waits ? 0 : SOCK_NONBLOCK), 0);
    load_check(fd >= 0 && setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0 &&
                   setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger)) == 0,
               "cannot create a socket");
    return (connect(fd, (const struct sockaddr *)address, sizeof(*address)) == 0 ||
            errno == EINPROGRESS) &&
           epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

void connection_close(struct connection *connection) {
    if (connection->fd >= 0) {
        close(connection->fd);
    }
    free(connection->session.message.data);
    connection->session = (struct session){0};
    connection->fd = -1;
    connection->in.size = connection->out.size = connection->out_sent = 0;
    connection->is_blocked = false;
}

bool connection_send(struct connection *connection, const struct workload *workload) {
    struct bytes *out = &connection->out;
    while (!connection->is_blocked) {
        if (connection->out_sent == out->size) {
            connection->out_sent = out->size = 0;
            workload->protocol->encode(connection, workload);
        }
        const size_t size = out->size - connection->out_sent;
        if (size == 0) {
            break;
        }
        const ssize_t sent = send(connection->fd, out->data + connection->out_sent, size,
                                  MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN) {
            return false;
        }
        connection->out_sent += sent > 0 ? (size_t)sent : 0;
        connection->session.has_sent |= sent > 0;
        connection->is_blocked = sent < 0;
    }
    return true;
}

/* Returns the size of the complete messages. */
static size_t decode_all(struct connection *connection, const struct workload *workload,
                         const char *data, size_t size) {
    size_t at = 0;
    for (size_t used = 1; used > 0 && at < size; at += used) {
        used = workload->protocol->decode(connection, workload, data + at, size - at);
    }
    return at;
}

bool connection_receive(struct connection *connection, const struct workload *workload,
                        uint64_t *now_ns) {
    static char chunk[READ_BYTES];
    struct bytes *in = &connection->in;
    for (ssize_t got = READ_BYTES; got == READ_BYTES;) {
        got = recv(connection->fd, chunk, sizeof(chunk), MSG_DONTWAIT);
        if (got <= 0) {
            errno = got == 0 ? ECONNRESET : errno;
            return errno == EAGAIN;
        }
        const size_t size = (size_t)got;
        *now_ns = load_clock_ns();
        if (in->size > 0) {
            bytes_append(in, chunk, size);
            const size_t used = decode_all(connection, workload, in->data, in->size);
            in->size -= used;
            memmove(in->data, in->data + used, in->size);
        } else {
            const size_t used = decode_all(connection, workload, chunk, size);
            bytes_append(in, chunk + used, size - used);
        }
    }
    return true;
}
