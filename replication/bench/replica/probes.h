/* replication/bench/replica/probes.h - the allocations and locks of each thread, as counted by
 * calls.c. */
#ifndef REPLICATION_BENCH_REPLICA_PROBES_H
#define REPLICATION_BENCH_REPLICA_PROBES_H

#include <stddef.h>
#include <stdint.h>

enum { MEMBERS = 3, SHARDS_MAX = 2 };

/* Of the calling thread, since it started. */
extern thread_local uint64_t probes_allocations, probes_locks;

#endif
