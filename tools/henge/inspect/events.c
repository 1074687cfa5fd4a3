/* events.c - `henge events`: the latest events, or each event as it happens. */
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/common/utf8.h"
#include "admin/control/client.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/verbs.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

/* The time is that of the daemon's clock, as in its log. */
void show_event(const json_t *event, FILE *out) {
    char time[TIME_TEXT_BYTES];
    const char *type = json_text(event, "event", "?");
    const char *reason = json_text(event, "reason", "");
    fprintf(out, "%s  %-16s", time_text((uint64_t)json_number(event, "time_ms", 0), time), type);
    if (strcmp(type, "topology-changed") == 0) {
        fprintf(
            out, "  ring %" PRId64 " -> %" PRId64 "  %s", json_number(event, "ring_version_old", 0),
            json_number(event, "ring_version_new", 0), json_text(event, "ring_fingerprint", "?"));
    } else if (strcmp(type, "epoch-changed") == 0) {
        fprintf(out, "  epoch %" PRId64, json_number(event, "epoch", 0));
    } else if (strcmp(type, "resync") == 0) {
        fprintf(out, "  %" PRId64 " events were lost", json_number(event, "lost", 0));
    } else if (strcmp(type, "partitioned") == 0) {
        fputs(json_flag(event, "is_partitioned")
                  ? "  this node appears to be partitioned; it will not declare members dead"
                  : "  this node is no longer partitioned",
              out);
    } else if (strcmp(type, "name-conflict") == 0) {
        fprintf(out, "  another node named %s is running at %s, generation %" PRId64,
                json_text(event, "name", "?"), json_text(event, "address", "?"),
                json_number(event, "generation", 0));
    } else {
        /* The reason "left" would only repeat the type "member-left". */
        const bool adds_detail = reason[0] != '\0' && strstr(type, reason) == NULL;
        const char *change = json_text(event, "change", NULL);
        fprintf(out, "  %s  ", json_text(event, "name", "?"));
        if (adds_detail && change != NULL) {
            fprintf(out, "%s, ", reason);
        }
        fputs(change != NULL ? change
              : adds_detail  ? reason
                             : json_text(event, "address", "?"),
              out);
    }
    fputc('\n', out);
}

static int event_print(json_t *event) {
    if (common_options.as_json) {
        return command_print_json(event);
    }
    utf8_make_printable(event);
    show_event(event, stdout);
    return fflush(stdout) == 0 ? COMMAND_OK : command_fail_output();
}

static int events_latest(void) {
    json_t *reply = command_ask(command_request("events"), COMMAND_ASK_MS);
    if (reply == NULL) {
        return COMMAND_FAILURE;
    }
    size_t index;
    json_t *event;
    int code = COMMAND_OK;
    json_array_foreach(json_object_get(reply, "events"), index, event) {
        code = event_print(event);
        if (code != COMMAND_OK) {
            break;
        }
    }
    json_decref(reply);
    return code;
}

/* Prints events until the daemon ends or the output cannot be written. Always a failure. */
static int events_print_all(struct control_client *client) {
    struct reason reason;
    json_t *line = control_client_next(client, &reason);
    if (line != NULL && !json_flag(line, "ok")) {
        utf8_make_printable(line);
        int code = command_fail("%s", json_text(line, "error", "the daemon rejected the request"));
        json_decref(line);
        return code;
    }
    control_client_follow(client, STDOUT_FILENO);
    int code = COMMAND_OK;
    while (line != NULL && code == COMMAND_OK) {
        json_decref(line);
        line = control_client_next(client, &reason);
        code = line != NULL ? event_print(line) : COMMAND_OK;
    }
    json_decref(line);
    if (code != COMMAND_OK) {
        return code;
    }
    return command_fail("%s", reason.text[0] != '\0' ? reason.text : "the daemon has exited");
}

static int events_follow(void) {
    struct reason reason;
    if (!command_find_daemon()) {
        return COMMAND_FAILURE;
    }
    json_t *request = command_request("events");
    json_put_bool(request, "follow", true);
    request = command_addressed(request, COMMAND_ASK_MS);
    struct control_client *client =
        control_client_open(common_options.control, request, COMMAND_ASK_MS, &reason);
    json_decref(request);
    if (client == NULL) {
        return command_fail("%s", reason.text);
    }
    int code = events_print_all(client);
    control_client_close(client);
    return code;
}

/* argp's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static error_t events_parse(int key, char *argument, struct argp_state *state) {
    bool *with_follow = state->input;
    (void)argument;
    if (key != 'f') {
        return ARGP_ERR_UNKNOWN;
    }
    *with_follow = true;
    return 0;
}

int verb_events(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"follow", 'f', NULL, 0, "Stream new events until interrupted", 0}, {0}};
    static const struct argp argp = {
        .options = list,
        .parser = events_parse,
        .doc =
            "Prints the last 1024 events, one per line, except updates of henge's own metadata. "
            "With --follow, streams all new events instead, and exits with status 1 when the daemon exits.",
        .children = common_options_child};
    bool with_follow = false;
    command_parse(&argp, argc, argv, &with_follow);
    return with_follow ? events_follow() : events_latest();
}
