/* server.h - the daemon's end of the control socket (protocol.h has the format).
 *
 * Owned by one thread, whose loop calls prepare, poll(2) and turn. Nothing here blocks: sockets are
 * non-blocking, and output waits in bounded buffers.
 *
 * Limits, each an ordinary result:
 *   - CONTROL_CLIENTS_MAX connections, of which CONTROL_FOLLOWERS_MAX may follow events. When all
 *     are taken, the one that has been idle longest is closed for a new one, once it has been idle
 *     for CONTROL_GIVE_WAY_MS. Until then the new one waits in the backlog. A connection
 *     with an incomplete request has been idle since it was accepted.
 *   - CONTROL_REQUEST_MS to send a request; CONTROL_IDLE_MS without progress in taking a reply.
 *   - A follower whose buffer is full loses events. As soon as it reads again it gets
 *     {"event":"resync","lost":n}. A follower that has lost CONTROL_LOST_MAX events is closed.
 *
 * A request whose sender has closed the connection before it is read is not carried out. */
#ifndef ADMIN_CONTROL_SERVER_H
#define ADMIN_CONTROL_SERVER_H

#include "admin/common/reason.h"
#include "admin/control/protocol.h"

#include <jansson.h>
#include <poll.h>
#include <stddef.h>
#include <stdint.h>

/* The clients leave this many descriptors to the node's sockets, its timers and a few streams. */
enum { CONTROL_SPARED_DESCRIPTORS = 32 };
enum { CONTROL_POLL_MAX = CONTROL_CLIENTS_MAX + 1 /* the listener too */ };

/* The number of no client: an answer to it is dropped. */
enum { CONTROL_NO_CLIENT = 0 };

struct control_server;

/* How a request is answered. */
enum control_next {
    CONTROL_ANSWER, /* now, by *reply_out */
    CONTROL_LATER,  /* by a later call of control_server_answer with this client's number */
    CONTROL_FOLLOW  /* by *reply_out, then by each line of control_server_publish */
};

struct control_handler {
    void *context;
    enum control_next (*handle)(void *context, uint64_t client, const json_t *request,
                                json_t **reply_out);
};

/* Binds and listens. Replaces a socket file on which no process listens. NULL with the reason. */
struct control_server *control_server_open(const char *path, const struct control_handler *handler,
                                           struct reason *reason);
/* Closes all connections and removes the socket file. */
void control_server_close(struct control_server *server);

/* True when the socket file has been deleted, as cleaners of /tmp do: no client can connect. */
bool control_server_is_unlinked(const struct control_server *server);
/* Creates the socket again at the same path and keeps all connections. On failure nothing changes:
 * false with the reason. */
bool control_server_relisten(struct control_server *server, uint64_t now_ms, struct reason *reason);

/* Fills `fds`, whose capacity is CONTROL_POLL_MAX, and the time until the next deadline, or -1 if
 * there is none. Returns the number of entries. */
size_t control_server_prepare(struct control_server *server, uint64_t now_ms, struct pollfd *fds,
                              int *timeout_ms_out);
/* Handles what poll(2) reported in those entries. */
void control_server_turn(struct control_server *server, uint64_t now_ms, const struct pollfd *fds,
                         size_t count);

/* Answers a request for which the handler returned CONTROL_LATER. Does nothing if the client has
 * closed the connection meanwhile. Takes over `reply`. */
void control_server_answer(struct control_server *server, uint64_t client, json_t *reply,
                           uint64_t now_ms);

/* Sends one line, with its '\n', to every follower. */
void control_server_publish(struct control_server *server, const char *line, size_t bytes,
                            uint64_t now_ms);

#endif
