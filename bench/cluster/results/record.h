/* bench/cluster/results/record.h - turns this process's run into the JSON from which all other
 * formats are derived. Main thread only. */
#ifndef BENCH_CLUSTER_RESULTS_RECORD_H
#define BENCH_CLUSTER_RESULTS_RECORD_H

#include "admin/common/json_tools.h"
#include "henge/config.h"

/* Notes the time, and the hash of the scenario file, which may be edited during the run.
 * `hash` is NULL if there is no such file. */
void record_begin(const uint64_t *hash);
/* Returns what real and simulated runs have in common: rows, machine, version and settings. */
json_t *record_create(const struct henge_config *config, const char *clock);
/* With --json, a dry run prints the record that the run would start from, with its `seed` and, for
 * a simulation, the memory that it is expected to need. A sweep plans its runs with those. */
void record_dry_run(const struct henge_config *config, const char *clock, uint64_t seed,
                    double expected_kib);
/* Prints and saves the results of a run on real nodes, with its scenario's report unless that is
 * NULL. Returns false with the reason on stderr. */
bool record_finish(json_t *scenario);

#endif
