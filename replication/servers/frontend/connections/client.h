/* client.h - the state of one connection, which only the files of this folder use. */
#ifndef REPLICATION_SERVERS_FRONTEND_CONNECTIONS_CLIENT_H
#define REPLICATION_SERVERS_FRONTEND_CONNECTIONS_CLIENT_H

#include "replication/servers/frontend/connections/newcomers.h"
#include "replication/servers/frontend/connections/watch.h"
#include "replication/servers/frontend/frontend.h"

#include <time.h>

struct client {
    struct session session;      /* must be first */
    STAILQ_ENTRY(client) ready;  /* in one of the ready queues, while is_ready */
    TAILQ_ENTRY(client) waiting; /* in clients->waiting, while session.wait has a cause */
    LIST_ENTRY(client) link;     /* in clients->all */
    struct watcher watcher;
    int fd;
    struct tls *tls; /* NULL for plaintext */
    struct buffer in;
    size_t used;                /* by the command that has run last, or is the job */
    size_t missing;             /* as in struct command */
    uint64_t input_deadline_ms; /* of the wait for a larger input buffer */
    uint64_t unread_ms;         /* when the socket became readable; 0 once it has been drained */
    uint64_t input_ms;          /* unread_ms at the last read, which bounds the age of `in` */
    uint64_t stalled_ms;        /* since when the peer has owed a read or a write, or 0 */
    uint64_t served_ms;         /* when its last turn began */
    int unacknowledged;         /* bytes in the socket's send queue at stalled_ms */
    bool is_ready;
    bool needs_input; /* `in` holds no complete command */
    bool has_input;   /* the socket may be readable */
    bool has_hung_up; /* it has shut down its side, possibly behind input that is still unread */
    bool is_at_end;   /* nothing more will be read */
    bool is_evicted;
    bool has_kept_sending, is_shut_down; /* see closing.c */
    struct newcomer newcomer;
    uint64_t first_turn_ms; /* of a newcomer, or 0 */
};

static inline uint64_t monotonic_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

bool client_send(struct client *client, size_t *moved);   /* returns true if more can be sent */
void client_evict_newcomer(struct client *client);        /* closes it; not during clients_turn */
void client_shut_down(struct client *client);             /* ends the sending side */
void client_shut_down_if_answered(struct client *client); /* while clients are dismissed */
#endif
