/* henged.c - the daemon: runs one node and its operator interface (admin/) as a service. */
#include "admin/support/log.h"
#include "admin/common/clock.h"
#include "tools/daemon/lint.h"
#include "tools/daemon/notify.h"
#include "tools/daemon/startup.h"
#include "tools/henged/options.h"
#include "tools/henged/own_node.h"
#include "tools/henged/preflight.h"
#include "tools/henged/service.h"
#include "tools/henged/watchdog.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

/* Implements --validate and --print-config, which may be combined. Returns the exit code. */
static int inspect(const struct admin_options *options) {
    if (options->validate) {
        const bool is_host_ready = preflight_run(options);
        const int code = startup_validate(&options->config);
        if (!is_host_ready || code != DAEMON_GO_ON) {
            return is_host_ready ? code : DAEMON_EXIT_FAILURE;
        }
    }
    if (options->print_config) {
        admin_options_print(options, stdout);
    } else {
        puts("the configuration is valid");
    }
    return fflush(stdout) == 0 ? DAEMON_EXIT_OK : DAEMON_EXIT_FAILURE;
}

/* A reload reads the file, the environment and the flags again, as at the start. */
static json_t *settings_read(void *context, const struct admin_options *in_force,
                             struct admin_options *fresh_out) {
    static char reasons[8192];
    (void)context;
    if (!henged_options_read_again(in_force, fresh_out, reasons, sizeof(reasons))) {
        return reload_refusal(reasons);
    }
    lint_values(fresh_out);
    return NULL;
}

static void announce(const struct own_node *own) {
    const struct admin_options *options = own->admin.options;
    char address[HENGE_ADDRESS_TEXT_BYTES];
    struct henge_address bound = henge_node_address(own->node);
    char text[256];
    snprintf(text, sizeof(text), "%s on %s (%s), control %s, henged %s", henge_node_name(own->node),
             henge_address_format(&bound, address), henge_runtime_transport(own->runtime),
             options->control, henge_version_text());
    admin_log(HENGE_LOG_INFO, "up: %s", text);
    if (options->config.insecure != 0) {
        admin_log(HENGE_LOG_WARN, "insecure: packets are neither encrypted nor authenticated");
    }
    supervisor_ready(options->ready_fd, text);
}

/* As `henge reload`, but no client waits for the reply: the log has the result. */
static void reload_order(const struct henge_admin *admin) {
    json_t *request = json_pack("{ss}", "verb", "reload");
    if (!worker_submit(admin->worker, CONTROL_NO_CLIENT, change_reload, request)) {
        admin_log(HENGE_LOG_WARN, "settings: too many calls are pending; try again later");
    }
    json_decref(request);
}

/* Runs until a signal or a fatal error. Returns the exit code. */
static int loop(struct own_node *own, int signal_fd) {
    struct henge_admin *admin = &own->admin;
    struct watchdog watchdog;
    uint64_t checks_due_ms = 0;
    watchdog_init(&watchdog);
    for (;;) {
        const enum admin_wake wake = admin_turn(admin, signal_fd, watchdog.due_ms);
        const enum service_order order =
            wake == ADMIN_WOKEN ? service_order_take(signal_fd) : SERVICE_GO_ON;
        if (wake == ADMIN_FAILED || order == SERVICE_STOP) {
            return wake == ADMIN_FAILED ? DAEMON_EXIT_FAILURE : DAEMON_EXIT_OK;
        }
        if (order == SERVICE_RELOAD) {
            reload_order(admin);
        }
        if (admin->has_name_conflict) {
            admin_log(
                HENGE_LOG_ERROR,
                "name conflict: another live process is named %s; exiting. Unless it has replaced "
                "this one, restart henged with a different --name",
                henge_node_name(own->node));
            return admin->options->conflict_exit_code;
        }
        if (henge_condition_is_active(own->node, "upgrade_refused")) {
            return DAEMON_EXIT_FAILURE; /* the log has its cause and remedy */
        }
        watchdog_check(&watchdog, own->node, clock_ms());
        if (checks_due_ms != admin->checks_due_ms) { /* shares the interface's wakeups */
            checks_due_ms = admin->checks_due_ms;
            service_check_terminal();
            own_node_heap_trim();
        }
    }
}

/* The sockets are opened first, so that a second daemon never joins. Returns the exit code. */
static int run(struct own_node *own, int signal_fd) {
    struct henge_admin *admin = &own->admin;
    struct reason reason;
    if (!admin_listen(admin, &reason)) {
        admin_log(HENGE_LOG_ERROR, "%s", reason.text);
        return DAEMON_EXIT_FAILURE;
    }
    if (admin->web.is_open && !web_page_start(&admin->web, admin->options->control)) {
        return DAEMON_EXIT_FAILURE;
    }
    int code = own_node_open(own);
    if (code == DAEMON_GO_ON) {
        announce(own);
        code = loop(own, signal_fd);
        supervisor_stopping();
    }
    /* After a failure, such as a name conflict, the node must not say that it leaves. */
    own_node_close(own, code == DAEMON_EXIT_OK);
    return code;
}

int main(int argc, char **argv) {
    static struct admin_options options;
    static struct own_node own; /* all zero, so that it takes no space in the file */
    own_node_heap_configure();
    own.admin.options = &options;
    own.admin.reload.source = settings_read;
    (void)signal(SIGPIPE, SIG_IGN); /* the log may be a pipe that is no longer read */
    (void)signal(SIGCHLD, SIG_DFL); /* if it were ignored, child processes would have no status */
    /* Stopping waits for a resolver that does not answer: 2 s instead of half a minute. Seeds are
     * resolved again and again, so a failure does no harm. */
    (void)setenv("RES_OPTIONS", "timeout:2 attempts:1", 0);
    int code = henged_options_parse(argc, argv, &options);
    const bool needs_warnings = options.validate && options.log_level < HENGE_LOG_WARN;
    admin_log_init(needs_warnings ? HENGE_LOG_WARN : options.log_level, options.log_as_json);
    /* Also after an error, which a misspelled variable may explain. */
    lint_environment(&henged_program);
    lint_values(&options);
    if (code != DAEMON_GO_ON) {
        return code;
    }
    if (options.validate || options.print_config) {
        return inspect(&options);
    }
    const int signal_fd = preflight_run(&options) ? service_signals_open() : -1;
    if (signal_fd < 0) {
        return DAEMON_EXIT_FAILURE;
    }
    code = run(&own, signal_fd);
    admin_close(&own.admin, service_is_stop_repeated);
    close(signal_fd);
    return code;
}
