/* status.c - asks the daemons of a local cluster what they see, and shows it; see cluster.h. */
#include "tools/henge/cluster/cluster.h"
#include "admin/common/clock.h"
#include "admin/control/client.h"
#include "admin/common/json_tools.h"
#include "tools/henge/cli/table.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { ASK_TIMEOUT_MS = 1000, AGREED_POLL_MS = 100, WATCH_PERIOD_MS = 500 };

/* The daemon's answer, {"ok": true, ...}; NULL without one. */
static json_t *ask(const struct cluster *cluster, const struct cluster_daemon *daemon,
                   const char *verb) {
    char path[CLUSTER_FILE_BYTES];
    struct reason reason;
    if (!cluster_is_running(daemon)) {
        return NULL;
    }
    json_t *request = json_pack("{s:s}", "verb", verb);
    json_t *reply = control_client_ask(cluster_file(cluster, daemon->name, "sock", path), request,
                                       ASK_TIMEOUT_MS, &reason);
    json_decref(request);
    if (!json_flag(reply, "ok")) {
        json_decref(reply);
        return NULL;
    }
    return reply;
}

/* Members that are down leave a topology unsettled, but the others can still agree. */
static void topology_put(json_t *row, const json_t *topology) {
    const bool is_idle = json_flag(topology, "is_ready") &&
                         json_number(topology, "catching_up", 0) == 0 &&
                         !json_is_object(json_object_get(topology, "change"));
    json_put(row, "epoch", json_integer(json_number(topology, "epoch", 0)));
    if (topology != NULL && !is_idle) {
        json_put_bool(row, "ring_pending", true);
    }
}

json_t *cluster_row(const struct cluster *cluster, const struct cluster_daemon *daemon) {
    char path[CLUSTER_FILE_BYTES];
    const bool is_running = cluster_is_running(daemon);
    json_t *info = ask(cluster, daemon, "info");
    json_t *row = json_object();
    json_put_text(row, "name", daemon->name);
    json_put_text(row, "zone", daemon->zone);
    json_put_text(row, "state", !is_running ? "down" : info != NULL ? "up" : "mute");
    json_put_text(row, "control", cluster_file(cluster, daemon->name, "sock", path));
    json_put_text(row, "log", cluster_file(cluster, daemon->name, "log", path));
    json_put(row, "pid", is_running ? json_integer(daemon->pid) : json_null());
    /* What an answer replaces. */
    json_t *seen = json_pack("{s:s, s:s, s:i, s:i, s:i, s:i, s:i, s:i, s:i, s:s, s:s, s:f, s:b}",
                             "address", "", "transport", "", "members_alive", 0, "members_suspect",
                             0, "members_dead", 0, "members_left", 0, "generation", 0, "view", 0,
                             "ring_version", 0, "ring_fingerprint", "", "view_fingerprint", "",
                             "agreement", 0.0, "ring_pending", 0);
    (void)json_object_update_existing(seen, info);
    (void)json_object_update(row, seen);
    if (cluster_is_managed(cluster)) {
        topology_put(row, json_object_get(info, "topology"));
    }
    json_decref(seen);
    json_decref(info);
    return row;
}

json_t *cluster_rows(const struct cluster *cluster) {
    json_t *rows = json_array();
    for (size_t i = 0; i < cluster->count; i++) {
        (void)json_array_append_new(rows, cluster_row(cluster, &cluster->daemons[i]));
    }
    return rows;
}

static bool is_same(const json_t *a, const json_t *b, const char *key) {
    return json_equal(json_object_get(a, key), json_object_get(b, key)) != 0;
}

static bool has_state(const json_t *row, const char *state) {
    return strcmp(json_text(row, "state", ""), state) == 0;
}

bool cluster_is_agreed(const json_t *rows) {
    const json_t *first = NULL;
    int64_t running = 0;
    size_t index;
    const json_t *row;
    json_array_foreach(rows, index, row) {
        running += !has_state(row, "down");
    }
    json_array_foreach(rows, index, row) {
        if (has_state(row, "down")) {
            continue;
        }
        first = first == NULL ? row : first;
        if (!has_state(row, "up") || json_number(row, "members_alive", 0) != running ||
            json_number(row, "members_suspect", 0) != 0 || json_flag(row, "ring_pending") ||
            json_number(row, "epoch", 0) != json_number(first, "epoch", 0) ||
            !is_same(row, first, "ring_fingerprint") || !is_same(row, first, "view_fingerprint")) {
            return false;
        }
    }
    return first != NULL;
}

const char *cluster_agreement_text(const json_t *rows) {
    return cluster_is_agreed(rows)
               ? "Converged: all running daemons see each other ALIVE and have the same ring."
               : "The running daemons have not converged yet.";
}

json_t *cluster_wait_agreed(const struct cluster *cluster, uint64_t deadline_ms) {
    json_t *rows = cluster_rows(cluster);
    while (!cluster_is_agreed(rows) && !cluster_is_interrupted && clock_ms() < deadline_ms) {
        json_decref(rows);
        sleep_ms(AGREED_POLL_MS);
        rows = cluster_rows(cluster);
    }
    return rows;
}

uint64_t cluster_last_change_ms(const struct cluster *cluster) {
    int64_t last_ms = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        json_t *reply = ask(cluster, &cluster->daemons[i], "events");
        const json_t *events = json_object_get(reply, "events");
        const json_t *event = json_array_get(events, json_array_size(events) - 1);
        const int64_t time_ms = json_number(event, "time_ms", 0);
        last_ms = time_ms > last_ms ? time_ms : last_ms;
        json_decref(reply);
    }
    return (uint64_t)last_ms;
}

/* The members that one daemon sees: "5", "4, 1 suspect", "4, 1 dead". */
static void members_text(const json_t *row, char *text_out, size_t bytes) {
    static const char *const others[][2] = {
        {"members_suspect", "suspect"}, {"members_dead", "dead"}, {"members_left", "left"}};
    size_t used =
        (size_t)snprintf(text_out, bytes, "%" PRId64, json_number(row, "members_alive", 0));
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]) && used < bytes; i++) {
        const int64_t count = json_number(row, others[i][0], 0);
        if (count > 0) {
            used += (size_t)snprintf(text_out + used, bytes - used, ", %" PRId64 " %s", count,
                                     others[i][1]);
        }
    }
}

/* Compares only what should be equal: addresses and ring versions always differ. */
static bool row_differs(const json_t *a, const json_t *b) {
    static const char *const keys[] = {"state",        "members_alive", "members_suspect",
                                       "members_dead", "members_left",  "ring_fingerprint"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (!is_same(a, b, keys[i])) {
            return true;
        }
    }
    return false;
}

/* Marks `most` daemons: first those whose answers differ from the majority, then the others. */
static void rows_choose(const json_t *rows, size_t most, bool chosen_out[CLUSTER_DAEMONS_MAX]) {
    const json_t *typical = NULL;
    size_t typical_count = 0;
    const size_t count = json_array_size(rows);
    for (size_t i = 0; i < count; i++) {
        size_t same = 0;
        for (size_t j = 0; j < count; j++) {
            same += !row_differs(json_array_get(rows, i), json_array_get(rows, j));
        }
        if (same > typical_count) {
            typical = json_array_get(rows, i);
            typical_count = same;
        }
    }
    memset(chosen_out, 0, CLUSTER_DAEMONS_MAX * sizeof(*chosen_out));
    for (int turn = 0; turn < 2; turn++) {
        for (size_t i = 0; i < count && most > 0; i++) {
            if (!chosen_out[i] && (turn == 1 || row_differs(json_array_get(rows, i), typical))) {
                chosen_out[i] = true;
                most--;
            }
        }
    }
}

/* The row must fit into 80 columns. */
static void row_cells(struct table *table, const json_t *row) {
    enum { FINGERPRINT_DIGITS = 8 }; /* --json has all 16 */
    char pid[24] = "";
    char members[96] = "";
    if (!has_state(row, "down")) {
        snprintf(pid, sizeof(pid), "%" PRId64, json_number(row, "pid", 0));
    }
    if (has_state(row, "up")) {
        members_text(row, members, sizeof(members));
    }
    table_cell(table, "%s", json_text(row, "name", "?"));
    table_cell(table, "%s", json_text(row, "state", "?"));
    table_cell(table, "%s", pid);
    table_cell(table, "%s", json_text(row, "address", ""));
    table_cell(table, "%s", json_text(row, "zone", ""));
    table_cell(table, "%s", members);
    table_cell(table, "%.*s", FINGERPRINT_DIGITS, json_text(row, "ring_fingerprint", ""));
}

size_t cluster_table_print(const json_t *rows, size_t most, FILE *out) {
    static const char *const headings[] = {"NAME", "STATE", "PID",  "ADDRESS",
                                           "ZONE", "ALIVE", "RING", NULL};
    bool chosen[CLUSTER_DAEMONS_MAX];
    struct table *table = table_create(headings);
    size_t index;
    const json_t *row;
    rows_choose(rows, most, chosen);
    json_array_foreach(rows, index, row) {
        if (chosen[index]) {
            row_cells(table, row);
        }
    }
    return table_finish(table, out);
}

json_t *cluster_json(const struct cluster *cluster, json_t *rows) {
    json_t *document = json_object();
    size_t index;
    json_t *row;
    json_put_text(document, "dir", cluster->dir);
    json_put_bool(document, "agreed", cluster_is_agreed(rows));
    json_array_foreach(rows, index, row) {
        (void)json_object_del(row, "ring_pending");
    }
    json_put(document, "daemons", rows);
    return document;
}

static void change_print(const json_t *row) {
    char now[TIME_TEXT_BYTES];
    char members[96];
    const char *name = json_text(row, "name", "?");
    (void)time_text(time_now_ms(), now);
    members_text(row, members, sizeof(members));
    if (!has_state(row, "up")) {
        printf("%s  %s %s\n", now, name, json_text(row, "state", "?"));
    } else {
        printf("%s  %s up, sees %s; ring %" PRId64 " %s\n", now, name, members,
               json_number(row, "ring_version", 0), json_text(row, "ring_fingerprint", ""));
    }
}

static size_t terminal_lines(void) {
    struct winsize size;
    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 ? size.ws_row : 24;
}

/* Draws over the previous table. No line may wrap and the terminal must not scroll, or the cursor
 * would not return to the first line. Returns the number of lines drawn. */
static size_t table_draw(const json_t *rows, size_t lines_before) {
    enum { OTHER_LINES = 3 }; /* headings, summary, cursor */
    static const char no_wrap[] = "\033[?7l";
    static const char wrap[] = "\033[?7h";
    const size_t height = terminal_lines();
    const size_t most = height > OTHER_LINES + 1 ? height - OTHER_LINES : 1;
    if (lines_before > 0) {
        printf("\033[%zuA\r\033[J", lines_before < height ? lines_before : height - 1);
    }
    fputs(no_wrap, stdout);
    size_t lines = cluster_table_print(rows, most, stdout);
    if (json_array_size(rows) > most) {
        printf("and %zu more. ", json_array_size(rows) - most);
    }
    puts(cluster_agreement_text(rows));
    fputs(wrap, stdout);
    return lines + 1;
}

/* Prints a line for each daemon that has changed. `before` is NULL at first. */
static void changes_print(const json_t *rows, const json_t *before) {
    size_t index;
    const json_t *row;
    json_array_foreach(rows, index, row) {
        if (before == NULL || row_differs(row, json_array_get(before, index))) {
            change_print(row);
        }
    }
}

void cluster_watch(const struct cluster *cluster) {
    struct cluster *now = cluster_create(cluster->dir);
    json_t *before = NULL;
    size_t lines = 0;
    struct reason reason;
    /* Loads the cluster in each round, since other commands may stop and start daemons. */
    while (now != NULL && !cluster_is_interrupted && !ferror(stdout) &&
           cluster_load(now, &reason)) {
        json_t *rows = cluster_rows(now);
        if (isatty(STDOUT_FILENO)) {
            lines = table_draw(rows, lines);
        } else {
            changes_print(rows, before);
        }
        fflush(stdout);
        json_decref(before);
        before = rows;
        sleep_ms(WATCH_PERIOD_MS);
    }
    json_decref(before);
    cluster_destroy(now);
}
