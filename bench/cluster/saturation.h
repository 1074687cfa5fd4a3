/* bench/cluster/saturation.h - detects when the CPUs, rather than the protocol, set the pace.
 *
 * Total CPU usage cannot show that: one saturated thread on a large machine, a container's quota
 * and competing processes all keep it low. The scheduler's statistics show, for each of the nodes'
 * threads, how long it ran and how long it waited for a CPU. Main thread only. */
#ifndef BENCH_CLUSTER_SATURATION_H
#define BENCH_CLUSTER_SATURATION_H

/* False if the kernel keeps no scheduler statistics. */
bool saturation_is_measurable(void);
/* Returns true if, since the previous call, a thread of this machine's nodes was hardly ever idle
 * or waited for a CPU much of the time. Call it at intervals of at least 100 ms. */
bool saturation_sample(void);

#endif
