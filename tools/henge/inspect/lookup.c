/* lookup.c - `henge lookup`: the owners of a key. */
#include "admin/common/json_tools.h"
#include "admin/common/ring_text.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/table.h"
#include "tools/henge/cli/verbs.h"
#include "tools/henge/inspect/lookup_stream.h"

#include <henge/ring.h>

#include <inttypes.h>

enum { OPTION_STDIN = 0x200, OPTION_HASH };

struct lookup_options {
    const char *key;
    long count;
    bool with_explanation;
    bool reads_stdin;
    bool is_hash; /* of the key, or of each line */
};

static error_t lookup_parse(int key, char *argument, struct argp_state *state) {
    struct lookup_options *options = state->input;
    switch (key) {
    case 'n':
        options->count = command_parse_number(state, "-n", argument, 1, HENGE_ROUTE_OWNERS_MAX);
        return 0;
    case 'e':
        options->with_explanation = true;
        return 0;
    case OPTION_STDIN:
        options->reads_stdin = true;
        return 0;
    case OPTION_HASH:
        options->is_hash = true;
        return 0;
    case ARGP_KEY_ARG:
        if (options->key != NULL) {
            argp_error(state,
                       "unexpected argument \"%s\": look up one key at a time, and quote it if it "
                       "contains spaces, or use --stdin",
                       argument);
        }
        options->key = argument;
        return 0;
    case ARGP_KEY_END:
        if (options->reads_stdin && (options->key != NULL || options->with_explanation)) {
            argp_error(state, "--stdin cannot be combined with a key or with --explain");
        } else if (!options->reads_stdin && options->key == NULL) {
            argp_error(state, "missing key: henge lookup KEY");
        } else if (options->is_hash && options->key != NULL &&
                   !hash_parse(options->key, &(uint64_t){0})) {
            argp_error(state, "a hash has " HASH_FORM);
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static void explanation_print(const json_t *explain, FILE *out) {
    static const char *const headings[] = {">RANGE", "UNTIL", "OWNER", "ZONE", "VERDICT", NULL};
    fprintf(out, "range %" PRId64 " of %" PRId64 ": hashes after %s, up to %s\n",
            json_number(explain, "range", 0), json_number(explain, "ranges_count", 0),
            json_text(explain, "after", "?"), json_text(explain, "until", "?"));
    if (json_array_size(json_object_get(explain, "walk")) == 0) {
        fputs("the installed table lists the owners of this range\n", out);
        return;
    }
    struct table *table = table_create(headings);
    size_t index;
    json_t *step;
    json_array_foreach(json_object_get(explain, "walk"), index, step) {
        table_cell(table, "%" PRId64, json_number(step, "range", 0));
        table_cell(table, "%s", json_text(step, "until", "?"));
        table_cell(table, "%s", json_text(step, "name", "?"));
        table_cell(table, "%s", json_text(step, "zone", ""));
        table_cell(table, "%s", json_text(step, "verdict", "?"));
    }
    table_finish(table, out);
    if (json_flag(explain, "is_cut")) {
        fputs("... (walk truncated)\n", out);
    }
}

void show_lookup(const json_t *document, FILE *out) {
    static const char *const headings[] = {">#", "OWNER", "ADDRESS", "ZONE", "UP", NULL};
    const json_t *owners = json_object_get(document, "owners");
    if (json_object_get(document, "key") != NULL) {
        fprintf(out, "key %s  ", json_text(document, "key", "?"));
    }
    fprintf(out, "hash %s  ring version %" PRId64 "  fingerprint %s\n",
            json_text(document, "hash", "?"), json_number(document, "ring_version", 0),
            json_text(document, "ring_fingerprint", "?"));
    if (json_array_size(owners) == 0) {
        fputs("no owner: the ring is empty\n", out);
        return;
    }
    struct table *table = table_create(headings);
    size_t index;
    json_t *owner;
    json_array_foreach(owners, index, owner) {
        table_cell(table, "%zu", index + 1);
        table_cell(table, "%s", json_text(owner, "name", "?"));
        table_cell(table, "%s", json_text(owner, "address", "?"));
        table_cell(table, "%s", json_text(owner, "zone", ""));
        const bool is_not_serving = json_flag(owner, "not_serving");
        const char *unused = is_not_serving ? "skipped" : "down";
        table_cell(table, "%s%s%s%s", json_flag(owner, "up") ? "up" : unused,
                   is_not_serving ? ", not serving" : "",
                   json_flag(owner, "unreachable") ? ", unreachable" : "",
                   json_flag(owner, "leaving") ? ", leaving" : "");
    }
    table_finish(table, out);
    json_array_foreach(json_object_get(document, "pending"), index, owner) {
        const char *replaced = json_text(owner, "replaces", "");
        const char *address = json_text(owner, "address", "");
        fprintf(out, "pending: %s at %s, %s%s\n", json_text(owner, "name", "?"),
                *address != '\0' ? address : "an unknown address",
                *replaced != '\0' ? "replaces " : "an additional owner", replaced);
    }
    show_primary(document, out);
    const json_t *explain = json_object_get(document, "explain");
    if (explain != NULL) {
        explanation_print(explain, out);
    }
    show_ring_pending(document, out);
}

int verb_lookup(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"count", 'n', "R", 0, "Show R owners (1 to 8), in order of preference", 0},
        {"explain", 'e', NULL, 0, "Show the ring walk that selects the owners", 0},
        {"hash", OPTION_HASH, NULL, 0,
         "KEY, or each line, is the hash of a key, as 16 hexadecimal digits", 0},
        {"stdin", OPTION_STDIN, NULL, 0,
         "Read one key per line, and print a line with each key and its owners in the current ring",
         0},
        {0}};
    static const struct argp argp = {
        .options = list,
        .parser = lookup_parse,
        .args_doc = "KEY\n--stdin",
        .doc =
            "Shows the members that own KEY, which must be UTF-8 text. Owners are placed in "
            "distinct zones if there are enough zones. Under a managed topology, also shows the key's primary.",
        .children = common_options_child};
    struct lookup_options options = {.count = 1};
    command_parse(&argp, argc, argv, &options);
    if (options.reads_stdin) {
        return lookup_stream((size_t)options.count, options.is_hash);
    }
    json_t *key = json_string(options.key);
    if (key == NULL) {
        (void)command_fail("the key is not valid UTF-8");
        return COMMAND_USAGE;
    }
    json_t *request = command_request("lookup");
    json_put(request, options.is_hash ? "hash" : "key", key);
    json_put_u64(request, "count", (uint64_t)options.count);
    json_put_bool(request, "explain", options.with_explanation);
    return command_ask_and_show(request, COMMAND_ASK_MS, show_lookup);
}
