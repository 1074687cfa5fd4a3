/* replication/bench/store/store.c - `henge bench store`: a replicated store of any size, in
 * simulated time. */
#include "replication/bench/store/process.h"
#include "replication/bench/store/run.h"
#include <sys/resource.h>

static void (*const scenarios[SCENARIOS])(struct run *run) = {
    [SCENARIO_STEADY] = scenario_steady, [SCENARIO_CONNECTIONS] = scenario_connections,
    [SCENARIO_CRASH] = scenario_crash,   [SCENARIO_POWER] = scenario_power,
    [SCENARIO_ZONE] = scenario_zone,     [SCENARIO_PARTITION] = scenario_partition,
    [SCENARIO_DISK] = scenario_disk,     [SCENARIO_RESTART] = scenario_restart,
    [SCENARIO_JOIN] = scenario_join,     [SCENARIO_DRAIN] = scenario_drain,
    [SCENARIO_GROW] = scenario_grow,     [SCENARIO_DOUBLE] = scenario_double,
    [SCENARIO_CHURN] = scenario_churn};

/* Bounds the members that run at a time, and those that are ever started. */
static void count_members(const struct options *options, uint32_t *running_out,
                          uint32_t *started_out) {
    uint32_t running = options->members, replaced = 0;
    *running_out = running;
    for (uint32_t i = 0; i < options->scenarios_count; i++) {
        const enum scenario scenario = options->scenarios[i];
        running = scenario == SCENARIO_DOUBLE ? 2 * options->members : running;
        running += scenario == SCENARIO_GROW ? (running + 9) / 10 : scenario == SCENARIO_JOIN;
        replaced += scenario == SCENARIO_CHURN ? 2 * options->churn_length : 0;
        *running_out = running > *running_out ? running : *running_out;
    }
    *started_out = *running_out + replaced;
}

static void run_scenario(struct run *run, enum scenario scenario) {
    if (scenario == SCENARIO_DOUBLE) {
        scenario_double(run);
        return;
    }
    if (!run->has_cluster) {
        run_form(run);
    }
    if (!run->has_failed) {
        run_begin_section(run, scenario_names[scenario]);
        scenarios[scenario](run);
        run_end_section(run);
    }
}

static void add_totals(struct results *results) {
    struct rusage usage = {0};
    (void)getrusage(RUSAGE_SELF, &usage);
    results_section(results, "benchmark");
    results_add_seconds(results, "CPU time", clock_thread_cpu_ns());
    results_add(results, "peak resident memory", (double)usage.ru_maxrss / 1024, "MiB");
}

int main(int argc, char **argv) {
    struct options options;
    const int exit_code = options_parse(argc, argv, &options);
    if (exit_code >= 0) {
        return exit_code;
    }
    struct run run = {.options = &options};
    uint32_t running;
    count_members(&options, &running, &run.capacity);
    if (run.capacity > UINT16_MAX - SIMNET_FIRST_PORT) {
        process_fail("these scenarios would start %u members, but the limit is %d", run.capacity,
                     UINT16_MAX - SIMNET_FIRST_PORT);
    }
    process_begin(&options, running);
    results_begin(&run.results, &options);
    for (uint32_t i = 0; i < options.scenarios_count && !run.has_failed; i++) {
        run_scenario(&run, options.scenarios[i]);
    }
    run_verify(&run);
    add_totals(&run.results);
    results_end(&run.results);
    return run.has_failed ? 1 : 0;
}
