/* bench/cluster/results/commands.h - the modes in which this process starts no nodes itself. Each
 * follows results_request, and returns the exit code. */
#ifndef BENCH_CLUSTER_RESULTS_COMMANDS_H
#define BENCH_CLUSTER_RESULTS_COMMANDS_H

int command_sweep(void);   /* sweep.c */
int command_read(void);    /* compare.c */
int command_compare(void); /* compare.c */

#endif
