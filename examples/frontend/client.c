/* client.c - client sockets: reads pipelined commands and sends replies, with backpressure. */
#include "examples/frontend/routing.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    REPLIES_MAX = 256,        /* pending replies per client */
    OUTPUT_MAX = 1024 * 1024, /* stop reading from a client with this much unsent output */
    PARTIAL_MAX = 64 * 1024,  /* a larger partial command is rejected when memory is short */
    READ_BYTES = 16 * 1024
};

struct client {
    struct session session;    /* must be first */
    struct client *next_ready; /* in clients->ready */
    int fd;
    struct buffer in;
    bool is_ready;
    bool has_input;   /* the socket may be readable */
    bool has_hung_up; /* it has shut down its side, possibly behind input that is still unread */
    bool is_at_end;   /* end of file was reached */
    bool is_broken;   /* close immediately */
};

static atomic_size_t total; /* of all threads */

size_t clients_total(void) {
    return atomic_load_explicit(&total, memory_order_relaxed);
}

static void touch(struct client *client) {
    if (!client->is_ready) {
        client->is_ready = true;
        client->next_ready = client->session.clients->ready;
        client->session.clients->ready = client;
    }
}

static void reply_completed(struct replies *replies) {
    touch((struct client *)replies);
}

static bool is_full(const struct client *client) {
    const struct replies *replies = &client->session.replies;
    return replies->count >= (client->session.is_throttled ? 1 : REPLIES_MAX) ||
           buffer_size(&replies->out) >= OUTPUT_MAX;
}

static bool accepts_commands(const struct client *client) {
    return !client->session.is_ending && !is_full(client);
}

static void run_commands(struct client *client) {
    struct session *session = &client->session;
    struct buffer *in = &client->in;
    struct command command;
    ssize_t used = 1;
    replies_flush(&session->replies);
    session->is_throttled &= session->replies.count > 0;
    while (accepts_commands(client) && used > 0) {
        used = resp_read(buffer_bytes(in), buffer_size(in), &command);
        if (used > 0 && command.count > 0) {
            command_run(session, &command);
        }
        buffer_take(in, used > 0 ? (size_t)used : 0);
    }
    const bool is_out_of_memory = buffer_size(in) > PARTIAL_MAX && commands_lack_memory();
    if (used < 0) {
        resp_write_text(replies_now(&session->replies), "-ERR Protocol error");
    } else if (used == 0 && is_out_of_memory) {
        command_reject_for_memory(session);
    }
    session->is_ending |= used < 0 || (used == 0 && (client->is_at_end || is_out_of_memory));
    replies_flush(&session->replies);
}

static void close_client(struct client *client) {
    struct clients *clients = client->session.clients;
    close(client->fd);
    replies_free(&client->session.replies);
    buffer_free(&client->session.name);
    buffer_free(&client->in);
    clients->by_fd[client->fd] = NULL;
    clients->count--;
    atomic_fetch_sub_explicit(&total, 1, memory_order_relaxed);
    free(client);
}

/* Reads once. Backpressure: stops reading while too many replies are pending or unsent. */
static void read_input(struct client *client) {
    struct buffer *in = &client->in;
    if (client->has_input && accepts_commands(client)) {
        char *end = buffer_reserve(in, READ_BYTES);
        const size_t room = in->room - in->end;
        const ssize_t got = read(client->fd, end, room);
        in->end += got > 0 ? (size_t)got : 0;
        /* After a short read, epoll reports further input. It does not report a hangup twice, so
         * in that case keep reading until end of file. */
        client->has_input = got == (ssize_t)room || (got > 0 && client->has_hung_up);
        client->is_at_end = got == 0;
        client->is_broken |= got < 0 && errno != EAGAIN;
    }
}

static void client_turn(struct client *client) {
    struct session *session = &client->session;
    struct buffer *out = &session->replies.out;
    read_input(client);
    run_commands(client);
    const bool was_full = is_full(client);
    if (buffer_size(out) > 0) {
        const ssize_t sent = send(client->fd, buffer_bytes(out), buffer_size(out), MSG_NOSIGNAL);
        buffer_take(out, sent > 0 ? (size_t)sent : 0);
        client->is_broken |= sent < 0 && errno != EAGAIN;
    }
    client->is_broken |= session->is_ending && session->replies.count == 0 && buffer_size(out) == 0;
    if (client->is_broken && !client->is_ready) {
        close_client(client);
    } else if (accepts_commands(client) && (was_full || client->has_input)) {
        touch(client); /* more work remains */
    }
}

void clients_turn(struct clients *clients) {
    struct client *client = clients->ready;
    clients->ready = NULL;
    if (clients->routing != NULL) {
        routing_turn(clients->routing);
    }
    while (client != NULL) {
        struct client *next = client->next_ready;
        client->is_ready = false;
        client_turn(client);
        client = next;
    }
}

void client_ready(struct client *client, bool has_hung_up) {
    client->has_hung_up |= has_hung_up;
    client->has_input = true;
    touch(client);
}

void client_open(struct clients *clients, int fd, bool is_cluster_port) {
    const int yes = 1;
    struct client *client = allocate(sizeof(*client));
    *client = (struct client){
        .session = {.replies = {.is_cluster_port = is_cluster_port, .completed = reply_completed},
                    .clients = clients,
                    .id = ++clients->last_id},
        .fd = fd};
    clients->by_fd[fd] = client;
    clients->count++;
    atomic_fetch_add_explicit(&total, 1, memory_order_relaxed);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
}
