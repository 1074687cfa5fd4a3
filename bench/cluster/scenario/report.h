/* bench/cluster/scenario/report.h - the report of a scenario on real nodes. Main thread only. */
#ifndef BENCH_CLUSTER_SCENARIO_REPORT_H
#define BENCH_CLUSTER_SCENARIO_REPORT_H

#include "bench/cluster/scenario/recorder.h"
#include "tools/sim/scenario/scenario.h"
#include <jansson.h>

/* The scenario's time 0 is now. */
void scenario_report_open(void);
/* These add to the timeline. */
void scenario_report_action(const struct sim_action *action, bool is_end, uint64_t now_ns);
void scenario_report_snapshot(const struct impact_snapshot *snapshot,
                              struct request_shares requests, uint64_t now_ns);
/* Adds the results to the benchmark's JSON and rows. */
void scenario_report_close(const struct recording *recording);

/* The report, or NULL until a scenario has run. The reference is borrowed. */
json_t *scenario_json(void);
/* Passes on each number of a report in the simulator's format, named by its path. */
void scenario_rows(json_t *report, void (*add)(const char *name, double value, const char *unit));
/* A new object with the size of each kind of fault in the scenario, named by its verb. */
json_t *scenario_faults_json(const struct scenario *scenario);

#endif
