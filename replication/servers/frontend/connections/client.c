/* client.c - client sockets: reads pipelined commands and sends replies, with backpressure.
 *
 * A client is not read while its window is full (window.h), or it has 1 MiB of replies unsent or
 * 32 MiB of writes and replies in flight, or the replica has no capacity for its next command. That
 * wait counts toward KV_TIMEOUT_MS. With KV_DELAY_MS_MAX, it may always have 4,096 commands
 * pending, and those that have waited longer than that in the socket are rejected. The time that it
 * takes to receive a command above 512 KiB does not count.
 *
 * While any client waits for memory, kv disconnects stalled clients, heaviest first. A client has
 * stalled if, for 2 s, it has sent nothing in the middle of a command or a MULTI block, or its TCP
 * connection has accepted no more of a reply. Time in which kv does not read from it does not
 * count. INFO reports buffer_bytes, rejected_commands and evicted_clients.
 *
 * A client that exceeds the limits of a key, a value or a command (33 MiB and 262,144 arguments) is
 * disconnected. If a client closes both sides of its connection, the first reply resets it, which
 * discards the commands that had not reached this host yet.
 *
 * Until it has authenticated, a client may send 256 commands of less than 16 KiB each, and may be
 * disconnected in favor of a new connection: see newcomers.h. */
#include "replication/servers/frontend/connections/client.h"

#include "base/min_max.h"
#include "replication/servers/frontend/access/credentials.h"
#include "replication/servers/frontend/commands/statistics.h"
#include "replication/servers/frontend/commands/window.h"
#include "replication/servers/frontend/routing/routing.h"
#include "replication/servers/frontend/scripting/shares.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    READ_BYTES = 2 * INPUT_MIN,
    TURN_BYTES = 512 * 1024, /* read or sent for one client before the others have their turn */
    HEAVY_BYTES = 64 * 1024, /* a client that holds no more is never evicted */
    STALLED_MS = 2000,       /* nor is one whose socket has moved data this recently */
    EVICTION_MS = 250,       /* between searches for one, while a client waits for memory */
    TURN_MS = 4,     /* then the engine is polled, because an operation needs several polls */
    GAVE_UP_MS = 100 /* see has_given_up */
};

static void touch(struct client *client) {
    if (!client->is_ready) {
        struct clients *clients = client->session.clients;
        struct ready_queue *queue =
            client->newcomer.group != NULL ? &clients->ready_newcomers : &clients->ready;
        client->is_ready = true;
        STAILQ_INSERT_TAIL(&queue->list, client, ready);
        queue->count++;
    }
}

static void reply_completed(struct replies *replies) {
    touch((struct client *)replies);
}

/* The commands that have arrived are still executed, because the client may not want replies. A
 * socket that has been reset still returns the input that it had received. */
static void lose_connection(struct client *client) {
    client->session.is_gone = client->has_hung_up = true;
    client->has_input = !client->is_at_end;
}

/* --- Input --- */
static void recount_last_reply(struct session *session) {
    if (session->replies.first != NULL) {
        replies_recount(session->replies.last);
    }
}

/* Runs commands until the input is used up, which it returns, or the client has to wait. */
static bool run_commands(struct client *client) {
    struct session *session = &client->session;
    struct buffer *in = &client->in;
    const struct clients *clients = session->clients;
    struct command command = {.arguments = clients->arguments};
    const uint64_t since_ms = client->needs_input ? client->unread_ms : client->input_ms;
    session->is_late = clients->limits.delay_ms_max > 0 && since_ms != 0 &&
                       clients->now_ms - since_ms > clients->limits.delay_ms_max;
    while (operations_resume(session)) {
        buffer_take(in, client->used);
        client->used = 0;
        if (session->is_ending || !operations_have_capacity(session)) {
            break;
        }
        if (command_is_unfinished(session)) {
            if (!command_continue(session)) {
                break;
            }
            recount_last_reply(session);
            continue;
        }
        if (clients->is_dismissing) {
            break;
        }
        const ssize_t used = resp_read(buffer_bytes(in), buffer_size(in), &command);
        client->needs_input = used == 0;
        client->missing = command.missing;
        const char *error = used < 0 ? resp_read_error(used) : NULL;
        if (session->needs_password && used >= 0) {
            error =
                session_limit_newcomer(session, (size_t)used, buffer_size(in) + command.missing);
        }
        if (error != NULL) {
            session_reply(session, error);
        }
        if (error != NULL || used == 0) {
            session->is_ending = error != NULL || client->is_at_end;
            return !session->is_ending;
        }
        client->used = (size_t)used;
        session->batches.is_preceded = session->batches.is_followed;
        session->batches.is_followed = client->used < buffer_size(in);
        session->is_pipelining |= session->batches.is_followed || client->has_input;
        if (command.count > 0) {
            statistics_count_command(session->clients);
            command_run(session, &command);
        }
        recount_last_reply(session);
    }
    return false;
}

/* Makes space for a read. A large argument gets all of its memory before it is read, so that it is
 * never moved, and clients cannot each hold a part of what they all need. */
static bool reserve_input(struct client *client) {
    struct session *session = &client->session;
    struct buffer *in = &client->in;
    const size_t size = buffer_size(in), needed = size + client->missing;
    if (size > INPUT_MIN && in->room - in->end > client->missing) {
        return true;
    }
    const size_t least = needed < INPUT_MIN ? READ_BYTES : needed + INPUT_MIN + size / 8;
    const size_t wanted = least > in->room ? least : in->room;
    const bool is_affordable = wanted == in->room || wanted <= buffers_share();
    if (!is_affordable && needed >= INPUT_MIN) {
        const struct clients *clients = session->clients;
        if (client->input_deadline_ms == 0) {
            client->input_deadline_ms = clients->now_ms + clients->limits.timeout_ms;
        }
        if (clients->now_ms < client->input_deadline_ms) {
            session->wait = (struct wait){FOR_MEMORY, client->input_deadline_ms};
            /* Return what remains of an earlier command's buffer, which others may wait for. */
            (void)buffer_resize(in, size > INPUT_MIN ? size : INPUT_MIN);
            return false;
        }
    } else if (buffer_resize(in, is_affordable ? wanted : INPUT_MIN)) {
        client->input_deadline_ms = 0;
        return true;
    }
    resp_write_text(replies_now(&session->replies), OUT_OF_MEMORY);
    session->is_ending = true;
    return false;
}

static size_t read_input(struct client *client, size_t limit) {
    struct buffer *in = &client->in;
    const size_t room = min_of(in->room - in->end, limit);
    const ssize_t got = client->tls != NULL ? tls_read(client->tls, in->memory + in->end, room)
                                            : read(client->fd, in->memory + in->end, room);
    in->end += got > 0 ? (size_t)got : 0;
    /* After a short read, epoll reports further input. It does not report a hangup twice, so in
     * that case keep reading until end of file. A client whose input has had to wait may have more
     * in its own buffers, which is no younger. */
    const struct clients *clients = client->session.clients;
    const bool has_waited = clients->limits.delay_ms_max > 0 && client->unread_ms < clients->now_ms;
    client->has_input = got == (ssize_t)room || (got > 0 && (client->has_hung_up || has_waited)) ||
                        (client->tls != NULL && tls_has_input(client->tls));
    client->is_at_end = got == 0 || (got < 0 && errno != EAGAIN);
    client->needs_input = false;
    client->input_ms = client->unread_ms;
    client->unread_ms = client->has_input ? client->unread_ms : 0;
    if (got < 0 && client->is_at_end) {
        lose_connection(client);
    }
    return got > 0 ? (size_t)got : 0;
}

/* Reads once, or more often if the bytes cause little work. Returns true if more can be read. */
static bool serve_input(struct client *client, size_t *moved) {
    size_t got = 0;
    bool reads = run_commands(client) && client->has_input;
    while (reads && got < TURN_BYTES &&
           (got == 0 || client->session.is_late ||
            buffer_size(&client->in) + client->missing > INPUT_MIN)) {
        if (reserve_input(client)) {
            got += read_input(client, TURN_BYTES - got);
            reads = run_commands(client) && client->has_input;
        } else {
            reads = false;
        }
    }
    *moved += got;
    return reads;
}

/* --- Output --- */
bool client_send(struct client *client, size_t *moved) {
    struct replies *replies = &client->session.replies;
    struct buffer *out = &replies->out;
    for (size_t left = TURN_BYTES;;) {
        replies_flush(replies);
        const size_t size = min_of(buffer_size(out), left);
        if (size == 0) {
            return buffer_size(out) > 0;
        }
        const ssize_t sent = client->session.is_gone ? (ssize_t)size
                             : client->tls != NULL
                                 ? tls_send(client->tls, buffer_bytes(out), size)
                                 : send(client->fd, buffer_bytes(out), size, MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN) {
            lose_connection(client);
            return true;
        }
        buffer_take(out, sent > 0 ? (size_t)sent : 0);
        *moved += sent > 0 ? (size_t)sent : 0;
        if (sent < (ssize_t)size) {
            return false;
        }
        left -= size;
    }
}

/* --- A client's turn --- */
static void close_client(struct client *client) {
    struct clients *clients = client->session.clients;
    if (client->tls != NULL) {
        tls_close(client->tls);
    }
    watch_remove(clients->epoll, client->fd);
    close(client->fd);
    newcomers_remove(clients->newcomers, &client->newcomer);
    client->is_ready = true; /* failing its job must not schedule it again */
    operations_close(&client->session);
    command_abandon(&client->session);
    session_close(&client->session);
    buffer_free(&client->in);
    LIST_REMOVE(client, link);
    clients->count--;
    statistics_remove_client();
    free(client);
}

/* Returns the memory of a large command that has run, and that of idle buffers if it is scarce. */
static void trim_buffers(struct client *client) {
    struct buffer *in = &client->in, *out = &client->session.replies.out;
    const bool is_scarce = buffers_unused() < SHARED_BYTES / 2;
    if (client->used == 0 && in->room > HEAVY_BYTES &&
        buffer_size(in) + client->missing < in->room / 4) {
        (void)buffer_resize(in, buffer_size(in) + INPUT_MIN);
    }
    if (is_scarce && buffer_size(in) == 0) {
        buffer_free(in);
    }
    if (is_scarce && buffer_size(out) == 0) {
        buffer_free(out);
    }
}

/* A command that takes several turns to read is not queued meanwhile, so that time is left out of
 * the age of the input. */
static void update_input_age(struct client *client) {
    const uint64_t now_ms = client->session.clients->now_ms;
    const bool is_uploading = client->needs_input && client->input_deadline_ms == 0 &&
                              buffer_size(&client->in) + client->missing > TURN_BYTES;
    if (client->unread_ms == 0) {
        client->unread_ms = client->has_input ? now_ms : 0;
    } else if (is_uploading) {
        client->unread_ms += now_ms - client->served_ms;
    }
    client->served_ms = now_ms;
}

/* Returns 0 unless output is waiting for space in the socket's send queue. */
static int unacknowledged_bytes(const struct client *client) {
    int bytes = 0;
    const bool has_output = buffer_size(&client->session.replies.out) > 0;
    return has_output && ioctl(client->fd, SIOCOUTQ, &bytes) == 0 ? bytes : 0;
}

static void note_progress(struct client *client) {
    client->stalled_ms = client->session.clients->now_ms;
    client->unacknowledged = unacknowledged_bytes(client);
}

/* Returns true if the client has more work. */
static bool serve(struct client *client) {
    struct session *session = &client->session;
    const struct replies *replies = &session->replies;
    size_t received = 0, sent = 0;
    update_input_age(client);
    window_begin_turn(session);
    const bool can_read = serve_input(client, &received);
    window_end_turn(session);
    const bool was_blocked = session->dropped > 0 || !operations_have_capacity(session);
    const bool can_send = client_send(client, &sent);
    const bool is_pending = replies->count > 0, has_output = buffer_size(&replies->out) > 0;
    /* The client owes the rest of a command only if all that it has sent has been read. */
    const bool is_partial =
        client->needs_input &&
        (buffer_size(&client->in) > 0 || session->transaction.state == QUEUING ||
         session->transaction.has_key) &&
        !client->has_input && !was_blocked;
    trim_buffers(client);
    session->is_pipelining = client->has_input || buffer_size(&client->in) > 0
                                 ? session->is_pipelining || is_pending
                                 : session->is_pipelining && is_pending;
    if (!has_output && !is_partial) {
        client->stalled_ms = 0;
    } else if (client->stalled_ms == 0 || received + sent > 0) {
        note_progress(client);
    }
    return can_read || can_send || (was_blocked && sent > 0);
}

static void update_newcomer(struct client *client) {
    struct clients *clients = client->session.clients;
    client->first_turn_ms = client->first_turn_ms != 0 ? client->first_turn_ms : clients->now_ms;
    if (!client->session.needs_password &&
        (client->tls == NULL || tls_is_established(client->tls))) {
        newcomers_remove(clients->newcomers, &client->newcomer);
    }
}

static void client_turn(struct client *client) {
    struct session *session = &client->session;
    struct clients *clients = session->clients;
    const struct wait before = session->wait;
    session->wait = (struct wait){0};
    const bool has_work = !client->is_evicted && serve(client);
    if (client->newcomer.group != NULL) {
        update_newcomer(client);
    }
    if (clients->is_dismissing) {
        client_shut_down_if_answered(client);
    }
    const bool has_replies = session->replies.count > 0 || buffer_size(&session->replies.out) > 0;
    const bool is_over =
        client->is_evicted || (session->is_ending && (session->is_gone || !has_replies));
    if (is_over) {
        session->wait = (struct wait){0};
    }
    /* A client keeps its place for as long as the same command waits. */
    const bool moves = before.deadline_ms != session->wait.deadline_ms;
    if (moves && before.cause != FOR_NOTHING) {
        TAILQ_REMOVE(&clients->waiting, client, waiting);
    }
    if (moves && session->wait.cause != FOR_NOTHING) {
        TAILQ_INSERT_TAIL(&clients->waiting, client, waiting);
    }
    if (session->wait.cause != FOR_NOTHING) {
        clients->retry_ms = min_of(clients->retry_ms, session->wait.deadline_ms);
    }
    if (session->wait.cause == FOR_MEMORY) {
        clients->retry_ms = min_of(clients->retry_ms, clients->now_ms + EVICTION_MS);
        clients->unused_bytes = min_of(clients->unused_bytes, buffers_unused() + HEAVY_BYTES);
    }
    if (is_over && !client->is_ready) {
        close_client(client);
    } else if (has_work) {
        touch(client);
    }
}

/* --- All clients --- */
/* A socket becomes writable only once much of its queue has drained, so a slow reader can make
 * progress for a long time without a successful send. */
static bool has_stalled(struct client *client) {
    if (client->is_ready || client->stalled_ms == 0) {
        return false;
    }
    if (unacknowledged_bytes(client) < client->unacknowledged) {
        note_progress(client);
    }
    return client->session.clients->now_ms - client->stalled_ms >= STALLED_MS;
}

/* Disconnects the client that holds the most memory among those that have stalled. Memory that is
 * held by any other client becomes free without that. */
static void evict_heaviest(struct clients *clients) {
    struct client *heaviest = NULL;
    size_t most = HEAVY_BYTES;
    for (struct client *client = LIST_FIRST(&clients->all); client != NULL;
         client = LIST_NEXT(client, link)) {
        const struct replies *replies = &client->session.replies;
        const struct transaction *transaction = &client->session.transaction;
        const size_t bytes = client->in.room + replies->out.room + replies->held +
                             transaction->commands.room + transaction->key.room;
        if (bytes > most && has_stalled(client)) {
            heaviest = client;
            most = bytes;
        }
    }
    if (heaviest != NULL) {
        clients->evicted++;
        heaviest->is_evicted = true;
        client_turn(heaviest);
    }
}

static bool should_retry(const struct clients *clients) {
    return clients->has_completed || buffers_unused() > clients->unused_bytes;
}

/* Gives each waiting client a turn, before those that have not waited. */
static void retry_waiting(struct clients *clients) {
    const struct client *last = TAILQ_LAST(&clients->waiting, client_list);
    const bool may_evict = clients->now_ms >= clients->eviction_ms;
    bool lacks_memory = false;
    clients->retry_ms = UINT64_MAX;
    clients->unused_bytes = SIZE_MAX;
    for (struct client *client = TAILQ_FIRST(&clients->waiting), *next; client != NULL;
         client = next) {
        next = client == last ? NULL : TAILQ_NEXT(client, waiting);
        client_turn(client);
    }
    for (const struct client *client = TAILQ_FIRST(&clients->waiting);
         may_evict && client != NULL && !lacks_memory; client = TAILQ_NEXT(client, waiting)) {
        lacks_memory = client->session.wait.cause == FOR_MEMORY;
    }
    if (lacks_memory) {
        const size_t evicted = clients->evicted;
        evict_heaviest(clients);
        clients->eviction_ms = clients->now_ms + (clients->evicted > evicted ? 0 : EVICTION_MS);
    }
}

static void serve_queue(struct ready_queue *queue, uint64_t start_ms, uint64_t limit_ms) {
    for (size_t left = queue->count; left > 0; left--) {
        struct client *client = STAILQ_FIRST(&queue->list);
        STAILQ_REMOVE_HEAD(&queue->list, ready);
        queue->count--;
        client->is_ready = false;
        client_turn(client);
        if (left > 1 && monotonic_ms() - start_ms >= limit_ms) {
            break;
        }
    }
}

static void take_turns(struct clients *clients, uint64_t limit_ms) {
    clients->now_ms = monotonic_ms();
    shares_begin_iteration();
    clients->is_out_of_memory = !buffers_restore_reserve();
    if (clients->routing != NULL) {
        routing_turn(clients->routing, clients->now_ms);
    }
    const bool retries = should_retry(clients) || clients->now_ms >= clients->retry_ms;
    clients->has_completed = false;
    if (retries) {
        retry_waiting(clients);
    }
    serve_queue(&clients->ready, clients->now_ms, limit_ms);
    /* A handshake is expensive, and anyone can start one, so they get only a share of the time. */
    if (clients->ready_newcomers.count > 0) {
        serve_queue(&clients->ready_newcomers, monotonic_ms(), limit_ms / 2);
    }
}

void clients_turn(struct clients *clients) {
    take_turns(clients, TURN_MS);
}

void clients_dismiss(struct clients *clients) {
    clients->is_dismissing = true;
    for (struct client *client = LIST_FIRST(&clients->all); client != NULL;
         client = LIST_NEXT(client, link)) {
        touch(client);
    }
}

void clients_finish(struct clients *clients) {
    take_turns(clients, UINT64_MAX);
}

uint64_t clients_due_ns(const struct clients *clients) {
    if (clients->ready.count + clients->ready_newcomers.count > 0 ||
        (!TAILQ_EMPTY(&clients->waiting) && should_retry(clients))) {
        return 0;
    }
    return TAILQ_EMPTY(&clients->waiting) ? UINT64_MAX : clients->retry_ms * 1000000;
}

/* A client that hangs up right after its last command wants it executed, and if it has only shut
 * down its sending side, also answered. One that first waited in vain for a reply has timed out,
 * and is probably retrying elsewhere. Both send the same FIN, so the silence before it decides. The
 * kernel measures that, so a delay in this process does not count. TLS's close_notify breaks the
 * silence, so the commands of a client that sends it are executed. */
static bool has_given_up(const struct client *client) {
    struct tcp_info info;
    socklen_t size = sizeof(info);
    if (buffer_size(&client->session.replies.out) > 0 ||
        getsockopt(client->fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) {
        return false;
    }
    const uint32_t hangup_age_ms = info.tcpi_state == TCP_CLOSE_WAIT ? info.tcpi_last_ack_recv : 0;
    return min_of(info.tcpi_last_data_recv, info.tcpi_last_data_sent) >=
           (size_t)hangup_age_ms + GAVE_UP_MS;
}

static void client_ready(struct watcher *watcher, uint32_t epoll_events) {
    struct client *client = (void *)((char *)watcher - offsetof(struct client, watcher));
    const bool has_hung_up = (epoll_events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    struct session *session = &client->session;
    const bool is_waiting =
        session->replies.count > 0 || operations_have_job(session) || session->task != NULL;
    if (has_hung_up && !client->has_hung_up && is_waiting && has_given_up(client)) {
        session->is_ending = true;
        operations_cancel(session);
    }
    client->has_hung_up |= has_hung_up;
    client->has_input = !client->is_at_end;
    touch(client);
}

void client_evict_newcomer(struct client *client) {
    struct clients *clients = client->session.clients;
    if (client->is_ready) {
        STAILQ_REMOVE(&clients->ready_newcomers.list, client, client, ready);
        clients->ready_newcomers.count--;
    }
    clients->evicted++;
    client->is_ready = false;
    client->is_evicted = true;
    client_turn(client);
}

bool client_open(struct clients *clients, int fd, bool is_cluster_port) {
    const int yes = 1;
    struct client *client = allocate(sizeof(*client));
    *client = (struct client){
        .session = {.replies = {.is_cluster_port = is_cluster_port, .completed = reply_completed},
                    .clients = clients,
                    .id = ++clients->last_id,
                    .needs_password = credentials_require_password()},
        .watcher.ready = client_ready,
        .fd = fd};
    if (!watch_add(clients->epoll, fd, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET,
                   &client->watcher)) {
        free(client);
        return false;
    }
    if (credentials_require_tls()) {
        client->tls = credentials_open_tls(fd);
        client->is_evicted = client->tls == NULL;
    }
    if (client->session.needs_password || client->tls != NULL) {
        newcomers_add(clients->newcomers, &client->newcomer, fd);
    }
    operations_open(&client->session);
    LIST_INSERT_HEAD(&clients->all, client, link);
    clients->count++;
    statistics_add_client();
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
    return true;
}

void clients_open(struct clients *clients, int epoll, struct engine engine,
                  struct time_limits limits) {
    clients->newcomers = allocate(sizeof(*clients->newcomers));
    newcomers_open(clients->newcomers);
    clients->epoll = epoll;
    clients->engine = engine;
    clients->limits = limits;
    /* Only the pages that commands have needed become resident. */
    clients->arguments = allocate_uninitialized(RESP_ARGUMENTS_MAX * sizeof(*clients->arguments));
    LIST_INIT(&clients->all);
    STAILQ_INIT(&clients->ready.list);
    STAILQ_INIT(&clients->ready_newcomers.list);
    TAILQ_INIT(&clients->waiting);
}
