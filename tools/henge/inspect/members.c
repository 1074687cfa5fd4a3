/* members.c - `henge members`: who is in the cluster, and who has gone. */
#include "admin/common/clock.h"
#include "admin/common/json_tools.h"
#include "admin/common/member_words.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/table.h"
#include "tools/henge/cli/verbs.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum {
    MEMBERS_MAX = 100000,
    TIMEOUT_S = 60,
    TIMEOUT_MAX_S = 3600,
    POLL_MS = 100,
    RING_MS = 5000, /* the ring follows its members within publish.window_max_ms */
    FORMER_SHOWN = 5,
    METADATA_SHOWN = 40, /* bytes per member on a terminal */
    WATCH_MS = 1000,
    OPTION_WHERE = 256, /* no short form */
    OPTION_WATCH
};

struct members_options {
    const char *where; /* NULL: all members */
    long wanted;       /* members that must be alive; 0: do not wait */
    long timeout_s;
    bool with_all;
    bool is_watch;
};

static error_t members_parse(int key, char *argument, struct argp_state *state) {
    struct members_options *options = state->input;
    switch (key) {
    case 'a':
        options->with_all = true;
        return 0;
    case OPTION_WHERE:
        options->where = argument;
        return 0;
    case OPTION_WATCH:
        options->is_watch = true;
        return 0;
    case 'w':
        options->wanted = command_parse_number(state, "--wait", argument, 1, MEMBERS_MAX);
        return 0;
    case 't':
        options->timeout_s = command_parse_seconds(state, "--timeout", argument, TIMEOUT_MAX_S);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static bool is_status(const json_t *member, const char *status) {
    return strcmp(json_text(member, "status", "?"), status) == 0;
}

static long alive_count(const json_t *reply) {
    long alive = 0;
    size_t index;
    const json_t *member;
    json_array_foreach(json_object_get(reply, "members"), index, member) {
        alive += is_status(member, "ALIVE");
    }
    return alive;
}

/* NULL after an error message. */
static json_t *members_ask(const struct members_options *options) {
    json_t *request = command_request("members");
    if (options->where != NULL) {
        json_put_text(request, "where", options->where);
    }
    return command_ask(request, COMMAND_ASK_MS);
}

/* Asks until enough members are alive and the ring has them, or the time is up. Then shows them. */
static int members_wait(const struct members_options *options,
                        void (*show)(const json_t *document, FILE *out)) {
    const uint64_t deadline_ms = clock_ms() + (uint64_t)options->timeout_s * 1000;
    uint64_t ring_deadline_ms = 0; /* 0: too few members are alive */
    for (;;) {
        json_t *reply = members_ask(options);
        if (reply == NULL) {
            return COMMAND_FAILURE;
        }
        const long alive = alive_count(reply);
        const bool is_enough = alive >= options->wanted;
        const uint64_t now_ms = clock_ms();
        if (!is_enough) {
            ring_deadline_ms = 0;
        } else if (ring_deadline_ms == 0) {
            ring_deadline_ms = now_ms + RING_MS;
        }
        const bool is_ring_ready = !json_flag(reply, "ring_pending") || now_ms >= ring_deadline_ms;
        if ((is_enough && is_ring_ready) || now_ms >= deadline_ms) {
            int code = command_show(reply, show);
            json_decref(reply);
            return is_enough ? code
                             : command_fail("timed out after %ld s: %ld of %ld members are alive",
                                            options->timeout_s, alive, options->wanted);
        }
        json_decref(reply);
        sleep_ms(POLL_MS);
    }
}

/* ---- for people ---- */

/* "-", "830 us", "1.2 ms" */
const char *rtt_text(int64_t rtt_us, char text_out[CELL_BYTES]) {
    if (rtt_us <= 0) {
        return "-";
    }
    if (rtt_us < 1000) {
        snprintf(text_out, CELL_BYTES, "%" PRId64 " us", rtt_us);
    } else {
        snprintf(text_out, CELL_BYTES, "%.1f ms", (double)rtt_us / 1000.0);
    }
    return text_out;
}

/* Time since the last contact: "self", "never", "120 ms", "4.5 s", "12 min" */
const char *seen_text(const json_t *member, bool is_self, char text_out[CELL_BYTES]) {
    if (is_self) {
        return "self";
    }
    if (!json_is_integer(json_object_get(member, "last_seen_ms"))) {
        return "never";
    }
    int64_t ms = json_number(member, "last_seen_ms", 0);
    if (ms < 1000) {
        snprintf(text_out, CELL_BYTES, "%" PRId64 " ms", ms);
    } else if (ms < 120000) {
        snprintf(text_out, CELL_BYTES, "%.1f s", (double)ms / 1000.0);
    } else {
        snprintf(text_out, CELL_BYTES, "%" PRId64 " min", ms / 60000);
    }
    return text_out;
}

static void member_cells(struct table *table, const json_t *member, const char *self) {
    char rtt[CELL_BYTES];
    char seen[CELL_BYTES];
    const char *name = json_text(member, "name", "?");
    table_cell(table, "%s", name);
    table_cell(table, "%s", json_text(member, "address", "?"));
    table_cell(table, "%s", json_text(member, "status", "?"));
    table_cell(table, "%s", json_text(member, "ring_state", "?"));
    table_cell(table, "%s", json_text(member, "zone", ""));
    table_cell(table, "%s", json_text(member, "role", ""));
    table_cell(table, "%" PRId64 ".%" PRId64, json_number(member, "generation", 0),
               json_number(member, "version", 0));
    table_cell(table, "%s", rtt_text(json_number(member, "rtt_us", 0), rtt));
    table_cell(table, "%s", seen_text(member, strcmp(name, self) == 0, seen));
}

static const char *version_text(const json_t *member) {
    const char *version = json_text(member, "henge_version", "");
    return version[0] != '\0' ? version : "older";
}

/* Columns that are shown only when they have something to report. */
struct further_columns {
    bool has_health;  /* a member is unhealthy */
    bool has_version; /* the members differ */
    bool has_metadata;
};

static bool has_application_metadata(const json_t *member) {
    const char *key;
    json_t *value;
    json_object_foreach(json_object_get(member, "metadata"), key, value) {
        if (!metadata_key_is_internal(key)) {
            return true;
        }
    }
    return false;
}

static struct further_columns further_columns_of(const json_t *members) {
    struct further_columns columns = {false, false, false};
    const char *first = NULL;
    size_t index;
    const json_t *member;
    json_array_foreach(members, index, member) {
        if (is_status(member, "ALIVE") || is_status(member, "SUSPECT")) {
            first = first != NULL ? first : version_text(member);
            columns.has_health |= strcmp(member_health_text(member), "healthy") != 0;
            columns.has_version |= strcmp(version_text(member), first) != 0;
            columns.has_metadata |= has_application_metadata(member);
        }
    }
    return columns;
}

enum { HEADINGS_MAX = 13 };

/* `headings` must outlive the table. Optional columns come last, so the others never move. */
static struct table *members_table(struct further_columns columns,
                                   const char *headings[HEADINGS_MAX]) {
    static const char *const fixed[] = {"NAME", "ADDRESS",     "STATUS", "RING", "ZONE",
                                        "ROLE", "INCARNATION", ">RTT",   ">SEEN"};
    size_t count = sizeof(fixed) / sizeof(fixed[0]);
    memcpy(headings, fixed, sizeof(fixed));
    if (columns.has_health) {
        headings[count++] = "HEALTH";
    }
    if (columns.has_version) {
        headings[count++] = "VERSION";
    }
    if (columns.has_metadata) {
        headings[count++] = "METADATA";
    }
    headings[count] = NULL;
    return table_create(headings);
}

/* Escapes the separators, so that the cell is one field for awk and splits back into its pairs. The
 * table escapes control characters. */
static void escaped_print(const char *text, FILE *out) {
    for (; text != NULL && *text != '\0'; text++) {
        if (*text == ' ' || *text == ',') {
            fprintf(out, "\\x%02x", (unsigned)*text);
        } else {
            fputc(*text, out);
        }
    }
}

/* "disk=ssd,rack=r1", truncated after `bytes_max`. */
static void metadata_cell(struct table *table, const json_t *member, size_t bytes_max) {
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    if (out != NULL) {
        const char *key;
        json_t *value;
        json_object_foreach(json_object_get(member, "metadata"), key, value) {
            if (metadata_key_is_internal(key)) {
                continue;
            }
            fputs(ftell(out) > 0 ? "," : "", out);
            escaped_print(key, out);
            fputc('=', out);
            escaped_print(json_string_value(value), out);
        }
        fclose(out);
    }
    if (text == NULL) {
        table_cell(table, "?");
        return;
    }
    size_t shown = bytes < bytes_max ? bytes : bytes_max;
    while (shown > 0 && ((unsigned char)text[shown] & 0xc0) == 0x80) { /* inside a character */
        shown--;
    }
    table_cell(table, "%.*s%s", (int)shown, text, shown < bytes ? "..." : "");
    free(text);
}

static void further_cells(struct table *table, const json_t *member, struct further_columns columns,
                          size_t metadata_bytes) {
    if (columns.has_health) {
        table_cell(table, "%s", member_health_text(member));
    }
    if (columns.has_version) {
        table_cell(table, "%s", version_text(member));
    }
    if (columns.has_metadata) {
        metadata_cell(table, member, metadata_bytes);
    }
}

/* n2 before n10. */
static int by_name(const void *a, const void *b) {
    const json_t *const *first = a;
    const json_t *const *second = b;
    return strverscmp(json_text(*first, "name", ""), json_text(*second, "name", ""));
}

/* For lists that are truncated: members that are not alive and active come first. */
static int by_trouble(const void *a, const void *b) {
    const json_t *const *members[] = {a, b};
    int calm[2];
    for (int i = 0; i < 2; i++) {
        calm[i] = is_status(*members[i], "ALIVE") &&
                  strcmp(json_text(*members[i], "ring_state", "active"), "active") == 0 &&
                  strcmp(member_health_text(*members[i]), "healthy") == 0;
    }
    return calm[0] != calm[1] ? calm[0] - calm[1] : by_name(a, b);
}

/* Shows `most` members at most. A daemon that sends a list of former members has the dead and the
 * left in it: they are left out here. */
static void show_present(const json_t *document, bool has_former, size_t most, FILE *out) {
    const json_t *members = json_object_get(document, "members");
    const struct further_columns columns = further_columns_of(members);
    const char *self = json_text(document, "self", "");
    const size_t count = json_array_size(members);
    size_t alive = 0;
    size_t suspect = 0;
    size_t shown = 0;
    const json_t **sorted = calloc(count + 1, sizeof(*sorted));
    if (sorted == NULL) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        sorted[i] = json_array_get(members, i);
    }
    qsort(sorted, count, sizeof(*sorted), count > most ? by_trouble : by_name);
    const char *headings[HEADINGS_MAX];
    const size_t metadata_bytes = isatty(fileno(out)) ? METADATA_SHOWN : SIZE_MAX;
    struct table *table = members_table(columns, headings);
    for (size_t i = 0; i < count; i++) {
        const bool is_alive = is_status(sorted[i], "ALIVE");
        const bool is_suspect = is_status(sorted[i], "SUSPECT");
        alive += is_alive;
        suspect += is_suspect;
        if ((is_alive || is_suspect || !has_former) && shown < most) {
            shown++;
            member_cells(table, sorted[i], self);
            further_cells(table, sorted[i], columns, metadata_bytes);
        }
    }
    free(sorted);
    table_finish(table, out);
    fprintf(out, "%zu alive", alive);
    if (suspect > 0) {
        fprintf(out, ", %zu suspect", suspect);
    }
    fprintf(out, " in view %" PRId64 " of %s%s\n", json_number(document, "view", 0), self,
            shown < alive + suspect ? "; not all are shown" : "");
}

static void show_former(const json_t *former, size_t most, FILE *out) {
    static const char *const headings[] = {"FORMER", "ADDRESS", "STATUS", "ZONE",
                                           "SINCE",  "REASON",  NULL};
    const size_t count = json_array_size(former);
    if (count == 0) {
        return;
    }
    struct table *table = table_create(headings);
    for (size_t i = 0; i < count && i < most; i++) {
        const json_t *member = json_array_get(former, i);
        table_cell(table, "%s", json_text(member, "name", "?"));
        table_cell(table, "%s", json_text(member, "address", "?"));
        table_cell(table, "%s", json_text(member, "status", "?"));
        table_cell(table, "%s", json_text(member, "zone", ""));
        table_cell(table, "%.19sZ", json_text(member, "since", "?")); /* without the milliseconds */
        table_cell(table, "%s", json_text(member, "reason", ""));
    }
    fputc('\n', out);
    table_finish(table, out);
    if (count > most) {
        fprintf(out, "%zu more not shown; use 'henge members --all'\n", count - most);
    }
}

void show_members(const json_t *document, FILE *out) {
    const json_t *former = json_object_get(document, "former");
    show_present(document, former != NULL, SIZE_MAX, out);
    show_former(former, FORMER_SHOWN, out);
}

void show_members_all(const json_t *document, FILE *out) {
    const json_t *former = json_object_get(document, "former");
    show_present(document, former != NULL, SIZE_MAX, out);
    show_former(former, SIZE_MAX, out);
}

/* ---- --watch ---- */

void show_members_screen(const json_t *document, size_t lines, FILE *out) {
    enum { OTHER_LINES = 3, FORMER_LINES = 3 }; /* headings, sum, cursor; blank, headings, more */
    const json_t *former = json_object_get(document, "former");
    const size_t count = json_array_size(former);
    const size_t gone = count < FORMER_SHOWN ? count : FORMER_SHOWN;
    const size_t used = OTHER_LINES + (gone > 0 ? gone + FORMER_LINES : 0);
    show_present(document, former != NULL, lines > used ? lines - used : 1, out);
    if (lines > used) {
        show_former(former, FORMER_SHOWN, out);
    }
}

/* On a terminal each table replaces the last one, without wrapped lines. */
static int members_watch(const struct members_options *options) {
    struct winsize size;
    for (;;) {
        json_t *reply = members_ask(options);
        if (reply == NULL) {
            return COMMAND_FAILURE;
        }
        if (common_options.as_json) {
            (void)command_print_json(reply);
        } else if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0) {
            fputs("\033[?7l\033[H\033[J", stdout);
            show_members_screen(reply, size.ws_row, stdout);
            fputs("\033[?7h", stdout);
        } else {
            show_members(reply, stdout);
            fputc('\n', stdout);
        }
        json_decref(reply);
        if (fflush(stdout) != 0) {
            return command_fail_output();
        }
        sleep_ms(WATCH_MS);
    }
}

int verb_members(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"all", 'a', NULL, 0, "Show all former members, not just the five most recent", 0},
        {"where", OPTION_WHERE, "TEXT", 0,
         "Show only members with these tags, as in 'role=storage zone=b rack!=7'", 0},
        {"watch", OPTION_WATCH, NULL, 0, "Refresh the list every second until interrupted", 0},
        {"wait", 'w', "N", 0, "Wait until at least N members are alive and own their keys", 0},
        {"timeout", 't', "SECONDS", 0,
         "Give up waiting after this long (default 60) and exit with status 1", 0},
        {0}};
    static const struct argp argp = {
        .options = list,
        .parser = members_parse,
        .doc =
            "Lists the members as this daemon sees them, followed by former members, most recent first. If any member has metadata, it appears in a final column with spaces and commas escaped. The column omits henge's own keys, which start with 'henge.', and a terminal shows only its beginning; 'henge explain MEMBER' and --json show all of it.",
        .children = common_options_child};
    struct members_options options = {.timeout_s = TIMEOUT_S};
    command_parse(&argp, argc, argv, &options);
    void (*show)(const json_t *document, FILE *out) =
        options.with_all ? show_members_all : show_members;
    if (options.is_watch) {
        return members_watch(&options);
    }
    if (options.wanted > 0) {
        return members_wait(&options, show);
    }
    json_t *reply = members_ask(&options);
    const int code = reply != NULL ? command_show(reply, show) : COMMAND_FAILURE;
    json_decref(reply);
    return code;
}
