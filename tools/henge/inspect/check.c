/* check.c - `henge check`: one line and an exit code for monitors, as Nagios, Icinga, Sensu and
 * others expect of a plugin. */
#include "admin/common/health.h"
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/verbs.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

enum { TIMEOUT_S = 5, TIMEOUT_MAX_S = 60, MEMBERS_MAX = 100000 };

struct check_options {
    long timeout_s;
    long alive; /* fewer are critical */
};

static error_t check_parse(int key, char *argument, struct argp_state *state) {
    struct check_options *options = state->input;
    switch (key) {
    case 't':
        options->timeout_s = command_parse_seconds(state, "--timeout", argument, TIMEOUT_MAX_S);
        return 0;
    case 'a':
        options->alive = command_parse_number(state, "--alive", argument, 1, MEMBERS_MAX);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Bounds all of it, also the search for a daemon that is just starting. */
static void on_timeout(int signal) {
    static const char line[] = "HENGE CRITICAL - the daemon did not respond in time\n";
    (void)signal;
    (void)!write(STDOUT_FILENO, line, sizeof(line) - 1);
    _exit(HEALTH_CRITICAL);
}

/* " [no_majority, members_down]" */
static void condition_names_print(const json_t *conditions, FILE *out) {
    size_t index;
    const json_t *condition;
    json_array_foreach(conditions, index, condition) {
        fprintf(out, "%s%s", index == 0 ? " [" : ", ", json_text(condition, "name", "?"));
    }
    fputs(json_array_size(conditions) > 0 ? "]" : "", out);
}

void show_check(const json_t *document, FILE *out) {
    const json_t *worst = json_array_get(json_object_get(document, "findings"), 0);
    const int64_t alive = json_number(document, "alive", 0);
    fprintf(out, "HENGE %s - ", json_text(document, "level", "?"));
    if (worst != NULL) {
        fputs(json_text(worst, "text", "?"), out);
        condition_names_print(json_object_get(document, "conditions"), out);
    } else if (alive == 1) {
        fputs("this node is the only member", out);
    } else {
        fprintf(out, "all %" PRId64 " members are alive%s", alive,
                json_fraction(document, "agreement", 1) < 1 ? "" : " and agree");
    }
    fprintf(out, " | alive=%" PRId64 " suspect=%" PRId64 " dead=%" PRId64 " agreement=%.0f%%\n",
            alive, json_number(document, "suspect", 0), json_number(document, "dead", 0),
            json_fraction(document, "agreement", 0) * 100);
}

int verb_check(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"timeout", 't', "SECONDS", 0, "Critical if the daemon takes longer (default 5)", 0},
        {"alive", 'a', "N", 0, "Critical if fewer than N members are alive", 0},
        {0}};
    static const struct argp argp = {
        .options = list,
        .parser = check_parse,
        .doc =
            "Health check for monitoring systems: prints one line and exits with 0 (OK), 1 "
            "(warning), 2 (critical) or 3 (unknown: a usage error, or a node that cannot read its "
            "managed topology).\vThe exit code is the severity of the node's worst active "
            "condition, and the line ends with the names of all active conditions. A daemon that "
            "does not respond is critical. 'henge status' shows each condition's cause and remedy.",
        .children = common_options_child};
    struct check_options options = {.timeout_s = TIMEOUT_S};
    argp_err_exit_status = HEALTH_UNKNOWN;
    command_parse(&argp, argc, argv, &options);
    (void)signal(SIGALRM, on_timeout);
    (void)alarm((unsigned)options.timeout_s);
    json_t *document = health_ask(false, (unsigned)options.timeout_s * 1000);
    if (document == NULL) {
        const char *reason = command_failure(); /* behind a semicolon is advice for people */
        printf("HENGE CRITICAL - %.*s\n", (int)strcspn(reason, ";"), reason);
        return HEALTH_CRITICAL;
    }
    health_require_alive(document, options.alive);
    const int code = command_show(document, show_check);
    const enum health_level level = code == COMMAND_OK ? health_level_of(document) : HEALTH_UNKNOWN;
    json_decref(document);
    return (int)level;
}
