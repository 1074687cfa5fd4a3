/* bench/cluster/ranks/clocks.h - converts the workers' timestamps to the clock of rank 0.
 *
 * A worker reads its clock between a ping and the reply, so the offset is known to within half of
 * the round trip (Cristian, "Probabilistic clock synchronization", 1989). Clocks drift, so the
 * pings continue throughout the run. The hosts need no NTP. Rank 0 only, on its main thread. */
#ifndef BENCH_CLUSTER_RANKS_CLOCKS_H
#define BENCH_CLUSTER_RANKS_CLOCKS_H

#include <stdint.h>

/* Returns once every offset is known, or false if a thread cannot be started. */
bool clocks_open(void);
void clocks_close(void);

/* Takes a reading of the rank's monotonic clock, and returns ours at that moment. */
uint64_t clocks_to_local_ns(uint32_t rank, uint64_t remote_ns);
/* A bound on the error of any conversion so far. */
uint64_t clocks_error_ns(void);

/* This host's wall clock, which timestamps events, minus its monotonic clock. Any rank. */
uint64_t clocks_wall_lead_ns(void);

#endif
