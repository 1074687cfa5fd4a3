/* bench/cluster/scenario/simulate.c - see simulate.h. */
#include "bench/cluster/scenario/simulate.h"
#include "base/clock.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/results/output.h"
#include "bench/cluster/results/record.h"
#include "bench/cluster/results/request.h"
#include "bench/cluster/scenario/plan.h"
#include "bench/cluster/scenario/report.h"
#include "tools/sim/command.h"
#include "tools/sim/report/report.h"
#include <inttypes.h>
#include <math.h>
#include <string.h>

enum {
    PAIR_BYTES = 40, /* the least memory that each node needs for each other node */
    /* What a sweep reserves for a run, which includes the peak while the cluster forms. */
    EXPECTED_PAIR_BYTES = 120,
    EXPECTED_NODE_BYTES = 64 << 10,
    EXPECTED_PROCESS_BYTES = 16 << 20
};

static bool is_option(const char *argument, const char *prefix) {
    return strncmp(argument, prefix, strlen(prefix)) == 0;
}

static bool argument_take(struct command *command, const char *argument) {
    if (is_option(argument, "--var=")) {
        const char *pair = strchr(argument, '=') + 1;
        if (command->pairs_count == COMMAND_PAIRS_MAX) {
            return request_error("--simulate: too many settings and variables");
        }
        command->pairs[command->pairs_count++] = (struct command_pair){
            .text = pair, .name_bytes = strcspn(pair, "="), .is_variable = true};
    } else if (is_option(argument, "--nodes=")) {
        command->nodes = cluster.options.nodes;
        command->fixed |= SCENARIO_FIXED_NODES;
    } else if (is_option(argument, "--seed=")) {
        command->seed = cluster.options.seed;
        command->fixed |= SCENARIO_FIXED_SEED;
    } else if (!is_option(argument, "--set=") && !is_option(argument, "--scenario=") &&
               !is_option(argument, "--simulate")) {
        return request_error("--simulate: %s applies only to real nodes", argument);
    }
    return true;
}

static bool scenario_load(struct command *command, struct scenario *scenario) {
    json_t *argument;
    size_t i;
    if (command->scenario == NULL) {
        return request_error("--simulate needs --scenario");
    }
    json_array_foreach(results_request.arguments, i, argument) {
        if (!argument_take(command, json_string_value(argument))) {
            return false;
        }
    }
    if (!plan_add_settings(command)) {
        return false;
    }
    if (!command_scenario(command, command->seed, scenario)) {
        return request_error("--scenario: %s", scenario->reason);
    }
    plan_clamp_timeouts(&scenario->settings.config);
    return true;
}

static bool memory_check(double nodes) {
    const double needed_mib = nodes * nodes * PAIR_BYTES / (1 << 20);
    const double free_mib = fmin(machine_free_kib(), process_free_kib()) / 1024;
    return needed_mib <= free_mib ||
           request_error(
               "%.0f simulated nodes need at least %.0f MiB of memory, but only %.0f MiB are available",
               nodes, needed_mib, free_mib);
}

static double expected_kib(double nodes) {
    return (nodes * nodes * EXPECTED_PAIR_BYTES + nodes * EXPECTED_NODE_BYTES +
            EXPECTED_PROCESS_BYTES) /
           1024;
}

static bool progress_show(void *context, const struct sim *sim, uint64_t until_ns) {
    uint64_t *shown_ns = context;
    if (clock_monotonic_ns() - *shown_ns >= PROGRESS_S * NS_PER_S) {
        *shown_ns = clock_monotonic_ns();
        fprintf(stderr, "simulated %" PRIu64 " of %" PRIu64 " s\n", sim_now_ns(sim) / NS_PER_S,
                until_ns / NS_PER_S);
    }
    return true;
}

static json_t *simulate(const struct command *command, const struct scenario *scenario) {
    static struct run_result result;
    uint64_t shown_ns = clock_monotonic_ns();
    const struct run_options options = {
        .mask = CHECKERS_ALL, .on_progress = progress_show, .context = &shown_ns};
    char *replay = command_replay(command, scenario->settings.seed);
    const struct report_head head = {command->scenario, replay, &scenario->settings};
    run_scenario(scenario, &options, &result);
    if (result.violations_count > 0) {
        report_violations(&head, &result, stderr);
        cluster.has_failed = true;
    }
    json_t *report = report_json(&head, &result), *variables = json_object();
    free(replay);
    scenario_rows(report, row);
    for (uint32_t i = 0; i < scenario->variables_count; i++) {
        json_put_text(variables, scenario->variables[i].name, scenario->variables[i].value);
    }
    json_put(report, "variables", variables);
    json_put(report, "faults", scenario_faults_json(scenario));
    json_t *run = record_create(&scenario->settings.config, "simulated");
    json_put_text(json_object_get(run, "settings"), "profile", scenario->settings.profile->name);
    json_put(run, "scenario", report);
    return run;
}

int command_simulate(void) {
    static struct scenario scenario;
    struct command command = {
        .seed = 1, .profile = &profile_henge, .scenario = cluster.options.scenario};
    if (!scenario_load(&command, &scenario)) {
        return 2;
    }
    cluster.options.nodes = scenario.settings.hosts;
    bool is_good = memory_check(scenario.settings.hosts);
    if (is_good && results_request.is_dry_run) {
        record_dry_run(&scenario.settings.config, "simulated", scenario.settings.seed,
                       expected_kib(scenario.settings.hosts));
    } else if (is_good) {
        json_t *run = simulate(&command, &scenario);
        is_good = output_summarize(run) && !cluster.has_failed;
        json_decref(run);
    }
    scenario_deinit(&scenario);
    return is_good ? 0 : 1;
}
