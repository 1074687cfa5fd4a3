/* health.c - see health.h. */
#include "replication/servers/frontend/process/health.h"

#include "replication/servers/frontend/access/credentials.h"
#include "replication/servers/frontend/commands/statistics.h"
#include "replication/servers/frontend/connections/listeners.h"
#include "replication/servers/frontend/connections/newcomers.h"
#include "replication/servers/frontend/support/log.h"

#include <errno.h>
#include <henge/conditions.h>
#include <henge/secrets.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define CHECK_NS UINT64_C(500000000)
#define REJECTION_HOLD_NS UINT64_C(10000000000) /* clients retry, so a pause is not a recovery */

enum {
    NEAR_LIMIT_PERCENT = 90,
    BELOW_LIMIT_PERCENT = 80, /* clears the warning */
    /* A certificate is expiring in the last tenth of its life, when any automatic renewal is
     * overdue, but not for longer than this. */
    EXPIRING_S_MAX = 14 * 24 * 3600,
    DATE_BYTES = 32
};

struct report {
    char cause[HENGE_CONDITION_TEXT_BYTES]; /* empty if the condition does not hold */
    const char *remedy;
};

struct inputs {
    struct credentials_status credentials;
    size_t clients_max;
    int64_t wall_s;
    uint64_t now_ns;
    bool is_active; /* the condition that is being checked */
};

#define CAUSE(report, ...) snprintf((report)->cause, sizeof((report)->cause), __VA_ARGS__)

/* --- Credentials --- */
static const char *const certificate_names[TLS_CERTIFICATE_COUNT] = {
    [TLS_OWN_CERTIFICATE] = "the certificate in tls_cert_file",
    [TLS_ISSUER] = "the intermediate certificate in tls_cert_file",
    [TLS_LATER_ISSUER] = "a further intermediate certificate in tls_cert_file",
    [TLS_CLIENT_CA] = "the CA certificate in tls_client_ca_file"};

static const char *date_of(int64_t unix_s, char text[DATE_BYTES]) {
    const time_t time = (time_t)unix_s;
    struct tm fields = {0};
    gmtime_r(&time, &fields);
    strftime(text, DATE_BYTES, "%Y-%m-%d %H:%M:%S UTC", &fields);
    return text;
}

#define RENEW_REMEDY "replace the file with a renewed one, which takes effect without a restart"

static void check_certificate_invalid(const struct inputs *inputs, struct report *out) {
    char date[DATE_BYTES];
    for (size_t i = 0; i < TLS_CERTIFICATE_COUNT; i++) {
        const struct validity *validity = &inputs->credentials.validity[i];
        if (i == TLS_LATER_ISSUER) {
            continue;
        }
        if (validity->not_after_s != 0 && inputs->wall_s > validity->not_after_s) {
            CAUSE(out, "clients cannot connect, because %s expired at %s", certificate_names[i],
                  date_of(validity->not_after_s, date));
            out->remedy = RENEW_REMEDY;
            return;
        }
        if (inputs->wall_s < validity->not_before_s) {
            CAUSE(out, "clients cannot connect, because %s is not valid until %s",
                  certificate_names[i], date_of(validity->not_before_s, date));
            out->remedy = "check this machine's clock, or install a certificate that is valid now";
            return;
        }
    }
}

static void check_certificate_expiring(const struct inputs *inputs, struct report *out) {
    char date[DATE_BYTES];
    for (size_t i = 0; i < TLS_CERTIFICATE_COUNT; i++) {
        const struct validity *validity = &inputs->credentials.validity[i];
        const int64_t left_s = validity->not_after_s - inputs->wall_s;
        if (left_s >= 0 && left_s < EXPIRING_S_MAX &&
            left_s < (validity->not_after_s - validity->not_before_s) / 10) {
            CAUSE(out, "%s expires at %s", certificate_names[i],
                  date_of(validity->not_after_s, date));
            out->remedy = RENEW_REMEDY;
            return;
        }
    }
}

static void check_credentials_not_applied(const struct inputs *inputs, struct report *out) {
    if (inputs->credentials.has_reload_failed) {
        CAUSE(out, "the previous credentials are still in effect: %.320s",
              inputs->credentials.reload_problem);
        out->remedy = "fix the file before this member restarts; it is reloaded automatically";
    }
}

/* --- Connections --- */
#define LIMIT_REMEDY                                                                               \
    "close idle connections, spread the clients over more members, or raise the limit on open files if that is what limits them"

static void check_clients_rejected(const struct inputs *inputs, struct report *out) {
    static uint64_t seen_count, until_ns;
    const struct rejections rejections = listeners_rejections();
    if (rejections.count != seen_count) {
        seen_count = rejections.count;
        until_ns = inputs->now_ns + REJECTION_HOLD_NS;
    }
    if (inputs->now_ns >= until_ns) {
        return;
    }
    const int error = rejections.last_error;
    if (error == 0) {
        CAUSE(out, "new clients are rejected, because this member has reached its limit of %zu",
              inputs->clients_max);
        out->remedy = LIMIT_REMEDY;
    } else {
        CAUSE(out, "new clients cannot be accepted: %s", strerror(error));
        out->remedy = error == EMFILE || error == ENFILE
                          ? "raise the limit on open files, or close idle connections"
                          : "free memory on this machine, or close idle connections";
    }
}

/* Connections that have not authenticated make way for new ones, so they do not count. */
static void check_clients_near_limit(const struct inputs *inputs, struct report *out) {
    const size_t all = clients_total(), newcomers = newcomers_total(), limit = inputs->clients_max;
    const size_t percent = inputs->is_active ? BELOW_LIMIT_PERCENT : NEAR_LIMIT_PERCENT;
    if (all > newcomers && 100 * (all - newcomers) >= percent * limit) {
        CAUSE(out, "this member is close to its limit of %zu clients", limit);
        out->remedy = LIMIT_REMEDY;
    }
}

/* --- Reporting --- */
static const struct rule {
    const char *name;
    enum henge_severity severity;
    void (*check)(const struct inputs *inputs, struct report *out);
} rules[] = {
    {"kv.certificate_invalid", HENGE_SEVERITY_CRITICAL, check_certificate_invalid},
    {"kv.clients_rejected", HENGE_SEVERITY_CRITICAL, check_clients_rejected},
    {"kv.credentials_not_applied", HENGE_SEVERITY_WARNING, check_credentials_not_applied},
    {"kv.certificate_expiring", HENGE_SEVERITY_WARNING, check_certificate_expiring},
    {"kv.clients_near_limit", HENGE_SEVERITY_WARNING, check_clients_near_limit},
};

enum { RULES = sizeof(rules) / sizeof(rules[0]) };

static void warn_unless_defined(const char *name, enum henge_status status) {
    if (status != HENGE_OK) {
        server_log(HENGE_LOG_WARN, "the condition %s will not be reported: %s", name,
                   henge_status_text(status));
    }
}

static enum henge_status watch_secrets(struct henge_node *node,
                                       const struct server_settings *settings) {
    const struct {
        const char *setting, *path;
    } files[] = {{"password_file", settings->password_file},
                 {"tls_key_file", settings->tls_key_file},
                 {"tls_cert_file", settings->tls_cert_file},
                 {"tls_client_ca_file", settings->tls_client_ca_file}};
    enum henge_status status = HENGE_OK;
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]) && status == HENGE_OK; i++) {
        status = henge_secret_watch(node, files[i].setting, files[i].path);
    }
    return status == HENGE_OK && settings->config_file != nullptr
               ? henge_secret_watch_config(node, settings->config_file)
               : status;
}

void health_open(struct henge_node *node, const struct server_settings *settings) {
    warn_unless_defined("secret_exposed", watch_secrets(node, settings));
    for (const struct rule *rule = rules; rule < rules + RULES; rule++) {
        warn_unless_defined(rule->name,
                            henge_condition_define(node, rule->name, rule->severity, false));
    }
}

static enum henge_status publish(struct henge_node *node, const char *name,
                                 const struct report *report) {
    return report->cause[0] != '\0'
               ? henge_condition_raise(node, name, report->cause, report->remedy)
               : henge_condition_clear(node, name);
}

void health_watch(struct henge_node *node, size_t clients_max, uint64_t now_ns) {
    static struct report published[RULES];
    static uint64_t due_ns;
    if (now_ns < due_ns) {
        return;
    }
    due_ns = now_ns + CHECK_NS;
    struct inputs inputs = {.credentials = credentials_status(),
                            .clients_max = clients_max,
                            .wall_s = time(NULL),
                            .now_ns = now_ns};
    for (size_t i = 0; i < RULES; i++) {
        struct report report = {.cause = ""};
        inputs.is_active = published[i].cause[0] != '\0';
        rules[i].check(&inputs, &report);
        if (strcmp(report.cause, published[i].cause) != 0 &&
            publish(node, rules[i].name, &report) == HENGE_OK) {
            published[i] = report;
        }
    }
}
