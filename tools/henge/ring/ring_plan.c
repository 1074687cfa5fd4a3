/* ring_plan.c - `henge ring plan`: what would move if the members changed. */
#include "admin/common/atomic_file.h"
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/table.h"
#include "tools/henge/cli/verbs.h"
#include "tools/henge/ring/ring_export.h"

#include <henge/ring.h>

#include <inttypes.h>
#include <string.h>

enum { PLAN_MS = 60000, PLAN_WEIGHT_MAX = 100 }; /* the daemon builds two rings */
enum { PLAN_VNODES_MAX = 1000 };
enum { OPTION_ZONE = 0x200, OPTION_REGION, OPTION_VNODES };

struct plan_options {
    json_t *add, *remove, *weights, *placements;
    const char *export;
    long count;
};

/* Ends the text at the separator and returns what follows it, or NULL if there is no separator. */
static char *split(char *text, char separator) {
    char *at = strchr(text, separator);
    if (at == NULL) {
        return NULL;
    }
    *at = '\0';
    return at + 1;
}

static uint64_t weight_parse(const char *text, struct argp_state *state) {
    return (uint64_t)command_parse_number(state, "the weight", text, 0, PLAN_WEIGHT_MAX);
}

/* NAME[:ZONE[:WEIGHT]] */
static void add_parse(struct plan_options *options, char *name, struct argp_state *state) {
    char *zone = split(name, ':');
    const char *weight = zone != NULL ? split(zone, ':') : NULL;
    json_t *entry = json_object();
    json_put_text(entry, "name", name);
    if (zone != NULL) {
        json_put_text(entry, "zone", zone);
    }
    if (weight != NULL) {
        json_put_u64(entry, "weight", weight_parse(weight, state));
    }
    (void)json_array_append_new(options->add, entry);
}

/* NAME=W */
static void change_parse(struct plan_options *options, char *name, struct argp_state *state) {
    const char *weight = split(name, '=');
    if (weight == NULL) {
        argp_error(state, "--weight needs NAME=W, not \"%s\"", name);
        return;
    }
    json_t *entry = json_object();
    json_put_text(entry, "name", name);
    json_put_u64(entry, "weight", weight_parse(weight, state));
    (void)json_array_append_new(options->weights, entry);
}

/* [NAME=]VALUE */
static void placement_parse(struct plan_options *options, const char *key, char *argument,
                            struct argp_state *state) {
    const char *value = split(argument, '=');
    json_t *entry = json_object();
    if (value != NULL) {
        json_put_text(entry, "name", argument);
    } else {
        value = argument;
    }
    if (strcmp(key, "vnodes") == 0) {
        json_put_u64(entry, key,
                     (uint64_t)command_parse_number(state, "--vnodes", value, 1, PLAN_VNODES_MAX));
    } else {
        json_put_text(entry, key, value);
    }
    (void)json_array_append_new(options->placements, entry);
}

/* A zone may contain a comma, so "s1=a,s2=b" would otherwise put s1 in the zone "a,s2=b". */
static void refuse_list(const char *argument, struct argp_state *state) {
    if (argument[strcspn(argument, ",\"")] == ',') {
        argp_error(state,
                   "'%s' is a list; repeat the option for each member. If the comma belongs to a "
                   "zone or a region, put that in double quotes",
                   argument);
    }
}

static error_t plan_parse(int key, char *argument, struct argp_state *state) {
    struct plan_options *options = state->input;
    if (key == 'a' || key == 'r' || key == OPTION_ZONE || key == OPTION_REGION) {
        refuse_list(argument, state);
    }
    switch (key) {
    case 'a':
        add_parse(options, argument, state);
        return 0;
    case 'r':
        if (json_array_append_new(options->remove, json_string(argument)) != 0) {
            argp_error(state, "--remove: the name is not valid UTF-8");
        }
        return 0;
    case 'w':
        change_parse(options, argument, state);
        return 0;
    case OPTION_ZONE:
        placement_parse(options, "zone", argument, state);
        return 0;
    case OPTION_REGION:
        placement_parse(options, "region", argument, state);
        return 0;
    case OPTION_VNODES:
        placement_parse(options, "vnodes", argument, state);
        return 0;
    case 'e':
        options->export = argument;
        return 0;
    case 'n':
        options->count = command_parse_number(state, "-n", argument, 1, HENGE_ROUTE_OWNERS_MAX);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Two cells, before and after, of "share" or "replicas". */
static void percent_cells(struct table *table, const json_t *member, const char *what) {
    static const char *const times[] = {"before", "after"};
    for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++) {
        char key[32];
        snprintf(key, sizeof(key), "%s_%s", what, times[i]);
        table_cell(table, "%.2f", json_fraction(member, key, 0) * 100);
    }
}

static void ring_print(const char *when, const json_t *ring, FILE *out) {
    const int64_t owners = json_number(ring, "owners_per_key", 0);
    const int64_t zones = json_number(ring, "zones_per_key", 0);
    fprintf(out,
            "%s: fingerprint %s  %" PRId64 " members  balance %.3f, replicas %.3f  owners per key "
            "%" PRId64 ", zones per key %" PRId64 "%s\n",
            when, json_text(ring, "ring_fingerprint", "?"), json_number(ring, "members_count", 0),
            json_fraction(ring, "balance", 0), json_fraction(ring, "replica_balance", 0), owners,
            zones, zones < owners ? ": TOO FEW ZONES" : "");
    if (json_text(ring, "replica_cause", "")[0] != '\0') {
        fprintf(out, "  %s: %s\n", json_text(ring, "replica_cause", ""),
                json_text(ring, "replica_note", ""));
    }
}

void show_moved(const json_t *document, FILE *out) {
    fprintf(out,
            "%.2f%% of keys change their primary owner; data to copy: %.2f%% of the data set, "
            "in %" PRId64 " moves%s\n",
            json_fraction(document, "moved", 0) * 100, json_fraction(document, "copies", 0) * 100,
            json_number(document, "moves", 0),
            json_flag(document, "is_estimate") ? " (an estimate)" : "");
}

void show_ring_plan(const json_t *document, FILE *out) {
    static const char *const headings[] = {"NAME",   "ZONE",      ">WEIGHT", ">AFTER", ">SHARE %",
                                           ">AFTER", ">COPIES %", ">AFTER",  NULL};
    struct table *table = table_create(headings);
    size_t index;
    json_t *member;
    json_array_foreach(json_object_get(document, "members"), index, member) {
        table_cell(table, "%s", json_text(member, "name", "?"));
        table_cell(table, "%s", json_text(member, "zone", ""));
        table_cell(table, "%" PRId64, json_number(member, "weight_before", 0));
        table_cell(table, "%" PRId64, json_number(member, "weight_after", 0));
        percent_cells(table, member, "share");
        percent_cells(table, member, "replicas");
    }
    table_finish(table, out);
    ring_print("before", json_object_get(document, "before"), out);
    ring_print("after", json_object_get(document, "after"), out);
    if (json_object_get(document, "repair") != NULL) {
        fputs("The table is uneven or breaks the zone rule, so the plan also repairs it.\n"
              "repair: ",
              out);
        show_moved(json_object_get(document, "repair"), out);
        fputs("change: ", out);
        show_moved(json_object_get(document, "change"), out);
        fputs("together: ", out);
    }
    show_moved(document, out);
}

int verb_ring_plan(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"add", 'a', "NAME[:ZONE[:WEIGHT]]", 0,
         "Add a member; if it is running, its own settings are the defaults", 0},
        {"remove", 'r', "NAME", 0, "Remove a member", 0},
        {"weight", 'w', "NAME=W", 0, "Change a member's weight", 0},
        {"zone", OPTION_ZONE, "[NAME=]ZONE", 0, "Change the zone of a member, or of all", 0},
        {"region", OPTION_REGION, "[NAME=]REGION", 0, "Change the region of a member, or of all",
         0},
        {"vnodes", OPTION_VNODES, "[NAME=]N", 0, "Change the vnodes of a member, or of all", 0},
        {"count", 'n', "R", 0, "Replicas per key (1 to 8; default 3); a table has its own", 0},
        {"export", 'e', "FILE", 0,
         "For an installed table, write the ring file that starts the change", 0},
        {0}};
    static const struct argp argp = {
        .options = list,
        .parser = plan_parse,
        .doc =
            "Previews the data movement caused by adding, removing or reweighting members, "
            "or by changing their placement, without changing the cluster. The options can be repeated and combined.",
        .children = common_options_child};
    static char name[] = "ring plan";
    struct plan_options options = {.add = json_array(),
                                   .remove = json_array(),
                                   .weights = json_array(),
                                   .placements = json_array(),
                                   .count = 3};
    argv[0] = name; /* for the usage lines */
    command_parse(&argp, argc, argv, &options);
    json_t *request = command_request("plan");
    json_put_u64(request, "count", (uint64_t)options.count);
    json_put(request, "add", options.add);
    json_put(request, "remove", options.remove);
    json_put(request, "weights", options.weights);
    json_put(request, "placements", options.placements);
    json_put_bool(request, "with_file", options.export != NULL);
    json_t *reply = command_ask_verbatim(request, PLAN_MS);
    int code = reply != NULL ? COMMAND_OK : COMMAND_FAILURE;
    if (code == COMMAND_OK && options.export != NULL) {
        code = ring_file_save(options.export, reply);
    }
    if (code == COMMAND_OK && (options.export == NULL || !atomic_file_is_stdout(options.export))) {
        code = command_show(reply, show_ring_plan);
    }
    json_decref(reply);
    return code;
}
