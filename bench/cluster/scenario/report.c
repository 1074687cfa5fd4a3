/* bench/cluster/scenario/report.c - see report.h. */
#include "bench/cluster/scenario/report.h"
#include "admin/common/json_tools.h"
#include "base/min_max.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/clock_mode.h"
#include "bench/cluster/scenario/plan.h"
#include "tools/sim/impact/impact_report.h"
#include "tools/sim/report/report.h"
#include "tools/sim/scenario/scenario.h"
#include <string.h>

static struct {
    uint64_t begin_ns;
    json_t *actions, *timeline, *report;
    struct impact_snapshot last;
    struct request_shares last_requests;
    uint32_t repeats; /* of those two */
} results;

static double seconds(uint64_t ns) {
    const uint64_t ms = ns / NS_PER_MS;
    return (double)ms / 1000;
}

void scenario_report_open(void) {
    results.begin_ns = plan_now_ns();
    results.actions = json_array();
    results.timeline = json_array();
}

/* The parser splits a line into one action per range of hosts, which this merges again. */
void scenario_report_action(const struct sim_action *action, bool is_end, uint64_t now_ns) {
    static struct {
        uint64_t at_ns;
        uint8_t kind;
        bool is_end;
        bool has_host[NODES_MAX];
        json_t *count;
    } entry;
    if (entry.at_ns != now_ns || entry.kind != action->kind || entry.is_end != is_end) {
        entry.at_ns = now_ns;
        entry.kind = action->kind;
        entry.is_end = is_end;
        entry.count = json_integer(0);
        memset(entry.has_host, 0, sizeof(entry.has_host));
        json_array_append_new(results.actions,
                              json_pack("{s:f, s:s, s:b, s:o}", "at_s", seconds(now_ns), "action",
                                        scenario_verb_name(action->kind), "is_end", is_end, "hosts",
                                        entry.count));
    }
    for (uint32_t i = 0; i < action->who.count; i++) {
        bool *has_host = &entry.has_host[action->who.first + i * action->who.step];
        json_integer_set(entry.count, json_integer_value(entry.count) + !*has_host);
        *has_host = true;
    }
}

/* Keeps only the first and the last of consecutive equal points. */
void scenario_report_snapshot(const struct impact_snapshot *snapshot,
                              struct request_shares requests, uint64_t now_ns) {
    const bool is_same = memcmp(snapshot, &results.last, sizeof(*snapshot)) == 0 &&
                         requests.failed == results.last_requests.failed &&
                         requests.diverted == results.last_requests.diverted;
    const double agreement =
        snapshot->observers > 0 ? (double)snapshot->agreeing / snapshot->observers : 1;
    results.repeats = is_same ? results.repeats + 1 : 1;
    results.last = *snapshot;
    results.last_requests = requests;
    if (results.repeats > 2) {
        json_array_remove(results.timeline, json_array_size(results.timeline) - 1);
    }
    json_array_append_new(results.timeline,
                          json_pack("{s:f, s:f, s:f, s:i, s:i, s:i, s:f}", "at_s", seconds(now_ns),
                                    "failed", requests.failed, "diverted", requests.diverted,
                                    "flagged", (int)snapshot->flagged, "flagged_reachable",
                                    (int)snapshot->flagged_reachable, "rings", (int)snapshot->rings,
                                    "agreement", agreement));
}

/* NOLINTNEXTLINE(misc-no-recursion): the report is three levels deep */
static void add_rows(const char *prefix, const char *separator, json_t *object,
                     void (*add)(const char *name, double value, const char *unit)) {
    const char *key;
    json_t *value;
    json_object_foreach(object, key, value) {
        char name[ROW_NAME_BYTES];
        if (snprintf(name, sizeof(name), "%s%s%s", prefix, separator, key) >= ROW_NAME_BYTES) {
            fail(name, "the name is too long for a row");
        } else if (json_is_object(value)) {
            add_rows(name, ".", value, add);
        } else if (json_is_number(value) && strcmp(key, "count") != 0) {
            add(name, json_number_value(value), strstr(name, "_ms") != NULL ? "ms" : "");
        }
    }
}

void scenario_rows(json_t *report, void (*add)(const char *name, double value, const char *unit)) {
    add_rows("scenario", ": ", report, add);
}

json_t *scenario_json(void) {
    return results.report;
}

/* The highest share of packets, the number of events, or the number of hosts that are hit. */
static double fault_size(const struct scenario *scenario, uint8_t kind) {
    const struct sim_network *network = &scenario->settings.network;
    bool is_hit[SIM_HOSTS_MAX] = {};
    uint64_t count = 0, ppm = kind == SIM_LOSS        ? network->loss_ppm
                              : kind == SIM_DUPLICATE ? network->duplicate_ppm
                                                      : network->replay_ppm;
    for (size_t i = 0; i < scenario->count; i++) {
        const struct sim_action *action = &scenario->actions[i];
        if (action->kind != kind) {
            continue;
        }
        ppm = max_of(ppm, (uint64_t)action->amount);
        for (uint32_t j = 0; j < action->who.count; j++) {
            const uint32_t host = action->who.first + j * action->who.step;
            count += sim_is_request(kind) || !is_hit[host];
            is_hit[host] = true;
        }
    }
    return sim_is_of_network(kind) ? (double)ppm / SIM_MILLION : (double)count;
}

json_t *scenario_faults_json(const struct scenario *scenario) {
    json_t *faults = json_object();
    for (uint8_t kind = SIM_START; kind < (uint8_t)SIM_ACTION_KINDS; kind++) {
        const bool is_fault = sim_is_fault(kind) || kind == SIM_CLOCK_STEP || kind == SIM_CRASH ||
                              kind == SIM_RESTART || kind == SIM_LEAVE || kind == SIM_EVICT;
        const double size = is_fault ? fault_size(scenario, kind) : 0;
        if (size > 0) {
            json_put(faults, scenario_verb_name(kind), report_round(size, 7));
        }
    }
    return faults;
}

static json_t *describe_run(void) {
    const struct scenario *scenario = plan_scenario();
    json_t *variables = json_object();
    for (uint32_t i = 0; i < scenario->variables_count; i++) {
        json_object_set_new(variables, scenario->variables[i].name,
                            json_string(scenario->variables[i].value));
    }
    return json_pack("{s:o?, s:I, s:i, s:o, s:f, s:f, s:O, s:O}", "scenario",
                     json_string(cluster.options.scenario), "seed",
                     (json_int_t)scenario->settings.seed, "nodes", (int)scenario->settings.hosts,
                     "variables", variables, "begin_s", seconds(results.begin_ns), "mark_s",
                     seconds(results.begin_ns + scenario->mark_ns), "actions", results.actions,
                     "timeline", results.timeline);
}

static void add_json(const struct recording *recording) {
    json_t *report = json_object();
    json_t *run = describe_run();
    json_object_set_new(report, "requests",
                        impact_requests_json(&recording->figures.impact.requests));
    report_detection_json(report, &recording->counts, &recording->figures);
    json_object_set_new(report, "impact", impact_json(&recording->figures.impact));
    scenario_rows(report, row);
    json_put(run, "faults", scenario_faults_json(plan_scenario()));
    json_object_set_new(run, "time_unit", json_string(clock_mode_unit("s")));
    json_object_update(run, report);
    json_decref(report);
    results.report = run;
}

void scenario_report_close(const struct recording *recording) {
    row("dropped: too many delayed", (double)recording->overflows, "packets");
    add_json(recording);
    json_decref(results.actions);
    json_decref(results.timeline);
}
