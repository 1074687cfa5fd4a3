/* state.h - the parts of a running henged. Owned by the main thread; the worker has a thread of
 * its own and is called through worker.h. */
#ifndef TOOLS_ADMIN_REQUESTS_STATE_H
#define TOOLS_ADMIN_REQUESTS_STATE_H

#include "tools/control/server.h"
#include "tools/admin/events/event_history.h"
#include "tools/admin/events/event_log.h"
#include "tools/admin/events/former_members.h"
#include "tools/admin/events/handlers.h"
#include "tools/admin/events/known_members.h"
#include "tools/henged/options.h"
#include "tools/admin/requests/own_topology.h"
#include "tools/admin/requests/remote.h"
#include "tools/henged/watchdog.h"
#include "tools/admin/support/web_page.h"

#include <henge/henge.h>

struct henge_admin {
    struct henged_options *options; /* reload.h changes them */
    struct henge_runtime *runtime;
    struct henge_node *node;
    struct henge_reader *reader;
    struct henge_events *events;
    struct henge_messenger *messenger; /* NULL: it could not be created */
    uint64_t messages_due_ms;
    struct remote remote;
    struct own_topology topology;
    struct event_history history;
    struct event_log event_log;
    struct former_members former;
    struct known_members known;
    struct control_server *server;
    struct worker *worker;
    struct web_page web;
    struct handlers handlers;
    struct watchdog watchdog;
    int signal_fd;
    uint64_t checks_due_ms; /* the next periodic checks */
    bool is_control_lost;   /* the socket was deleted and cannot be created again; this is logged */
    bool has_name_conflict; /* another live process has this node's name: this one must end */
};

/* own_node.c: creates the runtime, the node, its reader and subscription, and starts the worker.
 * HENGED_GO_ON, or an exit code after the reason has been logged. */
int own_node_open(struct henge_admin *admin);
/* Like own_node_open, but only checks the node's configuration instead of creating the node. */
int own_node_validate(struct henge_admin *admin);
/* Destroys what own_node_open has created, also after it has failed. `with_leave`: leaves the
 * cluster first, unless a request has done so. */
void own_node_close(struct henge_admin *admin, bool with_leave);
/* Sets up malloc for a small heap. Call it before the first allocation, which would reserve 128 KiB
 * that large blocks are then cut from. */
void own_node_heap_configure(void);
/* Gives the free pages inside the heap back to the system. A join or a large reply leaves some. */
void own_node_heap_trim(void);

/* requests.c: the handler of the control server; `context` is the struct henge_admin. */
enum control_next request_handle(void *context, uint64_t client, const json_t *request,
                                 json_t **reply_out);

/* messages.c: creates the messenger. */
void messages_open(struct henge_admin *admin);
/* Logs the broadcasts that have arrived, and serves other daemons. Sets messages_due_ms. */
void messages_turn(struct henge_admin *admin, uint64_t now_ms);

/* broadcast_request.c: sends the text to all members. A function of the table in requests.c. */
json_t *broadcast_request(struct henge_admin *admin, const struct henge_view *view,
                          const json_t *request);

/* config_request.c: the settings in force. A function of the table in requests.c. */
json_t *config_request(struct henge_admin *admin, const struct henge_view *view,
                       const json_t *request);

/* key_requests.c: functions of the table in requests.c. */
json_t *keys_request(struct henge_admin *admin, const struct henge_view *view,
                     const json_t *request);
worker_function change_keys;

/* event_feed.c: takes the waiting events from the library's queue. Each goes to the log, the
 * history, the list of former members and the clients that follow events. Handles a limited number
 * per call; the descriptor stays readable while there are more. */
void event_feed_turn(struct henge_admin *admin, uint64_t now_ms);

#endif
