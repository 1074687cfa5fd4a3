/* tools/sim/history/script.h - what a history consists of: a cluster, and what happens to it. */
#ifndef TOOLS_SIM_HISTORY_SCRIPT_H
#define TOOLS_SIM_HISTORY_SCRIPT_H

#include "tools/sim/history/cluster/cluster.h"

struct script {
    const char *name;
    struct cluster_shape shape;
    void (*run)(struct cluster *cluster); /* starts with a healthy cluster */
};

#define STORE_SHAPE(count)                                                                         \
    {                                                                                              \
        .members[ROLE_PLAIN] = (count), .period_ms = 1000, .seeds = MACHINE_SEEDS_MAX,             \
        .is_storage = true, .has_data_dirs = true, .has_store = true                               \
    }

/* Each reproduces one way in which maintenance can go wrong. Ends with a NULL name. */
extern const struct script directed_scripts[], directed_store_scripts[], directed_quorum_scripts[];

/* Draws a cluster, with this many members unless that is 0, and how long its history lasts. */
struct cluster_shape random_shape(uint64_t seed, uint32_t members, uint64_t *duration_ns_out);
struct cluster_shape random_store_shape(uint64_t seed, uint32_t members, uint64_t *duration_ns_out);

#endif
