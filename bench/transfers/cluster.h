/* bench/transfers/cluster.h - the simulated cluster, of which there is one at a time.
 *
 * It is a fleet with one runtime, so a packet takes no time, and a fetch takes one tick. Member i
 * is in zone i % 3, and the first three are the seeds. One thread. */
#ifndef BENCH_TRANSFERS_CLUSTER_H
#define BENCH_TRANSFERS_CLUSTER_H

#include "tools/sim/fleet/engine.h"

enum { CLUSTER_MEMBERS_MAX = 2000, CLUSTER_JOINERS_MAX = 200 };
enum { CLUSTER_ZONES = 3, CLUSTER_REPLICAS = 3, CLUSTER_TICK_MS = 50 };

struct cluster_shape {
    uint32_t members; /* at the start */
    uint32_t joiners;
    uint32_t dead; /* during the drain */
    uint32_t vnodes;
    uint32_t keys; /* 0: the members run no store */
    uint64_t seed;
};

static inline uint32_t cluster_hosts(const struct cluster_shape *shape) {
    return shape->members + shape->joiners;
}

struct member {
    struct machine machine;
    struct engine engine; /* its rows are NULL without a disk */
};

/* Totals for all members that there have been. */
struct usage {
    uint64_t ms, fetches, sent_bytes, written_bytes;
};

/* No member is running yet. */
void cluster_create(const struct cluster_shape *shape);
void cluster_destroy(void);
/* Returns NULL after the last. */
struct member *cluster_member(uint32_t index);

/* Starts the process, with an empty disk if it has none. */
void cluster_start(uint32_t index);
/* Ends the process without a leave. */
void cluster_stop(uint32_t index);
void cluster_erase(uint32_t index);

void cluster_tick(void);
struct usage cluster_usage(void);
/* Whether all running members are ACTIVE, have exactly these members in both rings, and wait for
 * no data. */
bool cluster_is_stable(void);

#endif
