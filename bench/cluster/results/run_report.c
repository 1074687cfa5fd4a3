/* bench/cluster/results/run_report.c - one run as text: a line for the setup, and then the main
 * results, or those that --metric selects. See formats.h. */
#include "bench/cluster/results/formats.h"
#include "bench/cluster/results/printable.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/results/selection.h"
#include "bench/cluster/results/wording.h"
#include "bench/common/columns.h"
#include "bench/common/quantity.h"
#include <string.h>

enum { DETAILS = 2, TEXT_BYTES = 4 * QUANTITY_BYTES };

/* A row of the run that qualifies a result. It is omitted if it is missing or zero. */
struct detail {
    const char *words, *row;
};

/* A line of the report, which is omitted if the run lacks its row. */
struct line {
    const char *label; /* NULL: a blank line */
    const char *row;
    bool omits_zero;
    struct detail details[DETAILS];
};

static const struct line report_lines[] = {
    {"Failed requests", "scenario: requests.failed",
     .details = {{"peak", "scenario: requests.failed_peak"},
                 {"the last after", "scenario: requests.failed_until_ms"}}},
    {"Requests diverted from a healthy owner", "scenario: requests.diverted",
     .details = {{"peak", "scenario: requests.diverted_peak"},
                 {"the last after", "scenario: requests.diverted_until_ms"}}},
    {0},
    {"Crash skipped by all routes", "scenario: flag_all_ms.median",
     .details = {{"slowest", "scenario: flag_all_ms.max"}}},
    {"Crash declared by all nodes", "scenario: detect_all_ms.median",
     .details = {{"slowest", "scenario: detect_all_ms.max"}}},
    {"Undetected crashes, summed over nodes", "scenario: undetected", .omits_zero = true},
    {"Update reaches a node", "scenario: dissemination_ms.median",
     .details = {{"slowest", "scenario: dissemination_ms.max"}}},
    {"Traffic per update", .row = "scenario: update_bytes"},
    {"Undelivered updates, summed over nodes", "scenario: undelivered", .omits_zero = true},
    {"Reachable members flagged as down", .row = "scenario: impact.reachable.flagged",
     .details = {{"within the majority:", "scenario: impact.majority.flagged"}}},
    {"Reachable members considered dead", .row = "scenario: impact.reachable.dead",
     .details = {{"within the majority:", "scenario: impact.majority.dead"}}},
    {"False deaths of unaffected members", "scenario: false_positives", .omits_zero = true},
    {0},
    {"Keys moved", "scenario: impact.reachable.keys_moved",
     .details = {{"necessary:", "scenario: impact.reachable.keys_necessary"},
                 {"within the majority:", "scenario: impact.majority.keys_moved"}}},
    {"Copies moved, relative to all keys", .row = "scenario: copies.moved"},
    {"Ring changes on one node, at most", .row = "scenario: impact.reachable.rings_per_node"},
    {"Last ring change after the faults", "scenario: impact.settled_ms", .omits_zero = true},
    {"Nodes with a wrong ring at the end", "scenario: impact.wrong_rings", .omits_zero = true},
    {0},
    {"Cluster forms", .row = "bootstrap: all see all"},
    {"False deaths while it forms", "bootstrap: false deaths", .omits_zero = true},
    {"Memory per node", "memory per node, resident",
     .details = {{"as a separate process:", "single node: resident"}}},
    {"Idle CPU per node", .row = "idle: CPU per node and second"},
    {"Idle traffic per node", "idle: bytes sent per node, second",
     .details = {{"or", "idle: packets per node and second"}}},
    {"False deaths while idle", "idle: verdicts", .omits_zero = true},
    {0},
    {"Update reaches half of the nodes", "update: p50",
     .details = {{"99%:", "update: p99"}, {"all:", "update: max"}}},
    {"Join reaches all nodes", .row = "join: all have it"},
    {"Leave reaches all nodes", .row = "leave: all have it LEFT"},
    {0},
    {"Crash suspected by the first node", .row = "crash: first suspects it"},
    {"Crash declared by the first node", .row = "crash: first has it DEAD"},
    {"Crash declared by all nodes", .row = "crash: all have it DEAD"},
    {"False deaths meanwhile", .row = "crash: others declared DEAD"},
    {"Hinted crash skipped by all routes", .row = "hint: all flag it down"},
    {"All agree after a tenth crashes", .row = "kill of a tenth: all agree"},
    {"Rolling restart, until all agree", "restart of all: all agree",
     .details = {{"spread over", "restart of all: wanted within"}}},
    {"Nodes in sync during churn", .row = "churn: share that agreed, mean"},
    {"Traffic under false hints, relative to idle", .row = "flood about all: traffic to idle"},
    {"Deaths caused by false hints", "flood: deaths", .omits_zero = true},
    {0},
    {"Dropped by full sockets", "dropped: queue of the socket full", .omits_zero = true},
    {"Dropped for lack of receive buffers", "dropped: receive buffers taken", .omits_zero = true},
    {"Dropped for lack of send buffers", "dropped: nothing to send with", .omits_zero = true},
    {"Dropped by the fault injector's limit", "dropped: too many delayed", .omits_zero = true},
};

static const json_t *row_named(const json_t *run, const char *name) {
    const json_t *row = name != NULL ? json_find_named(json_object_get(run, "rows"), name) : NULL;
    return json_is_number(json_object_get(row, "value")) ? row : NULL;
}

static double row_value(const json_t *row) {
    return json_fraction(row, "value", 0);
}

static const char *value_text(const json_t *row, char text[TEXT_BYTES]) {
    const struct shown_unit unit = wording_unit(row);
    return quantity_text(unit.factor * row_value(row), unit.name, text);
}

static void remark_add(char remarks[TEXT_BYTES], const char *words, const char *value) {
    const size_t used = strlen(remarks);
    snprintf(remarks + used, TEXT_BYTES - used, "%s%s%s%s", used > 0 ? ", " : "", words,
             value[0] != '\0' ? " " : "", value);
}

/* Returns the cells of a line: its label, its value, and remarks. */
static json_t *cells_of(const json_t *run, const struct line *line, const json_t *row) {
    const double median = row_value(row);
    const struct shown_unit unit = wording_unit(row);
    char value[TEXT_BYTES], text[TEXT_BYTES], remarks[TEXT_BYTES] = "";
    value_text(row, value);
    quantity_range(unit.factor * median, unit.factor * json_fraction(row, "low", median),
                   unit.factor * json_fraction(row, "high", median), unit.name, text);
    if (text[0] != '\0') {
        remark_add(remarks, "quartiles", text);
    }
    for (const struct detail *detail = line->details; detail < line->details + DETAILS; detail++) {
        const json_t *other = row_named(run, detail->row);
        if (row_value(other) > 0) {
            remark_add(remarks, detail->words, value_text(other, text));
        }
    }
    if (!request_is_summary() && row_is_cpu_limited(row)) {
        remark_add(remarks, "CPU-limited", "");
    }
    if (json_flag(row, "suspended")) {
        remark_add(remarks, "suspended", "");
    }
    return json_pack("[sss]", printable(line->label), printable(value), printable(remarks));
}

static json_t *main_results(const json_t *run) {
    json_t *lines = json_array();
    bool is_new_group = false;
    for (size_t i = 0; i < sizeof(report_lines) / sizeof(report_lines[0]); i++) {
        const struct line *line = &report_lines[i];
        const json_t *row = row_named(run, line->row);
        is_new_group |= line->label == NULL;
        if (row == NULL || (line->omits_zero && row_value(row) <= 0)) {
            continue;
        }
        if (is_new_group && json_array_size(lines) > 0) {
            json_array_append_new(lines, json_array());
        }
        is_new_group = false;
        json_array_append_new(lines, cells_of(run, line, row));
    }
    return lines;
}

static json_t *selected_results(const struct results *results, const json_t *run) {
    json_t *selected = results_selected(results), *lines = json_array(), *metric;
    size_t i;
    json_array_foreach(selected, i, metric) {
        char label[ROW_LABEL_BYTES];
        const struct line line = {.label = wording_label(metric, label)};
        if (run_row(run, metric) != NULL) {
            json_array_append_new(lines, cells_of(run, &line, run_row(run, metric)));
        }
    }
    json_decref(selected);
    return lines;
}

/* The user's servers and their client, if the run had any. */
static void engine_write(FILE *out, const json_t *scenario) {
    static const char *const counts[] = {"starts", "crashes", "pauses", "wipes"};
    const json_t *servers = json_object_get(scenario, "servers");
    const json_t *client = json_object_get(scenario, "client");
    json_t *lines =
        json_pack("[[ssssss]]", "Server", "Starts", "Crashes", "Pauses", "Wipes", "CPU time");
    json_t *server;
    size_t i;
    json_array_foreach(servers, i, server) {
        char cpu[QUANTITY_BYTES];
        json_t *cells = json_pack("[s]", printable(json_text(server, "name", "")));
        for (size_t j = 0; j < sizeof(counts) / sizeof(counts[0]); j++) {
            json_array_append_new(
                cells, json_sprintf("%lld", (long long)json_number(server, counts[j], 0)));
        }
        json_append_text(cells, quantity_text(json_fraction(server, "cpu_s", 0), "s", cpu));
        json_array_append_new(lines, cells);
    }
    if (json_array_size(servers) > 0) {
        fputc('\n', out);
        columns_write(out, lines, "lrrrrr");
    }
    if (json_is_object(client)) {
        const char *last_line = json_text(client, "last_line", "");
        fprintf(out, "\nThe client exited with code %lld%s%s\n",
                (long long)json_number(client, "exit_code", 0), last_line[0] != '\0' ? ": " : "",
                printable(last_line));
    }
    json_decref(lines);
}

static void setup_write(FILE *out, const json_t *run) {
    const json_t *scenario = json_object_get(run, "scenario");
    const double processes = row_value(row_named(run, "setting: processes"));
    const double loss_percent = row_value(row_named(run, "setting: packets lost"));
    const double busy = row_value(row_named(run, "setting: busy processes"));
    if (json_is_object(scenario)) {
        fprintf(out, "%s, seed %s: ", printable(json_text(scenario, "scenario", "scenario")),
                printable(run_parameter(scenario, "seed")));
    }
    if (strcmp(json_text(run, "clock", "real"), "simulated") == 0) {
        fprintf(out, "%s simulated nodes\n", printable(run_parameter(run, "nodes")));
        return;
    }
    fprintf(out, "%s real nodes", printable(run_parameter(run, "nodes")));
    if (processes > 0) {
        fprintf(out, " in %.0f process%s", processes, processes > 1 ? "es" : "");
    }
    if (loss_percent > 0) {
        fprintf(out, ", %g%% packet loss", loss_percent);
    }
    if (busy > 0) {
        fprintf(out, ", %.0f busy loops", busy);
    }
    fprintf(out, "; %s\n", printable(json_text(run, "machine", "unknown machine")));
}

void run_report_write(FILE *out, const struct results *results) {
    const json_t *run = json_array_get(results->runs, 0);
    const bool is_default = request_is_summary();
    json_t *lines = is_default ? main_results(run) : selected_results(results, run);
    if (json_array_size(lines) > 0) {
        setup_write(out, run);
        fputc('\n', out);
        columns_write(out, lines, "lll");
        engine_write(out, json_object_get(run, "scenario"));
        fputs(is_default ? "\n--all shows every result.\n" : "", out);
    }
    json_decref(lines);
}
