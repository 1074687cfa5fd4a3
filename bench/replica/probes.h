/* bench/replica/probes.h - observes what the threads of the shards do. */
#ifndef BENCH_REPLICA_PROBES_H
#define BENCH_REPLICA_PROBES_H

#include <stdint.h>

/* Of the calling thread, since it started. */
extern _Thread_local uint64_t probes_allocations, probes_locks;

#endif
