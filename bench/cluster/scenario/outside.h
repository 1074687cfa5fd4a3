/* bench/cluster/scenario/outside.h - lets the user's own processes join before a scenario starts.
 *
 * Main thread only. The functions do nothing without --outside, and fail the run if they return
 * false. */
#ifndef BENCH_CLUSTER_SCENARIO_OUTSIDE_H
#define BENCH_CLUSTER_SCENARIO_OUTSIDE_H

/* Creates the directory before the bootstrap, so that a wrong path fails early. */
bool outside_prepare(void);
/* Writes the key file and a configuration file, and waits until all nodes see the new members. */
bool outside_wait(void);
/* Removes both files, as SIGINT, SIGTERM and SIGHUP also do. */
void outside_close(void);

#endif
