/* info.c - `henge info`: the daemon's own record, its ring, and its counters. */
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/verbs.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* Text as it is, anything else as JSON. */
static void line_print(const char *key, const json_t *value, FILE *out) {
    char *text = json_is_string(value)
                     ? strdup(json_string_value(value))
                     : json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(4));
    fprintf(out, "%-24s  %s\n", key, text == NULL ? "?" : text[0] != '\0' ? text : "-");
    free(text);
}

/* Missing, false, 0 or "" */
static bool is_nothing(const json_t *value) {
    return value == NULL || json_is_false(value) ||
           (json_is_integer(value) && json_integer_value(value) == 0) ||
           (json_is_string(value) && json_string_length(value) == 0);
}

void show_info(const json_t *document, FILE *out) {
    static const char *const always[] = {
        "name",          "address",      "status",           "ring_state", "weight",
        "members_alive", "ring_version", "ring_fingerprint", "agreement",  "transport",
        "is_joined",     "health_state", "henge_version"};
    /* Shown only if they are set, since they indicate something wrong or unusual. */
    static const char *const remarkable[] = {"zone",
                                             "label",
                                             "topology_epoch",
                                             "members_suspect",
                                             "members_not_serving",
                                             "members_dead",
                                             "health",
                                             "insecure",
                                             "ring_pending",
                                             "is_partitioned",
                                             "is_evicted",
                                             "packets_forged",
                                             "members_refused",
                                             "rings_refused",
                                             "views_delayed",
                                             "events_lost",
                                             "handler_failures",
                                             "handler_events_dropped",
                                             "is_reduced",
                                             "is_found_slow",
                                             "packets_refused_network",
                                             "packets_refused_replay",
                                             "packets_refused_old_version"};
    for (size_t i = 0; i < sizeof(always) / sizeof(always[0]); i++) {
        const json_t *value = json_object_get(document, always[i]);
        if (value != NULL) {
            line_print(always[i], value, out);
        }
    }
    for (size_t i = 0; i < sizeof(remarkable) / sizeof(remarkable[0]); i++) {
        const json_t *value = json_object_get(document, remarkable[i]);
        if (!is_nothing(value)) {
            line_print(remarkable[i], value, out);
        }
    }
    fputs("Run 'henge info --all' for all counters.\n", out);
}

void show_info_all(const json_t *document, FILE *out) {
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)document, key, value) {
        if (strcmp(key, "hint") != 0) { /* command_show prints it */
            line_print(key, value, out);
        }
    }
}

/* argp's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static error_t info_parse(int key, char *argument, struct argp_state *state) {
    bool *with_all = state->input;
    (void)argument;
    if (key != 'a') {
        return ARGP_ERR_UNKNOWN;
    }
    *with_all = true;
    return 0;
}

int verb_info(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"all", 'a', NULL, 0, "Show every value and counter, as --json does", 0}, {0}};
    static const struct argp argp = {
        .options = list,
        .parser = info_parse,
        .doc = "Shows this node's member record, its ring, its agreement with the other members, "
               "and any nonzero error counters.",
        .children = common_options_child};
    bool with_all = false;
    command_parse(&argp, argc, argv, &with_all);
    return command_ask_and_show(command_request("info"), COMMAND_ASK_MS,
                                with_all ? show_info_all : show_info);
}
