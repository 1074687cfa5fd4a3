/* bench/cluster/ranks/launcher.h - what the environment says about how this process was started.
 *
 * mpirun always means a joint run. Slurm sets its variables in every step, including shells and
 * independent tasks, so they only suggest one. For the main thread, before any node starts. */
#ifndef BENCH_CLUSTER_RANKS_LAUNCHER_H
#define BENCH_CLUSTER_RANKS_LAUNCHER_H

/* The number of processes that the launcher has started, or 0 without a launcher. */
unsigned long launcher_count(void);
/* Whether that number comes from Slurm rather than from mpirun. */
bool launcher_is_slurm(void);
/* Executes this program again as if there were no launcher, so that MPICH's threads and memory
 * do not affect the results. Returns only if that fails. */
void launcher_restart_alone(char **arguments);

#endif
