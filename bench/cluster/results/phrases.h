/* bench/cluster/results/phrases.h - plain words for the parameters and the faults of runs, as a
 * chart needs them to be understood without its command line. Stateless.
 *
 * A name that henge does not define, such as a scenario's variable, stays as the user wrote it.
 * Each function returns `text`. */
#ifndef BENCH_CLUSTER_RESULTS_PHRASES_H
#define BENCH_CLUSTER_RESULTS_PHRASES_H

#include "bench/cluster/results/results.h"

/* "probe period" */
const char *phrase_name(const char *parameter, char text[LABEL_BYTES]);
/* "Probe period (ms)". Only values that are plain numbers need a unit. */
const char *phrase_axis(const char *parameter, bool is_numeric, char text[LABEL_BYTES]);
/* "500 ms" */
const char *phrase_value(const json_t *run, const char *parameter, char text[LABEL_BYTES]);
/* "100 nodes, probe period 500 ms": the run's place on all axes but `except`, which may be NULL. A
 * comparison names what differs between its files. */
const char *phrase_legend(const struct results *results, const json_t *run, const char *except,
                          char text[LABEL_BYTES]);
/* "1,000 simulated nodes; 2 crashes, 10% packet loss; scenario my.sim, gossip fanout 3" */
const char *phrase_setup(const struct results *results, char text[LABEL_BYTES]);

#endif
