/* henge_http.c - a web page, metrics and health checks of one henged. It is a separate process,
 * which has neither the cluster key nor a way to change anything, and costs the node only its
 * replies on the control socket. `henged --http` starts it, and so does `henge http`.
 *
 * One thread runs libmicrohttpd and takes a sample for the history every few seconds. It blocks
 * while it waits for the daemon, so all requests except /healthz are queued and served one at a
 * time, with the sockets read in between. A liveness probe thus overtakes pending scrapes. */
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/control/client.h"
#include "tools/http/clients.h"
#include "tools/http/history.h"
#include "admin/support/listen.h"
#include "tools/http/routes.h"

#include <argp.h>
#include <errno.h>
#include <microhttpd.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { IDLE_S = 10, CONNECTION_BYTES = 16 * 1024, SAMPLE_ASK_MS = 1000 };
enum { BUSY_RUNS_MAX = 16 }; /* constant socket activity must not starve the queue */

struct options {
    const char *address;
    const char *control;
    int listen_fd; /* -1: `address` is to be opened */
};

static struct history history;
static bool is_local; /* only this host can reach the page */

/* ---- requests ---- */

/* A web site may let its own name point to 127.0.0.1 and so read what a browser on this host can
 * reach. Its name then stands in the Host header, where an address or "localhost" belongs. */
static bool is_meant_for_us(struct MHD_Connection *connection) {
    const char *host = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Host");
    if (!is_local || host == NULL) {
        return true;
    }
    const size_t name_bytes = strcspn(host, ":");
    return host[0] == '[' || strspn(host, "0123456789.") == name_bytes ||
           (name_bytes == strlen("localhost") && strncasecmp(host, "localhost", name_bytes) == 0);
}

static enum MHD_Result answer_send(struct MHD_Connection *connection, const struct answer *answer) {
    static const char *const headers[][2] = {
        {"Cache-Control", "no-store"},
        {"Content-Security-Policy",
         "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
        {"X-Content-Type-Options", "nosniff"},
        {"Referrer-Policy", "no-referrer"}};
    /* libmicrohttpd does not write to the bytes. */
    struct MHD_Response *response =
        answer->bytes == NULL
            ? NULL
            : MHD_create_response_from_buffer(answer->count, (void *)(uintptr_t)answer->bytes,
                                              answer->is_static ? MHD_RESPMEM_PERSISTENT
                                                                : MHD_RESPMEM_MUST_FREE);
    if (response == NULL) {
        return MHD_NO; /* out of memory: the connection is closed */
    }
    for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++) {
        (void)MHD_add_response_header(response, headers[i][0], headers[i][1]);
    }
    (void)MHD_add_response_header(response, "Content-Type", answer->type);
    const enum MHD_Result result = MHD_queue_response(connection, answer->status, response);
    MHD_destroy_response(response);
    http_clients_on_response(connection, answer->is_static ? 0 : answer->count);
    return result;
}

static struct answer refusal(unsigned status, const char *text) {
    return (struct answer){.status = status,
                           .type = "text/plain; charset=utf-8",
                           .bytes = text,
                           .count = strlen(text),
                           .is_static = true};
}

/* Called first with the headers, then for each part of a body, and last with its end. */
static enum MHD_Result request_answer(void *context, struct MHD_Connection *connection,
                                      const char *path, const char *method, const char *version,
                                      const char *upload, size_t *upload_bytes, void **state) {
    static int has_headers, was_queued;
    struct answer answer;
    (void)version;
    (void)upload;
    if (*state == NULL) {
        *state = &has_headers;
        return MHD_YES;
    }
    if (*upload_bytes > 0) { /* the body is ignored */
        *upload_bytes = 0;
        return MHD_YES;
    }
    if (http_clients_is_closing(connection)) {
        return MHD_NO;
    }
    if (*state != &was_queued && strcmp(path, "/healthz") != 0 &&
        http_clients_suspend(connection)) {
        *state = &was_queued;
        return MHD_YES;
    }
    if (strcmp(method, MHD_HTTP_METHOD_GET) != 0 && strcmp(method, MHD_HTTP_METHOD_HEAD) != 0) {
        answer =
            refusal(MHD_HTTP_METHOD_NOT_ALLOWED, "this server is read-only; use GET or HEAD\n");
    } else if (!is_meant_for_us(connection)) {
        answer = refusal(MHD_HTTP_FORBIDDEN,
                         "the Host header must be an IP address of this host or localhost\n");
    } else {
        const struct query query = {
            .key = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "key"),
            .include = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "include"),
            .exclude = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "exclude"),
            .members = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "members"),
            .zones = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "zones"),
            .ticket = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "ticket"),
            .all_replicas =
                MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "all_replicas"),
            .count = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "count")};
        answer = site_answer(context, path, &query);
    }
    return answer_send(connection, &answer);
}

/* ---- the loop ---- */

static void sample_take(const struct site *site) {
    struct reason reason;
    json_t *request = json_object();
    json_put_text(request, "verb", "info");
    json_t *info = control_client_ask(site->control, request, SAMPLE_ASK_MS, &reason);
    history_add(&history, info, (int64_t)(time_now_ms() / 1000));
    json_decref(info);
    json_decref(request);
}

/* Starts one piece of work that may wait for the daemon. */
static void queue_advance(const struct site *site, uint64_t *sample_due_ms) {
    if (clock_ms() >= *sample_due_ms) {
        sample_take(site);
        *sample_due_ms = clock_ms() + HISTORY_PERIOD_MS;
    } else {
        http_clients_resume_next();
    }
}

/* Until standard input ends, if `is_child`: then henged has ended too. */
static int serve(struct MHD_Daemon *http, const struct site *site, bool is_child) {
    const union MHD_DaemonInfo *info = MHD_get_daemon_info(http, MHD_DAEMON_INFO_EPOLL_FD);
    uint64_t sample_due_ms = 0;
    bool has_closed = false;
    unsigned busy_runs = 0;
    if (info == NULL) {
        return EXIT_FAILURE;
    }
    for (;;) {
        const uint64_t now_ms = clock_ms();
        const bool has_work = now_ms >= sample_due_ms || http_clients_has_suspended();
        struct pollfd fds[] = {{.fd = info->epoll_fd, .events = POLLIN},
                               {.fd = is_child ? STDIN_FILENO : -1, .events = POLLIN}};
        MHD_UNSIGNED_LONG_LONG http_ms = UINT64_MAX;
        /* At its connection limit libmicrohttpd stops watching the listener, and resumes only in
         * the run after the one that closed a connection. */
        uint64_t wait_ms = has_closed || has_work ? 0 : sample_due_ms - now_ms;
        if (MHD_get_timeout(http, &http_ms) == MHD_YES && http_ms < wait_ms) {
            wait_ms = http_ms;
        }
        if (poll(fds, 2, (int)wait_ms) < 0 && errno != EINTR) {
            perror("henge-http: poll");
            return EXIT_FAILURE;
        }
        if (fds[1].revents != 0) {
            return EXIT_SUCCESS;
        }
        const bool is_idle = fds[0].revents == 0 && http_ms != 0 && !has_closed;
        if (has_work && (is_idle || ++busy_runs == BUSY_RUNS_MAX)) {
            busy_runs = 0;
            queue_advance(site, &sample_due_ms);
        }
        const unsigned long closed = http_clients_closed();
        (void)MHD_run(http);
        has_closed = http_clients_closed() != closed;
        http_clients_resume_closing();
    }
}

/* ---- options ---- */

static error_t option_parse(int key, char *argument, struct argp_state *state) {
    struct options *options = state->input;
    switch (key) {
    case 's':
        options->control = argument;
        return 0;
    case 'l':
        options->listen_fd = (int)strtol(argument, NULL, 10);
        return 0;
    case ARGP_KEY_ARG:
        if (state->arg_num > 0) {
            return ARGP_ERR_UNKNOWN;
        }
        options->address = argument;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp_option option_list[] = {
    {"control", 's', "PATH", 0, "Control socket of the daemon", 0},
    {"listen-fd", 'l', "FD", OPTION_HIDDEN, NULL, 0}, /* for henged */
    {0}};
static const struct argp argp = {
    .options = option_list,
    .parser = option_parse,
    .args_doc = "ADDRESS",
    .doc = "Serves a daemon's status page. Normally started by 'henge http' or 'henged --http'; "
           "see 'henge help http'."};

int main(int argc, char **argv) {
    struct options options = {.address = "", .listen_fd = -1};
    struct reason reason;
    char url[HTTP_URL_BYTES];
    argp_program_version = "henge " HENGE_VERSION;
    argp_err_exit_status = 2;
    if (argp_parse(&argp, argc, argv, 0, NULL, &options) != 0) {
        return 2;
    }
    if (options.control == NULL) {
        fputs("henge-http: -s PATH is required; use 'henge http' to find the daemon "
              "automatically\n",
              stderr);
        return 2;
    }
    const bool is_child = options.listen_fd >= 0;
    (void)signal(SIGPIPE, SIG_IGN); /* a client may have gone */
    if (is_child) {
        (void)signal(SIGINT, SIG_IGN); /* of the terminal: henged still leaves its cluster */
        /* Exit immediately with the parent, because the next henged needs the same port. */
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    }
    const int fd = is_child ? options.listen_fd : http_listen(options.address, &reason);
    if (fd < 0 || !http_url(fd, url)) {
        fprintf(stderr, "henge-http: %s\n", fd < 0 ? reason.text : "--listen-fd is not a socket");
        return EXIT_FAILURE;
    }
    is_local = http_is_local(fd);
    const struct site site = {.control = options.control, .history = &history};
    struct MHD_Daemon *http = MHD_start_daemon(
        MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME, 0, NULL, NULL, request_answer,
        (void *)(uintptr_t)&site, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT,
        http_clients_init(), MHD_OPTION_NOTIFY_CONNECTION, http_clients_on_connection, NULL,
        MHD_OPTION_NOTIFY_COMPLETED, http_clients_on_completed, NULL, MHD_OPTION_CONNECTION_TIMEOUT,
        (unsigned)IDLE_S, MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)CONNECTION_BYTES,
        MHD_OPTION_END);
    if (http == NULL) {
        fputs("henge-http: cannot start libmicrohttpd\n", stderr);
        return EXIT_FAILURE;
    }
    if (!is_child) {
        printf("%s\n", url);
        (void)fflush(stdout);
    }
    const int code = serve(http, &site, is_child);
    while (http_clients_has_suspended()) { /* libmicrohttpd cannot stop otherwise */
        http_clients_resume_next();
    }
    MHD_stop_daemon(http);
    return code;
}
