/* bench/transfers/cluster.h - the simulated cluster, of which there is one at a time.
 *
 * All members run in one runtime, on the memory transport and a simulated clock. They therefore
 * share the tables of equal rings, and a packet takes no time. Member i is in zone i % 3, and the
 * first three are the seeds. One thread. */
#ifndef BENCH_TRANSFERS_CLUSTER_H
#define BENCH_TRANSFERS_CLUSTER_H

#include "bench/transfers/engine.h"

enum { CLUSTER_MEMBERS_MAX = 2000, CLUSTER_ZONES = 3, CLUSTER_TICK_MS = 50 };

struct cluster_shape {
    uint32_t members; /* at the start; one more can join */
    uint32_t vnodes;
    uint32_t keys; /* 0: the members run no store */
    uint64_t seed;
};

struct member {
    char data_dir[HENGE_PATH_BYTES]; /* "": it has no disk */
    struct henge_node *node;         /* NULL: it is not running */
    struct henge_reader *reader;
    struct engine engine;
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
engine_finder cluster_find_engine;

/* Starts the process, with an empty disk if it has none. */
void cluster_start(uint32_t index);
/* Ends the process without a leave. */
void cluster_stop(uint32_t index);
void cluster_erase(uint32_t index);

void cluster_tick(void);
struct usage cluster_usage(void);
/* Whether all running members are ACTIVE, have exactly these members in both rings, and wait for
 * no data. That is when an operator may make the next change. */
bool cluster_is_stable(void);

#endif
