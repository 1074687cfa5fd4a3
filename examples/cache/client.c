/* client.c - see client.h.
 *
 * A backend may finish commands in any order, so each client has a queue, and its replies leave
 * from the front. A backend may also retry a request, and a later one could then overtake it. So a
 * command does not start while an earlier one on its key is in flight, unless both are reads. */
#include "client.h"

#include "backend.h"
#include "protocol.h"

#include <err.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { COMMANDS_MAX = 128, OUTPUT_BYTES_MAX = 256 * 1024, READ_BYTES = 16 * 1024 };
enum { KEY_LOCKS = 1024, LOCKED_BY_WRITE = -1, EVENTS_MAX = 64 };

struct command {
    STAILQ_ENTRY(command) link;
    struct client *client;
    struct statement statement;
    uint64_t hash;
    struct record *result;
    bool is_finished;
};

struct client {
    LIST_ENTRY(client) link;
    STAILQ_ENTRY(client) ready_link;
    struct loop *loop;
    int fd;
    uint32_t events; /* that epoll is waiting for */
    bool is_ready;   /* it is in the loop's queue, or is being served */
    bool is_ending;  /* no further command is parsed */
    bool has_ended;  /* its input has */
    bool is_broken;  /* its replies cannot be sent */
    struct protocol protocol;
    struct buffer input, output;
    STAILQ_HEAD(, command) commands;
    unsigned commands_count;
    struct command *blocked;  /* the last command, if it has not started */
    int16_t locks[KEY_LOCKS]; /* by hash: the number of reads in flight, or LOCKED_BY_WRITE */
};

struct loop {
    int epoll, listener;
    time_t accept_s; /* when to watch the listener again; 0: it is watched */
    struct backend *backend;
    LIST_HEAD(, client) clients;
    STAILQ_HEAD(, client) ready;
};

static void make_ready(struct client *client) {
    if (!client->is_ready) {
        client->is_ready = true;
        STAILQ_INSERT_TAIL(&client->loop->ready, client, ready_link);
    }
}

/* --- Commands --- */

void command_finish(struct command *command, struct record *result) {
    int16_t *lock = &command->client->locks[command->hash % KEY_LOCKS];
    *lock = (int16_t)(*lock == LOCKED_BY_WRITE ? 0 : *lock - 1);
    command->result = result;
    command->is_finished = true;
    make_ready(command->client);
}

/* Returns false if the command has to wait. */
static bool start(struct client *client, struct command *command) {
    int16_t *lock = &client->locks[command->hash % KEY_LOCKS];
    const bool is_read = command->statement.verb == VERB_GET;
    if (is_read ? *lock == LOCKED_BY_WRITE : *lock != 0) {
        return false;
    }
    *lock = (int16_t)(is_read ? *lock + 1 : LOCKED_BY_WRITE);
    backend_submit(client->loop->backend, command->hash, command->statement.request, command);
    return true;
}

static void add_command(struct client *client, const struct statement *statement) {
    struct command *command = allocate(sizeof(*command));
    *command = (struct command){.client = client, .statement = *statement};
    STAILQ_INSERT_TAIL(&client->commands, command, link);
    client->commands_count++;
    client->is_ending |= statement->verb == VERB_QUIT;
    if (statement->request == NULL) {
        command->is_finished = true;
    } else {
        command->hash = backend_hash(statement->request);
        client->blocked = start(client, command) ? NULL : command;
    }
}

static void take_replies(struct client *client) {
    struct command *command;
    while ((command = STAILQ_FIRST(&client->commands)) != NULL && command->is_finished) {
        protocol_reply(&client->protocol, &command->statement, command->result, &client->output);
        STAILQ_REMOVE_HEAD(&client->commands, link);
        client->commands_count--;
        free(command->result);
        free(command);
    }
}

static bool takes_commands(const struct client *client) {
    return !client->is_ending && client->blocked == NULL && client->commands_count < COMMANDS_MAX &&
           client->output.size < OUTPUT_BYTES_MAX;
}

/* Returns whether it has run out of input. */
static bool run_commands(struct client *client) {
    const char *input = client->input.bytes;
    struct statement statement;
    bool has_input = client->input.size > 0;
    if (client->blocked != NULL && start(client, client->blocked)) {
        client->blocked = NULL;
    }
    take_replies(client);
    while (has_input && takes_commands(client)) {
        has_input = protocol_parse(&client->protocol, &input,
                                   client->input.bytes + client->input.size, &statement);
        if (has_input) {
            add_command(client, &statement);
            take_replies(client);
        }
    }
    buffer_consume(&client->input, (size_t)(input - client->input.bytes));
    return !has_input;
}

/* --- Connections --- */

static void watch(const struct loop *loop, int operation, int fd, uint32_t events, void *object) {
    struct epoll_event event = {.events = events, .data.ptr = object};
    if (epoll_ctl(loop->epoll, operation, fd, &event) != 0) {
        err(EXIT_FAILURE, "cannot watch a descriptor");
    }
}

static void accept_client(struct loop *loop) {
    const int fd = accept4(loop->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) {
        struct client *client = allocate(sizeof(*client));
        *client = (struct client){.loop = loop, .fd = fd};
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        STAILQ_INIT(&client->commands);
        LIST_INSERT_HEAD(&loop->clients, client, link);
        make_ready(client);
    } else if (errno == EMFILE || errno == ENFILE) {
        warn("cannot accept a client");
        watch(loop, EPOLL_CTL_DEL, loop->listener, 0, NULL);
        loop->accept_s = time(NULL) + 1;
    }
}

static void receive_input(struct client *client) {
    struct buffer *input = &client->input;
    buffer_reserve(input, READ_BYTES);
    const ssize_t size =
        read(client->fd, input->bytes + input->size, input->capacity - input->size);
    input->size += size > 0 ? (size_t)size : 0;
    client->has_ended |= size == 0 || (size < 0 && errno != EAGAIN);
}

static void send_output(struct client *client) {
    struct buffer *output = &client->output;
    const ssize_t size =
        output->size == 0 ? 0 : send(client->fd, output->bytes, output->size, MSG_NOSIGNAL);
    client->is_broken |= size < 0 && errno != EAGAIN;
    buffer_consume(output, client->is_broken ? output->size : size > 0 ? (size_t)size : 0);
}

static void close_client(struct client *client) {
    LIST_REMOVE(client, link);
    close(client->fd);
    free(client->input.bytes);
    free(client->output.bytes);
    free(client);
}

static void serve(struct client *client) {
    bool needs_input;
    do {
        needs_input = run_commands(client);
        send_output(client);
        client->is_ending |=
            client->is_broken || (needs_input && (client->has_ended || is_stopping));
    } while (!needs_input && takes_commands(client));
    client->is_ready = false;

    /* A client that does not read its replies must not keep the member from stopping. */
    const bool has_output = client->output.size > 0;
    if (client->commands_count == 0 && (has_output ? is_stopping : client->is_ending)) {
        close_client(client);
        return;
    }
    const uint32_t events = (takes_commands(client) ? EPOLLIN : 0) | (has_output ? EPOLLOUT : 0);
    if (events != client->events) {
        const int operation = events == 0 ? EPOLL_CTL_DEL : EPOLL_CTL_MOD;
        watch(client->loop, client->events == 0 ? EPOLL_CTL_ADD : operation, client->fd, events,
              client);
        client->events = events;
    }
}

static void wait_for_events(struct loop *loop) {
    const int timeout_ms = backend_flush(loop->backend);
    bool is_backend_due = timeout_ms == 0;
    struct epoll_event events[EVENTS_MAX];
    struct client *client;
    if (loop->accept_s != 0 && time(NULL) >= loop->accept_s) {
        watch(loop, EPOLL_CTL_ADD, loop->listener, EPOLLIN | EPOLLEXCLUSIVE, loop);
        loop->accept_s = 0;
    }
    const int count = epoll_wait(loop->epoll, events, EVENTS_MAX, timeout_ms);
    for (int i = 0; i < count; i++) {
        if (events[i].data.ptr == loop) {
            accept_client(loop);
        } else if ((client = events[i].data.ptr) == NULL) {
            is_backend_due = true;
        } else {
            if ((client->events & EPOLLIN) != 0) {
                receive_input(client);
            }
            make_ready(client);
        }
    }
    if (is_backend_due) {
        backend_poll(loop->backend);
    }
}

void *serve_clients(void *listener) {
    struct loop loop = {.epoll = epoll_create1(EPOLL_CLOEXEC),
                        .listener = *(int *)listener,
                        .accept_s = 1,
                        .backend = backend_open()};
    struct client *client;
    STAILQ_INIT(&loop.ready);
    if (backend_fd(loop.backend) >= 0) {
        watch(&loop, EPOLL_CTL_ADD, backend_fd(loop.backend), EPOLLIN, NULL);
    }
    while (!is_stopping || !LIST_EMPTY(&loop.clients)) {
        wait_for_events(&loop);
        for (client = is_stopping ? LIST_FIRST(&loop.clients) : NULL; client != NULL;
             client = LIST_NEXT(client, link)) {
            make_ready(client);
        }
        while ((client = STAILQ_FIRST(&loop.ready)) != NULL) {
            STAILQ_REMOVE_HEAD(&loop.ready, ready_link);
            serve(client);
        }
    }
    backend_close(loop.backend);
    close(loop.epoll);
    return NULL;
}
