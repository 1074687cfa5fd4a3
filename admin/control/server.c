/* server.c - the listener and the table of connections; see server.h. */
#include "admin/control/server.h"
#include "admin/control/connection.h"
#include "admin/control/path.h"
#include "admin/control/protocol.h"
#include "base/parent_only.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum { LISTEN_BACKLOG = 64, ACCEPT_PAUSE_MS = 500, LOCK_TRIES = 200, LOCK_PAUSE_US = 10000 };

struct control_server {
    int listener;
    char path[sizeof(((struct sockaddr_un *)0)->sun_path)];
    dev_t path_device; /* our socket file: another daemon may have replaced it */
    ino_t path_inode;
    struct control_handler handler;
    uint64_t next_client;     /* a number is never used twice */
    uint64_t accept_again_ms; /* after a failed accept, such as out of descriptors */
    size_t clients_max;       /* less than CONTROL_CLIENTS_MAX under a low limit on open files */
    struct control_connection clients[CONTROL_CLIENTS_MAX];
};

static size_t clients_that_fit(void) {
    const long spare = sysconf(_SC_OPEN_MAX) - CONTROL_SPARED_DESCRIPTORS;
    return spare > 0 && spare < CONTROL_CLIENTS_MAX ? (size_t)spare : CONTROL_CLIENTS_MAX;
}

/* When several daemons start concurrently, only the holder of this lock file may replace a stale
 * socket. The holder deletes the file when it is done, so after locking, the path must still name
 * the locked file. The result is not open if the lock is not available. */
static struct lock_file start_lock(const char *path) {
    for (int tries = 0; tries < LOCK_TRIES; tries++) {
        struct stat held, named;
        struct lock_file lock = lock_file_open(path, O_RDWR | O_CREAT | O_NOFOLLOW, 0600);
        if (lock.fd < 0) {
            return lock;
        }
        if (flock(lock.fd, LOCK_EX | LOCK_NB) == 0 && fstat(lock.fd, &held) == 0 &&
            lstat(path, &named) == 0 && held.st_ino == named.st_ino &&
            held.st_dev == named.st_dev) {
            return lock;
        }
        lock_file_close(&lock);
        (void)usleep(LOCK_PAUSE_US);
    }
    return (struct lock_file){.fd = -1};
}

/* Removes the socket that a killed daemon has left. False with the reason if the file is another
 * daemon's, or no socket. */
static bool stale_socket_remove(const char *path, struct reason *reason) {
    struct stat info;
    if (lstat(path, &info) == 0 && !S_ISSOCK(info.st_mode)) {
        return reason_set(reason, "%s exists and is not a socket", path);
    }
    int error = control_path_try(path);
    if (error != ECONNREFUSED && error != ENOENT) { /* any other error: do not risk a live one */
        return reason_set(
            reason,
            "another daemon is listening on %s; stop it, or start this one with a different "
            "--name or --control",
            path);
    }
    (void)unlink(path);
    return true;
}

/* -1 with the reason. */
static int bind_listener(const struct sockaddr_un *address, struct reason *reason) {
    reason->text[0] = '\0';
    int fd = parent_only_socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    /* Linux creates the file with the mode of the socket, so it is private from the start. */
    bool is_bound = fd >= 0 && fchmod(fd, 0600) == 0 &&
                    bind(fd, (const struct sockaddr *)address, sizeof(*address)) == 0;
    if (!is_bound && fd >= 0 && errno == EADDRINUSE) {
        is_bound = stale_socket_remove(address->sun_path, reason) &&
                   bind(fd, (const struct sockaddr *)address, sizeof(*address)) == 0;
    }
    if (is_bound && listen(fd, LISTEN_BACKLOG) == 0) {
        return fd;
    }
    if (reason->text[0] == '\0') {
        reason_set(reason, "cannot listen on %s: %s", address->sun_path, strerror(errno));
    }
    if (fd >= 0) {
        parent_only_close(fd);
    }
    return -1;
}

static int listener_open(const struct sockaddr_un *address, struct reason *reason) {
    char lock_path[sizeof(address->sun_path) + sizeof(".lock")];
    snprintf(lock_path, sizeof(lock_path), "%s.lock", address->sun_path);
    struct lock_file lock = start_lock(lock_path);
    if (lock.fd < 0) {
        reason_set(reason, "cannot lock %s: %s", lock_path, strerror(errno));
        return -1;
    }
    int listener = bind_listener(address, reason);
    (void)unlink(lock_path);
    lock_file_close(&lock);
    return listener;
}

/* Remembers which file is ours. */
static void path_note(struct control_server *server) {
    struct stat info;
    if (lstat(server->path, &info) == 0) {
        server->path_device = info.st_dev;
        server->path_inode = info.st_ino;
    }
}

struct control_server *control_server_open(const char *path, const struct control_handler *handler,
                                           struct reason *reason) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof(address.sun_path)) {
        reason_set(reason, "control path is longer than %zu bytes: %s",
                   sizeof(address.sun_path) - 1, path);
        return NULL;
    }
    memcpy(address.sun_path, path, strlen(path) + 1);
    struct control_server *server = calloc(1, sizeof(*server));
    if (server == NULL) {
        reason_set(reason, "out of memory");
        return NULL;
    }
    for (size_t i = 0; i < CONTROL_CLIENTS_MAX; i++) {
        server->clients[i].fd = -1;
    }
    memcpy(server->path, address.sun_path, sizeof(server->path));
    server->handler = *handler;
    server->next_client = 1;
    server->clients_max = clients_that_fit();
    server->listener = listener_open(&address, reason);
    if (server->listener < 0) {
        free(server);
        return NULL;
    }
    path_note(server);
    return server;
}

void control_server_close(struct control_server *server) {
    if (server == NULL) {
        return;
    }
    for (size_t i = 0; i < CONTROL_CLIENTS_MAX; i++) {
        control_connection_close(&server->clients[i]);
    }
    struct stat info;
    if (lstat(server->path, &info) == 0 && info.st_dev == server->path_device &&
        info.st_ino == server->path_inode) {
        (void)unlink(server->path);
    }
    parent_only_close(server->listener);
    free(server);
}

static struct control_connection *unused_connection(struct control_server *server) {
    for (size_t i = 0; i < server->clients_max; i++) {
        if (server->clients[i].fd < 0) {
            return &server->clients[i];
        }
    }
    return NULL;
}

/* The connection that has been idle longest; NULL if none is idle. */
static struct control_connection *idle_longest(struct control_server *server) {
    struct control_connection *found = NULL;
    for (size_t i = 0; i < CONTROL_CLIENTS_MAX; i++) {
        struct control_connection *client = &server->clients[i];
        if (control_connection_is_idle(client) &&
            (found == NULL || client->active_ms < found->active_ms)) {
            found = client;
        }
    }
    return found;
}

/* When one more connection can be accepted: 0 = now, UINT64_MAX = not before one closes. */
static uint64_t accept_due_ms(struct control_server *server) {
    if (unused_connection(server) != NULL) {
        return 0;
    }
    const struct control_connection *idle = idle_longest(server);
    return idle != NULL ? idle->active_ms + CONTROL_GIVE_WAY_MS : UINT64_MAX;
}

static void accept_all(struct control_server *server, uint64_t now_ms) {
    while (accept_due_ms(server) <= now_ms) {
        int fd = parent_only_accept(server->listener, NULL, NULL, SOCK_NONBLOCK);
        if (fd < 0) {
            if (errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) {
                server->accept_again_ms = now_ms + ACCEPT_PAUSE_MS;
            }
            return;
        }
        struct control_connection *client = unused_connection(server);
        if (client == NULL) {
            client = idle_longest(server);
            control_connection_close(client);
        }
        control_connection_open(client, fd, server->next_client++, now_ms);
    }
}

bool control_server_is_unlinked(const struct control_server *server) {
    struct stat info;
    return lstat(server->path, &info) != 0 && errno == ENOENT;
}

bool control_server_relisten(struct control_server *server, uint64_t now_ms,
                             struct reason *reason) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    memcpy(address.sun_path, server->path, sizeof(address.sun_path));
    int listener = listener_open(&address, reason);
    if (listener < 0) {
        return false;
    }
    accept_all(server, now_ms); /* clients that connected before the file was deleted */
    parent_only_close(server->listener);
    server->listener = listener;
    path_note(server);
    return true;
}

size_t control_server_prepare(struct control_server *server, uint64_t now_ms, struct pollfd *fds,
                              int *timeout_ms_out) {
    uint64_t deadline = UINT64_MAX;
    bool is_resting = now_ms < server->accept_again_ms;
    uint64_t accept_ms = is_resting ? server->accept_again_ms : accept_due_ms(server);
    fds[0] = (struct pollfd){.fd = accept_ms <= now_ms ? server->listener : -1, .events = POLLIN};
    if (accept_ms > now_ms) {
        deadline = accept_ms;
    }
    for (size_t i = 0; i < CONTROL_CLIENTS_MAX; i++) {
        const struct control_connection *client = &server->clients[i];
        fds[i + 1] = (struct pollfd){.fd = client->fd, .events = control_connection_events(client)};
        if (client->fd >= 0 && client->deadline_ms < deadline) {
            deadline = client->deadline_ms;
        }
    }
    *timeout_ms_out = deadline == UINT64_MAX ? -1
                      : deadline <= now_ms   ? 0
                                             : (int)(deadline - now_ms);
    return CONTROL_POLL_MAX;
}

static size_t followers_count(const struct control_server *server) {
    size_t count = 0;
    for (size_t i = 0; i < CONTROL_CLIENTS_MAX; i++) {
        const struct control_connection *client = &server->clients[i];
        count += client->fd >= 0 && client->state == CONNECTION_FOLLOWING;
    }
    return count;
}

static void request_handle(struct control_server *server, struct control_connection *client,
                           uint64_t now_ms) {
    json_error_t error;
    json_t *request =
        json_loadb(client->input, client->input_bytes, JSON_REJECT_DUPLICATES, &error);
    json_t *reply = NULL;
    enum control_next next = CONTROL_ANSWER;
    if (client->is_oversized) {
        reply = control_error("a limit is reached", "the request is longer than %zu bytes",
                              control_connection_request_limit(client));
    } else if (!json_is_object(request)) {
        reply = control_error("invalid", "the request is not a JSON object: %s",
                              request == NULL ? error.text : "it is another JSON type");
    } else {
        next = server->handler.handle(server->handler.context, client->number, request, &reply);
    }
    json_decref(request);
    control_connection_forget_request(client);
    if (next == CONTROL_FOLLOW && followers_count(server) == CONTROL_FOLLOWERS_MAX) {
        json_decref(reply);
        reply = control_error("a limit is reached",
                              "too many event subscribers (the limit is %d); close one and "
                              "try again",
                              CONTROL_FOLLOWERS_MAX);
        next = CONTROL_ANSWER;
    }
    if (next == CONTROL_LATER) {
        control_connection_wait(client);
        return;
    }
    control_connection_reply(client, reply, next == CONTROL_FOLLOW, now_ms);
}

void control_server_turn(struct control_server *server, uint64_t now_ms, const struct pollfd *fds,
                         size_t count) {
    for (size_t i = 1; i < count && i <= CONTROL_CLIENTS_MAX; i++) {
        struct control_connection *client = &server->clients[i - 1];
        if (client->fd < 0 || client->fd != fds[i].fd) {
            continue;
        }
        if (fds[i].revents != 0 && control_connection_turn(client, fds[i].revents, now_ms)) {
            request_handle(server, client, now_ms);
        }
        if (client->fd >= 0 && now_ms >= client->deadline_ms) {
            control_connection_close(client);
        }
    }
    if (fds[0].revents != 0 || now_ms >= server->accept_again_ms) {
        accept_all(server, now_ms);
    }
}

void control_server_answer(struct control_server *server, uint64_t client, json_t *reply,
                           uint64_t now_ms) {
    for (size_t i = 0; i < CONTROL_CLIENTS_MAX; i++) {
        if (server->clients[i].fd >= 0 && server->clients[i].number == client) {
            control_connection_reply(&server->clients[i], reply, false, now_ms);
            return;
        }
    }
    json_decref(reply);
}

void control_server_publish(struct control_server *server, const char *line, size_t bytes,
                            uint64_t now_ms) {
    for (size_t i = 0; i < CONTROL_CLIENTS_MAX; i++) {
        if (server->clients[i].fd >= 0) {
            control_connection_follow(&server->clients[i], line, bytes, now_ms);
        }
    }
}
