/* henged.c - the daemon: starts one node, serves its control socket, and stops. The main thread
 * never waits for the library between start and stop: calls that may block run in the worker's
 * thread. */
#include "tools/common/clock.h"
#include "tools/admin/requests/state.h"
#include "tools/henged/lint.h"
#include "tools/admin/support/log.h"
#include "tools/henged/preflight.h"
#include "tools/henged/reload.h"
#include "tools/henged/service.h"
#include "tools/admin/support/worker.h"

#include <errno.h>
#include <libgen.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { CHECKS_PERIOD_MS = 5000 };

static int inspect(struct henge_admin *admin);
static int start(struct henge_admin *admin);
static int loop(struct henge_admin *admin);
static void stop(struct henge_admin *admin, int code);

int main(int argc, char **argv) {
    static struct henged_options options;
    static struct henge_admin admin; /* all zero, so that it takes no room in the file */
    own_node_heap_configure();
    admin.options = &options;
    admin.signal_fd = -1;
    (void)signal(SIGPIPE, SIG_IGN); /* the log may be a pipe that is no longer read */
    /* Stopping waits for a resolver that does not answer: 2 s instead of half a minute. Seeds are
     * resolved again and again, so a failure does no harm. */
    (void)setenv("RES_OPTIONS", "timeout:2 attempts:1", 0);
    int code = henged_options_parse(argc, argv, &options);
    const bool needs_warnings = options.validate && options.log_level < HENGE_LOG_WARN;
    admin_log_init(needs_warnings ? HENGE_LOG_WARN : options.log_level, options.log_as_json);
    /* Also after an error, which a misspelled variable may explain. */
    lint_environment();
    lint_values(&options);
    if (code != HENGED_GO_ON) {
        return code;
    }
    if (options.validate || options.print_config) {
        return inspect(&admin);
    }
    code = start(&admin);
    if (code == HENGED_GO_ON) {
        code = loop(&admin);
        stop(&admin, code);
    }
    web_page_close(&admin.web);
    control_server_close(admin.server);
    handlers_close(&admin.handlers, service_is_stop_repeated);
    if (admin.signal_fd >= 0) {
        close(admin.signal_fd);
    }
    return code;
}

/* Implements --validate and --print-config, which may be combined. Returns the exit code. */
static int inspect(struct henge_admin *admin) {
    const struct henged_options *options = admin->options;
    if (options->validate) {
        const bool is_host_ready = preflight_run(options);
        const int code = own_node_validate(admin);
        own_node_close(admin, false);
        if (!is_host_ready || code != HENGED_GO_ON) {
            return is_host_ready ? code : HENGED_EXIT_FAILURE;
        }
    }
    if (options->print_config) {
        henged_options_print(options, stdout);
    } else {
        puts("the configuration is valid");
    }
    return fflush(stdout) == 0 ? HENGED_EXIT_OK : HENGED_EXIT_FAILURE;
}

/* ---- start ---- */

/* Creates the directory of the default control path. A directory that the user named must exist. */
static bool control_dir_ensure(const struct henged_options *options, struct reason *reason) {
    if (!preflight_owns_control_dir(options)) {
        return true;
    }
    char copy[CONTROL_PATH_BYTES];
    memcpy(copy, options->control, sizeof(copy));
    return private_dir_ensure(dirname(copy), reason);
}

static bool control_open(struct henge_admin *admin) {
    struct reason reason;
    const struct control_handler handler = {.context = admin, .handle = request_handle};
    if (control_dir_ensure(admin->options, &reason)) {
        admin->server = control_server_open(admin->options->control, &handler, &reason);
    }
    if (admin->server == NULL) {
        admin_log(HENGE_LOG_ERROR, "%s", reason.text);
    }
    return admin->server != NULL;
}

static void announce(const struct henge_admin *admin) {
    char address[HENGE_ADDRESS_TEXT_BYTES];
    struct henge_address bound = henge_node_address(admin->node);
    char text[256];
    snprintf(text, sizeof(text), "%s on %s (%s), control %s, henged %s",
             henge_node_name(admin->node), henge_address_format(&bound, address),
             henge_runtime_transport(admin->runtime), admin->options->control,
             henge_version_text());
    admin_log(HENGE_LOG_INFO, "up: %s", text);
    if (admin->options->config.insecure != 0) {
        admin_log(HENGE_LOG_WARN, "insecure: packets are neither encrypted nor authenticated");
    }
    service_ready(admin->options->ready_fd, text);
}

/* HENGED_GO_ON or an exit code. */
static int start(struct henge_admin *admin) {
    if (!preflight_run(admin->options)) {
        return HENGED_EXIT_FAILURE;
    }
    event_log_init(&admin->event_log);
    former_members_open(&admin->former, &admin->options->config);
    admin->signal_fd = service_signals_open();
    if (admin->signal_fd < 0 || !control_open(admin) ||
        !web_page_open(&admin->web, admin->options)) {
        return HENGED_EXIT_FAILURE;
    }
    int code = own_node_open(admin);
    if (code != HENGED_GO_ON) {
        own_node_close(admin, false);
        return code;
    }
    watchdog_init(&admin->watchdog);
    announce(admin);
    return HENGED_GO_ON;
}

/* ---- loop ---- */

static void reply_send(struct henge_admin *admin, uint64_t client, json_t *reply, uint64_t now_ms) {
    if ((client & REMOTE_CLIENT) != 0) {
        remote_answer(&admin->remote, admin->messenger, client, reply);
        admin->messages_due_ms = now_ms;
    } else {
        control_server_answer(admin->server, client, reply, now_ms);
    }
}

/* Sends the replies of requests that the worker has carried out. */
static void replies_forward(struct henge_admin *admin, uint64_t now_ms) {
    uint64_t client;
    json_t *reply;
    while (worker_next(admin->worker, &client, &reply)) {
        reload_take(admin->options);
        handlers_reconfigure(&admin->handlers, &admin->options->handlers);
        reply_send(admin, client, reply, now_ms);
    }
}

/* A daemon without topology.store starts observing as soon as the cluster has an epoch. */
static void topology_turn(struct henge_admin *admin, bool is_readable, uint64_t now_ms) {
    if (admin->topology.topology == NULL) {
        const struct henge_view *view;
        henge_reader_begin(admin->reader, &view);
        const bool is_managed = henge_view_epoch(view) != 0;
        henge_reader_end(admin->reader);
        if (is_managed) {
            own_topology_observe(&admin->topology);
        }
    } else if (is_readable || now_ms >= admin->topology.due_ms) {
        json_t *reply = own_topology_turn(&admin->topology, now_ms);
        if (reply != NULL) {
            reply_send(admin, admin->topology.client, reply, now_ms);
        }
    }
}

/* Saves the lists of known and former members if they have changed. */
static void members_save(struct henge_admin *admin, uint64_t now_ms, bool is_stopping) {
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
    if (!control_server_is_unlinked(admin->server)) {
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
                  reason.text, CHECKS_PERIOD_MS / 1000);
        admin->is_control_lost = true;
    }
}

/* Checks that no descriptor triggers. */
static void checks_run(struct henge_admin *admin, uint64_t now_ms) {
    event_log_turn(&admin->event_log, now_ms);
    watchdog_check(&admin->watchdog, admin->node, now_ms);
    known_members_check(&admin->known, now_ms);
    if (now_ms >= admin->checks_due_ms) {
        control_restore(admin, now_ms);
        service_check_terminal();
        members_save(admin, now_ms, false);
        web_page_check(&admin->web, admin->options->control);
        handlers_log_drops(&admin->handlers);
        own_node_heap_trim();
        admin->checks_due_ms = now_ms + CHECKS_PERIOD_MS;
    }
}

/* The time until the first deadline; `control_ms` is that of the control server, -1 for none. */
static int wait_ms(const struct henge_admin *admin, uint64_t now_ms, int control_ms) {
    const uint64_t others_ms[] = {
        admin->known.missing_due_ms,
        admin->event_log.window_end_ms,
        admin->messages_due_ms,
        admin->watchdog.due_ms,
        admin->topology.due_ms,
        remote_fd(&admin->remote) >= 0 ? admin->remote.due_ms : UINT64_MAX};
    uint64_t due_ms = admin->checks_due_ms;
    for (size_t i = 0; i < sizeof(others_ms) / sizeof(others_ms[0]); i++) {
        due_ms = others_ms[i] < due_ms ? others_ms[i] : due_ms;
    }
    int left_ms = due_ms > now_ms ? (int)(due_ms - now_ms) : 0;
    return control_ms >= 0 && control_ms < left_ms ? control_ms : left_ms;
}

/* As `henge reload`, but nobody waits for the reply: the log tells the result. */
static void reload_order(const struct henge_admin *admin) {
    json_t *request = json_pack("{ss}", "verb", "reload");
    if (!worker_submit(admin->worker, CONTROL_NOBODY, change_reload, request)) {
        admin_log(HENGE_LOG_WARN, "settings: too many calls are pending; try again later");
    }
    json_decref(request);
}

/* Takes the signals that wait. True: henged must end. */
static bool is_told_to_stop(const struct henge_admin *admin) {
    const enum service_order order = service_order_take(admin->signal_fd);
    if (order == SERVICE_RELOAD) {
        reload_order(admin);
    }
    return order == SERVICE_STOP;
}

/* Runs until a signal or a fatal error. Returns the exit code. */
static int loop(struct henge_admin *admin) {
    enum { SIGNALS = 0, EVENTS, MESSAGES, REMOTE, REPLIES, TOPOLOGY, CONTROL };
    struct pollfd fds[CONTROL + CONTROL_POLL_MAX];
    fds[SIGNALS] = (struct pollfd){.fd = admin->signal_fd, .events = POLLIN};
    fds[EVENTS] = (struct pollfd){.fd = henge_events_fd(admin->events), .events = POLLIN};
    fds[MESSAGES] =
        (struct pollfd){.fd = admin->messenger != NULL ? henge_messenger_fd(admin->messenger) : -1,
                        .events = POLLIN};
    fds[REPLIES] = (struct pollfd){.fd = worker_fd(admin->worker), .events = POLLIN};
    for (;;) {
        int timeout_ms;
        uint64_t now_ms = clock_ms();
        fds[REMOTE] = (struct pollfd){.fd = remote_fd(&admin->remote), .events = POLLIN};
        fds[TOPOLOGY] = (struct pollfd){.fd = own_topology_fd(&admin->topology), .events = POLLIN};
        size_t count = control_server_prepare(admin->server, now_ms, &fds[CONTROL], &timeout_ms);
        int ready = poll(fds, CONTROL + count, wait_ms(admin, now_ms, timeout_ms));
        if (ready < 0 && errno == EINTR) {
            continue;
        }
        if (ready < 0) {
            admin_log(HENGE_LOG_ERROR, "poll: %s", strerror(errno));
            return HENGED_EXIT_FAILURE;
        }
        now_ms = clock_ms();
        if (fds[SIGNALS].revents != 0 && is_told_to_stop(admin)) {
            return HENGED_EXIT_OK;
        }
        topology_turn(admin, fds[TOPOLOGY].revents != 0, now_ms);
        if (fds[EVENTS].revents != 0) {
            event_feed_turn(admin, now_ms);
        }
        if (fds[MESSAGES].revents != 0 || now_ms >= admin->messages_due_ms) {
            messages_turn(admin, now_ms);
        }
        if (admin->has_name_conflict) {
            admin_log(
                HENGE_LOG_ERROR,
                "name conflict: another live process is named %s; exiting. Restart henged with a "
                "different --name",
                henge_node_name(admin->node));
            return admin->options->conflict_exit_code;
        }
        if (fds[REPLIES].revents != 0) {
            replies_forward(admin, now_ms);
        }
        control_server_turn(admin->server, now_ms, &fds[CONTROL], count);
        remote_turn(&admin->remote, now_ms);
        checks_run(admin, now_ms);
    }
}

/* ---- stop ---- */

/* After a failure, such as a name conflict, the node must not say that it leaves. */
static void stop(struct henge_admin *admin, int code) {
    event_log_flush(&admin->event_log);
    members_save(admin, clock_ms(), true);
    service_stopping();
    own_node_close(admin, code == HENGED_EXIT_OK);
}
