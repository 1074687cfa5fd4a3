/* remote.h - `henge --on NAME`: a request of the control socket goes to the daemon of another
 * member.
 *
 *     henge --- {"verb":"on", ...} ---> henged === the request in it ===> henged of NAME
 *
 * These requests use a dedicated service (henge/messenger.h), so an application's own messenger
 * never gets one. The other member decides what it allows: its setting `remote`. The server's
 * thread only. */
#ifndef ADMIN_REQUESTS_REMOTE_H
#define ADMIN_REQUESTS_REMOTE_H

#include "admin/control/server.h"
#include "admin/support/worker.h"

enum { REMOTE_CALLS_MAX = 16 }; /* at a time, in each direction */

/* Set in the number of a client that is another daemon. */
#define REMOTE_CLIENT (UINT64_C(1) << 63)

struct remote_call {
    uint64_t client; /* of the control socket; CONTROL_NO_CLIENT: not in use */
    char name[HENGE_NAME_BYTES];
    bool is_leave;
};

struct remote {
    /* Set by the owner. */
    struct henge_node *node;
    struct henge_reader *reader;
    struct control_server *server;
    struct control_handler handler;
    json_t *replies; /* unless NULL, it collects the replies by member, and no client gets them */

    /* There only while calls are open: a daemon that has asked all members keeps no connections. */
    struct henge_messenger *caller;
    uint64_t due_ms; /* of the caller */
    struct remote_call calls[REMOTE_CALLS_MAX];

    /* Unanswered requests of other daemons, by the number of their client: the worker's jobs, one
     * topology change, and a free entry for the next request. */
    uint64_t waiting[WORKER_JOBS_MAX + 2];
    bool is_waiting[WORKER_JOBS_MAX + 2];
};

/* Sends the request to a member. NULL: the client gets its answer in a later remote_turn. Else the
 * error for it. */
json_t *remote_call(struct remote *remote, uint64_t client, const char *name, const json_t *request,
                    unsigned timeout_ms);
/* -1: no call is open. Else remote_turn is due when this is readable, and at due_ms. */
int remote_fd(const struct remote *remote);
void remote_turn(struct remote *remote, uint64_t now_ms);
void remote_close(struct remote *remote);

/* Passes the request of another daemon to the handler. */
void remote_serve(struct remote *remote, struct henge_messenger *messenger,
                  const struct henge_message_event *event);
/* Answers one for which the handler returned CONTROL_LATER. Takes over `reply`. */
void remote_answer(struct remote *remote, struct henge_messenger *messenger, uint64_t client,
                   json_t *reply);

#endif
