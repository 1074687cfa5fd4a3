/* server.c - see server.h. The loop leaves calls that may block for long to the worker's thread. */
#include "admin/server.h"
#include "admin/event_feed.h"
#include "admin/support/log.h"
#include "admin/common/clock.h"

#include <errno.h>
#include <libgen.h>
#include <poll.h>
#include <string.h>

enum {
    /* How long the HTTP port may be in use at the start. An application's thread waits meanwhile,
     * and it has taken longer than henged to get this far. */
    IN_USE_MS = 5000,
    EMBEDDED_IN_USE_MS = 200
};

/* ---- start ---- */

/* Creates the directory of the default control path. A directory that the user named must exist. */
static bool control_dir_ensure(const struct admin_options *options, struct reason *reason) {
    if (!admin_options_own_control_dir(options)) {
        return true;
    }
    char copy[CONTROL_PATH_BYTES];
    memcpy(copy, options->control, sizeof(copy));
    return private_dir_ensure(dirname(copy), reason);
}

bool admin_listen(struct henge_admin *admin, struct reason *reason) {
    const struct admin_options *options = admin->options;
    const struct control_handler handler = {.context = admin, .handle = request_handle};
    struct reason why;
    if (options->control[0] != '\0') {
        admin->server = control_dir_ensure(options, reason)
                            ? control_server_open(options->control, &handler, reason)
                            : NULL;
        if (admin->server == NULL) {
            return false;
        }
    }
    return web_page_open(&admin->web, options->http,
                         options->is_embedded ? EMBEDDED_IN_USE_MS : IN_USE_MS, &why) ||
           reason_set(reason, "http: %.500s", why.text);
}

enum henge_status admin_attach(struct henge_admin *admin, struct henge_node *node,
                               struct henge_topology *topology, const char **what_out) {
    const struct admin_options *options = admin->options;
    admin->node = node;
    *what_out = "cannot start the operator interface";
    if (!admin_hooks.open(admin, topology)) {
        return HENGE_NO_MEMORY;
    }
    event_log_init(&admin->event_log);
    *what_out = "cannot create a reader";
    enum henge_status status =
        henge_reader_create(node, options->is_embedded ? "admin" : "henged", &admin->reader);
    if (status != HENGE_OK) {
        return status;
    }
    former_members_open(&admin->former, &options->config);
    known_members_open(&admin->known, &options->config, node, &admin->former);
    if (admin->events == NULL) { /* the node's earlier events are gone, so start from its view */
        *what_out = "cannot subscribe to events";
        status = henge_events_subscribe(node, ADMIN_EVENTS, ADMIN_EVENTS_CAPACITY, &admin->events);
        if (status != HENGE_OK) {
            return status;
        }
        event_feed_catch_up(admin);
    }
    member_updates_catch_up(&admin->updates, admin->reader);
    messages_open(admin);
    const struct worker_parts parts = {.reload = &admin->reload, .application = admin->application};
    admin->worker = worker_start(node, reload_init(&admin->reload, options), &parts);
    *what_out = "cannot start the worker thread";
    return admin->worker != NULL ? HENGE_OK : HENGE_SYSTEM;
}

/* ---- the loop ---- */

static void reply_send(struct henge_admin *admin, uint64_t client, json_t *reply, uint64_t now_ms) {
    if ((client & REMOTE_CLIENT) != 0) {
        remote_answer(&admin->remote, admin->messenger, client, reply);
        admin->messages_due_ms = now_ms;
    } else if (admin->server != NULL) {
        control_server_answer(admin->server, client, reply, now_ms);
    } else {
        json_decref(reply);
    }
}

/* Sends the replies of requests that the worker has carried out. */
static void replies_forward(struct henge_admin *admin, uint64_t now_ms) {
    uint64_t client;
    json_t *reply;
    while (worker_next(admin->worker, &client, &reply)) {
        reload_take(&admin->reload, admin->options);
        handlers_reconfigure(&admin->handlers, &admin->options->handlers);
        reply_send(admin, client, reply, now_ms);
    }
}

static void hooks_turn(struct henge_admin *admin, bool is_topology_readable, uint64_t now_ms) {
    uint64_t client;
    json_t *reply = admin_hooks.turn(admin, is_topology_readable, now_ms, &client);
    if (reply != NULL) {
        reply_send(admin, client, reply, now_ms);
    }
}

/* Saves the lists of known and former members if they have changed. */
static void members_save(struct henge_admin *admin, uint64_t now_ms, bool is_stopping) {
    const struct henge_view *view;
    henge_reader_begin(admin->reader, &view);
    former_members_sync(&admin->former, admin->node, view, time_now_ms());
    henge_reader_end(admin->reader);
    admin->known.is_changed |= admin->former.is_changed;
    json_t *known = known_members_update(&admin->known, admin->reader, now_ms, is_stopping);
    if (known != NULL) {
        worker_save(admin->worker, WORKER_FILE_KNOWN, admin->known.path, known);
    }
    if (admin->former.is_changed && admin->former.path[0] != '\0') {
        worker_save(admin->worker, WORKER_FILE_FORMER, admin->former.path,
                    former_members_json(&admin->former, time_now_ms()));
        admin->former.is_changed = false;
    }
}

/* Creates the control socket again if it was deleted. Cleaners of /tmp do so. */
static void control_restore(struct henge_admin *admin, uint64_t now_ms) {
    struct reason reason;
    if (admin->server == NULL || !control_server_is_unlinked(admin->server)) {
        admin->is_control_lost = false;
        return;
    }
    if (control_dir_ensure(admin->options, &reason) &&
        control_server_relisten(admin->server, now_ms, &reason)) {
        admin_log(HENGE_LOG_WARN, "the control socket %s was deleted and has been recreated",
                  admin->options->control);
        admin->is_control_lost = false;
    } else if (!admin->is_control_lost) {
        admin_log(HENGE_LOG_ERROR,
                  "the control socket was deleted, so 'henge' cannot reach this daemon: %s; "
                  "retrying every %d s",
                  reason.text, ADMIN_CHECKS_PERIOD_MS / 1000);
        admin->is_control_lost = true;
    }
}

/* Checks that no descriptor triggers. */
static void checks_run(struct henge_admin *admin, uint64_t now_ms) {
    event_log_turn(&admin->event_log, now_ms);
    known_members_check(&admin->known, now_ms);
    if (now_ms >= admin->checks_due_ms) {
        control_restore(admin, now_ms);
        gossip_stop_turn(&admin->gossip_stop, now_ms);
        members_save(admin, now_ms, false);
        web_page_check(&admin->web, admin->options->control);
        handlers_log_drops(&admin->handlers);
        admin_hooks.record_load(admin);
        admin->checks_due_ms = now_ms + ADMIN_CHECKS_PERIOD_MS;
    }
}

/* The time until the first deadline; `control_ms` is that of the control server, -1 for none. */
static int wait_ms(const struct henge_admin *admin, uint64_t now_ms, uint64_t due_ms,
                   int control_ms) {
    const bool is_live = !admin->has_node_stopped;
    const struct remote *movers = &admin->moves.remote;
    const uint64_t others_ms[] = {admin->checks_due_ms,
                                  admin->known.missing_due_ms,
                                  admin->event_log.window_end_ms,
                                  admin->messages_due_ms,
                                  admin_hooks.waits(admin).due_ms,
                                  is_live && remote_fd(movers) >= 0 ? movers->due_ms : UINT64_MAX,
                                  is_live && remote_fd(&admin->remote) >= 0 ? admin->remote.due_ms
                                                                            : UINT64_MAX};
    for (size_t i = 0; i < sizeof(others_ms) / sizeof(others_ms[0]); i++) {
        due_ms = others_ms[i] < due_ms ? others_ms[i] : due_ms;
    }
    int left_ms = due_ms > now_ms ? (int)(due_ms - now_ms) : 0;
    return control_ms >= 0 && control_ms < left_ms ? control_ms : left_ms;
}

static struct pollfd readable(int fd) {
    return (struct pollfd){.fd = fd, .events = POLLIN};
}

enum admin_wake admin_turn(struct henge_admin *admin, int wake_fd, uint64_t due_ms) {
    enum { WAKE = 0, EVENTS, MESSAGES, REMOTE, MOVES, LOAD, REPLIES, TOPOLOGY, CONTROL };
    struct pollfd fds[CONTROL + CONTROL_POLL_MAX];
    int timeout_ms = -1;
    uint64_t now_ms = clock_ms();
    fds[WAKE] = readable(wake_fd);
    /* After the node has stopped, these descriptors stay readable. */
    const bool is_live = !admin->has_node_stopped;
    fds[EVENTS] = readable(is_live ? henge_events_fd(admin->events) : -1);
    fds[MESSAGES] =
        readable(is_live && admin->messenger != NULL ? henge_messenger_fd(admin->messenger) : -1);
    fds[REMOTE] = readable(is_live ? remote_fd(&admin->remote) : -1);
    fds[MOVES] = readable(is_live ? remote_fd(&admin->moves.remote) : -1);
    const struct hook_waits waits = admin_hooks.waits(admin);
    fds[LOAD] = readable(is_live ? waits.load_fd : -1);
    fds[TOPOLOGY] = readable(is_live ? waits.topology_fd : -1);
    fds[REPLIES] = readable(worker_fd(admin->worker));
    const size_t count = admin->server != NULL ? control_server_prepare(admin->server, now_ms,
                                                                        &fds[CONTROL], &timeout_ms)
                                               : 0;
    if (poll(fds, CONTROL + count, wait_ms(admin, now_ms, due_ms, timeout_ms)) < 0) {
        if (errno == EINTR) {
            return ADMIN_TURNED;
        }
        admin_log(HENGE_LOG_ERROR, "poll: %s", strerror(errno));
        return ADMIN_FAILED;
    }
    now_ms = clock_ms();
    if (fds[WAKE].revents != 0) {
        return ADMIN_WOKEN;
    }
    hooks_turn(admin, fds[TOPOLOGY].revents != 0, now_ms);
    if (fds[EVENTS].revents != 0) {
        event_feed_turn(admin, now_ms);
    }
    if (fds[MESSAGES].revents != 0 || now_ms >= admin->messages_due_ms) {
        messages_turn(admin, now_ms);
    }
    if (fds[REPLIES].revents != 0) {
        replies_forward(admin, now_ms);
    }
    if (admin->server != NULL) {
        control_server_turn(admin->server, now_ms, &fds[CONTROL], count);
    }
    remote_turn(&admin->remote, now_ms);
    move_survey_turn(&admin->moves, now_ms);
    checks_run(admin, now_ms);
    return ADMIN_TURNED;
}

/* ---- stop ---- */

bool admin_stop(struct henge_admin *admin) {
    if (admin->worker == NULL) {
        return false;
    }
    event_log_flush(&admin->event_log);
    members_save(admin, clock_ms(), true);
    /* An application may stop because of the very request that is still to be answered. */
    worker_halt(admin->worker);
    replies_forward(admin, clock_ms());
    if (admin->options->is_embedded) {
        messages_flush(admin, clock_ms());
    }
    const bool has_left = worker_stop(admin->worker);
    admin->worker = NULL;
    return has_left;
}

void admin_detach(struct henge_admin *admin) {
    if (admin->events != NULL) {
        henge_events_unsubscribe(admin->events);
    }
    admin_hooks.close(admin);
    gossip_stop_close(&admin->gossip_stop);
    remote_close(&admin->remote);
    move_survey_close(&admin->moves);
    member_updates_clear(&admin->updates);
    if (admin->messenger != NULL) {
        henge_messenger_destroy(admin->messenger);
    }
    if (admin->reader != NULL) {
        henge_reader_destroy(admin->reader);
    }
}

void admin_close(struct henge_admin *admin, bool (*is_urgent)(void)) {
    web_page_close(&admin->web);
    control_server_close(admin->server);
    handlers_close(&admin->handlers, is_urgent);
}
