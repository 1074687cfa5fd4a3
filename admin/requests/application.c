/* application.c - see application.h. */
#include "admin/requests/application.h"
#include "admin/requests/application_metrics.h"
#include "admin/requests/node_changes.h"
#include "admin/requests/transfers_drain.h"
#include "admin/support/log.h"
#include "admin/common/clock.h"
#include "admin/common/health.h"
#include "admin/common/json_tools.h"
#include "admin/control/protocol.h"
#include "base/caller_struct.h"
#include "base/min_max.h"

#include <henge/transfers.h>
#include <stdlib.h>
#include <string.h>

enum { QUERY_MS = 500, COMMAND_MS = 4000 }; /* henge/admin.h documents them */

static enum henge_status metrics_collect(void *context, char *reason_out, size_t reason_bytes) {
    struct application *application = context;
    free(application->metrics_text);
    application->metrics_text = NULL;
    return application_metrics_collect(&application->options, application->node_name,
                                       &application->metrics_text, reason_out, reason_bytes);
}

struct application *application_create(const struct henge_admin_options *options,
                                       const struct henge_config *config, const char *node_name) {
    struct application *application = malloc(sizeof(*application));
    const size_t config_bytes = max_of(config->size_bytes, sizeof(*config));
    struct henge_config *copy = calloc(1, config_bytes);
    if (application == NULL || copy == NULL) {
        free(application);
        free(copy);
        return NULL;
    }
    *application = (struct application){
        .options = *options,
        .node_name = node_name,
        .metrics = {.name = "metrics", .function = metrics_collect, .context = application},
        .ready = {.name = "ready", .function = options->ready, .context = options->context},
        .config = copy,
        .config_bytes = config_bytes};
    return application;
}

void application_destroy(struct application *application) {
    if (application != NULL) {
        callback_finish(&application->metrics);
        callback_finish(&application->ready);
        callback_finish(&application->command);
        explicit_bzero(application->config, application->config_bytes);
        free(application->config);
        free(application->metrics_text);
        free(application);
    }
}

/* ---- readiness and metrics ---- */

static bool reports_ready(struct application *application, char reason_out[HENGE_REASON_BYTES]) {
    return application->ready.function == NULL ||
           callback_run(&application->ready, QUERY_MS, reason_out) == HENGE_OK;
}

static bool is_ready(struct application *application, const char *problem,
                     char reason_out[HENGE_REASON_BYTES]) {
    const bool was_ready = application->unready_since_ms == 0;
    if (problem != NULL) {
        snprintf(reason_out, HENGE_REASON_BYTES, "%s", problem);
    } else if (reports_ready(application, reason_out)) {
        if (!was_ready) {
            admin_log(HENGE_LOG_INFO, "the application is ready");
        }
        application->unready_since_ms = 0;
        return true;
    }
    if (was_ready) {
        admin_log(HENGE_LOG_INFO, "the application is not ready: %s", reason_out);
        application->unready_since_ms = time_now_ms();
    }
    return false;
}

void application_put_condition(struct application *application, struct topology_standing standing,
                               json_t *info) {
    static const char callback_remedy[] =
        "wait if the application is starting or fetching its data; if this lasts, see its log";
    char reason[HENGE_REASON_BYTES];
    char cause[HENGE_REASON_BYTES + 64];
    if (is_ready(application, standing.problem, reason)) {
        return;
    }
    json_t *condition = json_object();
    snprintf(cause, sizeof(cause), "the application is not ready: %s", reason);
    json_put_text(condition, "name", HEALTH_APPLICATION_NOT_READY);
    json_put_text(condition, "severity", henge_severity_text(HENGE_SEVERITY_WARNING));
    json_put_text(condition, "cause", cause);
    json_put_text(condition, "remedy",
                  standing.problem != NULL ? standing.remedy : callback_remedy);
    json_put_time(condition, "since", application->unready_since_ms);
    json_put_bool(condition, "blocks_readiness", true);
    json_put_bool(condition, "blocks_stability", false);
    json_put_bool(condition, HEALTH_ONLY_AWAITS_OWNERS,
                  standing.awaits_owners && reports_ready(application, reason));
    /* The list is ordered by severity, and this is the lowest. */
    (void)json_array_append_new(json_object_get(info, "conditions"), condition);
}

static void flag_print(const struct application *application, FILE *out, const char *name,
                       const char *help, bool value) {
    fprintf(out, "# HELP %s %s\n# TYPE %s gauge\n%s{node=\"%s\"} %d\n", name, help, name, name,
            application->node_name, value);
}

void application_print_metrics(struct application *application, const char *problem, FILE *out) {
    char reason[HENGE_REASON_BYTES];
    flag_print(application, out, "henge_application_ready",
               "1 if the application reports that it is ready.",
               is_ready(application, problem, reason));
    if (application->options.metrics == NULL) {
        return;
    }
    const bool is_ok = callback_run(&application->metrics, QUERY_MS, reason) == HENGE_OK;
    flag_print(application, out, "henge_application_metrics_ok",
               "1 if this scrape includes the application's metrics.", is_ok);
    if (is_ok) {
        fputs(application->metrics_text, out);
    } else {
        fprintf(out, "# The application's metrics are missing: %s\n", reason);
    }
    if (!is_ok && !application->have_metrics_failed) {
        admin_log(HENGE_LOG_WARN, "the application's metrics are missing: %s", reason);
    }
    application->have_metrics_failed = !is_ok;
}

/* ---- commands ---- */

static json_t *unsupported(const struct application *application, const char *verb) {
    return control_error(henge_status_text(HENGE_UNSUPPORTED),
                         "the application that runs %s does not support 'henge %s'; see its "
                         "manual for how to do that",
                         application->node_name, verb);
}

static json_t *failed(const char *verb, enum henge_status status, const char *reason) {
    return control_error(henge_status_text(status), "%s: %s", verb, reason);
}

json_t *application_command(struct worker_context *context, const json_t *request) {
    struct application *application = context->parts.application;
    const struct henge_admin_options *options = &application->options;
    const char *verb = json_text(request, "verb", "");
    struct callback command = {.name = "activate", .function = options->activate};
    char reason[HENGE_REASON_BYTES];
    if (strcmp(verb, "leave") == 0) {
        command = (struct callback){.name = "leave", .function = options->leave};
    } else if (strcmp(verb, "drain") == 0) {
        command = (struct callback){.name = "drain", .function = options->drain};
        json_t *refusal = transfers_drain_refusal(context, request);
        if (refusal != NULL) {
            return refusal;
        }
    }
    if (command.function == NULL) {
        json_t *reply =
            strcmp(verb, "leave") == 0 ? NULL : transfers_drain_command(context, request);
        return reply != NULL ? reply : unsupported(application, verb);
    }
    enum henge_status status = callback_check_idle(&application->command, reason);
    if (status == HENGE_OK) {
        command.context = options->context;
        application->command = command;
        status = callback_run(&application->command, COMMAND_MS, reason);
    }
    if (status == HENGE_OK && strcmp(verb, "drain") == 0 && json_flag(request, "force")) {
        status = henge_node_force_drain(context->node);
    }
    if (status == HENGE_OK && strcmp(verb, "leave") == 0) {
        background_join_end(&context->join); /* an earlier `henge join` must not undo it */
    }
    return status == HENGE_OK ? change_done(context->node) : failed(verb, status, reason);
}

static enum henge_status config_update(void *context, char *reason_out, size_t reason_bytes) {
    const struct application *application = context;
    return application->options.reload(application->options.context, application->config,
                                       reason_out, reason_bytes);
}

json_t *application_read_settings(void *context, const struct admin_options *in_force,
                                  struct admin_options *fresh_out) {
    struct application *application = context;
    char reason[HENGE_REASON_BYTES];
    if (application->options.reload == NULL) {
        return unsupported(application, "reload");
    }
    enum henge_status status = callback_check_idle(&application->command, reason);
    if (status == HENGE_OK) {
        memset(application->config, 0, application->config_bytes);
        *application->config = in_force->config;
        application->config->size_bytes = application->config_bytes;
        application->command =
            (struct callback){.name = "reload", .function = config_update, .context = application};
        status = callback_run(&application->command, COMMAND_MS, reason);
    }
    if (status != HENGE_OK) {
        return failed("reload", status, reason);
    }
    if (!caller_struct_is_known(application->config, sizeof(*application->config))) {
        return failed("reload", HENGE_INVALID, CALLER_STRUCT_UNKNOWN("henge_config"));
    }
    *fresh_out = *in_force;
    admin_options_take_config(fresh_out, application->config);
    return NULL;
}
