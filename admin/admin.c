/* admin.c - henge/admin.h: runs server.h on a thread, with an application's settings.
 *
 * The only work on an application thread is reading or changing the topology, which happens inside
 * its poll. Those calls are paced, so a flood of requests slows down only the requests. If the
 * application stops polling, `henge topology` fails after a second, and /readyz fails with
 * application_not_ready. /healthz runs no callback and overtakes queued scrapes. If henge-http
 * exits, it is restarted. A reload does not change the settings of this interface, and `join`,
 * `http`, `events --follow` and key rotation do not work through `henge --on`. */
#include "admin/server.h"
#include "admin/support/log.h"
#include "admin/common/clock.h"
#include "base/caller_struct.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { FAILURE_PAUSE_MS = 1000 };

struct embedded_admin {
    struct henge_admin admin; /* first, so that the handle points to both */
    struct admin_options settings;
    struct henge_log log;
    char control[CONTROL_PATH_BYTES]; /* a copy for other threads: a reload rewrites `settings` */
    pthread_t thread;
    bool has_thread;
    int stop_fd;
    pid_t pid;
};

/* ---- settings ---- */

static const char *given_value(const struct henge_admin_options *options, const char *key) {
    return strcmp(key, "control") == 0  ? options->control
           : strcmp(key, "http") == 0   ? options->http
           : strcmp(key, "remote") == 0 ? options->remote
                                        : NULL;
}

/* Returns HENGE_EMPTY if they ask for nothing to be served. */
static enum henge_status settings_read(const struct henge_admin_options *options,
                                       struct admin_options *settings,
                                       char reason[HENGE_REASON_BYTES]) {
    bool is_wanted = false;
    for (const struct henge_config_key *row = admin_own_settings; row->key != NULL; row++) {
        char variable[FLAG_NAME_BYTES];
        const char *given = given_value(options, row->key);
        admin_variable_name(row->key, variable);
        const char *value = given != NULL ? given : secure_getenv(variable);
        if (value == NULL || value[0] == '\0' || !admin_option_applies(settings, row->key)) {
            continue;
        }
        if (admin_option_set(settings, row->key, value, reason, HENGE_REASON_BYTES) != HENGE_OK) {
            return HENGE_INVALID;
        }
        if (given == NULL) {
            admin_origin_note(settings, row->key, FROM_ENVIRONMENT);
        }
        is_wanted |= strcmp(row->key, "remote") == 0
                         ? settings->remote != REMOTE_NONE
                         : strcmp(row->key, "handler_timeout_ms") != 0 &&
                               strcmp(row->key, "http_keys") != 0 &&
                               strcmp(row->key, "http_ring") != 0;
    }
    return is_wanted ? HENGE_OK : HENGE_EMPTY;
}

static enum henge_status fail(enum henge_status status, const char *what, const char *why,
                              char reason[HENGE_REASON_BYTES]) {
    snprintf(reason, HENGE_REASON_BYTES, "%.100s: %.900s", what,
             why[0] != '\0' ? why : henge_status_text(status));
    return status;
}

static enum henge_status settings_check(struct admin_options *settings,
                                        char reason[HENGE_REASON_BYTES]) {
    struct reason why;
    /* The polling thread could not close the interface, which waits for calls into the runtime. */
    if (settings->config.threads == 0) {
        return fail(HENGE_UNSUPPORTED, "threads",
                    "the operator interface needs a runtime with threads; set threads to 1 or more",
                    reason);
    }
    if (settings->http[0] == '\0') {
        return HENGE_OK;
    }
    if (!http_address_check(settings->http, &why)) {
        return fail(HENGE_INVALID, "http", why.text, reason);
    }
    if (!web_page_validate(settings->http, &why)) {
        return fail(HENGE_SYSTEM, "http", why.text, reason);
    }
    /* henge-http gets its answers from the control socket. */
    settings->is_control_default = settings->control[0] == '\0';
    return settings->is_control_default &&
                   !control_path_default(settings->config.name, settings->control)
               ? fail(HENGE_INVALID, "control", "the default path is too long; set one", reason)
               : HENGE_OK;
}

/* ---- the thread ---- */

static bool is_never_urgent(void) {
    return false;
}

static void *thread_main(void *argument) {
    struct embedded_admin *embedded = argument;
    enum admin_wake wake;
    admin_log_bind(&embedded->log);
    while ((wake = admin_turn(&embedded->admin, embedded->stop_fd, UINT64_MAX)) != ADMIN_WOKEN) {
        if (wake == ADMIN_FAILED) {
            sleep_ms(FAILURE_PAUSE_MS);
        }
    }
    return NULL;
}

static enum henge_status start(struct embedded_admin *embedded, struct henge_node *node,
                               struct henge_topology *topology, char reason[HENGE_REASON_BYTES]) {
    struct henge_admin *admin = &embedded->admin;
    struct reason why;
    const char *what = "";
    if (!admin_listen(admin, &why)) {
        snprintf(reason, HENGE_REASON_BYTES, "%s", why.text);
        return HENGE_SYSTEM;
    }
    const enum henge_status status = admin_attach(admin, node, topology, &what);
    if (status != HENGE_OK) {
        return fail(status, what, "", reason);
    }
    embedded->stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    const int error = embedded->stop_fd < 0
                          ? errno
                          : pthread_create(&embedded->thread, NULL, thread_main, embedded);
    if (error != 0) {
        return fail(HENGE_SYSTEM, "cannot start a thread", strerror(error), reason);
    }
    embedded->has_thread = true;
    (void)pthread_setname_np(embedded->thread, "henge-admin");
    return HENGE_OK;
}

static enum henge_status embedded_open(struct embedded_admin *embedded, struct henge_node *node,
                                       const struct henge_config *config,
                                       const struct henge_admin_options *options,
                                       char reason[HENGE_REASON_BYTES]) {
    struct henge_admin *admin = &embedded->admin;
    struct admin_options *settings = &embedded->settings;
    sigset_t all, before;
    embedded->stop_fd = -1;
    embedded->pid = getpid();
    if (!caller_struct_read(&embedded->log, sizeof(embedded->log),
                            CALLER_STRUCT_FIRST_BYTES(struct henge_log, write), options->log)) {
        return fail(HENGE_INVALID, "log", CALLER_STRUCT_UNKNOWN("henge_log"), reason);
    }
    admin->options = settings;
    settings->is_embedded = true;
    settings->has_reload = options->reload != NULL;
    admin_options_take_config(settings, config);
    enum henge_status status = settings_read(options, settings, reason);
    if (status == HENGE_OK) {
        status = settings_check(settings, reason);
    }
    if (status != HENGE_OK) {
        return status;
    }
    memcpy(embedded->control, settings->control, sizeof(embedded->control));
    admin->application = application_create(options, config, henge_node_name(node));
    admin->reload.source = application_read_settings;
    admin->reload.context = admin->application;
    if (admin->application == NULL) {
        return HENGE_NO_MEMORY;
    }
    /* The threads inherit the mask and the log. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const struct henge_log *log = admin_log_bind(&embedded->log);
    status = start(embedded, node, options->topology, reason);
    admin_log_bind(log);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return status;
}

static void embedded_close(struct embedded_admin *embedded) {
    struct henge_admin *admin = &embedded->admin;
    const struct henge_log *log = admin_log_bind(&embedded->log);
    if (embedded->has_thread) {
        (void)eventfd_write(embedded->stop_fd, 1);
        pthread_join(embedded->thread, NULL);
    }
    (void)admin_stop(admin);
    admin_detach(admin);
    admin_close(admin, is_never_urgent);
    application_destroy(admin->application);
    admin_log_bind(log);
    if (embedded->stop_fd >= 0) {
        close(embedded->stop_fd);
    }
    explicit_bzero(&embedded->settings, sizeof(embedded->settings)); /* they have the key */
    explicit_bzero(&admin->reload.in_force, sizeof(admin->reload.in_force));
    free(embedded);
}

enum henge_status henge_admin_open(struct henge_node *node, const struct henge_config *config,
                                   const struct henge_admin_options *given,
                                   struct henge_admin **admin_out, char *reason_out,
                                   size_t reason_bytes) {
    struct henge_admin_options options = {0};
    char reason[HENGE_REASON_BYTES] = "";
    struct embedded_admin *embedded = NULL;
    enum henge_status status;
    if (config->size_bytes == 0 ||
        (given != NULL && !caller_struct_has_size(given, sizeof(given->size_bytes)))) {
        status = fail(HENGE_INVALID, "size_bytes", "set it in the config and the options", reason);
    } else if (!caller_struct_is_known(config, sizeof(*config))) {
        status = fail(HENGE_INVALID, "config", CALLER_STRUCT_UNKNOWN("henge_config"), reason);
    } else if (!caller_struct_read(&options, sizeof(options), sizeof(options.size_bytes), given)) {
        status =
            fail(HENGE_INVALID, "options", CALLER_STRUCT_UNKNOWN("henge_admin_options"), reason);
    } else {
        embedded = calloc(1, sizeof(*embedded));
        status = embedded != NULL ? embedded_open(embedded, node, config, &options, reason)
                                  : HENGE_NO_MEMORY;
    }
    *admin_out = status == HENGE_OK ? &embedded->admin : NULL;
    if (status != HENGE_OK && embedded != NULL) {
        embedded_close(embedded);
    }
    status = status == HENGE_EMPTY ? HENGE_OK : status;
    if (reason_out != NULL && reason_bytes > 0) {
        snprintf(reason_out, reason_bytes, "%s",
                 status == HENGE_OK || reason[0] != '\0' ? reason : henge_status_text(status));
    }
    return status;
}

void henge_admin_close(struct henge_admin *admin) {
    struct embedded_admin *embedded = (struct embedded_admin *)admin;
    /* A forked child has none of the threads, and the socket file is its parent's. */
    if (admin != NULL && embedded->pid == getpid()) {
        embedded_close(embedded);
    }
}

const char *henge_admin_control(const struct henge_admin *admin) {
    return admin != NULL ? ((const struct embedded_admin *)admin)->control : "";
}

const char *henge_admin_url(const struct henge_admin *admin) {
    return admin != NULL ? admin->web.url : "";
}
