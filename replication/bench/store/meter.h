/* replication/bench/store/meter.h - the CPU time of the longest poll of any shard.
 *
 * Simulated members have no threads, so a poll also does work that a runtime with threads would do
 * in the background (core/threads/app_loop.h). That is measured separately. A process has one
 * meter. */
#ifndef REPLICATION_BENCH_STORE_METER_H
#define REPLICATION_BENCH_STORE_METER_H

#include <stdint.h>

struct meter_reading {
    uint64_t poll_ns;       /* without its background work */
    uint64_t background_ns; /* of one job, or one poll of a runtime */
};

/* Returns the maxima since the previous call, which must precede the first poll. */
struct meter_reading meter_take(void);
void meter_begin_poll(void);
void meter_end_poll(void);

#endif
