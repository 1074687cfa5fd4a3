/* ring.c - `henge ring`: the daemon's ring, to look at or to keep in a file. */
#include "admin/common/atomic_file.h"
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/ring/ring_diff.h"
#include "tools/henge/ring/ring_export.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/table.h"
#include "tools/henge/cli/verbs.h"

#include <henge/ring.h>

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { OWNERS_DEFAULT = 3, OPTION_NEXT = 0x200 };

struct ring_options {
    const char *from, *to; /* --diff */
    const char *save, *export;
    long count; /* 0: not given */
    bool with_ranges, is_next;
};

/* Refuses options that exclude each other. */
static void options_check(const struct ring_options *options, struct argp_state *state) {
    const bool is_diff = options->from != NULL;
    if (is_diff && options->to == NULL) {
        argp_error(state, "--diff needs two files: FROM TO");
    } else if (is_diff && (options->save != NULL || options->with_ranges)) {
        argp_error(state, "--diff compares files; it cannot be used with --save or --ranges");
    } else if (!is_diff && options->count != 0) {
        argp_error(state, "-n can only be used with --diff");
    } else if (options->export != NULL &&
               (is_diff || options->save != NULL || options->with_ranges)) {
        argp_error(state, "--export cannot be used with --diff, --save or --ranges");
    } else if (options->is_next && options->export == NULL) {
        argp_error(state, "--next can only be used with --export");
    }
}

static error_t ring_parse(int key, char *argument, struct argp_state *state) {
    struct ring_options *options = state->input;
    switch (key) {
    case 'r':
        options->with_ranges = true;
        return 0;
    case 'w':
        options->save = argument;
        return 0;
    case 'e':
        options->export = argument;
        return 0;
    case OPTION_NEXT:
        options->is_next = true;
        return 0;
    case 'd':
        options->from = argument;
        return 0;
    case 'n':
        options->count = command_parse_number(state, "-n", argument, 1, HENGE_ROUTE_OWNERS_MAX);
        return 0;
    case ARGP_KEY_ARG:
        if (options->from == NULL || options->to != NULL) {
            return ARGP_ERR_UNKNOWN;
        }
        options->to = argument;
        return 0;
    case ARGP_KEY_END:
        options_check(options, state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static int save(const char *path, const json_t *reply) {
    size_t count = 0;
    uint8_t *bytes = json_bytes(reply, "saved", &count);
    int code = COMMAND_OK;
    if (bytes == NULL) {
        code = command_fail("cannot save the ring: it exceeds the daemon's reply size limit");
    } else if (!atomic_file_write(path, (const char *)bytes, count)) {
        code = command_fail("cannot write %s: %s", path, strerror(errno));
    }
    free(bytes);
    return code;
}

/* A daemon that cannot read its managed topology can save the ring, but not describe it. */
static void show_saved_ring(const json_t *document, FILE *out) {
    if (json_object_get(document, "epoch") != NULL &&
        json_object_get(document, "replicas") == NULL) {
        show_ring_installed(document, out);
    } else {
        show_ring(document, out);
    }
}

static int ask(const struct ring_options *options) {
    json_t *request = command_request("ring");
    json_put_bool(request, "ranges", options->with_ranges);
    json_put_bool(request, "saved", options->save != NULL);
    json_t *reply = command_ask(request, COMMAND_ASK_MS);
    if (reply == NULL) {
        return COMMAND_FAILURE;
    }
    int code = options->save != NULL ? save(options->save, reply) : COMMAND_OK;
    (void)json_object_del(reply, "saved");
    /* A file that is written to standard output must not be followed by a table. */
    const bool is_file_only = options->save != NULL && atomic_file_is_stdout(options->save);
    if (code == COMMAND_OK && !is_file_only) {
        code = command_show(reply, options->save != NULL ? show_saved_ring : show_ring);
    }
    json_decref(reply);
    return code;
}

static int export(const struct ring_options *options) {
    json_t *request = command_request("ring export");
    json_put_bool(request, "next", options->is_next);
    json_t *reply = command_ask_verbatim(request, COMMAND_ASK_MS);
    const int code = reply != NULL ? ring_file_save(options->export, reply) : COMMAND_FAILURE;
    json_decref(reply);
    return code;
}

static void ranges_print(const json_t *ranges, FILE *out) {
    static const char *const headings[] = {"AFTER", "UNTIL", "OWNER", NULL};
    struct table *table = table_create(headings);
    size_t index;
    json_t *range;
    json_array_foreach(ranges, index, range) {
        table_cell(table, "%s", json_text(range, "after", "?"));
        table_cell(table, "%s", json_text(range, "until", "?"));
        table_cell(table, "%s", json_text(range, "owner", "?"));
    }
    fputc('\n', out);
    table_finish(table, out);
}

static void load_cells(struct table *table, const json_t *member) {
    if (json_object_get(member, "peers") == NULL) { /* the daemon is older */
        table_cell(table, "-");
        table_cell(table, "-");
        table_cell(table, "-");
        return;
    }
    table_cell(table, "%.2fx", json_fraction(member, "primary_load", 0));
    table_cell(table, "%.2fx", json_fraction(member, "replica_load", 0));
    table_cell(table, "%" PRId64, json_number(member, "peers", 0));
}

static void placement_print(const json_t *document, FILE *out) {
    const int64_t partitions = json_number(document, "partitions", 0);
    if (json_text(document, "primary_fullest", "")[0] == '\0') {
        return; /* the ring is empty, or the daemon is older */
    }
    fputs("Placement: ", out);
    if (partitions > 0) {
        fprintf(out, "%" PRId64 " partitions", partitions);
    } else {
        fputs("ring", out);
    }
    fprintf(out, ". Peers per member: %.1f on average, at most %" PRId64 ".\n",
            json_fraction(document, "peers_mean", 0), json_number(document, "peers_max", 0));
    fprintf(out, "Max primary load: %.2fx (%s).\n", json_fraction(document, "primary_balance", 0),
            json_text(document, "primary_fullest", "?"));
}

void show_ring(const json_t *document, FILE *out) {
    static const char *const headings[] = {
        "NAME",        "ZONE",          ">WEIGHT",       ">POINTS", ">SHARE %",
        ">REPLICAS %", ">PRIMARY LOAD", ">REPLICA LOAD", ">PEERS",  NULL};
    struct table *table = table_create(headings);
    size_t index;
    json_t *member;
    json_array_foreach(json_object_get(document, "members"), index, member) {
        table_cell(table, "%s", json_text(member, "name", "?"));
        table_cell(table, "%s", json_text(member, "zone", ""));
        table_cell(table, "%" PRId64, json_number(member, "weight", 0));
        table_cell(table, "%" PRId64, json_number(member, "points", 0));
        table_cell(table, "%.2f", json_fraction(member, "share", 0) * 100.0);
        if (json_object_get(member, "replica_share") != NULL) {
            table_cell(table, "%.2f", json_fraction(member, "replica_share", 0) * 100.0);
        } else {
            table_cell(table, "-"); /* the daemon is older */
        }
        load_cells(table, member);
    }
    table_finish(table, out);
    fprintf(out,
            "ring version %" PRId64 "  fingerprint %s  %" PRId64 " points  balance (max/mean) "
            "%.3f\n",
            json_number(document, "ring_version", 0), json_text(document, "ring_fingerprint", "?"),
            json_number(document, "points", 0), json_fraction(document, "balance", 0));
    placement_print(document, out);
    show_replica_balance(document, out);
    show_ring_installed(document, out);
    show_ring_pending(document, out);
    const json_t *ranges = json_object_get(document, "ranges");
    if (ranges != NULL) {
        ranges_print(ranges, out);
    }
}

void show_replica_balance(const json_t *ring, FILE *out) {
    const char *cause = json_text(ring, "replica_cause", "");
    if (json_number(ring, "replicas", 0) < 2) {
        return;
    }
    fprintf(out, "Max replica load: %.2fx (%s) with %" PRId64 " replicas per key%s%s.\n",
            json_fraction(ring, "replica_balance", 0), json_text(ring, "replica_fullest", "?"),
            json_number(ring, "replicas", 0), cause[0] != '\0' ? ", due to " : "", cause);
    if (cause[0] != '\0') {
        fprintf(out, "  %s\n", json_text(ring, "replica_note", ""));
    }
}

void show_ring_installed(const json_t *document, FILE *out) {
    const int64_t version = json_number(document, "installed_version", 0);
    const int64_t epoch = json_number(document, "epoch", 0);
    if (epoch != 0) {
        fprintf(out, "The ring is that of epoch %" PRId64 "; see 'henge topology show'.\n", epoch);
    } else if (version != 0) {
        fprintf(out,
                "An application installed this ring (version %" PRIu64
                "). The members' own status,\n"
                "weight, zone, health and ring state do not affect it.\n",
                (uint64_t)version);
    }
    if (json_flag(document, "has_own_hash")) {
        fputs("The application hashes the keys itself; use 'henge lookup --hash'.\n", out);
    }
}

/* A hint gives a better reason: the ring of a node outside its cluster never follows. */
void show_ring_pending(const json_t *document, FILE *out) {
    if (json_flag(document, "ring_pending") && json_object_get(document, "hint") == NULL) {
        fputs("membership has changed and a ring update is pending; try again shortly\n", out);
    }
}

int verb_ring(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"ranges", 'r', NULL, 0, "List every range of the hash space and its owner", 0},
        {"save", 'w', "FILE", 0,
         "Also save the ring to FILE; with /dev/stdout, print only the saved form", 0},
        {"export", 'e', "FILE", 0,
         "Write the ring to FILE as text, to edit it for 'henge ring install'", 0},
        {"next", OPTION_NEXT, NULL, 0,
         "With --export, write the version that completes the change in progress", 0},
        {"diff", 'd', "FROM TO", 0,
         "Compare two saved rings and show which ranges move; needs no daemon", 0},
        {"count", 'n', "R", 0, "Replicas per key for --diff (1 to 8; default 3)", 0},
        {0}};
    static const struct argp argp = {
        .options = list,
        .parser = ring_parse,
        .doc =
            "Shows the placement, and each member's share of the keys, load and peers. A load is relative to the member's weight, so 1.00x is a fair share. Peers are the members with which it shares keys. Both assume three replicas per key, or as many as a managed topology has. Use 'henge ring plan' to preview a membership change, and 'henge ring install' to install a ring from a file.",
        .children = common_options_child};
    if (argc > 1 && strcmp(argv[1], "plan") == 0) {
        return verb_ring_plan(argc - 1, argv + 1);
    }
    if (argc > 1 && strcmp(argv[1], "install") == 0) {
        return verb_ring_install(argc - 1, argv + 1);
    }
    struct ring_options options = {0};
    command_parse(&argp, argc, argv, &options);
    if (options.export != NULL) {
        return export(&options);
    }
    if (options.from == NULL) {
        return ask(&options);
    }
    const long count = options.count == 0 ? OWNERS_DEFAULT : options.count;
    return verb_ring_diff(options.from, options.to, (size_t)count);
}
