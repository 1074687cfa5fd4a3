/* state.h - the parts of a running operator interface, and the handlers of its requests. Owned by
 * the thread that runs server.h; the worker has a dedicated thread and is called through
 * worker.h. */
#ifndef ADMIN_REQUESTS_STATE_H
#define ADMIN_REQUESTS_STATE_H

#include "admin/control/server.h"
#include "admin/events/event_history.h"
#include "admin/events/event_log.h"
#include "admin/events/former_members.h"
#include "admin/events/handlers.h"
#include "admin/events/known_members.h"
#include "admin/events/member_updates.h"
#include "admin/requests/application.h"
#include "admin/requests/gossip_stop.h"
#include "admin/requests/hooks.h"
#include "admin/requests/move_survey.h"
#include "admin/requests/reload.h"
#include "admin/requests/remote.h"
#include "admin/support/web_page.h"

#include <henge/henge.h>

struct henge_admin {
    struct admin_options *options;   /* reload.h changes them */
    struct application *application; /* NULL in henged */
    struct reload reload;
    struct henge_node *node;
    struct henge_reader *reader;
    struct henge_events *events;
    struct henge_messenger *messenger; /* NULL: it could not be created */
    uint64_t messages_due_ms;
    struct remote remote;
    struct move_survey moves;
    struct gossip_stop gossip_stop;
    struct admin_replication *replication; /* belongs to admin_hooks */
    struct roster_facts roster;            /* for the request that is being answered */
    struct event_history history;
    struct member_updates updates;
    struct event_log event_log;
    struct former_members former;
    struct known_members known;
    struct control_server *server; /* NULL: an application has not configured one */
    struct worker *worker;
    struct web_page web;
    struct handlers handlers;
    uint64_t checks_due_ms; /* the next periodic checks */
    bool is_control_lost;   /* the socket was deleted and cannot be created again; this is logged */
    bool has_name_conflict; /* another live process has this node's name */
    bool has_node_stopped;
};

/* Whether the cluster has a managed topology. Call it outside any section. */
static inline bool admin_is_managed(const struct henge_admin *admin) {
    const struct henge_view *view;
    henge_reader_begin(admin->reader, &view);
    const bool has_epoch = henge_view_epoch(view) != 0;
    henge_reader_end(admin->reader);
    return has_epoch;
}

/* requests.c: the handler of the control server; `context` is the struct henge_admin. */
enum control_next request_handle(void *context, uint64_t client, const json_t *request,
                                 json_t **reply_out);

/* messages.c: creates the messenger. */
void messages_open(struct henge_admin *admin);
/* Logs the broadcasts that have arrived, and serves other daemons. Sets messages_due_ms. */
void messages_turn(struct henge_admin *admin, uint64_t now_ms);

/* Sends the replies that wait, without taking further requests. */
void messages_flush(struct henge_admin *admin, uint64_t now_ms);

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

#endif
