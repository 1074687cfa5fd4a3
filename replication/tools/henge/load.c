/* load.c - `henge load`: capacity, throughput, latency and hot keys of a storage cluster.
 * replication/admin/load/summary.h describes the document. */
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/common/quantities.h"
#include "replication/tools/henge/commands.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/labeled.h"
#include "tools/henge/cli/table.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { POLL_MS = 30, SURVEY_MS = 120000, MEMBERS_SHOWN = 20 };

/* ---- cells ---- */

typedef const char *quantity_function(double value, char text_out[QUANTITY_BYTES]);

static const char *field_text(const json_t *object, const char *key, quantity_function *format,
                              char text_out[QUANTITY_BYTES]) {
    const json_t *value = json_object_get(object, key);
    /* A percentile beyond the last bound of the histogram. */
    if (strcmp(json_text(object, key, ""), "Infinity") == 0) {
        return ">10 s";
    }
    return json_is_number(value) ? format(json_number_value(value), text_out) : "-";
}

static void field_cell(struct table *table, const json_t *object, const char *key,
                       quantity_function *format) {
    char text[QUANTITY_BYTES];
    table_cell(table, "%s", field_text(object, key, format, text));
}

static const char *keys_text(const json_t *object, char text_out[QUANTITY_BYTES]) {
    char count[QUANTITY_BYTES];
    if (!json_is_integer(json_object_get(object, "keys"))) {
        return "unknown";
    }
    snprintf(text_out, QUANTITY_BYTES, "%s%.30s",
             strcmp(json_text(object, "key_count", ""), "counted") == 0 ? "" : "~",
             field_text(object, "keys", quantity_count, count));
    return text_out;
}

/* Joins the texts of a list, and truncates what does not fit. */
static const char *list_text(const json_t *list, const char *separator, char *text, size_t bytes) {
    text[0] = '\0';
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *part = json_string_value(json_array_get(list, i));
        const size_t used = strlen(text);
        snprintf(text + used, bytes - used, "%s%s", i > 0 ? separator : "",
                 part != NULL ? part : "?");
    }
    return text;
}

/* ---- the cluster ---- */

static void totals_print(const json_t *document, FILE *out) {
    char texts[4][QUANTITY_BYTES];
    const int64_t members = json_number(document, "members_count", 0);
    const int64_t reporting = json_number(document, "reporting", 0);
    label_print("members", out);
    fprintf(out, "%" PRId64 " of %" PRId64 " report their load%s\n", reporting, members,
            reporting < members ? "; the totals leave out the others" : "");
    label_print("capacity", out);
    if (json_is_number(json_object_get(document, "capacity_bytes"))) {
        fprintf(out, "%s stored; %s of %s free\n",
                field_text(document, "stored_bytes", quantity_bytes, texts[0]),
                field_text(document, "free_bytes", quantity_bytes, texts[1]),
                field_text(document, "capacity_bytes", quantity_bytes, texts[2]));
    } else {
        fputs("unknown\n", out);
    }
    label_print("keys", out);
    fprintf(out, "%s\n", keys_text(document, texts[0]));
    label_print("throughput", out);
    fprintf(out, "%s reads/s (%s/s), %s writes/s (%s/s)\n",
            field_text(json_object_get(document, "reads"), "per_s", quantity_count, texts[0]),
            field_text(document, "read_bytes_per_s", quantity_bytes, texts[1]),
            field_text(json_object_get(document, "writes"), "per_s", quantity_count, texts[2]),
            field_text(document, "written_bytes_per_s", quantity_bytes, texts[3]));
    label_print("failures", out);
    fprintf(
        out, "%s reads/s, %s writes/s\n",
        field_text(json_object_get(document, "reads"), "failed_per_s", quantity_count, texts[0]),
        field_text(json_object_get(document, "writes"), "failed_per_s", quantity_count, texts[1]));
}

static void operations_print(json_t *operations, FILE *out) {
    static const char *const headings[] = {"OPERATION", ">OPS/S", ">FAILED/S", ">MEAN",
                                           ">P50",      ">P99",   NULL};
    struct table *table = NULL;
    const char *name;
    const json_t *rates;
    json_object_foreach(operations, name, rates) {
        if (json_fraction(rates, "per_s", 0) + json_fraction(rates, "failed_per_s", 0) > 0) {
            table = table != NULL ? table : table_create(headings);
            table_cell(table, "%s", name);
            field_cell(table, rates, "per_s", quantity_count);
            field_cell(table, rates, "failed_per_s", quantity_count);
            field_cell(table, rates, "mean_us", quantity_duration);
            field_cell(table, rates, "p50_us", quantity_duration);
            field_cell(table, rates, "p99_us", quantity_duration);
        }
    }
    fputs(table != NULL ? "\n" : "", out);
    (void)table_finish(table, out);
}

/* ---- the members ---- */

static int rank_of(const json_t *member) {
    return json_array_size(json_object_get(member, "flags")) > 0 ? 0
           : strcmp(json_text(member, "status", ""), "UP") != 0  ? 1
           : json_flag(member, "has_data")                       ? 2
                                                                 : 3;
}

static int member_compare(const void *one, const void *other) {
    const json_t *first = *(const json_t *const *)one, *second = *(const json_t *const *)other;
    return rank_of(first) != rank_of(second)
               ? rank_of(first) - rank_of(second)
               : strverscmp(json_text(first, "name", ""), json_text(second, "name", ""));
}

static void member_row(struct table *table, const json_t *member) {
    const bool has_data = json_flag(member, "has_data");
    char text[2 * QUANTITY_BYTES];
    table_cell(table, "%s", json_text(member, "name", "?"));
    table_cell(table, "%s", json_text(member, "status", "?"));
    field_cell(table, member, "operations_per_s", quantity_count);
    field_cell(table, json_object_get(member, "reads"), "p99_us", quantity_duration);
    field_cell(table, json_object_get(member, "writes"), "p99_us", quantity_duration);
    field_cell(table, member, "sync_us", quantity_duration);
    table_cell(table, "%s", has_data ? keys_text(member, text) : "-");
    field_cell(table, member, "stored_bytes", quantity_bytes);
    field_cell(table, member, "free_bytes", quantity_bytes);
    table_cell(table, "%s",
               has_data ? list_text(json_object_get(member, "flags"), ",", text, sizeof(text))
                        : "no report");
}

static void notes_print(const json_t *member, FILE *out) {
    char flags[2 * QUANTITY_BYTES], notes[512], line[1024];
    if (json_flag(member, "has_data")) {
        list_text(json_object_get(member, "flags"), " and ", flags, sizeof(flags));
        list_text(json_object_get(member, "notes"), "; ", notes, sizeof(notes));
        for (char *underscore; (underscore = strchr(flags, '_')) != NULL;) {
            *underscore = ' ';
        }
        snprintf(line, sizeof(line), "%s is %s: %s", json_text(member, "name", "?"), flags, notes);
    } else {
        snprintf(line, sizeof(line), "%s has not reported its load: %s",
                 json_text(member, "name", "?"), json_text(member, "reason", "?"));
    }
    fprintf(out, "%s\n", line);
}

/* Those that need attention come first. */
static void members_print(const json_t *members, size_t rows_max, FILE *out) {
    static const char *const headings[] = {"NAME",       "STATUS", ">OPS/S", ">READ P99",
                                           ">WRITE P99", ">SYNC",  ">KEYS",  ">STORED",
                                           ">FREE",      "FLAGS",  NULL};
    const size_t count = json_array_size(members), rows = count < rows_max ? count : rows_max;
    const json_t **sorted = count > 0 ? calloc(count, sizeof(const json_t *)) : NULL;
    if (sorted == NULL) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        /* NOLINTNEXTLINE(*ArrayBound): calloc has succeeded */
        sorted[i] = json_array_get(members, i);
    }
    qsort((void *)sorted, count, sizeof(const json_t *), member_compare);
    struct table *table = table_create(headings);
    for (size_t i = 0; i < rows; i++) {
        member_row(table, sorted[i]);
    }
    fputc('\n', out);
    (void)table_finish(table, out);
    if (rows < count) {
        fprintf(out, "and %zu more; --all lists them\n", count - rows);
    }
    for (size_t i = 0, notes = 0; i < rows; i++) {
        if (rank_of(sorted[i]) == 0 || !json_flag(sorted[i], "has_data")) {
            fputs(notes++ == 0 ? "\n" : "", out);
            notes_print(sorted[i], out);
        }
    }
    free((void *)sorted);
}

static void hot_keys_print(const json_t *keys, FILE *out) {
    static const char *const headings[] = {"PRIMARY", ">OPS/S",  ">WRITES/S",
                                           ">SHARE",  "HOT KEY", NULL};
    if (json_array_size(keys) == 0) {
        return;
    }
    struct table *table = table_create(headings);
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);
        table_cell(table, "%s", json_text(key, "member", "?"));
        field_cell(table, key, "operations_per_s", quantity_count);
        field_cell(table, key, "writes_per_s", quantity_count);
        table_cell(table, "%" PRId64 "%%", json_number(key, "percent", 0));
        table_cell(table, "\"%s\"", json_text(key, "key", ""));
    }
    fputc('\n', out);
    (void)table_finish(table, out);
}

static void load_print(const json_t *document, size_t rows_max, FILE *out) {
    totals_print(document, out);
    operations_print(json_object_get(document, "operations"), out);
    members_print(json_object_get(document, "members"), rows_max, out);
    hot_keys_print(json_object_get(document, "hot_keys"), out);
}

void show_load(const json_t *document, FILE *out) {
    load_print(document, MEMBERS_SHOWN, out);
}

static void show_load_all(const json_t *document, FILE *out) {
    load_print(document, SIZE_MAX, out);
}

/* ---- the command ---- */

static json_t *load_ask(void) {
    for (const uint64_t end_ms = clock_ms() + SURVEY_MS; clock_ms() < end_ms; sleep_ms(POLL_MS)) {
        json_t *request = command_request("load");
        json_put_bool(request, "with_keys", true);
        json_t *reply = command_ask(request, COMMAND_ASK_MS);
        if (!json_flag(reply, "is_pending")) {
            return reply;
        }
        json_decref(reply);
    }
    (void)command_fail("this node could not ask the members in time; see its log");
    return NULL;
}

/* argp's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static error_t load_parse(int key, char *argument, struct argp_state *state) {
    (void)argument;
    *(bool *)state->input |= key == 'a';
    return key == 'a' ? 0 : ARGP_ERR_UNKNOWN;
}

int verb_load(int argc, char **argv) {
    static const struct argp_option options[] = {
        {"all", 'a', NULL, 0, "List every member, not only the first 20", 0}, {0}};
    static const struct argp argp = {
        .options = options,
        .parser = load_parse,
        .doc = "Shows the capacity, throughput, latency and hot keys of a storage cluster over the "
               "last 10 to 15 seconds. It asks every member.\v"
               "The operations are timed on the member that received them, so they include "
               "forwarding. A member's row covers only what it executed as the primary, and SYNC "
               "is the mean duration of its disk syncs. Percentiles are interpolated from the "
               "histograms of /metrics, which end at 10 s. A higher one is \"Infinity\" in JSON. "
               "Throughput and OPS/S count only the operations that succeeded, but the durations "
               "include failures.\n\n"
               "A member is slow if its reads, writes or syncs take three times as long as the "
               "median member's on average, and at least 2 ms longer. It is hot if it executes "
               "twice as many operations for its weight, and at least 100 more per second. It is "
               "nearly_full or full while it reports that its disk is. Flagged members are listed "
               "first. A member has no report if it is unreachable, lacks the "
               "operator interface or has 'remote = none'.\n\n"
               "A key count with ~ is from a sample, typically within 2%, or may lack the writes "
               "of the last minute or two. It is unknown until it has been counted after a start "
               "or a change of the ring. With an application's own key hash, or if nearly all "
               "records are tombstones, every record is listed. That takes about 7 more minutes "
               "for each million records of a shard, and the count lags accordingly.\n\n"
               "A key is hot if it gets 2% of the operations of its shard, and at least 10 per "
               "second. SHARE is its part of its primary's operations. Special bytes appear as "
               "\\xNN, and a key that is longer than 96 bytes ends with \\... instead of the rest.",
        .children = common_options_child};
    bool shows_all = false;
    command_parse(&argp, argc, argv, &shows_all);
    json_t *reply = load_ask();
    const int code = reply == NULL ? COMMAND_FAILURE
                     : json_flag(reply, "is_storage")
                         ? command_show(reply, shows_all ? show_load_all : show_load)
                         : command_fail("no member stores data under a managed topology, so there "
                                        "is no load to show; see 'henge status'");
    json_decref(reply);
    return code;
}
