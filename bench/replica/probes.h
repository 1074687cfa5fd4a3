/* bench/replica/probes.h - observes what the threads of the shards do.
 *
 * calls.c counts allocations and locks. lines.c, which only bench/replica/sharing links, records
 * the cache lines that each thread writes. */
#ifndef BENCH_REPLICA_PROBES_H
#define BENCH_REPLICA_PROBES_H

#include <stddef.h>
#include <stdint.h>

enum { MEMBERS = 3, SHARDS_MAX = 2 };

/* Of the calling thread, since it started. */
extern _Thread_local uint64_t probes_allocations, probes_locks;

/* These do nothing without lines.c. */
void lines_begin(size_t member, size_t shard); /* on the shard's thread */
void lines_end(void);                          /* likewise */
void lines_note(const volatile void *address, size_t bytes);
/* Once the threads have exited: prints the lines that two shards of one member have written. */
void lines_report(uint64_t operations);

#endif
