/* bench/transfers/steps.h - takes a cluster through the procedures of
 * docs/operating/procedures.md, while clients use it, and measures each. One thread. */
#ifndef BENCH_TRANSFERS_STEPS_H
#define BENCH_TRANSFERS_STEPS_H

#include "bench/transfers/cluster.h"

enum step { STEP_CREATION, STEP_RESTART, STEP_JOIN, STEP_DRAIN, STEP_RACK, STEPS };

/* Totals for the cluster. The bytes exclude those of an idle cluster in the same time. */
struct step_cost {
    double fetches, sent_bytes, written_bytes;
    double stable_s;  /* until the next change may begin */
    double settled_s; /* until all tombstones can be dropped */
    double cpu_s;
};

struct costs {
    struct step_cost of[STEPS];
    double idle_sent_bytes, idle_written_bytes; /* per second */
    uint64_t reads;
};

const char *step_name(enum step step);
/* The number of machines in a rack. */
uint32_t steps_rack_size(uint32_t members);
/* Ends the program if a read is wrong, or a step does not finish. */
struct costs steps_run(const struct cluster_shape *shape);

#endif
