/* clients.c - see clients.h. */
#include "tools/http/clients.h"

#include <stdint.h>
#include <sys/resource.h>
#include <sys/socket.h>

enum {
    CLOSING_MAX = 32,      /* disconnected clients that libmicrohttpd has not yet released */
    OTHER_DESCRIPTORS = 16 /* standard streams, listener, epoll, control socket */
};

struct client {
    bool is_used;
    bool is_closing;
    int fd;
    uint64_t turn; /* value of `turns` at its last activity */
    size_t unsent_bytes;
    struct MHD_Connection *suspended; /* NULL unless its request is queued */
};

static struct client clients[HTTP_CLIENTS_MAX + CLOSING_MAX];
static size_t clients_max = HTTP_CLIENTS_MAX;
static uint64_t turns;
static unsigned long closed;

unsigned http_clients_init(void) {
    const rlim_t reserved = CLOSING_MAX + OTHER_DESCRIPTORS;
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < HTTP_CLIENTS_MAX + reserved) {
        clients_max = limit.rlim_cur > reserved ? (size_t)(limit.rlim_cur - reserved) : 1;
    }
    return (unsigned)clients_max + CLOSING_MAX;
}

/* The client to disconnect because a limit is exceeded, or NULL. Never `spared`. */
static struct client *victim_find(const struct client *spared) {
    struct client *oldest = NULL;
    struct client *oldest_reader = NULL;
    size_t count = 0;
    size_t unsent_bytes = 0;
    for (size_t i = 0; i < sizeof(clients) / sizeof(clients[0]); i++) {
        struct client *client = &clients[i];
        if (!client->is_used || client->is_closing || client == spared) {
            continue;
        }
        count++;
        unsent_bytes += client->unsent_bytes;
        if (oldest == NULL || client->turn < oldest->turn) {
            oldest = client;
        }
        if (client->unsent_bytes > 0 &&
            (oldest_reader == NULL || client->turn < oldest_reader->turn)) {
            oldest_reader = client;
        }
    }
    if (unsent_bytes > HTTP_UNSENT_BYTES_MAX) {
        return oldest_reader;
    }
    return count >= clients_max ? oldest : NULL;
}

static void activity_note(struct client *client, size_t unsent_bytes) {
    if (client == NULL || client->is_closing) {
        return;
    }
    client->turn = ++turns;
    client->unsent_bytes = unsent_bytes;
    for (struct client *victim; (victim = victim_find(client)) != NULL;) {
        /* libmicrohttpd owns the descriptor: it sees the hangup and closes it. */
        (void)shutdown(victim->fd, SHUT_RDWR);
        victim->is_closing = true;
    }
}

static struct client *client_add(struct MHD_Connection *connection) {
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    for (size_t i = 0; info != NULL && i < sizeof(clients) / sizeof(clients[0]); i++) {
        if (!clients[i].is_used) {
            clients[i] = (struct client){.is_used = true, .fd = info->connect_fd};
            return &clients[i];
        }
    }
    return NULL;
}

static struct client *client_of(struct MHD_Connection *connection) {
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    return info != NULL ? info->socket_context : NULL;
}

void http_clients_on_connection(void *unused, struct MHD_Connection *connection, void **context,
                                enum MHD_ConnectionNotificationCode code) {
    (void)unused;
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        *context = client_add(connection);
        activity_note(*context, 0);
    } else if (*context != NULL) {
        *(struct client *)*context = (struct client){.is_used = false};
        closed++;
    }
}

void http_clients_on_completed(void *unused, struct MHD_Connection *connection, void **request,
                               enum MHD_RequestTerminationCode code) {
    struct client *client = client_of(connection);
    (void)unused;
    (void)request;
    if (code == MHD_REQUEST_TERMINATED_COMPLETED_OK) {
        activity_note(client, 0);
    } else if (client != NULL) {
        client->is_closing = true; /* by libmicrohttpd */
    }
}

void http_clients_on_response(struct MHD_Connection *connection, size_t bytes) {
    activity_note(client_of(connection), bytes);
}

bool http_clients_suspend(struct MHD_Connection *connection) {
    struct client *client = client_of(connection);
    if (client == NULL) {
        return false;
    }
    activity_note(client, 0);
    client->suspended = connection;
    MHD_suspend_connection(connection);
    return true;
}

static struct client *oldest_suspended(void) {
    struct client *oldest = NULL;
    for (size_t i = 0; i < sizeof(clients) / sizeof(clients[0]); i++) {
        if (clients[i].suspended != NULL && (oldest == NULL || clients[i].turn < oldest->turn)) {
            oldest = &clients[i];
        }
    }
    return oldest;
}

static void resume(struct client *client) {
    if (client != NULL && client->suspended != NULL) {
        MHD_resume_connection(client->suspended);
        client->suspended = NULL;
    }
}

bool http_clients_has_suspended(void) {
    return oldest_suspended() != NULL;
}

void http_clients_resume_next(void) {
    resume(oldest_suspended());
}

void http_clients_resume_closing(void) {
    for (size_t i = 0; i < sizeof(clients) / sizeof(clients[0]); i++) {
        if (clients[i].is_closing) {
            resume(&clients[i]);
        }
    }
}

bool http_clients_is_closing(struct MHD_Connection *connection) {
    const struct client *client = client_of(connection);
    return client != NULL && client->is_closing;
}

unsigned long http_clients_closed(void) {
    return closed;
}
