/* ok_to_stop.c - `henge topology ok-to-stop`: whether members can stop together without an outage.
 * admin/requests/stop_request.h describes the request. */
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/control/protocol.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/labeled.h"
#include "tools/henge/cli/table.h"
#include "tools/henge/cli/verbs.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { EXIT_NOT_SAFE = 3 };
enum { POLL_MS = 30, RETRY_MS = 1000, ROLL_CALL_MS = 20000, WAIT_MAX_S = 86400 };
enum { NAMES_SHOWN = 50, IMPAIRED_SHOWN = 10 };
enum { NAMES_BYTES_MAX = CONTROL_REQUEST_BYTES_MAX - 4096 }; /* the rest is for zones and --on */

/* ---- output ---- */

static void names_print(const json_t *names, size_t count_max, const char *separator, FILE *out) {
    const size_t count = json_array_size(names);
    for (size_t i = 0; i < count && i < count_max; i++) {
        const char *name = json_string_value(json_array_get(names, i));
        fprintf(out, "%s%s", i > 0 ? separator : "", name != NULL ? name : "?");
    }
    if (count > count_max) {
        fprintf(out, " and %zu more", count - count_max);
    }
}

/* Returns the names in one string, which the caller frees, or NULL. */
static char *names_text(const json_t *names, size_t count_max) {
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    if (out != NULL) {
        names_print(names, count_max, " ", out);
        (void)fclose(out);
    }
    return text;
}

static void ranges_print(const json_t *document, FILE *out) {
    static const char *const headings[] = {"AFTER", "UNTIL", "RING", "OWNERS", NULL};
    const json_t *ranges = json_object_get(document, "ranges");
    const int64_t more =
        json_number(document, "ranges_count", 0) - (int64_t)json_array_size(ranges);
    size_t index;
    const json_t *range;
    if (json_array_size(ranges) == 0) {
        return;
    }
    struct table *table = table_create(headings);
    json_array_foreach(ranges, index, range) {
        char *owners = names_text(json_object_get(range, "owners"), SIZE_MAX);
        table_cell(table, "%s", json_text(range, "after", "?"));
        table_cell(table, "%s", json_text(range, "until", "?"));
        table_cell(table, "%s", json_text(range, "ring", "?"));
        table_cell(table, "%s", owners != NULL ? owners : "?");
        free(owners);
    }
    fputs("\nKey hashes that would have no quorum:\n", out);
    (void)table_finish(table, out);
    if (more > 0) {
        fprintf(out, "and %" PRId64 " more; --ranges lists up to %d\n", more, CONTROL_RANGES_MAX);
    }
}

static void impaired_print(const json_t *impaired, FILE *out) {
    const size_t count = json_array_size(impaired);
    for (size_t i = 0; i < count && i < IMPAIRED_SHOWN; i++) {
        const json_t *member = json_array_get(impaired, i);
        label_print(i == 0 ? "impaired" : "", out);
        fprintf(out, "%s: %s\n", json_text(member, "name", "?"), json_text(member, "problem", "?"));
    }
    if (count > IMPAIRED_SHOWN) {
        label_print("", out);
        fprintf(out, "and %zu more\n", count - IMPAIRED_SHOWN);
    }
}

static void result_show(const json_t *document, FILE *out) {
    const bool is_safe = json_flag(document, "is_safe");
    const bool is_managed = json_number(document, "epoch", 0) != 0;
    const char *safe = is_managed ? "their keys keep a quorum and can fail over"
                                  : "their keys keep a quorum, and the cluster its majority";
    const double already = json_fraction(document, "already_without_quorum", 0);
    char *stopping = names_text(json_object_get(document, "stopping"), NAMES_SHOWN);
    label_print(is_safe ? "SAFE" : "NOT SAFE", out);
    (void)wrapped_print(is_safe ? safe : json_text(document, "reason", "?"), out);
    label_print("stopping", out);
    (void)wrapped_print(stopping != NULL ? stopping : "?", out);
    free(stopping);
    if (is_managed) {
        label_print("failover", out);
        fprintf(out, "%.3g%% of the keys have their primary there in epoch %" PRId64 "\n",
                100 * json_fraction(document, "failing_over", 0),
                json_number(document, "epoch", 0));
    }
    impaired_print(json_object_get(document, "impaired"), out);
    if (already > 0) {
        label_print("already", out);
        fprintf(out, "%.3g%% of the keys lack a quorum of healthy owners now\n", 100 * already);
    }
    ranges_print(document, out);
}

/* A script that ignores the exit code must not get names to stop. */
static void names_show(const json_t *document, FILE *out) {
    if (json_flag(document, "is_safe")) {
        names_print(json_object_get(document, "stopping"), SIZE_MAX, "\n", out);
        fputc('\n', out);
    } else {
        fprintf(stderr, "henge: not safe: %s\n", json_text(document, "reason", "?"));
    }
}

/* ---- the request ---- */

struct stop_input {
    json_t *request, *members, *zones;
    size_t names_bytes;
    long batch_max, wait_s;
    bool is_quiet;
};

static error_t arguments_check(const struct stop_input *input, struct argp_state *state) {
    if (input->names_bytes == 0 && json_array_size(input->zones) == 0 && input->batch_max == 0) {
        argp_error(state, "missing argument: name members, or use --zone or --batch");
        return EINVAL;
    }
    /* Leaving out candidates only makes a batch smaller, but leaving out members changes the
     * question. */
    if (input->names_bytes > NAMES_BYTES_MAX && input->batch_max == 0) {
        argp_error(state, "too many names for one request; use --zone or --batch");
        return EINVAL;
    }
    return 0;
}

static error_t stop_parse(int key, char *argument, struct argp_state *state) {
    struct stop_input *input = state->input;
    switch (key) {
    case 'z':
        json_append_text(input->zones, argument);
        return 0;
    case 'b':
        input->batch_max = command_parse_number(state, "--batch", argument, 1, UINT16_MAX);
        json_put_u64(input->request, "batch_max", (uint64_t)input->batch_max);
        return 0;
    case 'w':
        input->wait_s = command_parse_seconds(state, "--wait", argument, WAIT_MAX_S);
        return 0;
    case 'r':
        json_put_u64(input->request, "ranges_max", CONTROL_RANGES_MAX);
        return 0;
    case 'l':
        json_put_bool(input->request, "is_local", true);
        return 0;
    case 'q':
        input->is_quiet = true;
        return 0;
    case ARGP_KEY_ARG:
        input->names_bytes += strlen(argument) + strlen("\"\", ");
        if (input->names_bytes <= NAMES_BYTES_MAX || state->arg_num == 0) {
            json_append_text(input->members, argument);
        }
        return 0;
    case ARGP_KEY_END:
        return arguments_check(input, state);
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

json_t *stop_check_ask(json_t *request) {
    const uint64_t until_ms = clock_ms() + ROLL_CALL_MS;
    json_put_u64(request, "ticket", 0);
    do {
        json_t *reply = command_ask(json_incref(request), COMMAND_ASK_MS);
        if (!json_flag(reply, "is_pending")) {
            return reply;
        }
        json_put_u64(request, "ticket", (uint64_t)json_number(reply, "ticket", 0));
        json_decref(reply);
        sleep_ms(POLL_MS);
    } while (clock_ms() < until_ms);
    (void)command_fail("this node could not ask the members, because its coordinator is still "
                       "waiting for a majority of them; see 'henge status'");
    return NULL;
}

int verb_topology_ok_to_stop(int argc, char **argv) {
    static const struct argp_option options[] = {
        {"zone", 'z', "ZONE", 0, "Include all members of this zone; may be repeated", 0},
        {"batch", 'b', "N", 0,
         "Choose up to N of the given members, or of all owners, that can stop together", 0},
        {"local", 'l', NULL, 0, "Ignore the ranges that the members do not own, and their owners",
         0},
        {"wait", 'w', "SECONDS", 0, "Check again until it is safe, for at most this long", 0},
        {"ranges", 'r', NULL, 0, "List up to 10,000 ranges that would lack a quorum, instead of 10",
         0},
        {"quiet", 'q', NULL, 0, "Print only the members' names, and only if it is safe", 0},
        {0}};
    static const struct argp argp = {
        .options = options,
        .parser = stop_parse,
        .args_doc = "[NAME...]",
        .doc = "Checks whether every key would keep a quorum of healthy owners if these members "
               "stopped now. Under a managed topology, the keys must also be able to fail over. In "
               "gossip mode, the cluster must keep its majority, and an owner must be serving and "
               "have its data. It asks all members first, and counts only those that answer. It "
               "changes and reserves nothing.\v"
               "Exit codes: 0 safe, 3 not safe, 1 the check failed or a name is unknown, 2 usage "
               "error.",
        .children = common_options_child};
    struct stop_input input = {.request = command_request("topology ok-to-stop"),
                               .members = json_array(),
                               .zones = json_array()};
    json_put(input.request, "members", input.members);
    json_put(input.request, "zones", input.zones);
    command_parse(&argp, argc, argv, &input);
    const uint64_t until_ms = clock_ms() + (uint64_t)input.wait_s * 1000;
    json_t *reply;
    while ((reply = stop_check_ask(input.request)) != NULL && !json_flag(reply, "is_safe") &&
           clock_ms() < until_ms) {
        json_decref(reply);
        sleep_ms(RETRY_MS);
    }
    int code = reply != NULL ? command_show(reply, input.is_quiet ? names_show : result_show)
                             : COMMAND_FAILURE;
    if (code == COMMAND_OK && !json_flag(reply, "is_safe")) {
        code = EXIT_NOT_SAFE;
    }
    json_decref(reply);
    json_decref(input.request);
    return code;
}
